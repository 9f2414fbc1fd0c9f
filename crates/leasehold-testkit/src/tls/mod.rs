//! TLS for test servers.

mod certificates;
#[cfg(feature = "tls")]
mod terminator;

pub(crate) use self::certificates::Certificates;
#[cfg(feature = "tls")]
pub(crate) use self::terminator::Terminator;

//! A TCP relay that forwards bytes without parsing them.

mod conn;
mod handle;
mod registry;
mod serve;

pub use self::conn::{Conn, Direction};
pub use self::handle::Relay;

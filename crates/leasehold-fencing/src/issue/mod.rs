//! Issues tokens without a lock.

mod error;
mod fred_transport;
mod issuer;
mod key;

pub use error::IssueError;
pub use issuer::Issuer;

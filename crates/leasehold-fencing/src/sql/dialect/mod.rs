//! The SQL of each database, behind one trait.

mod driver;
#[cfg(feature = "mysql")]
mod mysql;
#[cfg(feature = "postgres")]
mod postgres;
#[cfg(feature = "sqlite")]
mod sqlite;
mod traits;

pub use traits::Dialect;
pub(super) use traits::{Begun, GuardedTransaction, Request};

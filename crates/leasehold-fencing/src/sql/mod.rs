//! Fencing for PostgreSQL, MySQL, MariaDB and SQLite.

mod aliases;
mod claim_cache;
mod dialect;
mod fence;
mod finish_on_drop;
mod isolation;
mod mark_table;
mod prune;
mod rows;
mod statement;
mod transaction;

#[cfg(feature = "mysql")]
pub use aliases::{MySqlFence, MySqlRowFence};
#[cfg(feature = "postgres")]
pub use aliases::{PgFence, PgRowFence};
#[cfg(feature = "sqlite")]
pub use aliases::{SqliteFence, SqliteRowFence};
pub use dialect::Dialect;
pub use fence::SqlFence;
pub use isolation::Isolation;
pub use rows::{RowClaim, RowFence, RowUpdate};
pub use transaction::{FencedTx, SqlClaim};

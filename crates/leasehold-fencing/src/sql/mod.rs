//! Fencing for PostgreSQL, MySQL, MariaDB and SQLite.
//!
//! # Cost in PostgreSQL
//!
//! `docs/reference/sql.md` has the measurements and their method. The mark check is one more statement, which locks a
//! row and takes an advisory lock, in a measured transaction of only four statements. A claim also writes the mark and
//! looks up the floor. The separate claim adds about 0.2 ms per hold, and the cost is the second transaction rather
//! than its round trip. These alternatives were no faster:
//!
//! - Sending the claim, `COMMIT`, `BEGIN` and the mark check as one message.
//! - Sending the mark check with `BEGIN`: `EXECUTE` costs as much as the round trip that it saves.
//!
//! `fence_check` saves that transaction. PL/pgSQL prepares each expression again in every transaction, so its cost
//! grows with the number of statements that a call runs.
//!
//! `fence_mark` has no `CHECK` constraint, because PostgreSQL would parse it again for every insert.

mod aliases;
mod auto_prune;
mod blocked;
mod claim_cache;
mod context;
mod dialect;
mod fence;
mod finish_on_drop;
mod isolation;
mod mark_table;
mod migrate;
mod old_marks;
mod prune;
mod prune_pause;
mod raise;
mod routines;
mod rows;
mod statement;
mod transaction;
mod turns;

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

//! Fencing tokens for distributed locks, and stores that check them.
//!
//! A [`Token`] comes from a counter on Redis or Valkey. A script increments that counter with `INCR`, and raises it to
//! the server's clock, so that tokens keep increasing even if the counter is lost. Each hold of a `leasehold` lock gets
//! a token, and `Issuer` issues them without a lock.
//!
//! | Store | Type that checks tokens | Feature |
//! |---|---|---|
//! | PostgreSQL, using sqlx | `PgFence` for transactions, `PgRowFence` for rows | `postgres` |
//! | MySQL and MariaDB, using sqlx | `MySqlFence`, `MySqlRowFence` | `mysql` |
//! | SQLite, using sqlx | `SqliteFence`, `SqliteRowFence` | `sqlite` |
//! | Redis and Valkey | `RedisFence`, through a client of `leasehold`. For redis-rs, see [`lua::CLAIM`]. | `redis` |
//! | S3 and other object stores | `ObjectFence`, using conditional puts | `object-store` |
//! | An HTTP service | The service's own store. The tower layers `http::AttachLayer` and `http::FenceLayer` carry the token to it. | `http` |
//! | The memory of one process | [`Gate`], [`Memory`] | |
//!
//! # Why fence a write
//!
//! A client can lose a lock without noticing, for example when its process is paused, the network fails or
//! the lock server loses data. Fencing keeps its late writes out. The lock issues an increasing [`Token`] for
//! each hold, the client sends it with every write, and the store rejects a token that is older than one
//! it has already seen.
//!
//! Fencing does not stop the next holder from repeating work that a crashed one has done. **A token is not an
//! idempotency key,** because a retry under a new hold has a new token. Use a key that identifies the operation, such
//! as an order ID, and record it in the same transaction as the write.
//!
//! ```
//! # use leasehold_fencing::*;
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! use leasehold_fencing::{Token, Verdict};
//!
//! let first = Token::new("orders/42", 7, [1; 16])?;
//! let second = Token::new("orders/42", 8, [2; 16])?;
//!
//! // The store has not seen a token for "orders/42" yet.
//! assert_eq!(second.check(None), Verdict::Newer);
//! let stored = Some(second.mark());
//! // A holder can write many times.
//! assert_eq!(second.check(stored), Verdict::Same);
//! // The previous holder is rejected.
//! assert_eq!(first.check(stored), Verdict::Stale);
//! # Ok(()) }
//! ```
//!
//! # Fencing a SQL write
//!
//! With sqlx, open the transaction with the fence's `begin`. With any other library for PostgreSQL, MySQL or MariaDB,
//! install the SQL function `fence_check` from [`migration`], call it first in the transaction, and convert its errors
//! with [`FenceError::from_sql`].
//!
//! # Terms
//!
//! - A *hold* is the time between acquiring a lock and releasing or losing it.
//! - A *resource* is what a token protects. For a lock, it is the lock's name.
//! - A *mark* is the newest token that a store has accepted for a resource. See [`Mark`].
//! - To *claim* a resource is to record a token as its mark. A holder claims before it reads, so that the
//!   previous holder cannot change the data after that read.
//! - A fence's *scope* is the set of resources that it accepts. The scope `orders` covers `orders`,
//!   `orders:42` and `orders/42`, and the numbered permits of `orders`, such as `orders#2`.
//!
//! # Features
//!
//! The default features do no I/O and depend on neither an async runtime nor a Redis client. They provide
//! tokens, the in-memory [`Gate`] and [`Memory`], and [`conformance()`] for testing your own store. Besides the features
//! of the stores above, there are these:
//!
//! | Feature | Provides |
//! |---|---|
//! | `issue` | `Issuer`: issues tokens without a lock, using fred |
//! | `serde` | Serializes a token as a string |
//! | `tracing` | Logs an error when a token is a duplicate or a counter has to be raised |
#![forbid(unsafe_code)]
#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg(any(feature = "redis", feature = "issue"))]
mod call_id;
#[cfg(any(feature = "redis", feature = "object-store"))]
mod claim_id;
mod conformance;
mod environment;
mod error;
#[cfg(any(feature = "redis", feature = "issue"))]
mod frame;
mod gate;
mod holding;
#[cfg(feature = "http")]
pub mod http;
#[cfg(feature = "issue")]
mod issue;
#[doc(hidden)]
pub mod layout;
pub mod lua;
mod malformed;
mod memory;
pub mod migration;
#[cfg(feature = "object-store")]
mod object;
#[cfg(feature = "redis")]
mod redis;
#[cfg(any(feature = "redis", feature = "issue"))]
#[doc(hidden)]
pub mod redis_error;
mod repair;
#[cfg(any(
    feature = "postgres",
    feature = "mysql",
    feature = "sqlite",
    feature = "redis",
    feature = "http",
    feature = "object-store"
))]
mod scope;
#[cfg(any(feature = "redis", feature = "issue"))]
mod script;
#[cfg(feature = "serde")]
mod serde;
#[cfg(any(feature = "postgres", feature = "mysql", feature = "sqlite"))]
mod sql;
mod sql_error;
mod sql_text;
mod store;
mod text;
mod token;
mod tokens;
#[cfg(any(feature = "redis", feature = "issue"))]
mod transport;
mod verdict;

// The crates whose types appear in signatures. `http` is missing because a module has its name.
#[cfg(any(feature = "redis", feature = "issue"))]
pub use fred;
#[cfg(any(feature = "postgres", feature = "mysql", feature = "sqlite"))]
pub use sqlx;
#[cfg(feature = "object-store")]
pub use {bytes, object_store};

pub use conformance::{Violation, conformance};
pub use error::FenceError;
#[cfg(any(feature = "redis", feature = "issue"))]
#[doc(hidden)]
pub use frame::frame_to_value;
pub use gate::{Gate, Passage};
pub use holding::Holding;
#[cfg(feature = "issue")]
pub use issue::{IssueError, Issuer};
pub use malformed::MalformedToken;
pub use memory::{Memory, MemoryClaim};
#[cfg(feature = "object-store")]
pub use object::{FencedObject, ObjectFence, content_of};
#[cfg(feature = "redis")]
pub use redis::{FencedCommand, RedisClaim, RedisFence};
pub use repair::{Reissue, RepairError, claim_or_repair};
#[cfg(any(feature = "postgres", feature = "mysql", feature = "sqlite"))]
pub use sql::{Dialect, FencedTx, Isolation, RowClaim, RowFence, RowUpdate, SqlClaim, SqlFence};
#[cfg(feature = "mysql")]
pub use sql::{MySqlFence, MySqlRowFence};
#[cfg(feature = "postgres")]
pub use sql::{PgFence, PgRowFence};
#[cfg(feature = "sqlite")]
pub use sql::{SqliteFence, SqliteRowFence};
pub use store::FencedStore;
pub use token::Token;
pub use tokens::Tokens;
#[cfg(any(feature = "redis", feature = "issue"))]
#[doc(hidden)]
pub use transport::Transport;
pub use verdict::{Mark, Verdict};

/// Runs the README's examples as doctests.
#[cfg(all(doctest, feature = "issue", feature = "postgres", feature = "redis"))]
#[doc = include_str!("../README.md")]
mod readme {}

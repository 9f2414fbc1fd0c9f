//! An in-memory store, for testing code that uses locks without a server. Requires the `memory` feature.
//!
//! A [`Store`] creates ordinary [`Client`](crate::Client)s. Its clients share every primitive as they would on a server,
//! and the store can [expire](Store::expire) or [steal](Store::steal) a hold and [disconnect](Store::disconnect) a client.
//!
//! ```
//! use leasehold::{LostReason, memory::Store};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), leasehold::Error> {
//! // In a `#[tokio::test(start_paused = true)]`, the 30 s lease passes at once.
//! let store = Store::new();
//! let (one, two) = (store.client(), store.client());
//! let first = one.lock("report")?.acquire().await?;
//!
//! assert!(store.disconnect(&one));
//! let second = two.lock("report")?.acquire().await?;
//! assert_eq!(first.lost().await, LostReason::Unreachable);
//! assert!(second.token().sequence() > first.token().sequence());
//! # Ok(()) }
//! ```
//!
//! # Time and tasks
//!
//! A client runs its background tasks on the tokio runtime that creates it, which must have timers enabled, and follows
//! that runtime's clock. Leases, renewals and deadlines therefore obey `tokio::time::pause` and `advance`. Clients of
//! real servers are not affected. Without a runtime, and in the blocking API, a client uses the background thread and
//! real time.
//!
//! - A jump with `advance` skips the renewals in between, like a suspended process. To keep a hold, use `sleep`.
//! - A client stops renewing while its runtime is blocked, and stops working when the runtime shuts down.
//! - A store follows the clock of its newest client. If time is paused, create all its clients on that runtime.
//! - A store's own time, which tokens and timestamps show, starts at 2026-01-01T00:00:00Z.
//!
//! # Differences from a server
//!
//! Requests take no time and their replies are never lost. There are no foreign keys, replicas or quorum clients.
//! A store is not shared between processes.

pub use crate::client::memory::Store;

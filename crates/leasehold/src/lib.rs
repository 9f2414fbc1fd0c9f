//! Distributed locks on Redis and Valkey, with automatic lease renewal, fair waiting without polling, and fencing
//! tokens.
//!
//! ```no_run
//! # async fn write_report(_: leasehold::Token) -> Result<(), Box<dyn std::error::Error>> { Ok(()) }
//! # async fn doc() -> Result<(), Box<dyn std::error::Error>> {
//! let client = leasehold::Client::connect("redis://127.0.0.1").await?;
//! let lock = client.lock("lock:daily-report")?;
//!
//! // Skips the report while another instance is running it. To run it once a day, use `Lock::once`.
//! match lock.no_wait().run(|held| write_report(held.token())).await {
//!     Err(error) if error.kind() == leasehold::ErrorKind::Busy => println!("skipped: {error}"),
//!     done => done?.into_result()?, // fails if the report failed or the lock was lost
//! }
//! # Ok(()) }
//! ```
//!
//! A lock's name is a Redis key. The prefix `lock:` keeps it apart from your data; see [`Client::lock`].
//!
//! The async methods need a tokio runtime. A program without one can use the feature `blocking`.
//!
//! Start with the [`guide`]. This page lists the names that most programs need, and the [modules](#modules) have the
//! rest by topic. Those can also be imported from the crate root, as in `leasehold::Semaphore`.
//!
//! A lock can be lost. [`Lock::run`] drops its work when that happens, and so does [`Held::timeout`] for a guard. No
//! lock on Redis can rule out two overlapping holders in every failure, so send an exclusive hold's [`Held::token`] with
//! each important write to a store that rejects smaller tokens; see [`leasehold_fencing`].
//!
//! # Results
//!
//! | Type | Comes from | Tells you | Usual next step |
//! |---|---|---|---|
//! | [`Outcome`] | [`Guard::release`] | Whether the lock was held until the release | `into_result()?` |
//! | [`Done`] | [`Lock::run`] | The work's output, and that `Outcome` | `into_result()?` |
//!
//! The module [`jobs`] lists the results of jobs.
//!
//! # Features
//!
//! | Feature | Adds |
//! |---|---|
//! | `blocking` | The same primitives without async, in `leasehold::blocking` |
//! | `memory` | An in-memory store for tests without a server, in `leasehold::memory` |
//! | `metrics` | Counters, gauges and histograms for the `metrics` crate |
//! | `schedule` | Cron schedules in time zones: `Schedule`, `Slot::cron` and the `Scheduler` loop |
//! | `serde` | Serialization of [`HandOff`], [`Token`], [`Health`], [`Seen`], [`SeenShares`] and [`Leader`] |
//! | `tls-aws-lc`, `tls-ring` | `rediss://` URLs, using rustls. The crypto provider is the installed default if there is one, then aws-lc, then ring. |
//! | `tls` | The same as `tls-ring` |
//! | `unix-sockets` | `redis+unix://` URLs |
#![forbid(unsafe_code)]
#![cfg_attr(docsrs, feature(doc_cfg))]

/// Expands to the *Errors* and *Cancel safety* sections of a method that behaves like `$method`.
macro_rules! behaves_like {
    ($method:literal) => {
        concat!("\n# Errors\n\nSee [`", $method, "`].\n\n# Cancel safety\n\nSee [`", $method, "`].")
    };
}

// The first definition of a link applies. These replace the links to other pages, which rustdoc does not have.
/// [ACL]: ErrorKind::Denied
/// [fence]: leasehold_fencing
/// [lease]: Lock::renewed
/// [nested call]: Held::scope
/// [order]: Lock::acquire
/// [request handlers]: Lock::run_spawned
/// [an error type of your own]: Done::into_result
/// [scheduled job]: Lock::once
/// [shutdown]: Client::close_within
///
#[doc = include_str!("../guide.md")]
pub mod guide {}

#[cfg(feature = "memory")]
#[cfg_attr(docsrs, doc(cfg(feature = "memory")))]
pub mod memory;

mod backend;
mod base;
#[cfg(feature = "schedule")]
mod calendar;
mod client;
mod engine;
mod guard;
mod job_records;
mod lease;
mod primitives;
#[cfg(test)]
mod simulation;
mod types;

pub mod jobs;

#[cfg(feature = "blocking")]
#[cfg_attr(docsrs, doc(cfg(feature = "blocking")))]
pub mod blocking;

pub use base::Outcome;
pub use client::{Client, ClientBuilder};
pub use fred;
#[doc(no_inline)]
pub use futures_util::Stream;
pub use guard::{Guard, Held};
pub use leasehold_fencing;
pub use leasehold_fencing::{Token, Tokens};
pub use primitives::Lock;
pub use tokio_util::sync::CancellationToken;
pub use types::{Busy, Done, Error, ErrorKind};
// The globs below include these. They are the names that the manual imports, which rustdoc should list.
#[cfg(feature = "schedule")]
#[doc(no_inline)]
pub use jobs::{Schedule, Scheduler};
#[doc(no_inline)]
pub use {
    connection::QuorumClient,
    election::{Election, Leader},
    inspection::{ClientHolder, Holder, Watch},
    jobs::{Slot, SlotAttempt, Success},
    locks::RwLock,
};

#[doc(no_inline)]
pub use {connection::*, election::*, errors::*, holds::*, inspection::*, jobs::*, locks::*};

/// Addresses, logins, deployments and health checks.
///
/// [`ClientBuilder`] takes these options. A [`QuorumClient`] holds locks on a majority of independent servers, and an
/// [`AnyClient`] is either kind of client.
pub mod connection {
    pub use crate::client::{AnyClient, ConnectionInfo, QuorumClient};
    pub use crate::types::{Ack, Credentials, Health, Topology};
}

/// Leader election.
///
/// [`Election::run`] runs work on one instance at a time, and [`Election::observe`] tells the others who leads.
pub mod election {
    pub use crate::guard::Leadership;
    pub use crate::primitives::Election;
    pub use crate::types::Leader;
}

/// The details of errors and refusals.
///
/// Most programs need only [`Error::kind`].
pub mod errors {
    pub use crate::base::LostReason;
    pub use crate::types::{Phase, Refused};
}

/// The state of a hold, re-entry, and hand-offs to other processes.
///
/// These types come from the methods of [`Guard`] and [`Held`].
pub mod holds {
    pub use crate::base::{HoldEnd, HoldState, States};
    pub use crate::guard::Owner;
    pub use crate::types::HandOff;
}

/// Listing, watching and stopping the holders of locks.
///
/// Start with [`Client::inspect`], [`Client::list`] or [`Lock::watch`]. A snapshot can be out of date when it arrives, so
/// only a hold protects work.
pub mod inspection {
    pub use crate::base::Kind;
    pub use crate::client::{FoundKey, Listing, Scan};
    pub use crate::primitives::Watch;
    pub use crate::types::{
        ClientHolder, Contents, Evicted, Holder, Inspection, Remaining, Seen, SeenForeign, SeenHold,
        SeenRedisson, SeenShares, SeenWaiter, StopOutcome,
    };
}

/// Read-write locks, semaphores, numbered permits, multi-locks, latches and barriers.
///
/// A [`Client`] creates each of them by name, as it does the exclusive [`Lock`].
pub mod locks {
    pub use crate::guard::{AllGuard, AllHeld, Permit};
    pub use crate::primitives::{AllLocks, Barrier, HoldOptions, Latch, NumberedPermits, RwLock, Semaphore};
}

/// What only the `leasehold` command needs. **It is not stable,** and can change in any release.
///
/// The same applies to each method of this crate that is hidden from the documentation, such as `Lock::check_slot` and
/// `Scheduler::next`.
#[doc(hidden)]
pub mod __command {
    pub use crate::job_records::rfc3339::{format as format_rfc3339, parse as parse_rfc3339};
    pub use crate::jobs::attempt::Start;
    pub use crate::jobs::open_slot::{OpenSlot, SlotState};
    pub use crate::jobs::slot_run::SlotRun;
    pub use crate::types::failover::{
        COSTLY_WAIT, Detector, GROWN_LEASE, HeldBy, LOST_REPLICA_PAUSE, SLOW_WAIT,
    };
    pub use crate::types::limits::LEASE as DEFAULT_LEASE;
}

/// Tests the examples in the manual.
#[cfg(doctest)]
mod pages {
    #[doc = include_str!("../../../README.md")]
    mod readme {}

    #[doc = include_str!("../README.md")]
    mod package_readme {}

    #[doc = include_str!("../../../docs/handlers.md")]
    mod handlers {}

    #[doc = include_str!("../../../docs/nested-calls.md")]
    mod nested_calls {}

    #[doc = include_str!("../../../docs/cache.md")]
    mod cache {}

    #[doc = include_str!("../../../docs/leases.md")]
    mod leases {}

    #[doc = include_str!("../../../docs/scheduled-jobs.md")]
    mod scheduled_jobs {}

    #[doc = include_str!("../../../docs/primitives.md")]
    mod primitives {}

    #[doc = include_str!("../../../docs/shutdown.md")]
    mod shutdown {}

    #[doc = include_str!("../../../docs/fencing.md")]
    mod fencing {}

    #[doc = include_str!("../../../docs/idempotency.md")]
    mod idempotency {}

    #[doc = include_str!("../../../docs/testing-your-code.md")]
    mod testing_your_code {}

    #[doc = include_str!("../../../docs/redisson.md")]
    mod redisson {}

    #[doc = include_str!("../../../docs/connecting.md")]
    mod connecting {}

    #[doc = include_str!("../../../docs/failover.md")]
    mod failover {}

    #[doc = include_str!("../../../docs/reference/quorum.md")]
    mod quorum {}

    #[doc = include_str!("../../../docs/reference/stores.md")]
    mod stores {}

    #[doc = include_str!("../../../docs/reference/switching.md")]
    mod switching {}

    #[doc = include_str!("../../../docs/reference/tokens.md")]
    mod tokens {}
}

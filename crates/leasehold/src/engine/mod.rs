//! The life of one hold, a file each, in the order in which it happens.
//!
//! ```text
//!            take: held                                  pass
//!   acquire ──────────────────────────────▶ hold ──────────────────▶ released
//!      │                                    ▲  │ ▲
//!      │ take: queued                       │  │ └─ renew: every third of the lease
//!      ▼            push, or a reply        │  ▼
//!    wait ──▶ grant ────────────────────────┘ lost ── told once ──▶ passed in the background
//!      ▲  │     claim
//!      └──┘ check: when the remaining time that was told is over
//! ```
//!
//! | file         | what happens                                               | runs in            |
//! |--------------|------------------------------------------------------------|--------------------|
//! | `asking.rs`  | an owner that wants the lock, and the stages of its asking | -                  |
//! | `acquisition.rs`    | an owner takes its place; the undo of its acquisition      | the caller's task  |
//! | `take.rs`    | a `take` is sent, and its answer taken in                  | caller, `waits`    |
//! | `acquire.rs` | one try                                                    | the caller's task  |
//! | `all.rs`     | one try of several locks, all or none                      | the caller's task  |
//! | `wait.rs`    | what a waiter sleeps on; the turns of its wait             | the caller's task  |
//! | `push.rs`    | what the server says by itself is taken in                 | the server's task  |
//! | `check.rs`   | one timer per waited lock sends a `take`                   | task `waits`       |
//! | `pace.rs`    | when it does                                               | -                  |
//! | `grant.rs`   | a hand-over is read; the work starts, or is claimed first  | both               |
//! | `record.rs`  | what guard and watchdog share about a hold                 | -                  |
//! | `onlookers.rs` | who is told of its end and of its risks                  | -                  |
//! | `renew.rs`   | what is due is claimed, or renewed in batches              | task `watchdog`    |
//! | `alarm.rs`   | the server says that keys changed: their holds are asked about at once | the server's task |
//! | `confirm.rs` | the holder asks the server, moves its end, has a new token | the caller's task  |
//! | `change.rs`  | a shared hold has another share, or there is more to share | the caller's task  |
//! | `hand_off.rs`| a hold is given to another process, or taken over from one | the caller's task  |
//! | `lost.rs`    | a loss is latched, and told to everyone once               | any                |
//! | `release.rs` | the release                                                | the caller's task  |
//! | `janitor.rs` | every pass that nobody waits for                           | task `janitor`     |
//! | `close.rs`   | the end of a client: waiters leave, holds are released     | the caller's task  |
//!
//! The tasks `watchdog`, `waits` and `janitor`, and the server's own, run on the background thread. `pending.rs`
//! tracks the janitor's releases for new acquisitions and for `shutdown.rs`. `holders.rs` detects a task that waits
//! for its own lock.
//!
//! `again.rs` repeats what may run twice. `context.rs` is what all of them are handed. Behind it, `table.rs` is the one map
//! of a client's owners, with `waited.rs` for the locks that are waited for, and `timetable.rs` for when to look at which
//! hold; `ordered.rs` is their kind of map. One mutex, never held across an await.
//!
//! Invariants:
//!
//! 1. An owner is registered before its first bytes are queued, and has one state. It moves when
//!    news is *read*, not when the task that waits for it wakes.
//! 2. An owner that is in no state is gone. A grant that names it is passed on at once.
//! 3. An owner is dead after any pass: whoever goes on waiting does so as a fresh owner with the old
//!    ticket.
//! 4. A lock with waiters has a timer, or a `take` of ours is under way for it.
//! 5. The undo is armed before the first await: a dropped future leaves its owner to the janitor.
//! 6. A deadline is counted from the first transmission of the request that was answered.

mod acquire;
mod acquisition;
mod again;
mod alarm;
mod all;
mod change;
mod check;
mod close;
mod confirm;
mod context;
mod grant;
mod hand_off;
mod holders;
mod janitor;
mod lost;
mod onlookers;
mod ordered;
mod pace;
mod pending;
mod pending_acquire;
mod push;
mod record;
mod release;
mod renew;
mod shutdown;
mod table;
mod take;
#[cfg(test)]
mod tests;
mod timetable;
mod wait;
mod waited;

pub(crate) use acquire::{TryOutcome, attempt};
pub(crate) use again::again;
pub(crate) use all::{TryAllOutcome, attempt_all};
pub(crate) use change::{change, reshare};
pub(crate) use close::close;
pub(crate) use confirm::{confirm, reissue};
pub(crate) use context::{Context, Driver, Settings};
pub(crate) use hand_off::{adopt, hand_off};
pub(crate) use pending_acquire::Spec;
pub(crate) use record::Record;
pub(crate) use release::release;
#[cfg(feature = "blocking")]
pub(crate) use shutdown::SHUTDOWN_WAIT;
pub(crate) use wait::{OnWait, WaitOutcome, until_free, wait};

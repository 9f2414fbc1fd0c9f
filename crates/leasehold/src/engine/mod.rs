//! The life cycle of a hold: acquiring, waiting, renewing, losing and releasing.
//!
//! `README.md` here has the glossary, the states of an owner and the tasks. `docs/internals/architecture.md` has the
//! invariants.
//!
//! Each module imports only those after it: [`closing`], [`driver`], [`tasks`], [`ops`], [`events`], [`context`],
//! [`shutdown`], [`state`].
//!
//! One mutex protects the table. It is never held across an await or while a caller's task is woken.
//! A [`Record`] has its own mutex, under which no other lock is taken.

mod closing;
mod context;
mod driver;
mod events;
mod ops;
mod shutdown;
mod state;
mod tasks;

pub(crate) use closing::close;
pub(crate) use context::{Settings, ensure_runtime};
pub(crate) use driver::Driver;
pub(crate) use events::call::{HoldView, RunningCall, note_stopped_spawned_call};
pub(crate) use events::loss::{ensure_held, hold_state, lose};
pub(crate) use events::work::{end_work, lease_of, move_to_current_task, report_detached};
pub(crate) use ops::acquire::acquisition::Acquired;
pub(crate) use ops::acquire::busy::MAX_AGE_OF_BUSY;
pub(crate) use ops::acquire::pass::pass;
pub(crate) use ops::acquire::progress::OnWait;
pub(crate) use ops::acquire::try_acquire::try_acquire;
pub(crate) use ops::acquire::wait::wait;
pub(crate) use ops::admission::{as_one_call, as_work, is_call_unsent};
pub(crate) use ops::change::{change, change_share};
pub(crate) use ops::confirm::{confirm, proclaim, reissue};
pub(crate) use ops::dead_server::patience_left;
pub(crate) use ops::hand_off::{adopt, hand_off};
pub(crate) use ops::health::health;
pub(crate) use ops::inspect::{evict, evict_hold, inspect, inspect_shared, request_stop};
pub(crate) use ops::listing::{describe, scan, servers};
pub(crate) use ops::multi::{TriedOwners, start_terms, try_acquire_all, try_acquire_one};
pub(crate) use ops::release::{release, release_in_background};
#[cfg(feature = "schedule")]
pub(crate) use ops::slot::begin_planning;
pub(crate) use ops::slot::{
    admit_slot_check, grow_lease, slot_request, slot_request_while_held, stop_attempt,
};
pub(crate) use ops::time_limit::{Patience, TimeLimit};
pub(crate) use ops::watch::{Watcher, observe};
#[cfg(feature = "blocking")]
pub(crate) use shutdown::SHUTDOWN_WAIT;
#[cfg(feature = "blocking")]
pub(crate) use state::Delayed;
pub(crate) use state::{
    CallStart, EnclosingWork, IfAbandoned, Nesting, Record, RunningAttempt, Spec, Stop, WorkKind,
};
pub(crate) use tasks::leader_value::LeaderValue;

//! Computes when a lease must be renewed and when it expires.
//!
//! This module does no I/O and reads no clock: the current time is always an argument.

mod deadline;
mod early;
mod schedule;
mod terms;

pub(crate) use deadline::deadline;
pub(crate) use early::{Anchor, Anchors, EarlyStart, GrantSource, GrantedLease, RunId, Stamp};
pub(crate) use schedule::{Schedule, Step};
pub(crate) use terms::{LeaseKind, MAX_LEASE, MIN_LEASE, claim_time, claim_time_at};

//! The data that the engine keeps for a client. Nothing here sends a request.

mod attempts;
mod cleanup_queue;
mod crowd;
mod holders;
mod lateness;
mod limit;
mod long_hold;
mod outage;
mod pending_releases;
mod phase;
mod record;
mod release_delay;
mod renewal_queue;
mod sighting;
mod spawned;
mod spec;
mod stop;
mod table;
#[cfg(test)]
mod tests;
mod tracked;
mod usage;
pub(super) mod waitlist;
mod watches;

pub(crate) use attempts::RunningAttempt;
pub(super) use cleanup_queue::{CleanupQueue, HoldEnding, LeaveCause, ReleaseJob, ReleaseKind};
pub(super) use crowd::{Crowd, Crowds, Message, Room, SharedRecheck, Unserved, UnservedCall, Weight};
pub(super) use holders::HolderKey;
pub(crate) use holders::Nesting;
pub(super) use lateness::Lateness;
pub(super) use long_hold::CountedAges;
pub(super) use outage::{Evidence, ReportedOutage};
pub(crate) use pending_releases::Delayed;
pub(super) use pending_releases::PendingReleases;
pub(crate) use record::Record;
pub(super) use release_delay::ReleaseDelays;
pub(super) use renewal_queue::MAX_BATCH;
pub(super) use sighting::Sighting;
pub(crate) use spawned::{Lifecycle, SpawnedTasks};
pub(crate) use spec::Spec;
pub(super) use table::{Due, Hold, Table};
pub(super) use tracked::TRACKING_DELAY;
pub(super) use usage::Usage;
pub(crate) use usage::{IfAbandoned, WorkKind};
pub(super) use watches::{Latest, Read, Watches};

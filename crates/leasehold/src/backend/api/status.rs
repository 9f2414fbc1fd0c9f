//! What a backend reports about itself.

use std::time::Duration;

use crate::base::Moment;
use crate::lease::RunId;

/// Properties that are fixed when the backend is created.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Capabilities {
    /// A hold that was reported lost may still be recorded on some servers, so the engine must release it.
    pub(crate) lost_holds_need_release: bool,
    /// The backend is a quorum, on which a failed attempt may leave tombstones for its owner.
    pub(crate) is_quorum: bool,
    /// How long the replicas may take, if the user has fixed their count. The holder in a reply may then never get its
    /// guard.
    pub(crate) ack_timeout: Option<Duration>,
    /// A scan finds every lock even if this many servers fail.
    pub(crate) spare_servers: usize,
}

/// The current state of the shard that stores a lock. A standalone server is a single shard.
#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct ShardStatus {
    pub(crate) delivery: Delivery,
    /// The shard reports changes to renewed locks with [`Push::Changed`](super::Push::Changed).
    pub(crate) tracks_changes: bool,
    /// The server process that replies now, or an earlier one. `None` if it is unknown or there are several, or if
    /// the client may not get a new hold now; a grant must then be claimed before it is used.
    pub(crate) run_id: Option<RunId>,
    /// Since when requests have gone to that process.
    pub(crate) run_id_since: Moment,
    /// Acquisitions wait from `run_id_since` until this time, because the client's first connection has reached a server
    /// that had only just started.
    pub(crate) first_pause_end: Moment,
    /// The server has just restarted, so acquisitions are paused.
    pub(crate) has_restarted: bool,
    /// How many replicas must acknowledge a hold. `None` if the client knows of none that it should wait for.
    pub(crate) replicas: Option<u32>,
    /// No replica has to acknowledge a write. `false` until the client knows that.
    pub(crate) needs_no_ack: bool,
    /// The counted replicas are late, so the holder in a reply may never get its guard.
    pub(crate) is_ack_overdue: bool,
    /// The measured round-trip time.
    pub(crate) round_trip: Duration,
    /// When the latest script call that has succeeded was sent. `None` if a reply for one lock shows nothing
    /// about the others.
    pub(crate) answered_at: Option<Moment>,
    /// When a reply was last late while requests were waiting for room in the window.
    pub(crate) overloaded_at: Option<Moment>,
    /// One script may use keys with different hash tags. A sharding proxy sends the whole call to the shard of
    /// its first key and reports no error, so this is true only for a server known to be a single process.
    pub(crate) can_mix_hash_tags: bool,
}

impl ShardStatus {
    /// Returns how much of the first pause lies between two times. Calls do not count it towards their time limits.
    pub(crate) fn first_pause_between(&self, start: Moment, end: Moment) -> Duration {
        end.min(self.first_pause_end).since(start.max(self.run_id_since))
    }
}

/// How waiters learn that they were granted a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Delivery {
    /// The server pushes grants.
    #[default]
    Push,
    /// Waiters poll until the push connection, which is being opened, is ready.
    Subscribing,
    /// Push is unavailable or disabled, so waiters poll.
    Polling,
}

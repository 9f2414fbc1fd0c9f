//! Decides when the calls for a lock are a crowd: most of them keep ending without a hold, and that is costly.
//!
//! Any other queue keeps its order, because a client with delegates gets only one turn in each round.

use std::time::Duration;

use super::load::Level;
use crate::base::Moment;
use crate::engine::state::cleanup_queue::LeaveCause;

/// A queue with more waiters than this is long.
const LONG_QUEUE: u64 = 64;

/// The same on an overloaded server, where the clients' windows keep each queue short.
const LONG_QUEUE_IF_OVERLOADED: u64 = 4;

/// A crowd forms once this many more calls have given up than were served.
const GIVE_UPS: u8 = 3;

/// The same for the calls that `max_waiters` has refused. It is higher, because such a queue may be short.
const REFUSALS: u8 = 64;

/// A crowd ends this long after a count was last at its threshold. A client may have only a call or two a second for each
/// of many hot locks.
const LIFETIME: Duration = Duration::from_secs(5);

/// Why a call has ended without a hold.
#[derive(Clone, Copy)]
pub(crate) enum Unserved {
    /// It has reached its time limit.
    TimedOut { queue_length: u64 },
    /// Its future was dropped.
    Dropped { queue_length: u64 },
    /// It has failed before its time limit. That counts like a drop, but a `max_wait` would not help.
    Failed { queue_length: u64 },
    /// It has left just as it got a grant.
    WastedGrant(LeaveCause),
    /// The queue had reached `max_waiters`.
    Refused,
}

impl Unserved {
    pub(crate) fn is_dropped(self) -> bool {
        matches!(self, Self::Dropped { .. } | Self::WastedGrant(LeaveCause::Dropped))
    }

    /// Returns `true` if the call adds to the pressure.
    pub(super) fn is_costly(self, load: Level) -> bool {
        let long_queue = if load == Level::Overloaded { LONG_QUEUE_IF_OVERLOADED } else { LONG_QUEUE };
        match self {
            Self::TimedOut { queue_length } => load != Level::Light && queue_length > long_queue,
            Self::Refused => load != Level::Light,
            // These count at any load. The plain queue would serve only calls that are about to be dropped, and no work
            // would finish.
            Self::Dropped { queue_length } | Self::Failed { queue_length } => queue_length > long_queue,
            Self::WastedGrant(_) => true,
        }
    }
}

pub(crate) struct Pressure {
    give_ups: u8,
    refusals: u8,
    is_high: bool,
    ends_at: Moment,
}

impl Pressure {
    pub(crate) fn new(now: Moment) -> Self {
        Self { give_ups: 0, refusals: 0, is_high: false, ends_at: now + LIFETIME }
    }

    pub(crate) fn is_high(&self) -> bool {
        self.is_high
    }

    /// Returns when the crowd ends, or when the counts are forgotten if none has formed.
    pub(crate) fn ends_at(&self) -> Moment {
        self.ends_at
    }

    /// Returns `true` if the pressure has become high.
    pub(crate) fn note_unserved(&mut self, unserved: Unserved, now: Moment) -> bool {
        let (count, threshold) = match unserved {
            Unserved::TimedOut { .. }
            | Unserved::Dropped { .. }
            | Unserved::Failed { .. }
            | Unserved::WastedGrant(_) => (&mut self.give_ups, GIVE_UPS),
            Unserved::Refused => (&mut self.refusals, REFUSALS),
        };
        *count = threshold.min(*count + 1);
        if *count < threshold {
            return false;
        }
        self.ends_at = now + LIFETIME;
        !std::mem::replace(&mut self.is_high, true)
    }

    pub(crate) fn note_served(&mut self) {
        self.give_ups = self.give_ups.saturating_sub(1);
        self.refusals = self.refusals.saturating_sub(1);
    }
}

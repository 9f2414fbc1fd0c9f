//! Decides when the calls for a lock are a crowd: most of them keep ending without a hold.
//!
//! A long queue in which nobody gives up costs the server only its holds, and a short one costs it little. Both keep their
//! order, because delegates would starve a client that calls only now and then.

use std::time::Duration;

use crate::base::Moment;

/// A queue with more waiters than this is long. The length shows the demand of all clients.
pub(crate) const LONG_QUEUE: u64 = 64;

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
    /// It has given up in a long queue, or was dropped just as it got a grant.
    GaveUp,
    /// The queue had reached `max_waiters`.
    Refused,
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

    pub(crate) fn note_unserved(&mut self, unserved: Unserved, now: Moment) {
        let (count, threshold) = match unserved {
            Unserved::GaveUp => (&mut self.give_ups, GIVE_UPS),
            Unserved::Refused => (&mut self.refusals, REFUSALS),
        };
        *count = threshold.min(*count + 1);
        if *count == threshold {
            self.is_high = true;
            self.ends_at = now + LIFETIME;
        }
    }

    pub(crate) fn note_served(&mut self) {
        self.give_ups = self.give_ups.saturating_sub(1);
        self.refusals = self.refusals.saturating_sub(1);
    }
}

//! Decides when a waiter warns that one hold has blocked it for a minute.
//!
//! The replies to the rechecks name the holder, so this needs no request or timer of its own. The background thread reads
//! those replies, but must not log the warning, because a blocked writer would stop the renewals. It therefore stores the
//! reply and wakes a caller. Each later recheck repeats that until a caller has logged the warning.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use crate::base::{Kind, Moment};
use crate::engine::state::sighting::Sighting;
use crate::types::{Busy, Holder};

const WARN_AFTER: Duration = Duration::from_secs(60);

/// The capacity of [`ReportedHolds`].
const MAX_REPORTED: usize = 256;

/// A hash of a holder's owner ID, which keeps an awaited lock small. A collision only adds or omits a warning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct HoldId(u32);

impl HoldId {
    /// Returns `None` unless a client of this library holds an exclusive lock.
    pub(super) fn of(kind: Kind, busy: &Busy) -> Option<Self> {
        let holder = busy.holder().and_then(Holder::client).filter(|_| kind == Kind::Lock)?;
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(holder.owner());
        Some(Self((hash >> 32) as u32))
    }
}

/// The hold that the latest reply has shown to a lock's waiters.
#[derive(Default)]
pub(super) enum BlockingHold {
    #[default]
    Unknown,
    /// Every reply since this time has shown the hold.
    Seen(HoldId, Moment),
    /// A caller has been woken to warn of the hold.
    Due(HoldId, Box<Sighting>),
    Reported(HoldId),
}

impl BlockingHold {
    /// Records the hold that a reply has shown. Returns it if a warning about it is due.
    pub(super) fn observe(&mut self, hold: Option<HoldId>, now: Moment) -> Option<HoldId> {
        match *self {
            Self::Seen(known, since) if hold == Some(known) => {
                hold.filter(|_| now.since(since) >= WARN_AFTER)
            }
            Self::Due(known, _) if hold == Some(known) => hold,
            Self::Reported(known) if hold == Some(known) => None,
            _ => {
                *self = hold.map_or(Self::Unknown, |hold| Self::Seen(hold, now));
                None
            }
        }
    }

    /// Returns the warning that is due for a call that has begun at `started`. Other calls may have seen the hold long
    /// before that.
    pub(super) fn due_for(&self, started: Moment) -> Option<(HoldId, &Busy)> {
        let Self::Due(hold, sighting) = self else { return None };
        (sighting.at.since(started) >= WARN_AFTER).then_some((*hold, &sighting.busy))
    }
}

/// The holds of the latest warnings. A [`BlockingHold`] is dropped with its lock's last waiter, so a call that is
/// cancelled and repeated would otherwise warn of the same hold again.
#[derive(Default)]
pub(super) struct ReportedHolds(VecDeque<HoldId>);

impl ReportedHolds {
    pub(super) fn contains(&self, hold: HoldId) -> bool {
        self.0.contains(&hold)
    }

    pub(super) fn insert(&mut self, hold: HoldId) {
        self.0.truncate(MAX_REPORTED - 1);
        self.0.push_front(hold);
    }
}

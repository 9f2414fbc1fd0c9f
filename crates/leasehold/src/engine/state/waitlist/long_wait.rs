//! Decides when a waiter warns that the same holds have blocked it for a minute.
//!
//! The replies to the rechecks name the holder, so this needs no request or timer of its own. The background thread reads
//! those replies, but must not log the warning, because a blocked writer would stop the renewals. It therefore stores the
//! reply and wakes a caller. Each later recheck repeats that until a caller has logged the warning.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use crate::backend::api::HoldSummary;
use crate::base::Moment;
use crate::types::{Busy, Holder};

const WARN_AFTER: Duration = Duration::from_secs(60);

/// The capacity of [`ReportedHolds`].
const MAX_REPORTED: usize = 256;

/// What has blocked a call for a minute.
#[derive(Clone)]
pub(crate) enum Blocker {
    One(Busy),
    Several(HoldSummary),
}

impl Blocker {
    pub(super) fn new(busy: &Busy, holds: Option<&HoldSummary>) -> Self {
        holds.map_or_else(|| Self::One(busy.clone()), |holds| Self::Several(holds.clone()))
    }
}

/// A hash that identifies a hold, or all holds of a shared primitive together. It keeps an awaited lock small. A collision
/// only adds or omits a warning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct HoldId(u32);

impl HoldId {
    /// Returns `None` unless the reply names a client of this library.
    pub(super) fn of(busy: &Busy, holds: Option<&HoldSummary>) -> Option<Self> {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let hash = match holds {
            // `busy` names the hold that expires first, which changes with the renewals.
            Some(holds) => hasher.hash_one((holds.oldest.owner(), holds.newest_token, holds.count)),
            None => hasher.hash_one(busy.holder().and_then(Holder::client)?.owner()),
        };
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
    /// A caller has been woken to warn of the hold, which a request that was sent at this time has shown.
    Due(HoldId, Box<(Blocker, Moment)>),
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
    pub(super) fn due_for(&self, started: Moment) -> Option<(HoldId, &Blocker)> {
        let Self::Due(hold, sighting) = self else { return None };
        let (blocker, sent) = &**sighting;
        (sent.since(started) >= WARN_AFTER).then_some((*hold, blocker))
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

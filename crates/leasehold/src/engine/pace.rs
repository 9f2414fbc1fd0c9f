//! How often a waited lock is looked at.

use std::time::Duration;

use tracing::warn;

use super::context::Context;
use super::table::Table;
use crate::backend::api::{Contention, Delivery, Remaining};
use crate::base::backoff::Rng;
use crate::base::key::Keys;

/// The longest time between two checks of a waited lock.
const CHECK_MAX: Duration = Duration::from_secs(30);

/// The shortest: however short the leases of others are, no loop spins.
pub(super) const CHECK_MIN: Duration = Duration::from_millis(50);

/// The time between two checks while a slow push connection is being opened.
const CHECK_SUBSCRIBING: Duration = Duration::from_millis(100);

/// Spreads the checks of many clients that were told the same time.
const CHECK_JITTER: Duration = Duration::from_millis(150);

/// Whoever is next has no need of that: nobody stands beside it. A little later than told, since the server counts whole
/// milliseconds, and a look that comes too early costs another [`CHECK_MIN`].
const CHECK_NEXT: Duration = Duration::from_millis(2);

/// How patient a client may be with one lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// It is told when there is news, and looks in case that was lost.
    Told,
    /// Nothing can be pushed to it. Whatever it is granted has to be found and claimed within this time, the
    /// shortest of its waiters there.
    Polls(Duration),
    /// Like `Polls`, but only until the push connection has opened, and so more often.
    Subscribing(Duration),
}

impl Pace {
    /// What the server is promised: a look within this time.
    pub(crate) fn promise(self) -> Duration {
        match self {
            Self::Told => CHECK_MAX,
            Self::Polls(claim) | Self::Subscribing(claim) => claim,
        }
    }

    /// When to look at a lock that is held for so long still; `next`: by who is next in its queue.
    fn look_in(self, told: Duration, next: bool, chance: &Rng) -> Duration {
        let spread = if next { CHECK_NEXT } else { chance.below(CHECK_JITTER) };
        self.within_bounds(told + spread, chance)
    }

    /// Who polls looks three times before a grant is over: one look, or its answer, may be lost.
    fn within_bounds(self, span: Duration, chance: &Rng) -> Duration {
        let longest = match self {
            Self::Told => CHECK_MAX,
            Self::Polls(claim) => claim / 4 + chance.below(claim / 12),
            Self::Subscribing(claim) => CHECK_SUBSCRIBING.min(claim / 4),
        };
        span.min(longest).max(CHECK_MIN)
    }
}

impl Context {
    #[inline]
    pub(crate) fn pace(&self, table: &Table, keys: &Keys) -> Pace {
        let Some(claim) = table.waited.shortest_claim(keys) else { return Pace::Told };
        match self.backend.status(keys).delivery {
            Delivery::Push => Pace::Told,
            Delivery::Subscribing => Pace::Subscribing(claim),
            Delivery::Polling => Pace::Polls(claim),
        }
    }

    /// How long until a lock with such a holder is checked again, by who has so many in front of it.
    pub(super) fn check_after(&self, seen: &Contention, keys: &Keys, pace: Pace, place: u64) -> Duration {
        let told = match seen.remaining {
            Remaining::For(span) => span,
            Remaining::Undecided => Duration::ZERO,
            Remaining::NoExpiry => {
                warn!(lock = keys.name(), "the holder's record has no expiry; waiting for its release");
                CHECK_MAX
            }
        };
        pace.look_in(told, place == 0, &self.chance)
    }

    /// The told time and a jitter, within the bounds.
    pub(crate) fn check_in(&self, told: Duration, pace: Pace) -> Duration {
        pace.look_in(told, false, &self.chance)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A holder that died is followed at once, and not by everybody at one moment.
    #[test]
    fn who_is_next_looks_when_the_time_is_over_and_all_others_are_spread() {
        let (told, chance) = (Duration::from_secs(2), Rng::new(1));
        assert_eq!(Pace::Told.look_in(told, true, &chance), told + CHECK_NEXT);
        let late = |_| Pace::Told.look_in(told, false, &chance).checked_sub(told).unwrap();
        let late: Vec<Duration> = (0..1_000).map(late).collect();
        assert!(late.iter().all(|late| *late < CHECK_JITTER));
        assert!(late.iter().filter(|late| **late < CHECK_JITTER / 2).count() < 600);
    }

    #[test]
    fn case_p8_who_polls_looks_three_times_in_a_claim_time_and_never_spins() {
        let (ms, chance) = (Duration::from_millis, Rng::new(1));
        for claim in [200, 1_000, 5_000].map(ms) {
            let spans = (0..1_000).map(|_| Pace::Polls(claim).within_bounds(ms(30_000), &chance));
            assert!(spans.into_iter().all(|span| span >= claim / 4 && span <= claim / 3));
        }
        for pace in [Pace::Told, Pace::Polls(ms(200))] {
            assert_eq!(pace.within_bounds(Duration::ZERO, &chance), CHECK_MIN);
        }
        assert_eq!(Pace::Told.within_bounds(ms(99_000), &chance), CHECK_MAX);
    }
}

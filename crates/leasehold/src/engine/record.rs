//! What guard and watchdog share about one hold.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use leasehold_fencing::{MalformedToken, Token};

use super::holders::HolderKey;
use super::onlookers::Observers;
use super::table::Place;
use crate::backend::api::Share;
use crate::base::clock::Moment;
use crate::base::key::Keys;
use crate::base::metrics::{self, Class};
use crate::base::outcome::{HoldState, LostReason};
use crate::base::owner::OwnerId;
use crate::lease::Kind;

const SAFE: u8 = 0;
const AT_RISK: u8 = 1;
const RELEASED: u8 = 2;
/// Lost: this plus the reason's number.
const LOST: u8 = 16;

const REASONS: [LostReason; 6] = [
    LostReason::Expired,
    LostReason::Unreachable,
    LostReason::Taken,
    LostReason::Gone,
    LostReason::MaxHold,
    LostReason::Closed,
];

/// There may be 100,000 of them, so what can be derived is, and what few use is made for them.
///
/// Invariants: `standing` leaves `SAFE` and `AT_RISK` once, for ever; `deadline` and `sequence` only grow.
#[derive(Debug)]
pub(crate) struct Record {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    /// A `take` of this owner was sent twice, or its outcome was unknown: the pass that ends it
    /// leaves a tombstone.
    pub(crate) unsure: bool,
    pub(crate) class: Class,
    pub(crate) since: Moment,
    pub(super) holder: HolderKey,
    /// The token's number.
    sequence: AtomicU64,
    deadline: AtomicU64,
    standing: AtomicU8,
    renewal_failed: AtomicBool,
    guards: AtomicU32,
    /// The server is to tell of changes, from its first renewal on; and it is found by its name. Written and read under
    /// the table's lock, as what follows.
    pub(super) watched: AtomicBool,
    /// Where it stands on its page of the client's timetable.
    pub(super) line: AtomicUsize,
    /// Its place in the client's table, while it has one. Locked under the table's lock alone, so that nobody waits;
    /// it is here because whoever renews a hold reads the rest as well.
    place: Mutex<Option<Place>>,
    /// Made when it is wanted.
    rare: OnceLock<Box<Rare>>,
}

/// What most holds do without.
#[derive(Debug)]
struct Rare {
    /// Its release lets nobody follow before so much time has passed since the lock was taken.
    min_hold: Duration,
    /// It ends then, renewed or not.
    limit: Moment,
    /// How much of what there is: a writer can become a reader, and back. And the number of the change that said so.
    share: Mutex<(u64, u64)>,
    /// Most holds are looked at through their guard alone.
    onlookers: OnceLock<Observers>,
}

impl Default for Rare {
    fn default() -> Self {
        Self {
            min_hold: Duration::ZERO,
            limit: Moment::NEVER,
            share: Mutex::new((Share::LOCK.count, 0)),
            onlookers: OnceLock::new(),
        }
    }
}

impl Record {
    #[inline]
    pub(crate) fn new(
        keys: Keys,
        owner: OwnerId,
        sequence: u64,
        since: Moment,
        deadline: Moment,
    ) -> Result<Self, MalformedToken> {
        if sequence > Token::MAX_SEQUENCE {
            return Err(MalformedToken::SequenceTooLarge(sequence));
        }
        Ok(Self {
            holder: HolderKey::current(&keys),
            keys,
            owner,
            unsure: false,
            class: Class::default(),
            since,
            sequence: AtomicU64::new(sequence),
            deadline: AtomicU64::new(deadline.as_micros()),
            standing: AtomicU8::new(SAFE),
            renewal_failed: AtomicBool::new(false),
            guards: AtomicU32::new(1),
            watched: AtomicBool::new(false),
            line: AtomicUsize::new(0),
            place: Mutex::default(),
            rare: OnceLock::new(),
        })
    }

    #[inline]
    pub(crate) fn with_terms(self, min_hold: Duration, limit: Moment, share: u64) -> Self {
        let plain = min_hold.is_zero() && limit == Moment::NEVER && share == Share::LOCK.count;
        let terms = || Box::new(Rare { min_hold, limit, share: Mutex::new((share, 0)), ..Rare::default() });
        Self { rare: if plain { OnceLock::new() } else { OnceLock::from(terms()) }, ..self }
    }

    fn rare(&self) -> &Rare {
        self.rare.get_or_init(Box::default)
    }

    #[inline]
    pub(crate) fn min_hold(&self) -> Duration {
        self.rare.get().map_or(Duration::ZERO, |rare| rare.min_hold)
    }

    /// When it ends, renewed or not.
    #[inline]
    pub(crate) fn limit(&self) -> Moment {
        self.rare.get().map_or(Moment::NEVER, |rare| rare.limit)
    }

    /// How long it lasts from now, if nothing renews it.
    pub(crate) fn remaining(&self, now: Moment) -> Duration {
        self.deadline().min(self.limit()).since(now)
    }

    pub(crate) fn share(&self) -> u64 {
        let share = |rare: &Rare| rare.share.lock().unwrap_or_else(PoisonError::into_inner).0;
        self.rare.get().map_or(Share::LOCK.count, |rare| share(rare))
    }

    /// The nth change was made. The server did them in their order, and their answers may be read in another.
    pub(crate) fn set_share(&self, share: u64, nth: u64) {
        let mut known = self.rare().share.lock().unwrap_or_else(PoisonError::into_inner);
        if nth >= known.1 {
            *known = (share, nth);
        }
    }

    /// The nth change is asked for. Whatever becomes of it, less than before is all that is certain, and no earlier answer
    /// says more.
    pub(crate) fn lower_share(&self, share: u64, nth: u64) {
        let mut known = self.rare().share.lock().unwrap_or_else(PoisonError::into_inner);
        *known = (known.0.min(share), known.1.max(nth));
    }

    #[inline]
    pub(super) fn known_onlookers(&self) -> Option<&Observers> {
        self.rare.get()?.onlookers.get()
    }

    pub(super) fn onlookers_or(&self, make: impl FnOnce() -> Observers) -> &Observers {
        self.rare().onlookers.get_or_init(make)
    }

    pub(crate) fn place(&self) -> MutexGuard<'_, Option<Place>> {
        self.place.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn token(&self) -> Token {
        Token::known(self.keys.shared_name(), self.sequence(), self.owner.holder())
    }

    pub(crate) fn sequence(&self) -> u64 {
        self.sequence.load(Ordering::Acquire)
    }

    #[inline]
    pub(crate) fn deadline(&self) -> Moment {
        Moment::from_micros(self.deadline.load(Ordering::Acquire))
    }

    /// The server told the hold's token: a new one, if the counter was raised. An older answer may
    /// arrive later, and changes nothing; nor does a number that is none.
    pub(crate) fn note_token(&self, sequence: u64) {
        if sequence > self.sequence() && sequence <= Token::MAX_SEQUENCE {
            self.sequence.fetch_max(sequence, Ordering::AcqRel);
        }
    }

    /// The server confirmed the hold in time. True if its state is another one now, which is to be
    /// [published](Self::publish) when nothing is locked: whoever reads it may want what is.
    #[must_use]
    pub(crate) fn renewed(&self, sequence: u64, deadline: Moment) -> bool {
        self.note_token(sequence);
        self.deadline.fetch_max(deadline.as_micros(), Ordering::AcqRel);
        self.renewal_failed.store(false, Ordering::Release);
        let safe = self.standing.load(Ordering::Acquire) == AT_RISK
            && self.standing.compare_exchange(AT_RISK, SAFE, Ordering::AcqRel, Ordering::Acquire).is_ok();
        if safe {
            metrics::risk_ended(&self.class);
        }
        safe
    }

    /// The server could not be asked. A fixed hold ends at its time all the same, and by that alone. True as for
    /// [`renewed`](Self::renewed).
    #[must_use]
    pub(crate) fn at_risk(&self, kind: Kind) -> bool {
        self.renewal_failed.store(kind == Kind::Renewed, Ordering::Release);
        let risky =
            self.standing.compare_exchange(SAFE, AT_RISK, Ordering::AcqRel, Ordering::Acquire).is_ok();
        if risky {
            metrics::risk_began(&self.class);
        }
        risky
    }

    /// Why a deadline that has passed did pass.
    pub(crate) fn expiry(&self) -> LostReason {
        if self.renewal_failed.load(Ordering::Acquire) {
            LostReason::Unreachable
        } else {
            LostReason::Expired
        }
    }

    /// Ends the hold as lost. True for the one call that did it.
    pub(crate) fn latch(&self, reason: LostReason) -> bool {
        let number = REASONS.iter().position(|known| *known == reason).unwrap_or(0);
        self.leave(LOST + u8::try_from(number).unwrap_or(0))
    }

    /// Ends the hold as released. True for the one call that did it.
    #[inline]
    pub(crate) fn end(&self) -> bool {
        self.leave(RELEASED)
    }

    #[inline]
    fn leave(&self, to: u8) -> bool {
        let left = self
            .standing
            .fetch_update(Ordering::AcqRel, Ordering::Acquire, |now| (now <= AT_RISK).then_some(to));
        if left == Ok(AT_RISK) {
            metrics::risk_ended(&self.class);
        }
        left.is_ok()
    }

    #[inline]
    pub(crate) fn state(&self, now: Moment) -> HoldState {
        match self.standing.load(Ordering::Acquire) {
            SAFE => HoldState::Safe,
            AT_RISK => HoldState::AtRisk { remaining: self.deadline().since(now) },
            RELEASED => HoldState::Released,
            lost => HoldState::Lost(REASONS[usize::from(lost - LOST) % REASONS.len()]),
        }
    }

    pub(crate) fn lost_reason(&self) -> Option<LostReason> {
        match self.state(Moment::default()) {
            HoldState::Lost(reason) => Some(reason),
            _ => None,
        }
    }

    /// Reads what a renewal needs. What comes out means nothing.
    pub(crate) fn glance(&self) -> u64 {
        let standing = u64::from(self.standing.load(Ordering::Relaxed));
        // Not its content, which is locked; but that is beside it.
        let place = u64::from(self.place.is_poisoned());
        self.deadline.load(Ordering::Relaxed) ^ self.sequence.load(Ordering::Relaxed) ^ standing ^ place
    }

    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        self.standing.load(Ordering::Acquire) <= AT_RISK
    }

    /// One more guard, if there is still one.
    pub(crate) fn join(&self) -> bool {
        self.guards
            .fetch_update(Ordering::AcqRel, Ordering::Acquire, |count| (count > 0).then(|| count + 1))
            .is_ok()
    }

    /// One guard less. True for the last one; none is left when the hold was handed off.
    #[inline]
    pub(crate) fn part(&self) -> bool {
        let before =
            self.guards.fetch_update(Ordering::AcqRel, Ordering::Acquire, |count| count.checked_sub(1));
        before == Ok(1)
    }

    /// Ends the hold for its only guard. False, and nothing has changed, if there are others or it has
    /// ended.
    pub(crate) fn end_alone(&self) -> bool {
        if self.guards.compare_exchange(1, 0, Ordering::AcqRel, Ordering::Acquire).is_err() {
            return false;
        }
        let ended = self.end();
        if !ended {
            // Nobody joins where there is no guard: it is one, as before.
            self.guards.store(1, Ordering::Release);
        }
        ended
    }
}

#[cfg(test)]
pub(super) mod tests;

//! The guard of several locks that are held together.

use std::cmp::Reverse;
use std::ops::Deref;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use leasehold_fencing::{Token, Tokens};
use tracing::{Span, field, info_span};

use super::held::{Held, SPAN_TARGET};
use super::scope::Scope;
use super::single::Guard;
use crate::base::{HoldEnd, HoldState, LostReason, Outcome};
use crate::engine::{CallStart, RunningCall};
use crate::types::Error;

/// The most requests that one operation has in flight. With more, the last ones could spend their whole timeout waiting
/// behind the others.
const MAX_IN_FLIGHT: usize = 64;

/// The most locks that a span lists, because every log line in it repeats them.
const MAX_IN_SPAN: usize = 8;

/// A view of several holds that does not keep them alive. See [`AllLocks`](crate::AllLocks) for an example.
///
/// [`AllGuard`] dereferences to it, and [`AllLocks::run`](crate::AllLocks::run) passes one to the work.
#[derive(Debug, Clone)]
pub struct AllHeld(pub(crate) Vec<Held>);

impl AllHeld {
    /// Returns the fencing tokens of all of the locks. Their string form is the argument of `fence_check` in SQL.
    #[must_use]
    pub fn tokens(&self) -> Tokens {
        self.holds().map(Held::token).collect()
    }

    /// Returns the fencing token of the lock with this key, which includes the prefix.
    #[must_use]
    pub fn token(&self, lock: &str) -> Option<Token> {
        self.holds().find(|held| held.lock() == lock).map(Held::token)
    }

    /// Returns `true` while all of the locks are certain to be held. Once it is `false`, it stays `false`.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.holds().all(Held::is_held)
    }

    /// Waits until any of the holds is lost, and returns the reason. See [`Held::lost`]. To stop work at a loss, use
    /// [`AllGuard::run`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn lost(&self) -> LostReason {
        select_all(self.holds().map(|held| Box::pin(held.lost()))).await.0
    }

    /// Reports [progress](Held::progress) for all of the holds.
    pub fn progress(&self) {
        self.holds().for_each(Held::progress);
    }

    /// Returns the shortest [remaining](Held::remaining) time of the holds.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.holds().map(Held::remaining).min().unwrap_or_default()
    }

    /// Checks with the server that all of the locks are still held, and returns the shortest remaining time.
    #[doc = behaves_like!("Held::confirm")]
    pub async fn confirm(&self) -> Result<Duration, Error> {
        for holds in self.0.chunks(MAX_IN_FLIGHT) {
            first_error(join_all(holds.iter().map(Held::confirm)).await)?;
        }
        Ok(self.remaining())
    }

    /// Returns the hold of each lock, sorted by name.
    pub fn holds(&self) -> impl Iterator<Item = &Held> {
        self.0.iter()
    }

    /// Returns the worst state of the holds.
    #[must_use]
    pub fn state(&self) -> HoldState {
        let severity = |state: &HoldState| match state {
            HoldState::Safe => (0, Reverse(Duration::ZERO)),
            HoldState::AtRisk { remaining } => (1, Reverse(*remaining)),
            HoldState::Released => (2, Reverse(Duration::ZERO)),
            HoldState::Lost(_) => (3, Reverse(Duration::ZERO)),
        };
        self.holds().map(Held::state).max_by_key(severity).unwrap_or(HoldState::Released)
    }

    /// Waits until the first of the holds ends, and returns how it has ended. See [`Held::ended`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn ended(&self) -> HoldEnd {
        let (first, ..) = select_all(self.holds().map(|held| Box::pin(held.ended()))).await;
        // After a loss the guard releases the other locks, and this task may wake only after that.
        match self.state() {
            HoldState::Lost(reason) => HoldEnd::Lost(reason),
            _ => first,
        }
    }

    /// Runs `work` in a scope where this client re-enters any of these holds. See [`Held::scope`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe if `work` is.
    pub async fn scope<F: Future>(&self, work: F) -> F::Output {
        Scope::with(&self.0).around(work).await
    }

    /// Returns a new span for work that runs under these holds. Its fields are lists.
    pub(crate) fn span(&self) -> Span {
        let listed = || self.holds().take(MAX_IN_SPAN);
        info_span!(
            target: SPAN_TARGET,
            "hold",
            lock = field::debug(listed().map(Held::lock).collect::<Vec<_>>()),
            token = field::debug(listed().map(|held| held.record.sequence()).collect::<Vec<_>>()),
            locks = self.0.len(),
        )
    }

    /// Returns the name for an error about all of the locks: the first that is known to be lost, or else the first.
    pub(crate) fn name_for_error(&self) -> &str {
        self.holds().find(|held| held.state().is_lost()).or(self.0.first()).map_or("", Held::lock)
    }
}

fn first_error(results: Vec<Result<Duration, Error>>) -> Result<(), Error> {
    results.into_iter().try_for_each(|result| result.map(drop))
}

/// Several held locks, which count as lost when any one is lost. Dropping the guard releases them in the background.
///
/// See [`AllLocks`](crate::AllLocks) for an example.
#[derive(Debug)]
#[must_use = "a guard that is dropped releases the locks at once"]
pub struct AllGuard {
    guards: Vec<Guard>,
    held: AllHeld,
}

impl AllGuard {
    pub(crate) fn new(mut guards: Vec<Guard>) -> Self {
        guards.sort_by(|a, b| a.lock().cmp(b.lock()));
        let held = AllHeld(guards.iter().map(Guard::held).collect());
        Self { guards, held }
    }

    /// Releases all of the locks, 64 at a time, and returns the worst outcome. If one fails, the others are still
    /// released. After an [unknown](Outcome::Unknown) outcome, the rest are released in the background.
    #[doc = behaves_like!("Guard::release")]
    #[doc(alias("unlock"))]
    pub async fn release(self) -> Result<Outcome, Error> {
        let mut guards = self.guards;
        let mut outcomes = Vec::new();
        while !guards.is_empty() && !outcomes.iter().any(|outcome| matches!(outcome, Ok(Outcome::Unknown))) {
            let rest = guards.split_off(guards.len().min(MAX_IN_FLIGHT));
            let next = std::mem::replace(&mut guards, rest);
            outcomes.extend(join_all(next.into_iter().map(Guard::release)).await);
        }
        outcomes.extend(guards.iter().filter_map(|guard| match guard.state() {
            HoldState::Lost(reason) => Some(Ok(Outcome::Lost(reason))),
            _ => None,
        }));
        let severity = |outcome: &Outcome| match outcome {
            Outcome::Released => 0,
            Outcome::StillHeld => 1,
            Outcome::Unknown => 2,
            Outcome::Lost(_) => 3,
        };
        let outcomes: Vec<Outcome> = outcomes.into_iter().collect::<Result<_, _>>()?;
        Ok(outcomes.into_iter().max_by_key(severity).unwrap_or(Outcome::Released))
    }

    /// Returns a view of the holds that does not keep them alive.
    #[must_use]
    pub fn held(&self) -> AllHeld {
        self.held.clone()
    }

    /// Extends each hold, and returns the shortest remaining time. If one fails, the others may still be extended.
    #[doc = behaves_like!("Guard::extend_to")]
    pub async fn extend_to(&self, duration: Duration) -> Result<Duration, Error> {
        for guards in self.guards.chunks(MAX_IN_FLIGHT) {
            first_error(join_all(guards.iter().map(|guard| guard.extend_to(duration))).await)?;
        }
        Ok(self.remaining())
    }

    pub(super) fn guards(&self) -> &[Guard] {
        &self.guards
    }

    /// See [`Guard::set_call_start`]. The first guard stores the start for all of them.
    pub(crate) fn set_call_start(&mut self, start: CallStart) {
        self.guards[0].set_call_start(start);
    }

    pub(super) fn take_call_start(&mut self) -> CallStart {
        self.guards[0].take_call_start()
    }

    /// Makes the views of these guards receive the requests to stop of `call`.
    pub(super) fn enter_call(&mut self, call: &RunningCall) {
        for ((guard, held), stop) in self.guards.iter_mut().zip(&mut self.held.0).zip(call.reentry_stops()) {
            held.reentry_stop.clone_from(&stop);
            guard.set_reentry_stop(stop);
        }
    }

    /// Takes the turn of each lock that was re-entered. See [`Guard::take_turn`].
    pub(crate) async fn take_turn(&mut self) -> Result<(), Error> {
        self.guards[0].note_call_start();
        for (guard, held) in self.guards.iter_mut().zip(&mut self.held.0) {
            guard.take_turn().await?;
            held.turn = guard.turn.clone();
        }
        Ok(())
    }

    #[cfg(feature = "blocking")]
    pub(crate) async fn take_turn_without_limit(&mut self) -> Result<(), Error> {
        self.guards[0].note_call_start();
        for (guard, held) in self.guards.iter_mut().zip(&mut self.held.0) {
            guard.take_turn_without_limit().await?;
            held.turn = guard.turn.clone();
        }
        Ok(())
    }

    /// Returns another guard of the same holds. See [`Guard::reenter`].
    pub fn reenter(&self) -> Self {
        Self { guards: self.guards.iter().map(Guard::reenter).collect(), held: self.held.clone() }
    }
}

impl Deref for AllGuard {
    type Target = AllHeld;

    fn deref(&self) -> &AllHeld {
        &self.held
    }
}

//! Several holds as one.

use std::cmp::Reverse;
use std::ops::Deref;
use std::time::Duration;

use futures_util::future::{join_all, select_all};

use crate::Token;
use crate::base::outcome::{HoldState, LostReason, Outcome};
use crate::guard::scope;
use crate::guard::single::{Guard, Held};
use crate::types::error::Error;

/// A view of several holds, as [`Held`] is one of a single hold. [`AllGuard`] dereferences to it, and
/// [`AllLocks::run`](crate::AllLocks::run) gives one to the protected work.
#[derive(Debug, Clone)]
pub struct AllHeld(Vec<Held>);

impl AllHeld {
    /// The hold of each lock, in the order of their names.
    pub fn holds(&self) -> impl Iterator<Item = &Held> {
        self.0.iter()
    }

    /// The fencing token of one of them, by its whole key.
    #[must_use]
    pub fn token(&self, lock: &str) -> Option<Token> {
        self.holds().find(|held| held.lock() == lock).map(Held::token)
    }

    /// Whether all of them are certain to be ours now. Once `false`, always `false`.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.holds().all(Held::is_held)
    }

    /// How long all of them are certain to be ours from now, if nothing renews them.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.holds().map(Held::remaining).min().unwrap_or_default()
    }

    /// How the one stands now that stands worst.
    #[must_use]
    pub fn state(&self) -> HoldState {
        let badness = |state: &HoldState| match state {
            HoldState::Safe => (0, Reverse(Duration::ZERO)),
            HoldState::AtRisk { remaining } => (1, Reverse(*remaining)),
            HoldState::Released => (2, Reverse(Duration::ZERO)),
            HoldState::Lost(_) => (3, Reverse(Duration::ZERO)),
        };
        self.holds().map(Held::state).max_by_key(badness).unwrap_or(HoldState::Released)
    }

    /// Ends when the first of them is lost, with the reason; never, if they are released first.
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing, and a loss that was missed is told at the next call.
    pub async fn lost(&self) -> LostReason {
        select_all(self.holds().map(|held| Box::pin(held.lost()))).await.0
    }

    /// Asks the server whether all of them are still ours, and how long they are certain to be.
    ///
    /// # Errors
    ///
    /// As [`Held::confirm`].
    ///
    /// # Cancel safety
    ///
    /// As [`Held::confirm`].
    pub async fn confirm(&self) -> Result<Duration, Error> {
        least(join_all(self.holds().map(Held::confirm)).await)
    }

    /// Runs `work`, in which every acquisition of any of these locks enters its hold again. As [`Held::scope`].
    ///
    /// # Cancel safety
    ///
    /// That of `work`.
    pub async fn scope<F: Future>(&self, work: F) -> F::Output {
        scope::within(&self.0, work).await
    }
}

fn least(spans: Vec<Result<Duration, Error>>) -> Result<Duration, Error> {
    spans.into_iter().try_fold(Duration::MAX, |least, span| Ok(least.min(span?)))
}

/// Several locks that are held. They are lost together: one that is gone leaves nothing worth the name.
///
/// Dropping it releases all of them in the background.
#[derive(Debug)]
#[must_use = "a guard that is dropped releases the locks at once"]
pub struct AllGuard {
    guards: Vec<Guard>,
    held: AllHeld,
}

impl AllGuard {
    /// Of locks that were taken in any order.
    pub(crate) fn new(mut guards: Vec<Guard>) -> Self {
        guards.sort_by(|a, b| a.lock().cmp(b.lock()));
        let held = AllHeld(guards.iter().map(Guard::held).collect());
        Self { guards, held }
    }

    /// The client of these holds. There is always at least one hold.
    #[cfg(feature = "blocking")]
    pub(crate) fn driver(&self) -> &std::sync::Arc<crate::engine::Driver> {
        &self.guards[0].driver
    }

    /// A view of the holds for code that only looks.
    #[must_use]
    pub fn held(&self) -> AllHeld {
        self.held.clone()
    }

    /// Enters all of them again. As [`Guard::reenter`].
    pub fn reenter(&self) -> Self {
        Self { guards: self.guards.iter().map(Guard::reenter).collect(), held: self.held.clone() }
    }

    /// Moves the end of each hold to `duration` from now, if that is later. What all of them have then.
    ///
    /// # Errors
    ///
    /// As [`Guard::extend_to`]; the others may have been lengthened.
    ///
    /// # Cancel safety
    ///
    /// As [`Guard::extend_to`].
    pub async fn extend_to(&self, duration: Duration) -> Result<Duration, Error> {
        least(join_all(self.guards.iter().map(|guard| guard.extend_to(duration))).await)
    }

    /// Releases all of them, in parallel. The outcome is the worst of theirs.
    ///
    /// # Errors
    ///
    /// As [`Guard::release`]; the others are released all the same.
    ///
    /// # Cancel safety
    ///
    /// As [`Guard::release`].
    pub async fn release(self) -> Result<Outcome, Error> {
        let outcomes = join_all(self.guards.into_iter().map(Guard::release)).await;
        let badness = |outcome: &Outcome| match outcome {
            Outcome::Released => 0,
            Outcome::StillHeld => 1,
            Outcome::Unknown => 2,
            Outcome::Lost(_) => 3,
        };
        let outcomes: Vec<Outcome> = outcomes.into_iter().collect::<Result<_, _>>()?;
        Ok(outcomes.into_iter().max_by_key(badness).unwrap_or(Outcome::Released))
    }
}

impl Deref for AllGuard {
    type Target = AllHeld;

    fn deref(&self) -> &AllHeld {
        &self.held
    }
}

//! Blocking leader election.

use std::fmt::Display;
use std::ops::Deref;
use std::time::Duration;

use super::call::block_on;
use super::guard::{Guard, Held};
use super::primitives::hold_options;
use super::watch::Watch;
use crate::base::panic;
use crate::engine::WorkKind;
use crate::guard::leadership::Published;
use crate::primitives::candidacy::Candidacy;
use crate::{Error, Leader, Outcome};

/// A blocking election of one leader among candidates. Cheap to clone. See [`Election`](crate::Election).
#[derive(Debug, Clone)]
pub struct Election(pub(super) crate::Election);

impl Election {
    /// Runs `work` whenever this candidate leads, until the client closes or `work` returns `Ok(())` while it still leads.
    ///
    /// `work` cannot be interrupted, so it should return once [`Held::is_held`] is `false` or
    /// [`Held::is_stop_requested`] is `true`. The candidate then campaigns again, as it does after an error or a panic.
    ///
    /// # Errors
    ///
    /// See [`Election::run`](crate::Election::run).
    pub fn run<E: Display>(
        &self,
        value: &str,
        mut work: impl FnMut(Held) -> Result<(), E>,
    ) -> Result<(), Error> {
        let mut candidacy = Candidacy::new(&self.0.lock)?;
        while let Some(mut leadership) = block_on(crate::Election::next_term(&mut candidacy, value))? {
            let call = leadership.guard.begin_call(WorkKind::Leader);
            // Dropping the guard resigns, and waits for the release.
            let guard = Guard::from(leadership.guard);
            let output = panic::contain("leader", || guard.run_work(&call, || work(guard.held())));
            if let Some(Ok(result)) = output {
                candidacy.note_result(guard.as_async(), &call, result);
            }
        }
        Ok(())
    }

    forward! { Election:
        /// Waits to become the leader, and publishes `value`.
        wait fn campaign(value: &str) -> Leadership;
    }
}

hold_options!(Election);

impl Election {
    forward! { Election:
        /// Returns the name, including the prefix.
        get fn name() -> &str;
        /// Starts no new term until `minimum` after the start of this candidate's.
        checked fn min_hold(minimum: Duration);
        /// Makes a candidate that has waited confirm its full lease before it leads.
        option fn confirm_first();
        /// Reads the current leader, if there is one.
        wait fn leader() -> Option<Leader>;
        /// Asks `leader` to step down.
        wait fn request_stop(leader: &Leader, reason: &str) -> crate::StopOutcome;
    }

    /// Returns an iterator over the leader: the current one first, and then each change.
    ///
    /// See [`Election::observe`](crate::Election::observe).
    pub fn observe(&self) -> Watch<Option<Leader>> {
        Watch(self.0.observe())
    }
}

/// One term as the leader. Dropping it resigns, and waits like a [`Guard`]. See [`Leadership`](crate::Leadership).
#[derive(Debug)]
#[must_use = "a leadership that is dropped resigns at once"]
pub struct Leadership {
    guard: Guard,
    value: Published,
}

impl Leadership {
    /// Returns the term, which is the sequence number of the fencing token.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.guard.token().sequence()
    }

    /// Returns the value that this leader publishes.
    #[must_use]
    pub fn value(&self) -> &str {
        &self.value.text
    }

    /// Publishes another value in the same term.
    ///
    /// # Errors
    ///
    /// See [`Leadership::set_value`](crate::Leadership::set_value).
    pub fn set_value(&mut self, value: &str) -> Result<(), Error> {
        block_on(self.value.set(self.guard.as_async(), value))
    }

    /// Returns a view of the hold that does not keep it alive.
    #[must_use]
    pub fn held(&self) -> Held {
        self.guard.held()
    }

    /// Ends the term and hands over to the next candidate.
    ///
    /// # Errors
    ///
    /// See [`Leadership::resign`](crate::Leadership::resign).
    pub fn resign(self) -> Result<Outcome, Error> {
        self.guard.release()
    }
}

impl From<crate::Leadership> for Leadership {
    fn from(leadership: crate::Leadership) -> Self {
        Self { guard: leadership.guard.into(), value: leadership.value }
    }
}

crate::guard::fencing::impl_holding!(Held: Leadership);

impl Deref for Leadership {
    type Target = Held;

    fn deref(&self) -> &Held {
        &self.guard
    }
}

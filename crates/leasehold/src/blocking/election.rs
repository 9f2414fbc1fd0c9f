//! Blocking leader election.

use std::ops::Deref;
use std::time::Duration;

use super::guard::{Guard, Held};
use super::watch::Watch;
use crate::base::background::block_on;
use crate::{Done, Error, Leader, Outcome};

/// A blocking election of one leader among candidates. Cheap to clone. See [`Election`](crate::Election).
#[derive(Debug, Clone)]
pub struct Election(pub(super) crate::Election);

impl Election {
    forward! { Election:
        /// Returns the name, including the prefix.
        get fn name() -> &str;
        /// Sets the lease, which is how long a leader that crashes delays the next one.
        checked fn renewed(lease: Duration);
        /// Ends a term whose leader reports no progress for `limit`.
        checked fn stall_after(limit: Duration);
        /// Sets the label that other clients see while this candidate leads.
        checked fn label(label: &str);
        /// Waits to become the leader, and publishes `value`.
        wait fn campaign(value: &str) -> Leadership;
        /// Reads the current leader, if there is one.
        wait fn leader() -> Option<Leader>;
    }

    /// Returns an iterator over the leader: the current one first, and then each change.
    ///
    /// See [`Election::observe`](crate::Election::observe).
    pub fn observe(&self) -> Watch<Option<Leader>> {
        Watch(self.0.observe())
    }

    /// Runs `work` whenever this candidate leads, until `work` returns while it still leads. It then resigns.
    ///
    /// `work` cannot be interrupted, so it should return once [`Held::is_held`] is `false`. Its output is then
    /// dropped, and the candidate campaigns again after a backoff.
    ///
    /// # Errors
    ///
    /// See [`Election::campaign`](crate::Election::campaign).
    pub fn run<T>(&self, value: &str, mut work: impl FnMut(Held) -> T) -> Result<Done<T>, Error> {
        let mut short_terms = 0;
        loop {
            let leadership = self.campaign(value)?;
            let elected = self.0.lock.driver.context.now();
            let output = work(leadership.held());
            if leadership.is_held() {
                return Ok(Done { output, release: leadership.resign() });
            }
            drop(leadership);
            block_on(self.0.back_off(elected, &mut short_terms));
        }
    }
}

/// One term as the leader. Dropping it resigns, and waits like a [`Guard`]. See [`Leadership`](crate::Leadership).
#[derive(Debug)]
#[must_use = "a leadership that is dropped resigns at once"]
pub struct Leadership {
    guard: Guard,
    value: String,
}

impl Leadership {
    /// Returns the term, which is the sequence number of the fencing token.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.guard.token().sequence()
    }

    /// Returns the value that observers see.
    #[must_use]
    pub fn value(&self) -> &str {
        &self.value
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

impl Deref for Leadership {
    type Target = Held;

    fn deref(&self) -> &Held {
        &self.guard
    }
}

//! The guard of an election's leader.

use std::ops::Deref;

use super::held::Held;
use super::single::Guard;
use crate::base::Outcome;
use crate::types::Error;

/// One term as the leader of an [`Election`](crate::Election), which has an example.
///
/// It dereferences to [`Held`], which has the fencing token and reports a [loss](Held::lost). Like a [`Guard`], it
/// is renewed in the background, and dropping it resigns.
#[derive(Debug)]
#[must_use = "a leadership that is dropped resigns at once"]
pub struct Leadership {
    pub(crate) guard: Guard,
    pub(crate) value: String,
}

impl Leadership {
    /// Returns the term, which is the sequence number of the [fencing token](Held::token).
    #[must_use]
    pub fn term(&self) -> u64 {
        self.guard.record.sequence()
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

    /// Ends the term and hands over to the next candidate. Reports whether the leadership lasted until now.
    #[doc = behaves_like!("Guard::release")]
    pub async fn resign(self) -> Result<Outcome, Error> {
        self.guard.release().await
    }
}

impl Deref for Leadership {
    type Target = Held;

    fn deref(&self) -> &Held {
        &self.guard
    }
}

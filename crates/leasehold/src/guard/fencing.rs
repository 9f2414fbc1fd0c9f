//! A hold, as the client side of a store sees it.

use std::time::Duration;

use leasehold_fencing::{Holding, Mark, Reissue, Token};

use crate::primitives::run::while_held;
use crate::{Error, Guard, Held, LostReason, engine};

impl Holding for Held {
    fn token(&self) -> Token {
        Held::token(self)
    }

    fn remaining(&self) -> Duration {
        Held::remaining(self)
    }
}

impl Holding for Guard {
    fn token(&self) -> Token {
        Held::token(self)
    }

    fn remaining(&self) -> Duration {
        Held::remaining(self)
    }
}

/// For [`claim_repairing`](leasehold_fencing::claim_repairing): a store is ahead of the token of a holder
/// who *is* the holder, so the lock's server has lost its counter (a flush, a fail-over, a clock that went
/// back). The counter is raised past the mark and the hold gets a new token, by one script that compares the
/// owner; [`Held::token`] is that one from then on.
///
/// The error is [`ErrorKind::Lost`](crate::ErrorKind::Lost) where the hold is over: then the store was right.
impl Reissue for Held {
    type Error = Error;

    async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, Error> {
        if refused.resource() != self.lock() {
            return Err(
                Error::invalid(format!("{refused} is not a token of this lock")).with_lock(self.lock())
            );
        }
        let own = self.record.token();
        if refused.sequence() < past.sequence() && past.sequence() == own.sequence() {
            // The mark is this hold's own by now: another task has repaired it, and both go on with that token.
            self.driver.context.check_open(&self.record)?;
            return Ok(own);
        }
        engine::reissue(&self.driver.context, &self.record, past.sequence()).await
    }
}

/// As for [`Held`].
impl Reissue for Guard {
    type Error = Error;

    async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, Error> {
        (**self).reissue(refused, past).await
    }
}

impl Held {
    /// Runs a future for as long as the hold lasts, renewals included: for the one statement or request
    /// that must not go on behind a lost lock. It is not polled again once the hold's deadline is past, whether
    /// or not any timer has fired. Whole pieces of work go through [`Lock::run`](crate::Lock::run).
    ///
    /// It caps what this process waits for, not what a server does with a statement it has: there the
    /// token decides, or a time-out of the database's own.
    ///
    /// # Errors
    ///
    /// The reason of the loss, or [`LostReason::Released`]; the future was dropped then, or never polled.
    ///
    /// # Cancel safety
    ///
    /// That of the future.
    pub async fn timeout<F: Future>(&self, work: F) -> Result<F::Output, LostReason> {
        while_held(work, || self.state(), self.lost()).await
    }
}

//! Implements the traits of `leasehold-fencing` for holds.

use leasehold_fencing::{Mark, Reissue, Token};

use super::held::Held;
use super::leadership::Leadership;
use super::permit::Permit;
use super::single::Guard;
use crate::engine;
use crate::types::Error;

/// Implements `Holding` for types that are or dereference to `$held`.
macro_rules! impl_holding {
    ($held:ty: $($type:ty),*) => {$(
        impl leasehold_fencing::Holding for $type {
            fn token(&self) -> leasehold_fencing::Token {
                <$held>::token(self)
            }

            fn remaining(&self) -> std::time::Duration {
                <$held>::remaining(self)
            }
        }
    )*};
}
#[cfg(feature = "blocking")]
pub(crate) use impl_holding;

impl_holding!(Held: Held, Guard, Leadership, Permit);

/// Used by [`claim_or_repair`](leasehold_fencing::claim_or_repair) when a store rejects the current holder's token,
/// which means that the server has lost its fence counter (after a flush, a failover or a clock step).
///
/// One script checks the owner, raises the counter above the store's mark and issues a new [`Held::token`]. It fails
/// with [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold is lost, in which case the store was right.
impl Reissue for Held {
    type Error = Error;

    async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, Error> {
        let current = self.record.token();
        if refused.resource() != current.resource() {
            return Err(
                Error::invalid(format!("{refused} is not a token of this lock")).with_lock(self.lock())
            );
        }
        if refused.sequence() < past.sequence() && past.sequence() == current.sequence() {
            // Another task has already repaired this hold, and the store has seen the new token.
            engine::ensure_held(&self.driver.context, &self.record)?;
            return Ok(current);
        }
        engine::reissue(&self.driver.context, &self.record, past.sequence()).await
    }
}

/// See the implementation for [`Held`].
impl Reissue for Guard {
    type Error = Error;

    async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, Error> {
        (**self).reissue(refused, past).await
    }
}

/// See the implementation for [`Held`].
impl Reissue for Permit {
    type Error = Error;

    async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, Error> {
        (**self).reissue(refused, past).await
    }
}

/// See the implementation for [`Held`]. A new token also starts a new [term](Leadership::term).
impl Reissue for Leadership {
    type Error = Error;

    async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, Error> {
        (**self).reissue(refused, past).await
    }
}

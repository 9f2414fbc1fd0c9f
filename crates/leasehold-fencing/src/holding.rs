//! The trait through which clients of a store access a lock guard.

use std::time::Duration;

use crate::token::Token;

/// A hold with a fencing token and a deadline, such as a lock guard.
///
/// Clients use it to avoid sending writes after the hold has ended. That only saves the store from
/// rejecting them. Safety still depends on the store checking the token.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use std::time::{Duration, Instant};
///
/// struct Leadership {
///     token: Token,
///     deadline: Instant,
/// }
///
/// impl Holding for Leadership {
///     fn token(&self) -> Token {
///         self.token.clone()
///     }
///
///     fn remaining(&self) -> Duration {
///         self.deadline.saturating_duration_since(Instant::now())
///     }
/// }
/// # Ok(()) }
/// ```
pub trait Holding {
    /// Returns the hold's token. It can change during the hold, so call this for each write.
    fn token(&self) -> Token;

    /// Returns how long the hold is guaranteed to last. Zero means that it has ended permanently.
    fn remaining(&self) -> Duration;
}

impl<H: Holding + ?Sized> Holding for &H {
    fn token(&self) -> Token {
        (**self).token()
    }

    fn remaining(&self) -> Duration {
        (**self).remaining()
    }
}

impl<H: Holding + ?Sized> Holding for std::sync::Arc<H> {
    fn token(&self) -> Token {
        (**self).token()
    }

    fn remaining(&self) -> Duration {
        (**self).remaining()
    }
}

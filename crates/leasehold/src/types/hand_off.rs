//! A hold in transit to another process, and its string form.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use leasehold_fencing::Token;

use crate::base::{Keys, OwnerId};
use crate::types::error::Error;

/// A hold that another process can adopt. Created by [`Guard::hand_off`](crate::Guard::hand_off).
///
/// Its string form is visible ASCII that needs no quoting in a file, environment variable or argument. With the
/// `serde` feature it is serialized as that string. Any client that has the string and access to the server can
/// adopt the hold, and only the first one succeeds.
///
/// The lock is never free in between, so a web server can lock an import and leave the work to a worker. The sender
/// must stop working under the lock when it hands the hold off.
///
/// Choose a lease that is longer than the string can take to arrive. If the lease expires first, the lock becomes free,
/// and [`adopt`](crate::Client::adopt) fails with [`Lost`](crate::ErrorKind::Lost). Acquire the lock with
/// [`confirm_first`](crate::Lock::confirm_first), so that the guard has its full lease from the start.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// let guard = client.lock("lock:import")?.confirm_first().acquire().await?;
/// let text = guard.hand_off()?.to_string();
/// // In the other process:
/// let guard = client.adopt(&text.parse()?).await?;
/// # drop(guard); Ok(()) }
/// ```
#[derive(Clone, PartialEq, Eq)]
#[must_use = "unless the hand-off is adopted, the lock stays taken until its lease expires"]
pub struct HandOff {
    keys: Keys,
    token: Token,
    owner: OwnerId,
    remaining: Duration,
}

impl HandOff {
    pub(crate) fn new(keys: Keys, token: Token, owner: OwnerId, remaining: Duration) -> Self {
        Self { keys, token, owner, remaining }
    }

    /// Returns the lock's name, including the sender's prefix.
    #[must_use]
    pub fn lock(&self) -> &str {
        self.keys.full_name()
    }

    /// Returns the sender's fencing token. The adopter receives a larger one.
    #[must_use]
    pub fn token(&self) -> &Token {
        &self.token
    }

    /// Returns the time, counted from the hand-off, within which the hold must be adopted.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.remaining
    }

    pub(crate) fn keys(&self) -> &Keys {
        &self.keys
    }

    pub(crate) fn owner(&self) -> OwnerId {
        self.owner
    }
}

/// Formats as `<token>+<owner>+<remaining milliseconds>`. A token's string form never contains `+`.
impl fmt::Display for HandOff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}+{}", self.token, self.owner, self.remaining.as_millis())
    }
}

impl fmt::Debug for HandOff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HandOff({self})")
    }
}

impl FromStr for HandOff {
    type Err = Error;

    /// Fails with [`ErrorKind::Invalid`](crate::ErrorKind::Invalid). The message does not contain the input.
    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed = |cause: &dyn fmt::Display| Error::invalid(format!("malformed hand-off: {cause}"));
        // A later version may append more fields.
        let mut parts = text.split('+');
        let (Some(token), Some(owner), Some(remaining)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(malformed(&"expected the form token+owner+milliseconds"));
        };
        let token: Token = token.parse().map_err(|error| malformed(&error))?;
        let owner: OwnerId = owner.parse().map_err(|error| malformed(&error))?;
        if token.holder() != owner.holder() {
            return Err(malformed(&"its token was issued to another owner"));
        }
        let keys = Keys::new("", token.resource()).map_err(|error| malformed(&error))?;
        let remaining = remaining.parse().map_err(|_| malformed(&"the remaining time is not a number"))?;
        Ok(Self { keys, token, owner, remaining: Duration::from_millis(remaining) })
    }
}

#[cfg(test)]
mod tests;

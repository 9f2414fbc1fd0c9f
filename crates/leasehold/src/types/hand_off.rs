//! A hold on its way to another process, as a value and as a text.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use leasehold_fencing::Token;

use crate::base::key::Keys;
use crate::base::owner::OwnerId;
use crate::types::error::Error;

/// A hold that was given away, for another process to adopt. From [`Guard::hand_off`](crate::Guard::hand_off).
///
/// Its text form is one word of visible ASCII that needs no quotes: for a file, a message, an
/// environment variable or an argument. With the feature `serde` it is serialised as that text. Whoever
/// has the text, and may use the server, can adopt the hold; the first one does.
///
/// ```no_run
/// # async fn one(client: leasehold::Client) -> Result<String, leasehold::Error> {
/// let guard = client.lock("import")?.acquire().await?;
/// let text = guard.hand_off()?.to_string();
/// # Ok(text) }
/// # async fn other(client: leasehold::Client, text: &str) -> Result<(), leasehold::Error> {
/// // Elsewhere:
/// let guard = client.adopt(&text.parse()?).await?;
/// # drop(guard); Ok(()) }
/// ```
#[derive(Clone, PartialEq, Eq)]
#[must_use = "nobody holds a lock that was handed off, and it stays taken until what was left of its lease is over"]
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

    /// The lock's key, the giver's prefix included.
    #[must_use]
    pub fn lock(&self) -> &str {
        self.keys.name()
    }

    /// The giver's fencing token. Whoever adopts the hold gets a larger one.
    #[must_use]
    pub fn token(&self) -> &Token {
        &self.token
    }

    /// How long the hold was certain to last when it was handed off. It has to be adopted within this
    /// time.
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

/// `<token>+<owner>+<remaining, ms>`; a token's text has no `+`.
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

    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) says what is wrong with the text, and does not
    /// repeat it.
    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed = |why: &dyn fmt::Display| Error::invalid(format!("malformed hand-off: {why}"));
        // A later release may say more behind it.
        let mut parts = text.split('+');
        let (Some(token), Some(owner), Some(remaining)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(malformed(&"it is not of the form token+owner+milliseconds"));
        };
        let token: Token = token.parse().map_err(|bad| malformed(&bad))?;
        let owner: OwnerId = owner.parse().map_err(|bad| malformed(&bad))?;
        if token.holder() != owner.holder() {
            return Err(malformed(&"its token was issued to another owner"));
        }
        let keys = Keys::new("", token.resource()).map_err(|bad| malformed(&bad))?;
        let remaining = remaining.parse().map_err(|_| malformed(&"what remains is no number"))?;
        Ok(Self { keys, token, owner, remaining: Duration::from_millis(remaining) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hand_off(name: &str) -> HandOff {
        let owner = OwnerId { client: uuid::Uuid::from_u128(7 << 64), count: 17 };
        let token = Token::new(name, 1_796_102_523_062_959, owner.holder()).unwrap();
        HandOff::new(Keys::new("", name).unwrap(), token, owner, Duration::from_millis(26_950))
    }

    #[test]
    fn its_text_is_one_plain_word_and_reads_back() {
        for name in ["orders:42", "a+b", "a b\n$(rm)\"'", "ключ", "order:{42}"] {
            let given = hand_off(name);
            let text = given.to_string();
            assert!(
                text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~/:@%+".contains(&byte)),
                "{text}"
            );
            assert_eq!(text.parse::<HandOff>().unwrap(), given, "{text}");
            assert_eq!(format!("{text}+more").parse::<HandOff>().unwrap(), given, "a later release's");
        }
    }

    #[test]
    fn what_is_malformed_says_why_and_is_not_repeated() {
        let good = hand_off("s3cret").to_string();
        let [token, owner, _] = good.split('+').collect::<Vec<_>>()[..] else { panic!("{good}") };
        for (text, why) in [
            (String::new(), "form"),
            (token.to_owned(), "form"),
            (good.replacen('@', "#", 1), "malformed token"),
            (good.replacen("s3cret", "%7Bs3cret%7D", 1), "hash tag"),
            (format!("{token}+s3cret+1"), "owner"),
            (good.replacen(":17+", ":18+", 1), "another owner"),
            (format!("{token}+{owner}+-1"), "no number"),
            (format!("{token}+{owner}+1e3"), "no number"),
        ] {
            let error = text.parse::<HandOff>().unwrap_err();
            assert_eq!(error.kind(), crate::ErrorKind::Invalid);
            let said = error.to_string();
            assert!(said.contains(why) && !said.contains("s3cret"), "{text}: {said}");
        }
    }
}

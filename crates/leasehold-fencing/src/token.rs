//! The fencing token.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use crate::malformed::MalformedToken;
use crate::verdict::{Mark, Verdict};

/// A fencing token: permission to write to one resource until its store has seen a newer token.
///
/// A lock issues one token per hold, and re-entering the lock keeps it. The string form, for headers, logs
/// and environment variables, is `resource@sequence:holder`, with the resource percent-encoded and the
/// holder in hexadecimal. It is always printable ASCII, and each token has exactly one string form.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::Token;
///
/// let token = Token::new("orders/42", 7, [0x6f; 16])?;
/// let text = token.to_string();
/// assert_eq!(text, "orders/42@7:6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f");
/// assert_eq!(text.parse::<Token>()?, token);
/// # Ok(()) }
/// ```
///
/// # Ordering
///
/// Tokens of the same resource are ordered by sequence. `partial_cmp` returns `None` for tokens of
/// different resources. It also returns `None` for the same sequence with different holders: the issuer
/// has lost state, and neither token is newer.
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let (a, b) = ([0xaa; 16], [0xbb; 16]);
/// assert!(Token::new("stock", 2, b)? > Token::new("stock", 1, a)?);
/// assert_eq!(Token::new("stock", 2, a)?.partial_cmp(&Token::new("orders", 1, a)?), None);
/// assert_eq!(Token::new("stock", 2, a)?.partial_cmp(&Token::new("stock", 2, b)?), None);
/// # Ok(()) }
/// ```
#[doc(alias("FencingToken", "FenceToken", "epoch"))]
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Token {
    resource: Arc<str>,
    sequence: u64,
    holder: [u8; 16],
}

impl Token {
    /// The largest sequence, 2^53-1. This is the largest integer that Lua, JSON and JavaScript handle
    /// safely. The server's clock in microseconds reaches it in the year 2255.
    pub const MAX_SEQUENCE: u64 = (1 << 53) - 1;

    /// Creates a token from its parts.
    ///
    /// Only an issuer should choose a new sequence. A store or service uses this to rebuild a token that
    /// it received.
    ///
    /// # Errors
    ///
    /// Fails if the resource is empty or the sequence is above [`Token::MAX_SEQUENCE`].
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let token = Token::new("orders/42", 7, [1; 16])?;
    /// assert_eq!((token.resource(), token.sequence(), token.holder()), ("orders/42", 7, [1; 16]));
    /// assert!(Token::new("", 7, [1; 16]).is_err());
    /// # Ok(()) }
    /// ```
    pub fn new(
        resource: impl Into<Arc<str>>,
        sequence: u64,
        holder: [u8; 16],
    ) -> Result<Self, MalformedToken> {
        let resource = resource.into();
        if resource.is_empty() {
            return Err(MalformedToken::EmptyResource);
        }
        if sequence > Self::MAX_SEQUENCE {
            return Err(MalformedToken::SequenceTooLarge(sequence));
        }
        Ok(Self { resource, sequence, holder })
    }

    /// Creates a token from parts that [`new`](Self::new) has already validated. The lock client stores
    /// only the parts and builds the token on demand. Clamps the sequence to the maximum.
    #[doc(hidden)]
    #[must_use]
    pub fn known(resource: Arc<str>, sequence: u64, holder: [u8; 16]) -> Self {
        Self { resource, sequence: sequence.min(Self::MAX_SEQUENCE), holder }
    }

    /// Returns the name of the resource that the token protects.
    #[must_use]
    pub fn resource(&self) -> &str {
        &self.resource
    }

    /// Returns the resource name without copying it.
    pub(crate) fn resource_arc(&self) -> Arc<str> {
        Arc::clone(&self.resource)
    }

    /// Returns the sequence number. Of two tokens for the same resource, the larger one was issued later.
    #[must_use]
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns the holder's ID. It distinguishes two holders that got the same sequence from an issuer
    /// that lost state.
    #[must_use]
    pub fn holder(&self) -> [u8; 16] {
        self.holder
    }

    /// Returns the mark that a store records when it accepts this token.
    #[must_use]
    pub fn mark(&self) -> Mark {
        Mark::new(self.sequence, self.holder)
    }

    /// Compares the token with the store's mark for its resource. Pass `None` if there is no mark yet.
    ///
    /// Every store in this crate follows this rule:
    ///
    /// | Sequence | Holder | Verdict | The store must |
    /// |---|---|---|---|
    /// | above the mark, or no mark | any | [`Newer`](Verdict::Newer) | record the token, then accept |
    /// | equal | equal | [`Same`](Verdict::Same) | accept |
    /// | equal | different | [`Duplicate`](Verdict::Duplicate) | reject, and report the problem |
    /// | below | any | [`Stale`](Verdict::Stale) | reject |
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let token = Token::new("stock", 7, [1; 16])?;
    /// assert_eq!(token.check(Some(Mark::new(6, [2; 16]))), Verdict::Newer);
    /// assert_eq!(token.check(Some(Mark::new(7, [2; 16]))), Verdict::Duplicate);
    /// assert_eq!(token.check(Some(Mark::new(8, [2; 16]))), Verdict::Stale);
    /// # Ok(()) }
    /// ```
    #[doc(alias("validate", "compare"))]
    #[must_use = "the write must be rejected unless the verdict accepts it"]
    pub fn check(&self, stored: Option<Mark>) -> Verdict {
        let Some(stored) = stored else { return Verdict::Newer };
        match self.sequence.cmp(&stored.sequence()) {
            Ordering::Greater => Verdict::Newer,
            Ordering::Less => Verdict::Stale,
            Ordering::Equal if self.holder == stored.holder() => Verdict::Same,
            Ordering::Equal => Verdict::Duplicate,
        }
    }
}

const _: () = assert!(Token::MAX_SEQUENCE == 9_007_199_254_740_991, "`MalformedToken` quotes this limit");

impl From<&Token> for Mark {
    fn from(token: &Token) -> Self {
        token.mark()
    }
}

impl PartialOrd for Token {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        if self.resource != other.resource {
            return None;
        }
        match self.sequence.cmp(&other.sequence) {
            Ordering::Equal if self.holder != other.holder => None,
            order => Some(order),
        }
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(resource: &str, sequence: u64, holder: u8) -> Token {
        Token::new(resource, sequence, [holder; 16]).unwrap()
    }

    #[test]
    fn rejects_invalid_parts() {
        assert_eq!(Token::new("", 1, [0; 16]), Err(MalformedToken::EmptyResource));
        let last = Token::MAX_SEQUENCE;
        assert_eq!(token("a", last, 1).sequence(), last);
        for above in [last + 1, i64::MAX.unsigned_abs(), u64::MAX] {
            assert_eq!(Token::new("a", above, [0; 16]), Err(MalformedToken::SequenceTooLarge(above)));
        }
    }

    #[test]
    fn check_compares_sequence_and_holder() {
        let two = token("a", 2, 7);
        assert_eq!(two.check(None), Verdict::Newer);
        assert_eq!(two.check(Some(Mark::new(1, [7; 16]))), Verdict::Newer);
        assert_eq!(two.check(Some(Mark::new(1, [9; 16]))), Verdict::Newer);
        assert_eq!(two.check(Some(Mark::new(2, [7; 16]))), Verdict::Same);
        assert_eq!(two.check(Some(Mark::new(2, [9; 16]))), Verdict::Duplicate);
        assert_eq!(two.check(Some(Mark::new(3, [7; 16]))), Verdict::Stale);
        assert_eq!(two.check(Some(Mark::new(u64::MAX, [7; 16]))), Verdict::Stale);
    }

    #[test]
    fn order_agrees_with_equality_and_stays_within_a_resource() {
        assert!(token("a", 1, 9) < token("a", 2, 1));
        assert_eq!(token("a", 1, 1).partial_cmp(&token("a", 1, 1)), Some(Ordering::Equal));
        assert_eq!(token("a", 1, 1).partial_cmp(&token("a", 1, 2)), None);
        assert_eq!(token("a", 1, 1).partial_cmp(&token("b", 2, 1)), None);
    }
}

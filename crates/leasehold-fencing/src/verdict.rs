//! A store's mark, and the result of comparing a token with it.

use std::fmt;

/// The sequence and holder of the newest token that a store has accepted for a resource.
///
/// The sequence can be any 64-bit number, even above [`Token::MAX_SEQUENCE`](crate::Token::MAX_SEQUENCE),
/// so that a store can still load a corrupt mark and reject tokens against it.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let token = Token::new("stock", 7, [1; 16])?;
/// assert_eq!(token.mark(), Mark::new(7, [1; 16]));
/// # Ok(()) }
/// ```
#[doc(alias("HighWaterMark", "watermark"))]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Mark {
    sequence: u64,
    holder: [u8; 16],
}

impl Mark {
    /// Creates a mark from its stored parts.
    #[must_use]
    pub const fn new(sequence: u64, holder: [u8; 16]) -> Self {
        Self { sequence, holder }
    }

    /// Returns the highest sequence that the store has accepted.
    #[must_use]
    pub const fn sequence(self) -> u64 {
        self.sequence
    }

    /// Returns the holder of that sequence.
    #[must_use]
    pub const fn holder(self) -> [u8; 16] {
        self.holder
    }
}

impl From<(u64, [u8; 16])> for Mark {
    fn from((sequence, holder): (u64, [u8; 16])) -> Self {
        Self::new(sequence, holder)
    }
}

/// The result of [`Token::check`](crate::Token::check).
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let token = Token::new("stock", 7, [1; 16])?;
/// assert!(token.check(None).is_accepted());
/// assert!(!token.check(Some(Mark::new(8, [2; 16]))).is_accepted());
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// The token is newer than the mark. Record it, then accept the write.
    Newer,
    /// The token matches the mark. Accept the write: a holder can write many times.
    Same,
    /// The mark has the same sequence but another holder. Reject the write. The issuer has lost state,
    /// which is worth an alert.
    Duplicate,
    /// The token is older than the mark. Reject the write.
    Stale,
}

impl Verdict {
    /// Returns whether the store should accept the write.
    #[must_use]
    pub const fn is_accepted(self) -> bool {
        matches!(self, Self::Newer | Self::Same)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Newer => "newer",
            Self::Same => "same",
            Self::Duplicate => "duplicate",
            Self::Stale => "stale",
        })
    }
}

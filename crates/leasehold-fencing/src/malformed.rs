//! The error for invalid tokens.

/// The reason why a string or a set of parts is not a valid [`Token`](crate::Token).
///
/// The messages never include the input, because it is untrusted, can have any length and would end up in
/// logs.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// assert_eq!("orders/42".parse::<Token>(), Err(MalformedToken::MissingSequence));
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MalformedToken {
    /// The resource is empty.
    #[error("malformed token: the resource is empty")]
    EmptyResource,
    /// The sequence is above [`Token::MAX_SEQUENCE`](crate::Token::MAX_SEQUENCE).
    #[error("malformed token: the sequence {0} is above 2^53-1")]
    SequenceTooLarge(u64),
    /// The string has no `@` after the resource.
    #[error("malformed token: there is no `@` between resource and sequence")]
    MissingSequence,
    /// The string has no `:` after the sequence.
    #[error("malformed token: there is no `:` between sequence and holder")]
    MissingHolder,
    /// The sequence is not a decimal number, has a sign or leading zeros, or does not fit in 64 bits.
    #[error("malformed token: the sequence is not a plain decimal number of at most 2^53-1")]
    InvalidSequence,
    /// The holder is not exactly 32 lower-case hexadecimal digits.
    #[error("malformed token: the holder is not 32 lower-case hexadecimal digits")]
    InvalidHolder,
    /// A byte of the resource should have been percent-encoded.
    #[error("malformed token: byte {position} of the resource must be percent-encoded")]
    UnencodedByte {
        /// The zero-based byte offset in the string.
        position: usize,
    },
    /// A `%` is not followed by two upper-case hexadecimal digits, or it encodes a byte that needs no
    /// encoding. Each token has exactly one string form, so that strings can be compared.
    #[error("malformed token: the percent-encoding at byte {position} is not canonical")]
    InvalidEscape {
        /// The zero-based byte offset in the string.
        position: usize,
    },
    /// A header value or environment variable is not valid text.
    #[error("malformed token: the value is not valid text")]
    NotText,
    /// The percent-decoded resource is not UTF-8.
    #[error("malformed token: the resource is not UTF-8")]
    ResourceNotUtf8,
}

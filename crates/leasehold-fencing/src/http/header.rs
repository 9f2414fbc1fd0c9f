//! The `Fence-Token` header.

use http::header::VARY;
use http::{HeaderMap, HeaderName, HeaderValue, Response};

use crate::malformed::MalformedToken;
use crate::token::Token;

/// The `Fence-Token` request header. Its value is the string form of a [`Token`]. The name is specific to
/// this library; there is no standard one.
pub const FENCE_TOKEN: HeaderName = HeaderName::from_static("fence-token");

/// The reason why a request has no valid token.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # use ::http;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::http::{HeaderError, token_of};
///
/// assert_eq!(token_of(&http::HeaderMap::new()), Err(HeaderError::Missing));
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HeaderError {
    /// The header is missing.
    #[error("the Fence-Token header is missing")]
    Missing,
    /// The header appears more than once. This is rejected because a proxy and the service might use
    /// different values.
    #[error("the Fence-Token header appears more than once")]
    Several,
    /// The value is not a valid token.
    #[error(transparent)]
    Malformed(#[from] MalformedToken),
}

/// Parses the token in a request's headers.
///
/// # Errors
///
/// Fails if the header is missing, repeated or malformed.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # use ::http;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::http::{FENCE_TOKEN, token_of};
///
/// let mut headers = http::HeaderMap::new();
/// headers.insert(FENCE_TOKEN, "orders/42@7:00112233445566778899aabbccddeeff".parse()?);
/// assert_eq!(token_of(&headers)?.sequence(), 7);
/// # Ok(()) }
/// ```
#[doc(alias = "extract")]
pub fn token_of(headers: &HeaderMap) -> Result<Token, HeaderError> {
    let mut values = headers.get_all(FENCE_TOKEN).iter();
    let value = values.next().ok_or(HeaderError::Missing)?;
    if values.next().is_some() {
        return Err(HeaderError::Several);
    }
    let text = value.to_str().map_err(|_| MalformedToken::NotText)?;
    Ok(text.parse::<Token>()?)
}

/// Copies the header unchanged from an incoming request to a request made on its behalf.
///
/// An intermediate service must do this, or the services that it calls cannot check the token.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # use ::http;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::http::{FENCE_TOKEN, forward};
///
/// let mut incoming = http::HeaderMap::new();
/// incoming.insert(FENCE_TOKEN, "orders/42@7:00112233445566778899aabbccddeeff".parse()?);
/// let mut outgoing = http::HeaderMap::new();
/// forward(&incoming, &mut outgoing);
/// assert_eq!(outgoing.get(FENCE_TOKEN), incoming.get(FENCE_TOKEN));
/// # Ok(()) }
/// ```
#[doc(alias = "propagate")]
pub fn forward(from: &HeaderMap, to: &mut HeaderMap) {
    to.remove(FENCE_TOKEN);
    for value in from.get_all(FENCE_TOKEN) {
        to.append(FENCE_TOKEN, value.clone());
    }
}

/// Adds the header to `Vary`, so that a cache does not serve the response for another token.
pub(super) fn vary_by_token<B>(mut response: Response<B>) -> Response<B> {
    let values = response.headers().get_all(VARY).iter();
    let mut names =
        values.flat_map(|value| value.as_bytes().split(|byte| *byte == b',')).map(<[u8]>::trim_ascii);
    if !names.any(|name| name == b"*" || name.eq_ignore_ascii_case(FENCE_TOKEN.as_str().as_bytes())) {
        response.headers_mut().append(VARY, FENCE_TOKEN.into());
    }
    response
}

/// Always returns `Some`, because a token's string form is printable ASCII.
pub(super) fn header_value(token: &Token) -> Option<HeaderValue> {
    HeaderValue::try_from(token.to_string()).ok()
}

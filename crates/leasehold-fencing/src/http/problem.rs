//! Error responses in the RFC 9457 problem details format.

use http::{Response, StatusCode, header::CONTENT_TYPE};

use super::header::{HeaderError, vary_by_token};
use crate::error::FenceError;
use crate::verdict::Mark;

/// The documentation of [`problem`], which has an anchor for each problem type.
const TYPE_BASE: &str = "https://docs.rs/leasehold-fencing/latest/leasehold_fencing/http/fn.problem.html";

/// Converts a store's error into an `application/problem+json` response, for handlers that use a fenced
/// store.
///
/// The problem's `type` is the URL of this page on docs.rs, with one of these fragments:
///
/// | Fragment | Error | Status |
/// |---|---|---|
/// | <span id="stale-token">`stale-token`</span> | `Stale` | 412 Precondition Failed, with the stored sequence |
/// | <span id="duplicate-token">`duplicate-token`</span> | `Duplicate` | 412 Precondition Failed, with the stored sequence |
/// | <span id="token-too-old">`token-too-old`</span> | `TooOld` | 412 Precondition Failed, with the sequence that a new token must exceed |
/// | <span id="claim-lost">`claim-lost`</span> | `NoClaim`, `Conflict` | 412 Precondition Failed |
/// | <span id="wrong-resource">`wrong-resource`</span> | `WrongResource` | 400 Bad Request |
/// | <span id="name-too-long">`name-too-long`</span> | `NameTooLong` | 400 Bad Request |
/// | <span id="no-such-row">`no-such-row`</span> | `NoSuchRow` | 404 Not Found |
/// | <span id="outcome-unknown">`outcome-unknown`</span> | `Store` | 503 Service Unavailable, without the store's error message |
/// | <span id="token-required">`token-required`</span> | No token, from [`FenceLayer`](super::FenceLayer) | 428 Precondition Required |
/// | <span id="malformed-token">`malformed-token`</span> | A malformed or repeated token, from the layer | 400 Bad Request |
///
/// The status is never 409 Conflict, because clients tend to retry that.
///
/// After a 503, the write may or may not have been applied. A token does not make a request idempotent,
/// because its holder can write many times. A read does not settle it either, because the write may still be in
/// flight. Repeat the request only if the handler recognises the operation, as by an order ID. Otherwise do not let
/// a client or proxy retry it automatically.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let gate = Gate::new();
/// gate.admit(&Token::new("stock", 8, [2; 16])?)?;
/// let error = gate.admit(&Token::new("stock", 7, [1; 16])?).unwrap_err();
///
/// let response = leasehold_fencing::http::problem(&error);
/// assert_eq!(response.status(), 412);
/// assert!(response.body().contains(r#""stored":"8""#));
/// # Ok(()) }
/// ```
#[must_use]
pub fn problem<E>(error: &FenceError<E>) -> Response<String> {
    let (status, name, title, detail) = match error {
        FenceError::Stale { .. } => (
            StatusCode::PRECONDITION_FAILED,
            "stale-token",
            "stale fencing token",
            "the store has seen a newer token",
        ),
        FenceError::Duplicate { .. } => (
            StatusCode::PRECONDITION_FAILED,
            "duplicate-token",
            "duplicate fencing token",
            "another holder was given the same sequence",
        ),
        FenceError::TooOld { .. } => (
            StatusCode::PRECONDITION_FAILED,
            "token-too-old",
            "fencing token too old",
            "the token is over 40 days old and has no mark; acquire the lock again",
        ),
        FenceError::NoClaim { .. } => (
            StatusCode::PRECONDITION_FAILED,
            "claim-lost",
            "claim lost",
            "the store lost the claim; repeat any reads",
        ),
        FenceError::Conflict { .. } => (
            StatusCode::PRECONDITION_FAILED,
            "claim-lost",
            "claim lost",
            "the object has changed; read it again, and repeat the write unless it was applied",
        ),
        FenceError::WrongResource { .. } => {
            (StatusCode::BAD_REQUEST, "wrong-resource", "wrong resource", "the token is for another resource")
        }
        FenceError::NameTooLong { .. } => (
            StatusCode::BAD_REQUEST,
            "name-too-long",
            "resource name too long",
            "the name exceeds the store's limit",
        ),
        FenceError::NoSuchRow { .. } => {
            (StatusCode::NOT_FOUND, "no-such-row", "no such row", "the row does not exist")
        }
        FenceError::Store(_) => (
            StatusCode::SERVICE_UNAVAILABLE,
            "outcome-unknown",
            "store unavailable",
            "the outcome is unknown: the request may or may not have been applied",
        ),
    };
    respond(status, name, title, detail, error.stored())
}

pub(super) fn bad_header(error: &HeaderError) -> Response<String> {
    let (status, name, title) = match error {
        HeaderError::Missing => {
            (StatusCode::PRECONDITION_REQUIRED, "token-required", "fencing token required")
        }
        HeaderError::Several | HeaderError::Malformed(_) => {
            (StatusCode::BAD_REQUEST, "malformed-token", "malformed fencing token")
        }
    };
    respond(status, name, title, &error.to_string(), None)
}

fn respond(
    status: StatusCode,
    name: &str,
    title: &str,
    detail: &str,
    stored: Option<Mark>,
) -> Response<String> {
    let mut body = serde_json::json!({
        "type": format!("{TYPE_BASE}#{name}"),
        "title": title,
        "status": status.as_u16(),
        "detail": detail,
    });
    if let Some(mark) = stored {
        // A string, because some JSON parsers round large integers.
        body["stored"] = mark.sequence().to_string().into();
    }
    let mut response = Response::new(body.to_string());
    *response.status_mut() = status;
    let json = http::HeaderValue::from_static("application/problem+json");
    response.headers_mut().insert(CONTENT_TYPE, json);
    vary_by_token(response)
}

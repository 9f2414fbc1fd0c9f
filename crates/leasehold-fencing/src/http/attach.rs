//! The client side: adds the token to outgoing requests.

use std::future::{Future, ready};
use std::pin::Pin;
use std::task::{Context, Poll};

use http::{HeaderMap, Request};
use tower_layer::Layer;
use tower_service::Service;

use super::header::{FENCE_TOKEN, header_value};
use crate::holding::Holding;
use crate::token::Token;

/// The error returned when a request was not sent because the hold had ended.
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # use ::http;
/// # async fn run(guard: impl Holding)
/// # -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::http::{NotHeld, attach};
///
/// if let Err(NotHeld { token }) = attach(&guard, &mut http::HeaderMap::new()) {
///     eprintln!("lost the lock on {}", token.resource());
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the hold of token {token} has ended, so the request was not sent")]
pub struct NotHeld {
    /// The token of the hold.
    pub token: Token,
}

/// Sets the [`FENCE_TOKEN`] header to the hold's token. Use this with clients that are not tower services,
/// such as `reqwest`.
///
/// # Errors
///
/// Returns [`NotHeld`] and leaves the headers unchanged if the hold has ended.
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # use ::http;
/// # async fn run(guard: impl Holding)
/// # -> Result<(), Box<dyn std::error::Error>> {
/// let mut request = http::Request::post("/orders/42").body(())?;
/// leasehold_fencing::http::attach(&guard, request.headers_mut())?;
/// # Ok(()) }
/// ```
pub fn attach(held: &impl Holding, headers: &mut HeaderMap) -> Result<(), NotHeld> {
    let token = held.token();
    match header_value(&token) {
        Some(value) if !held.remaining().is_zero() => {
            headers.insert(FENCE_TOKEN, value);
            Ok(())
        }
        _ => Err(NotHeld { token }),
    }
}

/// A tower layer for clients that adds the token to each request, and fails requests once the hold has
/// ended.
///
/// Place it below any retry layer, so that each attempt is checked. If the hold ends while a request is in
/// flight, only the server can reject it. Use [`remaining`](Holding::remaining) as the request timeout to
/// stop waiting when the hold ends.
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # use ::http;
/// # async fn run(guard: std::sync::Arc<impl Holding>)
/// # -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::http::AttachLayer;
/// use tower::{Layer, ServiceExt};
///
/// # let transport = tower::service_fn(async |_: http::Request<()>| Ok::<_, std::io::Error>(()));
/// let client = AttachLayer::new(guard).layer(transport);
/// client.oneshot(http::Request::post("/orders/42").body(())?).await?;
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct AttachLayer<H> {
    held: H,
}

impl<H: Holding + Clone> AttachLayer<H> {
    /// Creates a layer for one hold, such as a guard in an `Arc`.
    pub fn new(held: H) -> Self {
        Self { held }
    }
}

impl<S, H: Holding + Clone> Layer<S> for AttachLayer<H> {
    type Service = AttachService<S, H>;

    fn layer(&self, inner: S) -> AttachService<S, H> {
        AttachService { inner, held: self.held.clone() }
    }
}

/// The service that [`AttachLayer`] creates. See [`AttachLayer`] for an example.
#[derive(Debug, Clone)]
pub struct AttachService<S, H> {
    inner: S,
    held: H,
}

/// The error returned by [`AttachService`].
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::http::AttachError;
///
/// fn may_have_been_sent<E>(error: &AttachError<E>) -> bool {
///     !matches!(error, AttachError::NotHeld(_))
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AttachError<E> {
    /// The hold had ended, so the request was not sent.
    #[error(transparent)]
    NotHeld(#[from] NotHeld),
    /// The inner service failed. The server may or may not have applied the request.
    #[error("{0}")]
    Inner(E),
}

impl<S, H, B> Service<Request<B>> for AttachService<S, H>
where
    S: Service<Request<B>>,
    S::Future: Send + 'static,
    S::Response: Send + 'static,
    S::Error: Send + 'static,
    H: Holding,
{
    type Response = S::Response;
    type Error = AttachError<S::Error>;
    type Future = Pin<Box<dyn Future<Output = Result<S::Response, AttachError<S::Error>>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.inner.poll_ready(context).map_err(AttachError::Inner)
    }

    fn call(&mut self, mut request: Request<B>) -> Self::Future {
        if let Err(not_held) = attach(&self.held, request.headers_mut()) {
            return Box::pin(ready(Err(not_held.into())));
        }
        let response = self.inner.call(request);
        Box::pin(async move { response.await.map_err(AttachError::Inner) })
    }
}

//! The server side: checks the token of incoming requests.

use std::convert::Infallible;
use std::fmt;
use std::future::{Future, ready};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::TryFutureExt;
use http::{Method, Request, Response};
use tower_layer::Layer;
use tower_service::Service;

use super::header::{HeaderError, token_of, vary_by_token};
use super::problem::{bad_header, problem};
use crate::gate::Gate;
use crate::scope::Scope;
use crate::token::Token;

/// A tower layer that passes a request's token to its handler, and rejects requests without a token in its scope.
///
/// | Token | Response |
/// |---|---|
/// | missing | 428 Precondition Required |
/// | malformed, repeated or outside the scope | 400 Bad Request |
/// | stale, duplicate or too old (needs a [gate](Self::gate)) | 412 Precondition Failed, with the stored sequence in a problem+json body |
///
/// The handler gets the [`Token`] from the request's extensions. In axum, use `Extension<Token>`.
///
/// **The layer does not compare the token with the path.** If the scope covers several resources, the handler must
/// check [`Token::resource`]. Otherwise, the token of `orders:42` can change order 43.
///
/// Each rejection has its own [problem type](super::problem()). Every response gets `Vary: Fence-Token` in
/// addition to the handler's own `Vary`. A cached response does not claim the resource, so also set
/// `Cache-Control: no-store` on responses that holders read.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use axum::{Extension, Router, body::Body, http::Request, routing::post};
/// use leasehold_fencing::http::{FenceLayer, problem};
/// use leasehold_fencing::{Memory, Token};
/// use tower::ServiceExt;
///
/// // The token's resource selects the order, and the store rejects a stale token.
/// let orders = Memory::<String>::new();
/// let sell = move |Extension(token): Extension<Token>| async move {
///     let sold = orders.claim(&token).and_then(|order| order.update(|state| *state = Some("sold".to_owned())));
///     sold.map_err(|error| problem(&error))
/// };
/// let app = Router::new().route("/sell", post(sell)).layer(FenceLayer::new("orders"));
///
/// let without_token = Request::post("/sell").body(Body::empty())?;
/// assert_eq!(app.oneshot(without_token).await?.status(), 428);
/// # Ok(()) }
/// ```
///
/// # Stale holders
///
/// The layer alone does not reject a stale token. Pass the token to the fence of the store that has the data, such as
/// `SqlFence::begin`, and convert its errors with [`problem`](super::problem()). If the data is in this process's memory,
/// use a [gate](Self::gate) instead.
#[doc(alias = "middleware")]
#[derive(Clone)]
pub struct FenceLayer {
    scope: Scope,
    gate: Option<Arc<Gate>>,
    allow_anonymous_reads: bool,
}

impl FenceLayer {
    /// Creates a layer for tokens in [`scope`](crate#terms). Without a gate, it only parses the token,
    /// checks its scope and passes it to the handler.
    #[must_use]
    pub fn new(scope: impl Into<Arc<str>>) -> Self {
        Self { scope: Scope::new(scope), gate: None, allow_anonymous_reads: false }
    }

    /// Protects data in this process's memory, by checking each token with [`Gate::enter`].
    ///
    /// **It cannot stop a write that outlives the handler, such as one to another store.** The passage closes when the
    /// handler returns or is dropped. If the caller hangs up, if a timeout on either side of this layer expires, or if the
    /// response is streamed, a write that is still running can overwrite the next holder's. [`Gate`] describes the remedies.
    ///
    /// A stale holder's next request is rejected. If one of its handlers is still running, the newer holder's request waits
    /// for it, without a limit.
    ///
    /// A gate only knows the tokens that this process has seen. After a restart, or on another instance, it accepts a stale
    /// holder until the valid one sends a request, and neither gets an error.
    #[must_use]
    pub fn gate(mut self, gate: Arc<Gate>) -> Self {
        self.gate = Some(gate);
        self
    }

    /// Allows GET, HEAD, OPTIONS and TRACE requests without a token, for clients that only read. By
    /// default, every request needs a token.
    ///
    /// A holder should still send its token with reads, so that the handler or the gate can claim the resource.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let layer = leasehold_fencing::http::FenceLayer::new("orders").let_readers_pass();
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn let_readers_pass(mut self) -> Self {
        self.allow_anonymous_reads = true;
        self
    }

    fn token<B>(&self, request: &Request<B>) -> Result<Option<Token>, Box<Response<String>>> {
        match token_of(request.headers()) {
            Ok(token) => match self.scope.check::<Infallible>(&token) {
                Ok(()) => Ok(Some(token)),
                Err(error) => Err(Box::new(problem(&error))),
            },
            Err(HeaderError::Missing) if self.allow_anonymous_reads && is_read(request.method()) => Ok(None),
            Err(error) => Err(Box::new(bad_header(&error))),
        }
    }
}

fn is_read(method: &Method) -> bool {
    matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS | Method::TRACE)
}

impl<S> Layer<S> for FenceLayer {
    type Service = FenceService<S>;

    fn layer(&self, inner: S) -> FenceService<S> {
        FenceService { inner, layer: self.clone() }
    }
}

/// The service that [`FenceLayer`] creates. See [`FenceLayer`] for an example.
#[derive(Debug, Clone)]
pub struct FenceService<S> {
    inner: S,
    layer: FenceLayer,
}

impl<S, B, R> Service<Request<B>> for FenceService<S>
where
    S: Service<Request<B>, Response = Response<R>> + Clone + Send + 'static,
    S::Future: Send + 'static,
    S::Error: Send,
    B: Send + 'static,
    R: From<String> + Send + 'static,
{
    type Response = Response<R>;
    type Error = S::Error;
    /// Boxed, because a named future would add a type parameter to every signature to save one allocation
    /// per request.
    type Future = Pin<Box<dyn Future<Output = Result<Response<R>, S::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<B>) -> Self::Future {
        let token = match self.layer.token(&request) {
            Ok(token) => token,
            Err(rejected) => return Box::pin(ready(Ok(rejected.map(R::from)))),
        };
        let Some(token) = token else { return Box::pin(self.inner.call(request).map_ok(vary_by_token)) };
        request.extensions_mut().insert(token.clone());
        let Some(gate) = self.layer.gate.clone() else {
            return Box::pin(self.inner.call(request).map_ok(vary_by_token));
        };
        // Call the service that was polled ready, and keep its clone for the next request.
        let clone = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, clone);
        Box::pin(async move {
            let passage = match gate.enter(&token).await {
                Ok(passage) => passage,
                Err(rejected) => return Ok(problem::<Infallible>(&rejected).map(R::from)),
            };
            let response = inner.call(request).await;
            drop(passage);
            response.map(vary_by_token)
        })
    }
}

impl fmt::Debug for FenceLayer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FenceLayer")
            .field("scope", &self.scope)
            .field("gate", &self.gate)
            .field("allow_anonymous_reads", &self.allow_anonymous_reads)
            .finish()
    }
}

//! S3 clients for the test servers, and a proxy that changes or rejects their requests.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector as TcpConnector;
use hyper_util::rt::TokioExecutor;
use object_store::aws::AmazonS3Builder;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::{ClientOptions, ObjectStore, RetryConfig};
use tokio::net::TcpListener;
use tokio::sync::Mutex;

pub(crate) const BUCKET: &str = "tests";
pub(super) const ACCESS_KEY: &str = "tests";
pub(super) const SECRET_KEY: &str = "secret-of-the-tests";

/// Plain HTTP for `object_store`, which repeats only the requests that the server fails with 500.
#[derive(Debug, Clone)]
struct Transport(Client<TcpConnector, Body>);

impl Transport {
    fn new() -> Self {
        let mut connector = TcpConnector::new();
        connector.set_nodelay(true);
        Self(Client::builder(TokioExecutor::new()).build(connector))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // SeaweedFS occasionally fails a put with 500 under load, and S3 clients are expected to repeat it. The
        // client's own retries are off, because they would also repeat the failures that tests inject.
        let mut retries = 0;
        let (head, body) = loop {
            let response = self.0.request(request.clone().map(Body::new)).await;
            let response = response.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;
            if response.status() != StatusCode::INTERNAL_SERVER_ERROR || retries == 5 {
                break response.into_parts();
            }
            retries += 1;
            tokio::time::sleep(Duration::from_millis(100)).await;
        };
        let body = to_bytes(Body::new(body), usize::MAX).await;
        let body = body.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error))?;
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

/// Sends a request, for operations that `object_store` does not have.
pub(crate) async fn send(method: Method, url: &str, body: &str) -> Result<HttpResponse, HttpError> {
    let request = Request::builder().method(method).uri(url).body(body.to_owned().into());
    Transport::new().call(request.unwrap()).await
}

/// The endpoint and the credentials are explicit, so the client never looks for them elsewhere.
fn builder(endpoint: &str) -> AmazonS3Builder {
    AmazonS3Builder::new()
        .with_endpoint(endpoint)
        .with_bucket_name(BUCKET)
        .with_access_key_id(ACCESS_KEY)
        .with_secret_access_key(SECRET_KEY)
}

/// Returns a client as applications have it: with `object_store`'s own HTTP client, signatures and retries.
pub(crate) fn standard(endpoint: &str) -> Arc<dyn ObjectStore> {
    Arc::new(standard_builder(endpoint).build().unwrap())
}

pub(super) fn standard_builder(endpoint: &str) -> AmazonS3Builder {
    // reqwest needs a provider even for plain HTTP. Another test may already have installed it.
    #[allow(deprecated, reason = "the library uses ring too")]
    let _ = fred::rustls::crypto::ring::default_provider().install_default();
    let options = ClientOptions::new()
        .with_allow_http(true)
        .with_no_system_certificates(true)
        // reqwest ignores the proxies of the environment only if it is given another one. This one is never used.
        .with_proxy_url(endpoint)
        .with_proxy_excludes("127.0.0.1");
    builder(endpoint).with_client_options(options)
}

/// Requests are not signed, because the proxy changes their headers.
pub(crate) fn direct(endpoint: &str) -> Arc<dyn ObjectStore> {
    let builder = builder(endpoint)
        .with_skip_signature(true)
        // The proxy's filters recognize an object by the path of the request.
        .with_disable_bulk_delete(true)
        .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
        .with_http_connector(Transport::new());
    Arc::new(builder.build().unwrap())
}

/// Returns a client whose requests pass through `filter`, which can change them or reply with a status.
///
/// The proxy forwards one put at a time, because the server delays a put that overlaps another by a second. It also
/// repeats requests that the server fails with 500, so `filter` sees each request once.
pub(crate) async fn proxied(
    endpoint: &'static str,
    filter: impl Fn(&mut Request) -> Option<StatusCode> + Send + Sync + 'static,
) -> Arc<dyn ObjectStore> {
    let filter = Arc::new(filter);
    let transport = Transport::new();
    let puts = Arc::new(Mutex::new(()));
    let forward = move |mut request: Request| async move {
        let rejection = filter(&mut request);
        let (mut head, body) = request.into_parts();
        let body = to_bytes(body, usize::MAX).await.map_err(|_| StatusCode::BAD_REQUEST)?;
        rejection.map_or(Ok(()), Err)?;
        head.uri = format!("{endpoint}{}", head.uri).parse().unwrap();
        // Finish the request even if the client disconnects. When a put is cancelled, the server also fails
        // the puts of other tests.
        let response = tokio::spawn(async move {
            let _turn = if head.method == Method::PUT { Some(puts.lock().await) } else { None };
            transport.call(Request::from_parts(head, body.into())).await
        });
        let response = response.await.ok().and_then(Result::ok).ok_or(StatusCode::BAD_GATEWAY);
        response.map(|response| response.map(Body::new))
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(forward)).await });
    direct(&proxy)
}

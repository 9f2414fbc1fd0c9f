//! A test store behind a fenced HTTP service.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Extension, Router};
use leasehold_fencing::http::FenceLayer;
use leasehold_fencing::{FenceError, FencedStore, Gate, Mark, Token};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::test_store::TestStore;

type Values = Arc<Mutex<HashMap<String, Vec<u8>>>>;

/// The service and a client for it.
pub struct HttpStore {
    values: Values,
    address: String,
}

impl HttpStore {
    pub async fn new(scope: &str) -> Self {
        let values = Values::default();
        let app = Router::new()
            .route("/value", get(read).put(write))
            .layer(FenceLayer::new(scope).gate(Arc::new(Gate::new())))
            .with_state(Arc::clone(&values));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move { axum::serve(listener, app).await });
        Self { values, address }
    }

    async fn request(&self, method: &str, token: &Token, body: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let headers = [format!("Fence-Token: {token}")];
        let (status, _, response) =
            send_request(&self.address, method, "/value", &headers, body).await.map_err(FenceError::Store)?;
        match status {
            200 => Ok(Some(response)),
            204 => Ok(None),
            _ => Err(parse_error(token, &response)),
        }
    }
}

type StoreError = FenceError<io::Error>;

async fn read(State(values): State<Values>, Extension(token): Extension<Token>) -> (StatusCode, Vec<u8>) {
    match values.lock().unwrap().get(token.resource()) {
        Some(value) => (StatusCode::OK, value.clone()),
        None => (StatusCode::NO_CONTENT, Vec::new()),
    }
}

async fn write(State(values): State<Values>, Extension(token): Extension<Token>, body: Bytes) {
    values.lock().unwrap().insert(token.resource().to_owned(), body.to_vec());
}

/// Converts a problem response back into the store's error.
fn parse_error(token: &Token, response: &[u8]) -> StoreError {
    let problem: serde_json::Value = serde_json::from_slice(response).unwrap();
    let stored = problem["stored"].as_str().map(|stored| Mark::new(stored.parse().unwrap(), [0; 16]));
    match (problem["title"].as_str(), stored) {
        (Some("stale fencing token"), Some(stored)) => FenceError::Stale { ours: token.clone(), stored },
        (Some("duplicate fencing token"), Some(stored)) => {
            FenceError::Duplicate { ours: token.clone(), stored }
        }
        _ => FenceError::Store(io::Error::other(problem.to_string())),
    }
}

/// Sends one request on a new connection. Returns the status, the response head and the body.
pub async fn send_request(
    address: &str,
    method: &str,
    path: &str,
    headers: &[String],
    body: &[u8],
) -> io::Result<(u16, String, Vec<u8>)> {
    let mut stream = TcpStream::connect(address).await?;
    let length = body.len();
    let mut request =
        format!("{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {length}\r\n");
    for header in headers {
        request.push_str(header);
        request.push_str("\r\n");
    }
    stream.write_all(format!("{request}\r\n").as_bytes()).await?;
    stream.write_all(body).await?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    let end = response.windows(4).position(|window| window == b"\r\n\r\n").unwrap();
    let head = String::from_utf8(response[..end].to_vec()).unwrap();
    Ok((head[9..12].parse().unwrap(), head, response.split_off(end + 4)))
}

impl FencedStore for HttpStore {
    type Error = io::Error;
    type Claim = Token;

    /// Any request with the token claims the resource.
    async fn claim(&self, token: &Token) -> Result<Token, StoreError> {
        self.request("GET", token, b"").await.map(|_| token.clone())
    }

    async fn read(&self, claim: &Token) -> Result<Option<Vec<u8>>, StoreError> {
        self.request("GET", claim, b"").await
    }

    async fn write(&self, claim: &Token, value: &[u8]) -> Result<(), StoreError> {
        self.request("PUT", claim, value).await.map(drop)
    }
}

impl TestStore for HttpStore {
    async fn read_unfenced(&self, resource: &str) -> Option<Vec<u8>> {
        self.values.lock().unwrap().get(resource).cloned()
    }

    async fn write_unfenced(&self, resource: &str, value: &[u8]) {
        self.values.lock().unwrap().insert(resource.to_owned(), value.to_vec());
    }
}

//! Tests the HTTP layers over TCP.

use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http;
use axum::routing::{get, post};
use leasehold_fencing::http::{AttachError, AttachLayer, FENCE_TOKEN, FenceLayer, attach, problem};
use leasehold_fencing::{FenceError, Gate, Holding, Token, conformance};
use leasehold_testdb::http_store::{HttpStore, send_request};
use leasehold_testdb::tokens::token;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tower::{Layer, Service, ServiceExt, service_fn};

const PROBLEMS: &str = "https://docs.rs/leasehold-fencing/latest/leasehold_fencing/http/fn.problem.html";

async fn add_one(State(register): State<Arc<AtomicU64>>) -> String {
    (register.fetch_add(1, Ordering::SeqCst) + 1).to_string()
}

async fn serve(layer: FenceLayer, register: Arc<AtomicU64>) -> String {
    let app = Router::new()
        .route("/add", post(add_one))
        .route(
            "/value",
            get(async |State(register): State<Arc<AtomicU64>>| register.load(Ordering::SeqCst).to_string()),
        )
        .layer(layer)
        .with_state(register);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { axum::serve(listener, app).await });
    address
}

/// Returns the status and the whole response, including headers.
async fn request(address: &str, method: &str, path: &str, headers: &[String]) -> (u16, String) {
    let (status, head, body) = send_request(address, method, path, headers, b"").await.unwrap();
    (status, format!("{head}\r\n\r\n{}", String::from_utf8(body).unwrap()))
}

fn header(token: &Token) -> String {
    format!("Fence-Token: {token}")
}

#[tokio::test]
async fn gated_service_conforms() {
    conformance(&HttpStore::new("run").await, "run").await.unwrap();
}

#[tokio::test]
async fn rejections_have_a_status_and_a_problem_body() {
    let layer = FenceLayer::new("orders").gate(Arc::new(Gate::new()));
    let register = Arc::new(AtomicU64::default());
    let address = serve(layer, Arc::clone(&register)).await;
    let valid = header(&token("orders:1", 9, 2));
    assert_eq!(request(&address, "POST", "/add", std::slice::from_ref(&valid)).await.0, 200);
    assert_eq!(
        request(&address, "POST", "/add", std::slice::from_ref(&valid)).await.0,
        200,
        "a holder can write twice"
    );
    let cases = [
        (428, "token-required", vec![]),
        (400, "malformed-token", vec!["Fence-Token: nonsense".into()]),
        (400, "malformed-token", vec!["Fence-Token: ".into()]),
        (400, "malformed-token", vec!["Fence-Token: ключ".into()]),
        (400, "malformed-token", vec![valid.clone(), valid.clone()]),
        (400, "wrong-resource", vec![header(&token("invoices:1", 9, 2))]),
        (412, "stale-token", vec![header(&token("orders:1", 7, 1))]),
        (412, "duplicate-token", vec![header(&token("orders:1", 9, 3))]),
    ];
    for (status, name, headers) in cases {
        let (actual, response) = request(&address, "POST", "/add", &headers).await;
        assert_eq!(actual, status, "{headers:?}: {response}");
        assert!(response.contains("content-type: application/problem+json"), "{response}");
        let json: serde_json::Value =
            serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
        assert_eq!(json["status"], status, "{json}");
        assert_eq!(json["type"], format!("{PROBLEMS}#{name}"));
        assert_eq!(json["stored"] == "9", status == 412, "{json}");
    }
    assert_eq!(register.load(Ordering::SeqCst), 2);
    assert_eq!(request(&address, "GET", "/value", &[]).await.0, 428);
}

#[test]
fn store_errors_have_their_own_problem_types() {
    let ours = token("orders:1", 7, 1);
    let cases = [
        (412, "claim-lost", FenceError::NoClaim { ours: ours.clone() }),
        (404, "no-such-row", FenceError::NoSuchRow { ours }),
        (400, "name-too-long", FenceError::NameTooLong { length: 2, limit: 1 }),
        (503, "outcome-unknown", FenceError::Store(())),
    ];
    for (status, name, error) in cases {
        let response = problem(&error);
        let json: serde_json::Value = serde_json::from_str(response.body()).unwrap();
        assert_eq!(response.status(), status);
        assert_eq!(json["type"], format!("{PROBLEMS}#{name}"));
        assert_eq!(response.headers()["vary"], "fence-token");
        if status == 503 {
            assert_eq!(json["title"], "store unavailable");
            assert_eq!(
                json["detail"],
                "the outcome is unknown: the request may or may not have been applied"
            );
        }
    }
}

/// Returns the `Vary` values of the response to a GET request whose handler sets `own`.
async fn vary(layer: &FenceLayer, token: Option<Token>, own: &'static [&'static str]) -> Vec<String> {
    let service = layer.layer(service_fn(async move |_: http::Request<()>| {
        let response = own.iter().fold(http::Response::builder(), |to, value| to.header("vary", *value));
        Ok::<_, Infallible>(response.body(String::new()).unwrap())
    }));
    let mut request = http::Request::new(());
    request.headers_mut().extend(token.map(|token| (FENCE_TOKEN, token.to_string().parse().unwrap())));
    let response = service.oneshot(request).await.unwrap();
    response.headers().get_all("vary").iter().map(|value| value.to_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn responses_vary_by_token() {
    let plain = FenceLayer::new("orders");
    let gated = plain.clone().gate(Arc::new(Gate::new()));
    for layer in [plain.clone(), gated, plain.let_readers_pass()] {
        let valid = || Some(token("orders", 8, 2));
        for token in [valid(), Some(token("orders", 7, 1)), Some(token("invoices", 7, 1)), None] {
            assert_eq!(vary(&layer, token, &[]).await, ["fence-token"]);
        }
        assert_eq!(vary(&layer, valid(), &["Accept"]).await, ["Accept", "fence-token"]);
        for complete in [&["*"][..], &["Origin", "Accept, Fence-Token"]] {
            assert_eq!(vary(&layer, valid(), complete).await, complete);
        }
    }
}

#[tokio::test]
async fn reads_need_no_token_but_claim_with_one() {
    let layer = FenceLayer::new("orders").gate(Arc::new(Gate::new())).let_readers_pass();
    let address = serve(layer, Arc::default()).await;
    assert_eq!(request(&address, "GET", "/value", &[]).await.0, 200);
    assert_eq!(request(&address, "POST", "/add", &[]).await.0, 428);
    let old = header(&token("orders:1", 7, 1));
    assert_eq!(request(&address, "POST", "/add", std::slice::from_ref(&old)).await.0, 200);
    // A read by the newer holder is enough to reject the older one.
    assert_eq!(request(&address, "GET", "/value", &[header(&token("orders:1", 8, 2))]).await.0, 200);
    assert_eq!(request(&address, "POST", "/add", &[old]).await.0, 412);
    assert_eq!(request(&address, "GET", "/value", &["Fence-Token: x".into()]).await.0, 400);
}

/// Two holders each add one, the newer while the older one's handler is running. Returns the total.
async fn overlap(layer: FenceLayer) -> u64 {
    let state = Arc::new((AtomicU64::new(0), Notify::new()));
    let shared = Arc::clone(&state);
    let service = layer.layer(service_fn(move |request: http::Request<()>| {
        let state = Arc::clone(&shared);
        async move {
            let (register, resume) = &*state;
            let value = register.load(Ordering::SeqCst);
            if request.extensions().get::<Token>().unwrap().sequence() == 7 {
                resume.notified().await;
            }
            register.store(value + 1, Ordering::SeqCst);
            Ok::<_, Infallible>(http::Response::new(String::new()))
        }
    }));
    let add = async |token: Token| {
        let request = http::Request::post("/").header(FENCE_TOKEN, token.to_string());
        assert_eq!(service.clone().oneshot(request.body(()).unwrap()).await.unwrap().status(), 200);
    };
    let (register, resume) = &*state;
    // Each future runs as far as it can before the next one starts.
    tokio::join!(add(token("orders:1", 7, 1)), add(token("orders:1", 8, 2)), async { resume.notify_one() });
    register.load(Ordering::SeqCst)
}

#[tokio::test]
async fn newer_holder_waits_for_a_slow_request() {
    assert_eq!(overlap(FenceLayer::new("orders").gate(Arc::new(Gate::new()))).await, 2);
    assert_eq!(overlap(FenceLayer::new("orders")).await, 1, "a write should be lost without a gate");
}

/// A stand-in for a lock guard.
struct Guard {
    token: Mutex<Token>,
    remaining: Mutex<Duration>,
}

impl Holding for Guard {
    fn token(&self) -> Token {
        self.token.lock().unwrap().clone()
    }

    fn remaining(&self) -> Duration {
        *self.remaining.lock().unwrap()
    }
}

#[tokio::test]
async fn client_sends_nothing_after_the_hold_ends() {
    let guard = Arc::new(Guard {
        token: Mutex::new(token("orders:1", 7, 1)),
        remaining: Mutex::new(Duration::from_secs(1)),
    });
    let requests = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&requests);
    let mut client =
        AttachLayer::new(Arc::clone(&guard)).layer(service_fn(move |request: http::Request<Body>| {
            count.fetch_add(1, Ordering::SeqCst);
            let header = request.headers()[FENCE_TOKEN].to_str().unwrap().to_owned();
            async move { Ok::<_, std::io::Error>(http::Response::new(header)) }
        }));
    let mut send = async || client.ready().await.unwrap().call(http::Request::new(Body::empty())).await;
    assert_eq!(send().await.unwrap().into_body(), token("orders:1", 7, 1).to_string());
    // The next request carries a reissued token.
    *guard.token.lock().unwrap() = token("orders:1", 9, 1);
    assert_eq!(send().await.unwrap().into_body(), token("orders:1", 9, 1).to_string());
    *guard.remaining.lock().unwrap() = Duration::ZERO;
    assert!(matches!(send().await, Err(AttachError::NotHeld(_))));
    assert!(attach(&guard, &mut http::HeaderMap::new()).is_err());
    assert_eq!(requests.load(Ordering::SeqCst), 2);
}

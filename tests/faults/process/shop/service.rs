//! An HTTP service that sells one product, in the shape of `docs/examples/axum_service.rs`.
//!
//! The arguments are the mode, the name of the instance, the Redis URL, the key prefix and the PostgreSQL URL. The
//! program prints `listening ADDRESS` at its start, and `drained` when it has no connections left after `SIGTERM`.
//!
//! | Request              | Reply                                                                                   |
//! |----------------------|-----------------------------------------------------------------------------------------|
//! | `POST /orders`       | 204 after a sale, or 504 after the milliseconds in the optional header `Timeout-Ms`     |
//! | `GET /interruptions` | How many orders a timeout and a disconnect have dropped during their write, as in `3 5` |
#![allow(clippy::unwrap_used, reason = "this test program fails by panicking")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{BoxError, Extension, Router};
use leasehold::{Client, Done, ErrorKind, Lock, Token};
use leasehold_fencing::PgFence;
use sqlx::PgPool;
use sqlx::postgres::PgConnectOptions;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

/// Much longer than any step takes. Unlike in a real service, a wait therefore outlasts the request's timeout.
const LIMIT: Duration = Duration::from_secs(30);

/// The lease in the mode `RunFenced`, in which the test waits for a frozen holder's lease to expire.
const SHORT_LEASE: Duration = Duration::from_secs(4);

const READ: &str = "SELECT stock FROM product";
const WRITE: &str = "UPDATE product SET stock = $1, sales = sales + 1 FROM pg_sleep(0.005)";

/// How the handler runs a sale under the lock.
#[derive(Clone, Copy)]
enum Mode {
    RunSpawned,
    /// Spawned work runs under a lock for the order, and acquires the product's lock itself.
    TwoLocks,
    Run,
    /// Like `Run`, with a short lease and a fenced transaction.
    RunFenced,
}

struct Shop {
    mode: Mode,
    client: Client,
    product: Lock,
    database: PgPool,
    fence: PgFence,
    timeouts_during_write: AtomicU64,
    disconnects_during_write: AtomicU64,
}

#[tokio::main]
async fn main() {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let [mode, name, redis_url, prefix, database_url] = &arguments[..] else { panic!("{arguments:?}") };
    let mode = match mode.as_str() {
        "run_spawned" => Mode::RunSpawned,
        "two_locks" => Mode::TwoLocks,
        "run" => Mode::Run,
        "run_fenced" => Mode::RunFenced,
        _ => panic!("unknown mode {mode}"),
    };
    std::thread::spawn(exit_with_parent);

    let client = Client::builder(redis_url).prefix(prefix).label(name).connect().await.unwrap();
    let database = database_url.parse::<PgConnectOptions>().unwrap().application_name(name);
    let mut product = client.lock("product").unwrap().max_wait(LIMIT);
    if matches!(mode, Mode::RunFenced) {
        product = product.renewed(SHORT_LEASE).unwrap();
    }
    let shop = Arc::new(Shop {
        mode,
        client: client.clone(),
        product,
        fence: PgFence::new(format!("{prefix}product")),
        database: PgPool::connect_with(database).await.unwrap(),
        timeouts_during_write: AtomicU64::new(0),
        disconnects_during_write: AtomicU64::new(0),
    });
    let app = Router::new()
        .route("/orders", post(order))
        .layer(middleware::from_fn_with_state(shop.clone(), timeout_layer))
        .route("/interruptions", get(interruptions))
        .with_state(shop);

    let mut terminate = signal(SignalKind::terminate()).unwrap();
    let shutdown = async move { terminate.recv().await.unwrap_or_default() };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    println!("listening {}", listener.local_addr().unwrap());
    axum::serve(listener, app).with_graceful_shutdown(shutdown).await.unwrap();
    println!("drained");
    client.close_within(LIMIT).await;
}

/// Exits when standard input closes, so that a test that is killed leaves no process behind.
fn exit_with_parent() {
    std::io::stdin().lines().for_each(drop);
    std::process::exit(1);
}

/// Makes the test fail. A panic in spawned work would only be logged.
fn exit_with(error: &leasehold::Error) -> ! {
    eprintln!("an order that had begun was not completed: {error}");
    std::process::exit(1)
}

async fn order(
    State(shop): State<Arc<Shop>>,
    Extension(is_writing): Extension<Arc<AtomicBool>>,
) -> Result<StatusCode, StatusCode> {
    let database = shop.database.clone();
    let done = match shop.mode {
        Mode::RunSpawned => shop.product.run_spawned(|_| sell(database, is_writing)).await,
        Mode::TwoLocks => {
            let order = shop.client.lock(&format!("order:{}", fastrand::u64(..))).unwrap();
            let work = async move |_| {
                let _product = shop.product.acquire().await.unwrap_or_else(|error| exit_with(&error));
                sell(database, is_writing).await
            };
            order.run_spawned(work).await
        }
        Mode::Run => shop.product.run(|_| sell(database, is_writing)).await,
        Mode::RunFenced => return fenced_order(&shop, &is_writing).await,
    };
    let sold = done.map_err(|error| status(&error))?.into_output().map_err(|error| status(&error))?;
    sold.unwrap_or_else(|error| panic!("a sale failed: {error}"));
    Ok(StatusCode::NO_CONTENT)
}

/// Reads the stock and writes it back. Only the lock keeps two sales from reading the same stock.
async fn sell(database: PgPool, is_writing: Arc<AtomicBool>) -> sqlx::Result<()> {
    let stock: i64 = sqlx::query_scalar(READ).fetch_one(&database).await?;
    is_writing.store(true, Relaxed);
    sqlx::query(WRITE).bind(stock - 1).execute(&database).await?;
    is_writing.store(false, Relaxed);
    Ok(())
}

/// A holder that has been frozen fails with a lost lock, a stale token or a closed session, whichever it notices first.
async fn fenced_order(shop: &Shop, is_writing: &AtomicBool) -> Result<StatusCode, StatusCode> {
    let done = shop.product.run(|held| sell_fenced(shop, held.token(), is_writing)).await;
    if let Err(error) = done.map_err(BoxError::from).and_then(Done::into_result) {
        eprintln!("{error}");
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Like `sell`, in a transaction that starts as in the guide.
async fn sell_fenced(shop: &Shop, token: Token, is_writing: &AtomicBool) -> Result<(), BoxError> {
    let mut tx = shop.fence.begin(&shop.database, &token).await?;
    let stock: i64 = sqlx::query_scalar(READ).fetch_one(&mut *tx).await?;
    is_writing.store(true, Relaxed);
    sqlx::query(WRITE).bind(stock - 1).execute(&mut *tx).await?;
    tx.commit().await?;
    is_writing.store(false, Relaxed);
    Ok(())
}

fn status(error: &leasehold::Error) -> StatusCode {
    if error.kind() == ErrorKind::Busy {
        return StatusCode::CONFLICT;
    }
    eprintln!("{error}");
    if error.is_temporary() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::INTERNAL_SERVER_ERROR }
}

/// Drops the handler at the request's time limit, and counts the handlers that are dropped during their write.
async fn timeout_layer(State(shop): State<Arc<Shop>>, mut request: Request, next: Next) -> Response {
    let header = request.headers().get("Timeout-Ms");
    let limit = header.map_or(LIMIT, |ms| Duration::from_millis(ms.to_str().unwrap().parse().unwrap()));
    let is_writing = Arc::new(AtomicBool::new(false));
    request.extensions_mut().insert(is_writing.clone());

    // If the caller disconnects, the server drops this whole future.
    let mut interruption = Interruption { is_writing, counter: Some(&shop.disconnects_during_write) };
    if let Ok(response) = tokio::time::timeout(limit, next.run(request)).await {
        interruption.counter = None;
        response
    } else {
        interruption.counter = Some(&shop.timeouts_during_write);
        StatusCode::GATEWAY_TIMEOUT.into_response()
    }
}

/// Adds one to `counter` if it is dropped while the order's write is in flight.
struct Interruption<'a> {
    is_writing: Arc<AtomicBool>,
    counter: Option<&'a AtomicU64>,
}

impl Drop for Interruption<'_> {
    fn drop(&mut self) {
        if let Some(counter) = self.counter
            && self.is_writing.load(Relaxed)
        {
            counter.fetch_add(1, Relaxed);
        }
    }
}

async fn interruptions(State(shop): State<Arc<Shop>>) -> String {
    format!("{} {}", shop.timeouts_during_write.load(Relaxed), shop.disconnects_during_write.load(Relaxed))
}

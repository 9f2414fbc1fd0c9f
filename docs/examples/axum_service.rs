// An axum service with a lock per order, background work on one elected instance, and a readiness probe.

use std::error::Error;
use std::io;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use leasehold::{Client, ErrorKind, Held};
use tokio::net::TcpListener;

/// Call this from `main`, after installing a `tracing` subscriber.
#[cfg(unix)]
async fn start() -> Result<(), Box<dyn Error + Send + Sync>> {
    use tokio::signal::unix::{SignalKind, signal};

    let variable = |name| std::env::var(name).map_err(|error| format!("cannot read {name}: {error}"));
    let client = Client::builder(&variable("REDIS_URL")?).connect_lazy()?;
    let address = format!("{}:8080", variable("POD_IP")?);
    let mut terminate = signal(SignalKind::terminate())?;
    let shutdown = async move { terminate.recv().await.unwrap_or_default() };
    serve(client, TcpListener::bind("0.0.0.0:8080").await?, &address, shutdown).await
}

/// `address` is where other instances reach this one.
async fn serve(
    client: Client,
    listener: TcpListener,
    address: &str,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let app = Router::new()
        .route("/orders/{id}/ship", post(ship))
        .route("/readyz", get(ready))
        .with_state(client.clone());
    let election = client.election("lock:outbox")?;
    // In its own task, the server keeps serving while the leader computes. With one CPU, all spawned tasks share one
    // thread, so see also "CPU-bound work" in the manual.
    let server = tokio::spawn(axum::serve(listener, app).with_graceful_shutdown(shutdown).into_future());
    let lead = async {
        loop {
            // `run` outlasts outages and lost terms. It ends when the work returns, or if Redis refuses its first
            // request, as when it is full. `into_result` returns the work's own error.
            let result = async { election.run(address, send_outbox).await?.into_result() }.await;
            if let Err(error) = result {
                tracing::error!("cannot send the outbox: {error}");
            }
            tokio::time::sleep(Duration::from_secs(5)).await;
        }
    };
    // A scheduler does not belong in this `select!`, which would drop its current run. See "Scheduled jobs" in the manual.
    tokio::select! {
        served = server => served??,
        () = lead => {}
    }
    // `select!` has dropped the leader's work. This waits for orders whose callers have gone, and frees all locks.
    client.close_within(Duration::from_secs(10)).await;
    Ok(())
}

async fn ship(State(client): State<Client>, Path(id): Path<u64>) -> Result<StatusCode, ShipError> {
    let lock = client.lock(&format!("lock:orders:{id}"))?;
    // Keep `max_wait` below any timeout around this handler.
    let lock = lock.max_wait(Duration::from_secs(2)).max_hold(Duration::from_secs(10))?;
    // If the caller disconnects, axum drops this future. Work that has started still finishes under the lock, but its
    // result is discarded, so it logs its own error.
    let log = move |error: &ShipError| tracing::error!("cannot ship order {id}: {error}");
    lock.run_spawned(async move |_| mark_shipped(id).await.inspect_err(log)).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

async fn ready(State(client): State<Client>) -> StatusCode {
    let health = client.health().await;
    if health.is_ready() {
        return StatusCode::OK;
    }
    eprintln!("{health}");
    StatusCode::SERVICE_UNAVAILABLE
}

#[derive(Debug, thiserror::Error)]
enum ShipError {
    #[error(transparent)]
    Lock(#[from] leasehold::Error),
    #[error(transparent)]
    Carrier(#[from] io::Error),
}

impl IntoResponse for ShipError {
    fn into_response(self) -> Response {
        let status = match &self {
            Self::Lock(error) if error.kind() == ErrorKind::Busy => {
                tracing::debug!("{error}");
                return StatusCode::CONFLICT.into_response();
            }
            // The order was shipped, although the lock was found lost afterwards.
            Self::Lock(error) if error.is_work_finished() => StatusCode::NO_CONTENT,
            Self::Lock(error) if error.is_temporary() => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        tracing::error!("{self}");
        status.into_response()
    }
}

/// Runs on the leader until it loses its term. If this returns, the instance resigns, and campaigns again after a pause.
async fn send_outbox(held: Held) -> io::Result<()> {
    loop {
        println!("sending the outbox in term {}", held.token().sequence());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

async fn mark_shipped(id: u64) -> Result<(), ShipError> {
    println!("shipping order {id}");
    Ok(())
}

// An axum service with a lock per order, background work on one elected instance, and a readiness probe.

use std::error::Error;
use std::io;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use leasehold::{CancellationToken, Client, ErrorKind, Held};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Call this from `main`, after installing a `tracing` subscriber.
#[cfg(unix)]
async fn start() -> Result<(), Box<dyn Error + Send + Sync>> {
    use tokio::signal::unix::{SignalKind, signal};

    let variable = |name| std::env::var(name).map_err(|error| format!("cannot read {name}: {error}"));
    let client = Client::builder(&variable("REDIS_URL")?).connect_lazy()?;
    // Other instances reach this one at this address.
    let address = format!("{}:8080", variable("POD_IP")?);
    let election = client.election("lock:outbox")?;
    let app = Router::new()
        .route("/orders/{id}/ship", post(ship))
        .route("/readyz", get(ready))
        .with_state(client.clone());
    let listener = TcpListener::bind("0.0.0.0:8080").await?;

    // "Shutdown and deployment" in the manual explains the rest.
    let mut terminate = signal(SignalKind::terminate())?;
    let stop = CancellationToken::new();
    let server = axum::serve(listener, app).with_graceful_shutdown(stop.clone().cancelled_owned());
    let server = tokio::spawn(server.into_future());
    let mut loops = JoinSet::new();
    loops.spawn(async move { election.run(&address, send_outbox).await });

    let ended = tokio::select! {
        _ = terminate.recv() => None,
        _ = tokio::signal::ctrl_c() => None,
        ended = loops.join_next() => ended,
    };
    stop.cancel();
    let _ = timeout(Duration::from_secs(5), server).await; // a stream may never end
    client.close_within(Duration::from_secs(20)).await;
    if let Some(result) = ended {
        result??;
        return Err("a loop has ended before the shutdown".into());
    }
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
            Self::Lock(error) if error.is_temporary() || error.kind() == ErrorKind::Closed => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        tracing::error!("{self}");
        status.into_response()
    }
}

/// Runs on the leader until it loses its term or is asked to stop. After an error, the instance resigns and campaigns again.
async fn send_outbox(held: Held) -> io::Result<()> {
    while !held.is_stop_requested() {
        println!("sending the outbox in term {}", held.token().sequence());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

async fn mark_shipped(id: u64) -> Result<(), ShipError> {
    println!("shipping order {id}");
    Ok(())
}

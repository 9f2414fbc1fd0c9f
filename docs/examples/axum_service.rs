// An axum service with a lock per order, background work on one elected instance, and a readiness probe.

use std::error::Error;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use leasehold::{Client, ErrorKind, Held};
use tokio::net::TcpListener;

/// Call this from `main`.
#[cfg(unix)]
async fn start() -> Result<(), Box<dyn Error + Send + Sync>> {
    use tokio::signal::unix::{SignalKind, signal};

    let client = Client::builder(&std::env::var("REDIS_URL")?).connect_lazy()?;
    let address = format!("{}:8080", std::env::var("POD_IP")?);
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
    let election = client.election("outbox")?;
    let lead = async {
        // `run` outlasts outages and lost terms. It fails if the server refuses, for example because it is full.
        while let Err(error) = election.run(address, send_outbox).await {
            eprintln!("{error}");
            tokio::time::sleep(Duration::from_secs(5)).await;
        }
    };
    tokio::select! {
        served = axum::serve(listener, app).with_graceful_shutdown(shutdown) => served?,
        () = lead => {}
    }
    // `select!` has dropped the leader's work. This waits for orders whose callers have gone, and frees all locks.
    client.close_within(Duration::from_secs(5)).await;
    Ok(())
}

async fn ship(State(client): State<Client>, Path(id): Path<u64>) -> Result<StatusCode, StatusCode> {
    // Keep `max_wait` below any timeout around this handler.
    let lock = client.lock(&format!("orders:{id}")).map_err(status)?.max_wait(Duration::from_secs(2));
    // If the caller disconnects, axum drops this future. Work that has started still finishes under the lock.
    let shipped = lock.run_spawned(move |_held| mark_shipped(id)).await;
    shipped.map_err(status)?.into_output().map_err(status)?;
    Ok(StatusCode::NO_CONTENT)
}

async fn ready(State(client): State<Client>) -> (StatusCode, String) {
    let health = client.health().await;
    (if health.is_ready() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, health.to_string())
}

fn status(error: leasehold::Error) -> StatusCode {
    if error.kind() == ErrorKind::Busy {
        return StatusCode::CONFLICT;
    }
    eprintln!("{error}");
    if error.is_temporary() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::INTERNAL_SERVER_ERROR }
}

/// Runs on the leader until it loses its term.
async fn send_outbox(held: Held) {
    loop {
        println!("sending the outbox in term {}", held.token().sequence());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Log errors here, because the handler may have been dropped.
async fn mark_shipped(id: u64) {
    println!("shipping order {id}");
}

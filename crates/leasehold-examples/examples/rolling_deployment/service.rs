//! The application code that each instance runs: a web server, a leader and a scheduled job.

use std::env;
use std::error::Error;
use std::time::{Duration, UNIX_EPOCH};

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Router, routing::post};
use leasehold::{CancellationToken, Client, Held, Schedule, Slot, SlotAttempt};
use leasehold_examples::replica;
use leasehold_fencing::{FencedCommand, RedisFence};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

type Failure = Box<dyn Error + Send + Sync>;

pub(crate) const JOB: &str = "lock:rolling-report";
pub(crate) const PAGES: u32 = 80;
const PAGE_TIME: Duration = Duration::from_millis(500);
const SHIPPING_TIME: Duration = Duration::from_millis(400);

pub(crate) async fn main(name: &str) -> Result<(), Box<dyn Error>> {
    let client = Client::builder(&env::var("LEASEHOLD_URL")?).label(name).connect().await?;
    let election = client.election("lock:rolling-outbox")?;
    let daily = Slot::cron(Schedule::new(&env::var("SCHEDULE")?, "UTC")?);
    let scheduler = client.lock(JOB)?.max_hold(Duration::from_secs(3600))?.scheduler(daily)?;
    let fence = client.redis_fence(JOB)?;
    let app = Router::new().route("/orders/{id}/ship", post(ship)).with_state(client.clone());
    let listener = TcpListener::bind(env::var("HTTP_ADDRESS")?).await?;
    let address = listener.local_addr()?.to_string();

    let mut terminate = signal(SignalKind::terminate())?;
    // DEMO ONLY: tells the parent process.
    println!("ready");
    let stop = CancellationToken::new();
    let server = axum::serve(listener, app).with_graceful_shutdown(stop.clone().cancelled_owned());
    let server = tokio::spawn(server.into_future());
    let mut loops = JoinSet::new();
    loops.spawn(async move { election.run(&address, send_outbox).await });
    loops.spawn(scheduler.run(move |held, attempt| write_report(fence.clone(), held, attempt)));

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

async fn ship(State(client): State<Client>, Path(id): Path<u64>) -> (StatusCode, String) {
    let shipped = async {
        let lock = client.lock(&format!("lock:rolling-orders:{id}"))?;
        let lock = lock.max_wait(Duration::from_secs(2)).max_hold(Duration::from_secs(10))?;
        lock.run_spawned(|_| sleep(SHIPPING_TIME)).await?.into_output()
    };
    match shipped.await {
        Ok(()) => (StatusCode::OK, String::new()),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
    }
}

async fn send_outbox(held: Held) -> Result<(), Failure> {
    let began = UNIX_EPOCH.elapsed()?;
    replica::log("leads");
    while !held.is_stop_requested() {
        sleep(Duration::from_secs(1)).await;
    }
    // DEMO ONLY: tells the parent process.
    println!("led {} {}", began.as_micros(), UNIX_EPOCH.elapsed()?.as_micros());
    Ok(())
}

/// Writes the pages that follow the slot's checkpoint, so a run that is handed over continues where it stopped.
async fn write_report(fence: RedisFence, held: Held, attempt: SlotAttempt) -> Result<(), Failure> {
    let checkpoint = format!("checkpoint:{{rolling-report}}:{}", attempt.slot());
    let read = FencedCommand::new("GET").key(&checkpoint);
    let (claim, saved) = fence.claim_and_call(&held.token(), "mark:{rolling-report}", read).await?;
    let first = saved.convert::<Option<u32>>()?.unwrap_or(0) + 1;
    replica::log(&format!("starts attempt {} of the report at page {first}", attempt.number()));

    for page in first..=PAGES {
        if held.is_stop_requested() {
            replica::log(&format!("stops before page {page}"));
            // DEMO ONLY: this and the next two calls of `println!` tell the parent process.
            println!("stopped");
            return Ok(());
        }
        sleep(PAGE_TIME).await;
        println!("page {page}");
        claim.call(FencedCommand::new("SETEX").key(&checkpoint).arg("86400").arg(page.to_string())).await?;
    }
    replica::log("has finished the report");
    println!("finished");
    Ok(())
}

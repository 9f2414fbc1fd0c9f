//! Runs the program of the manual that the first argument names. `build/adaptations.rs` lists the programs, and makes
//! them call the functions below.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use std::io;
use std::ops::Range;
use std::process::ExitCode;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use leasehold::{Client, Schedule, Scheduler, Slot};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

#[allow(warnings, clippy::all, clippy::pedantic, clippy::restriction, reason = "examples are not linted")]
mod programs {
    include!(concat!(env!("OUT_DIR"), "/programs.rs"));
}

fn main() -> ExitCode {
    let selected = std::env::args().nth(1).unwrap();
    let (_, main) = programs::ALL.iter().find(|(name, _)| *name == selected).unwrap();
    main()
}

fn setting(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("the test has not set {name}"))
}

fn is_set(name: &str) -> bool {
    std::env::var_os(name).is_some()
}

/// Returns the test's schedule. It takes the page's, so that the program still fails if that is invalid.
fn schedule(_: &Schedule) -> Schedule {
    Schedule::new(&setting("SCHEDULE"), "UTC").unwrap()
}

/// Returns the loop for a page that shows only its work.
async fn scheduler() -> Result<Scheduler, leasehold::Error> {
    let slot = Slot::cron(Schedule::new(&setting("SCHEDULE"), "UTC")?);
    Client::connect(&setting("REDIS_URL")).await?.lock("lock:report")?.scheduler(slot)
}

/// Formats a range as two Unix times.
fn seconds(range: Range<SystemTime>) -> String {
    let [start, end] =
        [range.start, range.end].map(|time| time.duration_since(UNIX_EPOCH).unwrap().as_secs());
    format!("{start} {end}")
}

fn retry_delay() -> Duration {
    Duration::from_secs(setting("RETRY_SECONDS").parse().unwrap())
}

/// Unless the test sets the limit, it is so long that a busy machine does not reach it.
fn closing_limit() -> Duration {
    Duration::from_secs(std::env::var("CLOSING_SECONDS").map_or(600, |seconds| seconds.parse().unwrap()))
}

/// A timeout layer for the requests whose header `Timeout` names its `side`. It expires when the test says so.
async fn time_out(State(side): State<&'static str>, request: Request, next: Next) -> Response {
    if request.headers().get("timeout").is_none_or(|value| value != side) {
        return next.run(request).await;
    }
    let mut expiry = TcpStream::connect(setting("TIMEOUT_ADDRESS")).await.unwrap();
    tokio::select! {
        response = next.run(request) => response,
        _closed = expiry.read_u8() => StatusCode::REQUEST_TIMEOUT.into_response(),
    }
}

/// Like `tokio::fs::write`, it continues if its future is dropped. The test decides when the content `slow` is written.
async fn write_slowly(path: String, content: String) -> io::Result<()> {
    let write = async move {
        if content == "slow" {
            work(&path).await?;
        }
        std::fs::write(path, &content)?;
        std::fs::write(format!("written-{content}"), "")
    };
    tokio::spawn(write).await?
}

/// Like [`work`]. If the test asks for that, it blocks a thread of `spawn_blocking`, as a computation does.
async fn work_on_page(subject: String) -> io::Result<()> {
    if !is_set("PAGES_BLOCK") {
        return work(&subject).await;
    }
    let runtime = tokio::runtime::Handle::current();
    tokio::task::spawn_blocking(move || runtime.block_on(work(&subject))).await?
}

/// Reports to the test that the user's work has started, and follows its instruction. `tests/work.rs` is the other side.
async fn work(subject: &str) -> io::Result<()> {
    let mut test = TcpStream::connect(setting("WORK_ADDRESS")).await?;
    test.write_all(format!("{} {subject}\n", std::process::id()).as_bytes()).await?;
    let instruction = test.read_u8().await?;
    test.write_u8(instruction).await?;
    if instruction == b's' { Ok(()) } else { Err(io::Error::other("the work has failed")) }
}

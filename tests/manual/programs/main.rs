//! Runs the program of the manual that the first argument names. `build/adaptations.rs` lists the programs, and makes
//! them call the functions below.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use std::io::{self, Read as _, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use leasehold::Schedule;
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

/// Returns the test's schedule. It takes the page's, so that the program still fails if that is invalid.
fn schedule(_: &Schedule) -> Schedule {
    Schedule::new(&setting("SCHEDULE"), "UTC").unwrap()
}

fn retry_delay() -> Duration {
    Duration::from_secs(setting("RETRY_SECONDS").parse().unwrap())
}

/// Reports to the test that the user's work has started, and follows its instructions. `tests/work.rs` is the other side.
async fn work(subject: &str) -> io::Result<()> {
    let mut test = TcpStream::connect(setting("WORK_ADDRESS")).await?;
    test.write_all(format!("{} {subject}\n", std::process::id()).as_bytes()).await?;
    let mut instruction = [test.read_u8().await?];

    let mut test = test.into_std()?;
    test.set_nonblocking(false)?;
    loop {
        test.write_all(&instruction)?;
        match &instruction {
            // To the runtime, a blocking read is the same as a computation.
            b"c" => test.read_exact(&mut instruction)?,
            b"s" => return Ok(()),
            _ => return Err(io::Error::other("the work has failed")),
        }
    }
}

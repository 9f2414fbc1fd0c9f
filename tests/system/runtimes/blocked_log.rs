//! A program logs to a pipe that is never read, so every thread that logs is blocked.

use std::future::pending;
use std::process::Stdio;
use std::time::Duration;
use std::{env, io, thread};

use leasehold::{Client, Held};
use leasehold_testkit::{Direction, Relay, Server};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use super::SOON;

const PROGRAM: &str = "LEASEHOLD_TEST_BLOCKED_LOG";

/// Reports to the test that the work has been dropped.
struct Work;

impl Drop for Work {
    fn drop(&mut self) {
        eprintln!("dropped");
    }
}

/// The entry point of the child process, which reports on standard error. It does nothing in a normal test run.
#[tokio::test]
async fn program() {
    let Ok(arguments) = env::var(PROGRAM) else { return };
    let (url, prefix) = arguments.split_once(' ').unwrap();
    tracing_subscriber::fmt().init();
    let client = Client::builder(url).prefix(prefix).lease(Duration::from_secs(3)).connect().await.unwrap();
    let work = async |held: Held| {
        let _work = Work;
        let token = held.cancellation_token();
        thread::spawn(move || {
            leasehold_tests::current_thread_runtime().block_on(token.cancelled());
            eprintln!("cancelled");
        });
        thread::spawn(fill_pipe);
        pending::<()>().await;
    };
    drop(client.lock("a").unwrap().run(work).await);
    pending::<()>().await;
}

fn fill_pipe() {
    // With this lock, no other thread can use the room that remains in the pipe.
    let mut output = io::stdout().lock();
    eprintln!("working");
    io::copy(&mut io::repeat(b'.'), &mut output).unwrap();
}

#[tokio::test]
async fn a_holder_learns_of_its_deadline_while_the_log_is_blocked() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let mut child = Command::new(env::current_exe().unwrap())
        .args(["runtimes::blocked_log::program", "--exact", "--nocapture"])
        .env(PROGRAM, format!("{} {}", relay.url(), server.prefix()))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let mut next_line = async || timeout(SOON, lines.next_line()).await.unwrap().unwrap().unwrap();
    assert_eq!(next_line().await, "working");
    // The background thread warns of the renewal that gets no reply.
    relay.pause(Direction::Both);
    let mut reports = [next_line().await, next_line().await];
    reports.sort();
    assert_eq!(reports, ["cancelled", "dropped"]);
}

//! A program with a logger of the `log` crate, and without a `tracing` subscriber.
//!
//! The test has its own process, because any subscriber stops `tracing` from passing its events to that logger.

use std::convert::Infallible;
use std::sync::Mutex;
use std::time::Duration;

use leasehold::{CancellationToken, Credentials, Schedule, Slot};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{acquire_free, client_builder, own_process};

static LOGGER: Logger = Logger(Mutex::new(Vec::new()));

struct Logger(Mutex<Vec<String>>);

impl Logger {
    fn contains(&self, text: &str) -> bool {
        self.0.lock().unwrap().iter().any(|line| line.contains(text))
    }
}

impl log::Log for Logger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        self.0.lock().unwrap().push(record.args().to_string());
    }

    fn flush(&self) {}
}

#[tokio::test]
async fn the_logger_gets_the_events_of_a_client_with_a_credentials_provider() -> anyhow::Result<()> {
    own_process!(Ok(()));
    log::set_logger(&LOGGER).unwrap();
    log::set_max_level(log::LevelFilter::Warn);
    let server = Server::dedicated().await;
    server.admin().await.call(&["ACL", "SETUSER", server.user(), ">s3cret"]).await;
    // With a lifetime, each connection also gets a task that logs in again.
    let credentials = Credentials::new(server.user(), "s3cret").expires_in(Duration::from_secs(3_600));
    let provider = async move || Ok::<_, Infallible>(credentials.clone());
    let client = client_builder(&server).credentials_provider(provider).connect().await?;

    let lock = client.lock("a")?;
    let _guard = acquire_free(&lock).await;
    let _evicted = lock.force_release(&lock.inspect().await?).await?;
    eventually("the loss is logged", Duration::from_secs(30), async || LOGGER.contains("lock lost")).await;
    Ok(())
}

/// Runs a scheduler whose job fails twice. `kind` selects the program's log.
async fn fail_twice(kind: &str) {
    if kind == "logger" {
        log::set_logger(&LOGGER).unwrap();
        log::set_max_level(log::LevelFilter::Warn);
    }
    let _subscriber = (kind == "subscriber").then(leasehold_tests::log::Log::capture);
    let lock = leasehold::memory::Store::new().client().lock("report").unwrap();
    let scheduler = lock.scheduler(Slot::cron(Schedule::new("@hourly", "UTC").unwrap())).unwrap();
    let shutdown = CancellationToken::new();
    let mut runs = 0;
    let work = async |_, _| {
        runs += 1;
        if runs == 2 {
            shutdown.cancel();
        }
        Err("no printer")
    };
    scheduler.until(shutdown.clone()).run_mut(work).await.unwrap();
    assert_eq!(LOGGER.contains("no printer"), kind == "logger");
}

#[tokio::test(start_paused = true)]
async fn failed_runs_go_to_standard_error_only_in_a_program_without_a_log() {
    const KIND: &str = "LEASEHOLD_TEST_LOG_KIND";
    if let Ok(kind) = std::env::var(KIND) {
        return fail_twice(&kind).await;
    }
    for (kind, lines) in [("none", 2), ("logger", 0), ("subscriber", 0), ("closed", 0)] {
        let mut child = own_process::test_binary();
        child.args(["--exact", std::thread::current().name().unwrap()]).env(KIND, kind);
        if kind == "closed" {
            child.stderr(std::io::pipe().unwrap().1);
        }
        let output = child.output().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr).matches("no printer").count();
        assert!(output.status.success() && printed == lines, "{kind}: {output:?}");
    }
}

//! A program with a logger of the `log` crate, and without a `tracing` subscriber.
//!
//! The test has its own process, because any subscriber stops `tracing` from passing its events to that logger.

use std::convert::Infallible;
use std::sync::Mutex;
use std::time::Duration;

use leasehold::Credentials;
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

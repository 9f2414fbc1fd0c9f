//! The tracing spans of acquisitions and of work. Each test has its own process, because the maximum level is
//! global.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Held, Schedule, Slot, blocking};
use leasehold_tests::own_process;
use tracing::subscriber::DefaultGuard;
use tracing::{Instrument as _, Level, info, info_span};
use tracing_subscriber::fmt::format::FmtSpan;

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Log {
    fn capture(level: Level, spans: FmtSpan) -> (Self, DefaultGuard) {
        let log = Self::default();
        let writer = log.clone();
        let format = tracing_subscriber::fmt().without_time().with_level(false).with_target(false);
        let subscriber =
            format.with_max_level(level).with_span_events(spans).with_writer(move || writer.clone());
        (log, tracing::subscriber::set_default(subscriber.finish()))
    }

    fn take(&self) -> String {
        String::from_utf8(std::mem::take(&mut self.0.lock().unwrap())).unwrap()
    }

    /// Checks that the only line since the last call is that of [`work`], in the span of `lock` and its token.
    #[track_caller]
    fn assert_work_in_span(&self, lock: &str) {
        let log = self.take();
        // A scheduler logs its next occurrence first.
        let first =
            log.split_once('\n').filter(|(first, _)| first.starts_with("the next occurrence of cron"));
        let line = first.map_or(&*log, |(_, rest)| rest);
        let token = line.trim_end().rsplit(' ').next().unwrap();
        assert_eq!(line, format!("hold{{lock={lock:?} token={token}}}: working with {token}\n"));
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn log_token(held: &Held) {
    info!("working with {}", held.token().sequence());
}

async fn work(held: Held) -> io::Result<()> {
    tokio::task::yield_now().await;
    log_token(&held);
    Ok(())
}

#[tokio::test]
async fn each_acquisition_has_a_debug_span() {
    own_process!();
    let (log, _capture) = Log::capture(Level::DEBUG, FmtSpan::NEW);
    let client = Store::new().client();
    let _tried = client.lock("a").unwrap().no_wait().acquire().await.unwrap();
    let _waited = client.lock("b").unwrap().acquire().await.unwrap();
    let log = log.take();
    let spans: Vec<_> = log.lines().filter_map(|line| line.strip_suffix(": new")).collect();
    assert_eq!(spans, [r#"acquire{lock="a" within=0ns}"#, r#"acquire{lock="b"}"#]);
}

#[tokio::test(start_paused = true)]
async fn the_logs_of_work_carry_the_lock_and_the_token() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NONE);
    let client = Store::new().client();
    client.lock("run")?.run(work).await?.into_result()?;
    log.assert_work_in_span("run");
    client.rw_lock("read")?.run_reading(work).await?.into_result()?;
    log.assert_work_in_span("read");
    client.lock("once")?.once(&Slot::named("today")?, work).await?.into_result()?;
    log.assert_work_in_span("once");
    client.election("leader")?.run("me", work).await?.into_result()?;
    log.assert_work_in_span("leader");
    let scheduler = client.lock("cron")?.scheduler(Slot::cron(Schedule::new("@daily", "UTC")?))?;
    let stop = leasehold::CancellationToken::new();
    scheduler.run(stop.cancelled(), async |held, _| work(held).await.inspect(|()| stop.cancel())).await?;
    log.assert_work_in_span("cron");

    let both = client.all(["b", "a"])?;
    let tokens = both.run(async |all| {
        info!("working");
        all.holds().map(|held| held.token().sequence()).collect::<Vec<_>>()
    });
    let tokens = tokens.await?.into_output()?;
    assert_eq!(log.take(), format!("hold{{lock=[\"a\", \"b\"] token={tokens:?} locks=2}}: working\n"));
    Ok(())
}

#[tokio::test]
async fn spawned_work_runs_in_the_span_of_its_caller() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NONE);
    let lock = Store::new().client().lock("a")?;
    lock.run_spawned(work).instrument(info_span!("request")).await?.into_result()?;
    let line = log.take();
    assert!(line.starts_with("request:hold{lock=\"a\" token="), "{line}");
    Ok(())
}

#[test]
fn the_logs_of_blocking_work_carry_the_lock_and_the_token() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NONE);
    let client = Store::new().blocking_builder().connect()?;
    let work = |held: blocking::Held| {
        log_token(held.as_async());
        io::Result::Ok(())
    };
    client.lock("run")?.max_wait(Duration::from_secs(60)).run(work)?.into_result()?;
    log.assert_work_in_span("run");
    client.lock("once")?.once(&Slot::named("today")?, work)?.into_result()?;
    log.assert_work_in_span("once");
    client.election("leader")?.run("me", work)?.into_result()?;
    log.assert_work_in_span("leader");
    Ok(())
}

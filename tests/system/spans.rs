//! What a `fmt` subscriber shows of acquisitions and of work. Each test has its own process, because the maximum level
//! is global.

use std::any::Any;
use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{io, thread};

use futures_util::FutureExt as _;
use leasehold::memory::Store;
use leasehold::{Held, Schedule, Slot, blocking};
use leasehold_tests::{Limited, cancelled_after, current_thread_runtime, own_process};
use tokio::time::{sleep, timeout};
use tracing::subscriber::DefaultGuard;
use tracing::{Instrument as _, Level, info, info_span};
use tracing_subscriber::fmt::format::FmtSpan;

const SECOND: Duration = Duration::from_secs(1);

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
        // A scheduler logs its start, and a leader logs the start and the end of its term.
        let events =
            ["the next occurrence of cron", "elected as the leader", "the term as the leader has ended"];
        let is_event = |line: &&str| events.iter().any(|event| line.starts_with(event));
        let line: String = log.split_inclusive('\n').filter(|line| !is_event(line)).collect();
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
    client.lock("once")?.once(&Slot::named("today", leasehold_tests::WEEK)?, work).await?.into_result()?;
    log.assert_work_in_span("once");
    client.election("leader")?.run("me", work).await?;
    log.assert_work_in_span("leader");
    let scheduler = client.lock("cron")?.scheduler(Slot::cron(Schedule::new("@daily", "UTC")?))?;
    let stop = leasehold::CancellationToken::new();
    scheduler.until(stop.clone()).run(async |held, _| work(held).await.inspect(|()| stop.cancel())).await?;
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
    client.lock("once")?.once(&Slot::named("today", leasehold_tests::WEEK)?, work)?.into_result()?;
    log.assert_work_in_span("once");
    client.election("leader")?.run("me", work)?;
    log.assert_work_in_span("leader");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_wait_has_a_span_under_its_callers_until_it_ends() -> anyhow::Result<()> {
    const OPENED: &str = "request:wait{lock=\"a\"}: new\n";
    const CLOSED: &str = "request:wait{lock=\"a\"}: close\n";
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NEW | FmtSpan::CLOSE);
    let request = info_span!("request");
    let store = Store::new();
    let holder = store.client().lock("a")?.acquire().await?;
    assert_eq!(log.take(), "request: new\n", "a free lock needs no wait");
    let lock = store.client().lock("a")?.max_wait(SECOND * 2);
    let start_waiting = async || {
        let mut call = Box::pin(lock.acquire().instrument(request.clone()));
        assert!(timeout(SECOND, &mut call).await.is_err());
        assert_eq!(log.take(), OPENED);
        Some(call)
    };

    drop(start_waiting().await);
    assert_eq!(log.take(), CLOSED);

    assert!(start_waiting().await.unwrap().await.is_busy());
    assert_eq!(log.take(), CLOSED);

    let call = start_waiting().await.unwrap();
    drop(holder);
    let _guard = call.await?;
    assert_eq!(log.take(), CLOSED);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn candidates_and_schedulers_wait_without_a_span() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NEW);
    let store = Store::new();
    let _holder = store.client().lock("a")?.acquire().await?;
    let election = store.client().election("a")?;
    tokio::spawn(async move { election.campaign("me").await });
    let scheduler = store.client().lock("a")?.scheduler(Slot::cron(Schedule::new("* * * * *", "UTC")?))?;
    tokio::spawn(scheduler.run(|held, _| work(held)));
    sleep(SECOND * 90).await;
    assert_eq!(store.waiters("a"), 2);
    let log = log.take();
    assert!(!log.contains(": new"), "{log}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_warning_of_a_long_wait_is_in_the_span_of_the_callers_hold() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NONE);
    let store = Store::new();
    let _holder = store.client().lock("b")?.acquire().await?;
    let client = store.client();
    let inner = client.lock("b")?;
    assert!(client.lock("a")?.run(|_| timeout(SECOND * 120, inner.acquire())).await?.output.is_err());
    let line = log.take();
    assert!(line.starts_with("hold{lock=\"a\"") && line.ends_with("lock=\"b\"\n"), "{line}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_leader_logs_the_start_and_the_end_of_each_term() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NONE);
    let election = Store::new().client().election("a")?;
    for _ in 0..2 {
        let term = election.campaign("me").await?.term();
        let start = format!("elected as the leader lock=\"a\" token={term}");
        let end = format!("the term as the leader has ended lock=\"a\" token={term} held_for=0ns");
        assert_eq!(log.take().lines().collect::<Vec<_>>(), [start, end]);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_standby_logs_its_leader_once() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let store = Store::new();
    let _leadership = store.builder().label("first").connect().await?.election("a")?.campaign("me").await?;
    let (log, _capture) = Log::capture(Level::INFO, FmtSpan::NONE);
    let election = store.client().election("a")?;
    assert!(timeout(SECOND * 300, election.campaign("me")).await.is_err());
    let line = log.take();
    assert!(
        line.starts_with("waiting as a standby: the election is held by") && line.contains("first"),
        "{line}"
    );
    assert_eq!(line.lines().count(), 1, "{line}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_for_errors_gets_one_line_for_three_failed_attempts() -> anyhow::Result<()> {
    own_process!(Ok(()));
    let (log, _capture) = Log::capture(Level::ERROR, FmtSpan::NONE);
    let slot = Slot::cron(Schedule::new("@hourly", "UTC")?).attempts(3)?.retry_after(SECOND * 60)?;
    let fail = async |_, _| Err(anyhow::anyhow!("disk full").context("no report"));
    Store::new()
        .client()
        .lock("a")?
        .scheduler(slot)?
        .until(cancelled_after(SECOND * 5_400))
        .run(fail)
        .await?;
    assert_eq!(
        log.take(),
        "attempt 3 of a for 2026-01-01T01:00:00Z failed: \"no report: disk full\" lock=\"a\"\n"
    );
    Ok(())
}

/// Returns a call that is waiting for a lock, and the hold that blocks it.
async fn waiting_call() -> impl Sized + Send {
    let store = Store::new();
    let holder = store.client().lock("a").unwrap().acquire().await.unwrap();
    let lock = store.client().lock("a").unwrap();
    let mut call = Box::pin(async move { lock.acquire().await });
    assert!(timeout(SECOND / 100, &mut call).await.is_err());
    (call, holder)
}

/// The subscriber's own thread-local values are created later than `LAST`, and so destroyed before it.
#[test]
fn a_wait_can_end_at_the_exit_of_its_thread() {
    thread_local!(static LAST: Cell<Option<Box<dyn Any>>> = const { Cell::new(None) });
    fn exit_thread_with(create: impl FnOnce() -> Box<dyn Any> + Send) {
        let body = || {
            LAST.set(None);
            let value = create();
            info_span!("request").in_scope(|| info!("exiting"));
            LAST.set(Some(value));
        };
        thread::scope(|threads| threads.spawn(body).join().unwrap());
    }

    static PANICS: AtomicUsize = AtomicUsize::new(0);
    own_process!();
    // A runtime catches the panic of a task that it drops.
    std::panic::set_hook(Box::new(|panic| {
        PANICS.fetch_add(1, Relaxed);
        eprintln!("{panic}");
    }));
    tracing_subscriber::fmt().with_span_events(FmtSpan::ACTIVE).with_writer(io::sink).init();
    exit_thread_with(|| {
        let runtime = current_thread_runtime();
        let call = runtime.block_on(waiting_call());
        runtime.spawn(async move { std::future::pending::<()>().map(|()| drop(call)).await });
        Box::new(runtime)
    });
    let runtime = tokio::runtime::Runtime::new().unwrap();
    exit_thread_with(|| Box::new(runtime.block_on(waiting_call())));
    let from_other_thread = runtime.block_on(waiting_call());
    exit_thread_with(|| Box::new(from_other_thread));
    assert_eq!(PANICS.load(Relaxed), 0);
}

#[test]
fn the_writer_of_a_scoped_subscriber_can_wait_for_a_lock() {
    own_process!();
    let client = Store::new().blocking_builder().connect().unwrap();
    let lock = client.lock("log").unwrap().max_wait(SECOND / 100);
    // On another thread, so that the waits below log no warning about a deadlock.
    let _holder = thread::scope(|threads| threads.spawn(|| lock.acquire().unwrap()).join().unwrap());
    let wait = move || assert!(lock.acquire().is_busy());
    let log = Log::default();
    let writer = {
        let wait = wait.clone();
        let log = log.clone();
        move || {
            wait();
            log.clone()
        }
    };
    tracing::subscriber::with_default(tracing_subscriber::fmt().with_writer(writer).finish(), || {
        // `tracing` would disable the span permanently if it first met it inside the writer.
        wait();
        info!("paid");
    });
    assert!(log.take().contains("paid"));
}

//! A panic in a background task, brought about by a server that panics.

use std::fmt::{Debug, Write as _};
use std::sync::atomic::AtomicU32;

use leasehold_testkit::eventually;
use tokio::time::{sleep, timeout};
use tracing::field::{Field, Visit};
use tracing::span;

use super::*;
use crate::backend::api::{
    Acquire, AcquireReply, BackendError, Call, Claim, LockSnapshot, Ownership, RaiseToken, Release,
    ReleaseReply, Renew, Reply, ServerTime, Timeout,
};
use crate::base::key::Keys;
use crate::base::outcome::{HoldState, Outcome};
use crate::engine::{Spec, TryOutcome, attempt};

const LEASE: Duration = Duration::from_secs(6);

/// Grants everything, but panics at the first so many renewals and passes.
#[derive(Default)]
struct Panicky {
    renewals: AtomicU32,
    passes: AtomicU32,
    bad_renewals: u32,
    bad_passes: u32,
}

fn count(done: &AtomicU32, bad: u32) {
    assert!(done.fetch_add(1, Ordering::SeqCst) >= bad, "the server's own panic");
}

fn reply<T>(body: T) -> Reply<T> {
    Reply { at: ServerTime(0), grants: Vec::new(), more: false, body }
}

impl Backend for Panicky {
    fn acquire<'a>(&'a self, take: Acquire<'a>, _: Duration) -> Call<'a, Reply<AcquireReply>> {
        let remaining = take.lease;
        Box::pin(async move { Ok(reply(AcquireReply::Held { token: 1, remaining, unclaimed: false })) })
    }

    fn claim<'a>(&'a self, _: Claim<'a>, _: Timeout) -> Call<'a, Reply<Ownership>> {
        Box::pin(async { Err(BackendError::garbled("claim")) })
    }

    fn renew<'a>(&'a self, batch: &'a [Renew], _: Timeout) -> Call<'a, Vec<Result<Ownership, BackendError>>> {
        Box::pin(async move {
            count(&self.renewals, self.bad_renewals);
            Ok(batch.iter().map(|ask| Ok(Ownership::Yes { token: 1, remaining: ask.lease })).collect())
        })
    }

    fn release<'a>(&'a self, _: Release<'a>, _: Duration) -> Call<'a, Reply<ReleaseReply>> {
        Box::pin(async move {
            // Others come to be under way, and to wait, in the meantime.
            sleep(Duration::from_millis(50)).await;
            count(&self.passes, self.bad_passes);
            Ok(reply(ReleaseReply::Released { broken: None, rest: Duration::ZERO }))
        })
    }

    fn raise_token<'a>(&'a self, _: RaiseToken<'a>, _: Duration) -> Call<'a, Reply<Ownership>> {
        Box::pin(async { Err(BackendError::garbled("raise")) })
    }

    fn inspect<'a>(&'a self, _: &'a Keys, _: Duration) -> Call<'a, LockSnapshot> {
        Box::pin(async { Err(BackendError::garbled("look")) })
    }

    fn ready<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
        None
    }

    fn subscribe<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
        None
    }

    fn status(&self, _: &Keys) -> crate::backend::api::ShardStatus {
        crate::backend::api::ShardStatus {
            can_mix_hash_tags: true,
            ..crate::backend::api::ShardStatus::default()
        }
    }

    fn close(&self, _: Duration) -> futures_util::future::BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    fn address(&self) -> &'static str {
        "nowhere"
    }
}

/// Counts the errors that are logged in this thread.
#[derive(Clone, Default)]
struct Errors(Arc<Mutex<Vec<String>>>);

struct Text(String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        write!(self.0, "{field}={value:?} ").unwrap();
    }
}

impl tracing::Subscriber for Errors {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        *metadata.level() == tracing::Level::ERROR
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn event(&self, event: &tracing::Event<'_>) {
        let mut text = Text(String::new());
        event.record(&mut text);
        self.0.lock().unwrap().push(text.0);
    }

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

fn start(server: Panicky) -> (Arc<Driver>, Arc<Panicky>) {
    let server = Arc::new(server);
    let backoff =
        Backoff { first: Duration::from_millis(10), cap: Duration::from_millis(100), jitter: Duration::ZERO };
    let settings =
        Settings { command_timeout: Duration::from_secs(1), backoff, margin: Duration::from_millis(50) };
    // The sender is dropped: no push will come.
    (
        Driver::start(
            server.clone(),
            &PushHandler::default(),
            Uuid::nil(),
            settings,
            Background::on_current_runtime(),
        ),
        server,
    )
}

async fn hold(driver: &Driver, name: &str) -> Arc<crate::engine::Record> {
    let keys = Keys::new("", name).unwrap();
    let spec = Spec::new(keys, LEASE, "p1".to_owned());
    match attempt(&driver.context, &Arc::new(spec)).await.unwrap() {
        TryOutcome::Held(record) => record,
        TryOutcome::Busy(busy) => panic!("{busy}"),
    }
}

#[tokio::test]
async fn case_r8_a_panic_in_the_renewal_is_contained_and_logged_and_no_hold_is_lost() {
    let errors = Errors::default();
    let _kept = tracing::subscriber::set_default(errors.clone());
    let (driver, server) = start(Panicky { bad_renewals: 2, ..Panicky::default() });
    let held = [hold(&driver, "a").await, hold(&driver, "b").await];
    eventually("both are renewed after all", Duration::from_secs(30), async || {
        server.renewals.load(Ordering::SeqCst) >= 4
    })
    .await;
    for record in &held {
        assert_eq!(driver.context.stand(record), HoldState::Safe);
    }
    let errors = errors.0.lock().unwrap().clone();
    assert_eq!(errors.len(), 2, "{errors:?}");
    assert!(errors.iter().all(|line| line.contains("watchdog") && line.contains("the server's own panic")));
    for record in &held {
        assert_eq!(crate::engine::release(&driver.context, record).await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn case_r8_a_panic_in_a_background_release_stops_no_other_and_no_close() {
    let errors = Errors::default();
    let _kept = tracing::subscriber::set_default(errors.clone());
    let (driver, server) = start(Panicky { bad_passes: 1, ..Panicky::default() });
    let mut held = Vec::new();
    for n in 0..200 {
        held.push(hold(&driver, &format!("a{n}")).await);
    }
    for record in &held {
        driver.context.release_later(record);
    }
    // More than can be under way at once: some still waited for their turn when the panic came.
    timeout(Duration::from_secs(10), driver.context.janitor.idle()).await.expect("nothing is left to do");
    assert_eq!(server.passes.load(Ordering::SeqCst), 200);
    let errors = errors.0.lock().unwrap().clone();
    assert!(matches!(&errors[..], [line] if line.contains("janitor")), "{errors:?}");
}

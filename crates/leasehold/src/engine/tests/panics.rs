//! Panics in the backend and in tracing subscribers.

use std::fmt::{Debug, Write as _};
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU32, Ordering};

use futures_util::FutureExt as _;
use leasehold_testkit::eventually;
use parking_lot::Mutex;
use tracing::field::Field;
use tracing::instrument::WithSubscriber as _;
use tracing::subscriber::DefaultGuard;
use tracing::{Event, Level, Metadata, Subscriber, span};

use super::*;
use crate::base::panic::contain;

/// A subscriber that calls a function with the level and the fields of every event.
struct OnEvent<F>(F);

impl<F: Fn(Level, String) + 'static> Subscriber for OnEvent<F> {
    fn event(&self, event: &Event<'_>) {
        let mut fields = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| write!(fields, "{field}={value:?} ").unwrap());
        self.0(*event.metadata().level(), fields);
    }

    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

/// Collects the errors that this thread logs until the guard is dropped.
fn record_errors() -> (Arc<Mutex<Vec<String>>>, DefaultGuard) {
    let errors = Arc::new(Mutex::new(Vec::new()));
    let sink = errors.clone();
    let subscriber =
        OnEvent(move |level, fields| sink.lock().extend((level == Level::ERROR).then_some(fields)));
    (errors, tracing::subscriber::set_default(subscriber))
}

#[tokio::test]
async fn renewal_panic_is_logged_and_loses_no_hold() {
    let (errors, _guard) = record_errors();
    let (harness, lease) = (Harness::new(), Duration::from_secs(6));
    harness.state().panics = ("renew", 2);
    let records = [harness.hold("a", lease).await, harness.hold("b", lease).await];
    eventually("renewals resume", Duration::from_secs(30), async || harness.state().renewals >= 4).await;
    let errors = errors.lock().clone();
    assert_eq!(errors.len(), 2, "{errors:?}");
    assert!(
        errors.iter().all(|line| line.contains("renewal") && line.contains("injected panic")),
        "{errors:?}"
    );
    for record in &records {
        assert_eq!(hold_state(harness.context(), record), HoldState::Safe);
        let (_, result) =
            harness.serve(release(harness.context(), record), |request| panic!("{request:?}")).await;
        assert_eq!(result.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn cleanup_panic_stops_no_other_release() {
    let (errors, _guard) = record_errors();
    let harness = Harness::new();
    harness.state().panics = ("release", 1);
    let mut records = Vec::new();
    for n in 0..200 {
        records.push(harness.hold(&format!("a{n}"), LEASE).await);
    }
    for record in &records {
        release_in_background(harness.context(), record);
    }
    for record in &records {
        harness.expect_release_of(record.owner).await.send(released());
    }
    timeout(Duration::from_secs(10), harness.context().cleanup.idle())
        .await
        .expect("all releases should finish");
    let errors = errors.lock().clone();
    assert!(matches!(&errors[..], [line] if line.contains("cleanup")), "{errors:?}");
}

#[tokio::test]
async fn recheck_is_repeated_after_a_panic() {
    let harness = Harness::new();
    let (owner, task) = harness.queue(5, Duration::ZERO).await;
    harness.state().panics = ("acquire", 1);
    let recheck = harness.expect_acquire_of(owner).await;
    assert_eq!(harness.state().panics.1, 0, "the backend should have panicked");
    recheck.send(acquired(LEASE));
    assert!(task.await.unwrap().unwrap().is_live());
}

#[tokio::test]
async fn push_panic_does_not_affect_later_pushes() {
    let harness = Harness::new();
    let (owner, _task) = harness.queue(5, LEASE).await;
    harness.state().panics = ("status", 1);
    harness.push(Push::MinHoldPending { lock: "a".to_owned(), remaining: LEASE });
    assert_eq!(harness.state().panics.1, 0, "the backend should have panicked");
    harness.push_grant(owner, 6, LEASE);
    harness.expect_claim_of(owner).await;
}

/// The subscriber panics when the second lock is acquired, at which point the first has no guard yet.
#[tokio::test]
async fn multi_lock_keeps_nothing_after_a_subscriber_panic() {
    let (harness, specs) = (Harness::new(), [spec("a", LEASE), spec("b", LEASE)]);
    let subscriber = OnEvent(|_, fields: String| assert!(!fields.contains(r#"message=acquired lock="b""#)));
    let operation = harness.serve(try_acquire_all(harness.context(), &specs), |request| {
        let Request::AcquireAll(responder) = request else { panic!("{request:?}") };
        responder.send(reply(AcquireAllReply::Held(vec![(7, LEASE), (8, LEASE)])));
    });
    let result = AssertUnwindSafe(operation).catch_unwind().with_subscriber(subscriber).await;
    assert!(result.is_err(), "the subscriber should have panicked");
    harness.expect_no_holds().await;
}

#[test]
fn subscriber_panic_while_logging_a_panic_is_contained() {
    static EVENTS: AtomicU32 = AtomicU32::new(0);
    let subscriber = OnEvent(|_, _| {
        EVENTS.fetch_add(1, Ordering::Relaxed);
        panic!("injected panic");
    });
    tracing::subscriber::with_default(subscriber, || {
        assert!(contain::<()>("test", || panic!("first")).is_none());
    });
    assert_eq!(EVENTS.load(Ordering::Relaxed), 1);
}

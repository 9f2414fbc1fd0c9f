//! A subscriber of events is the code of others, and may panic.

use std::fmt::Debug;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use tracing::field::Field;
use tracing::instrument::WithSubscriber as _;
use tracing::span::{Attributes, Id, Record as Values};
use tracing::{Event, Metadata, Subscriber};

use super::tries::asks;
use super::*;
use crate::engine::attempt_all;
use crate::engine::context::survived;

/// It panics when it hears of the second. Without a guard the first would be renewed for ever.
#[tokio::test]
async fn of_several_locks_none_is_kept_when_a_subscriber_panics() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let all = [spec("a", LEASE), spec("b", LEASE)];
    let tried = AssertUnwindSafe(asks(&play, None, attempt_all(context, &all), |sent| {
        let Sent::AcquireAll(answer) = sent else { panic!("{sent:?}") };
        answer.send(Ok(reply(AcquireAllReply::Held(vec![(7, LEASE), (8, LEASE)])))).unwrap();
    }));
    let tried = tried.catch_unwind().with_subscriber(Touchy::at("acquired", 2)).await;
    assert!(tried.is_err(), "the subscriber was not asked");
    asks(&play, None, context.janitor.idle(), |sent| panic!("{sent:?}")).await;
    assert!(context.table().all_held().is_empty());
}

/// What tells of a panic goes to the same listener. It must not end the task, nor panic in a drop.
#[test]
fn a_subscriber_that_panics_at_a_panic_is_survived() {
    let panic: Box<dyn std::any::Any + Send> = Box::new("on purpose");
    tracing::subscriber::with_default(Touchy::at("a background task panicked; it goes on", 1), || {
        assert!(survived::<()>("a test", Err(panic)).is_none());
    });
}

/// Panics at the nth event that says so.
struct Touchy(&'static str, AtomicU32);

impl Touchy {
    fn at(says: &'static str, nth: u32) -> Self {
        Self(says, AtomicU32::new(nth))
    }
}

impl Subscriber for Touchy {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Values<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, value: &dyn Debug| {
            let heard = format!("{value:?}") == self.0;
            assert!(!heard || self.1.fetch_sub(1, Ordering::Relaxed) != 1, "on purpose");
        });
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

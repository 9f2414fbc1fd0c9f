//! The tracing spans of an acquisition. This is a separate binary because the maximum level is global to a
//! process.
#![cfg(test)]

use std::sync::Mutex;

use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

static SPAN_NAMES: Mutex<Vec<&str>> = Mutex::new(Vec::new());

#[tokio::test]
async fn each_acquisition_has_a_debug_span() {
    tracing::subscriber::set_global_default(DebugSubscriber).unwrap();
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let _tried = acquire_free(&client.lock("a").unwrap()).await;
    let _waited = client.lock("b").unwrap().acquire().await.unwrap();
    assert_eq!(*SPAN_NAMES.lock().unwrap(), ["try_acquire", "acquire"]);
}

struct DebugSubscriber;

impl Subscriber for DebugSubscriber {
    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::DEBUG)
    }
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "leasehold::primitives::lock"
    }
    fn new_span(&self, span: &Attributes<'_>) -> Id {
        SPAN_NAMES.lock().unwrap().push(span.metadata().name());
        Id::from_u64(1)
    }
    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn event(&self, _: &Event<'_>) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

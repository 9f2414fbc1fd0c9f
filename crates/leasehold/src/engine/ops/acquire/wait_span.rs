//! The `tracing` span of a call that has to wait.

use tracing::level_filters::LevelFilter;
use tracing::{Span, dispatcher, info_span};

use crate::engine::state::Spec;

/// A span that shows the length of a wait. The call's events stay in the caller's span.
///
/// It is entered briefly when it opens and when it closes. Some subscribers measure a span from its first entry, and others
/// end it at its last exit.
pub(super) struct WaitSpan(Box<Span>);

impl WaitSpan {
    /// Opens the span, unless it is disabled. It is boxed to keep a waiter small.
    pub(super) fn open(spec: &Spec) -> Option<Self> {
        // Without a subscriber, the feature `log` of `tracing` would write a line for each wait.
        if spec.is_standby || LevelFilter::current() < LevelFilter::INFO {
            return None;
        }
        let span = info_span!(target: "leasehold::wait", "wait", lock = spec.keys.full_name());
        drop(span.enter());
        (!span.is_disabled()).then(|| Self(Box::new(span)))
    }
}

impl Drop for WaitSpan {
    fn drop(&mut self) {
        // A cancelled call can be dropped under another subscriber. Before 0.3.21, `tracing-subscriber` would then exit one of
        // that subscriber's spans instead.
        self.0.with_subscriber(|(_, own)| dispatcher::with_default(own, || drop(self.0.enter())));
    }
}

//! The `tracing` span of a call that has to wait.

use tracing::level_filters::LevelFilter;
use tracing::{Span, info_span};

use crate::engine::state::Spec;

/// Opens the span, unless it is disabled. It is boxed to keep a waiter small.
///
/// The span is never entered. It only shows the length of the wait, and the call's events stay in the caller's span.
/// Some subscribers measure a span by its entries, and would need one when the wait ends. That can be at the exit of a thread,
/// where entering a span panics if the subscriber's thread-local values are gone.
pub(super) fn open(spec: &Spec) -> Option<Box<Span>> {
    // Without a subscriber, the feature `log` of `tracing` would write a line for each wait.
    if spec.is_standby || LevelFilter::current() < LevelFilter::INFO {
        return None;
    }
    let span = info_span!(target: "leasehold::wait", "wait", lock = spec.keys.full_name());
    (!span.is_disabled()).then(|| Box::new(span))
}

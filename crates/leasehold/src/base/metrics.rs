//! The library's metrics, with one function per event. Without the `metrics` feature, `no_metrics.rs` replaces
//! this file.
//!
//! A test compares the names with the table in docs/operations.md. Lock names are never used as labels, because
//! there can be millions of them.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use ::metrics::{Label, SharedString, counter, gauge, histogram};

use super::clock::{self, Moment};
use super::outcome::LostReason;

/// Calls the application's recorder. If it panics, only the sample is lost; the panic hook has reported it.
fn record(sample: impl FnOnce()) {
    let _ = catch_unwind(AssertUnwindSafe(sample));
}

fn seconds_since(start: Moment) -> f64 {
    clock::now().since(start).as_secs_f64()
}

/// The optional `class` label of a lock's metrics.
#[derive(Debug, Clone, Default)]
pub(crate) struct Class(Option<Arc<str>>);

impl Class {
    pub(crate) fn new(name: &str) -> Self {
        Self(Some(name.into()))
    }

    fn labels(&self) -> Vec<Label> {
        self.0.iter().map(|name| Label::new("class", SharedString::from(name.clone()))).collect()
    }

    fn labels_with(&self, name: &'static str, value: &'static str) -> Vec<Label> {
        let mut labels = self.labels();
        labels.push(Label::new(name, value));
        labels
    }
}

/// Measures one acquisition. If it is dropped before [`end`](Self::end), the acquisition counts as cancelled.
pub(crate) struct AcquireTimer<'a> {
    class: &'a Class,
    started: Moment,
}

impl<'a> AcquireTimer<'a> {
    pub(crate) fn begin(class: &'a Class) -> Self {
        Self { class, started: clock::now() }
    }

    pub(crate) fn end(self, outcome: &'static str) {
        self.count(outcome);
        if outcome == "acquired" {
            record(|| {
                histogram!("leasehold_wait_seconds", self.class.labels()).record(seconds_since(self.started));
            });
        }
        self.forget();
    }

    /// Records nothing, because another timer takes over.
    pub(crate) fn forget(self) {
        std::mem::forget(self);
    }

    fn count(&self, outcome: &'static str) {
        record(|| {
            counter!("leasehold_acquisitions_total", self.class.labels_with("outcome", outcome)).increment(1);
        });
    }
}

impl Drop for AcquireTimer<'_> {
    fn drop(&mut self) {
        self.count("cancelled");
    }
}

pub(crate) fn waiter_added(class: &Class) {
    record(|| gauge!("leasehold_waiters", class.labels()).increment(1.0));
}

pub(crate) fn waiter_removed(class: &Class) {
    record(|| gauge!("leasehold_waiters", class.labels()).decrement(1.0));
}

pub(crate) fn hold_started(class: &Class) {
    record(|| gauge!("leasehold_holds", class.labels()).increment(1.0));
}

pub(crate) fn hold_ended(class: &Class, since: Moment) {
    record(|| gauge!("leasehold_holds", class.labels()).decrement(1.0));
    record(|| histogram!("leasehold_hold_seconds", class.labels()).record(seconds_since(since)));
}

pub(crate) fn risk_started(class: &Class) {
    record(|| gauge!("leasehold_holds_at_risk", class.labels()).increment(1.0));
}

pub(crate) fn risk_ended(class: &Class) {
    record(|| gauge!("leasehold_holds_at_risk", class.labels()).decrement(1.0));
}

pub(crate) fn lost(class: &Class, reason: LostReason) {
    let reason = match reason {
        LostReason::Expired => "expired",
        LostReason::Unreachable => "unreachable",
        LostReason::Taken => "taken",
        LostReason::Gone => "gone",
        LostReason::MaxHold => "max_hold",
        LostReason::Closed => "closed",
        LostReason::Released => "released",
    };
    record(|| counter!("leasehold_losses_total", class.labels_with("reason", reason)).increment(1));
}

/// A holder received a new token to replace one that a store refused.
pub(crate) fn reissued(class: &Class) {
    record(|| counter!("leasehold_tokens_reissued_total", class.labels()).increment(1));
}

pub(crate) fn renewal(outcome: &'static str) {
    record(|| counter!("leasehold_renewals_total", "outcome" => outcome).increment(1));
}

/// The renewal timer, which was set for `due`, has just fired.
pub(crate) fn renewal_timer(due: Moment) {
    record(|| histogram!("leasehold_renewal_lateness_seconds").record(seconds_since(due)));
}

pub(crate) fn script_call(script: &'static str, replied: bool) {
    let outcome = if replied { "answered" } else { "failed" };
    record(|| {
        counter!("leasehold_script_calls_total", "script" => script, "outcome" => outcome).increment(1);
    });
}

/// `connection` is the label that distinguishes the command connections from the push connection.
pub(crate) fn reconnected(connection: &'static str) {
    record(|| counter!("leasehold_reconnects_total", "connection" => connection).increment(1));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panicking_recorder_loses_only_its_sample() {
        let mut recorded = false;
        record(|| panic!("the recorder failed"));
        record(|| recorded = true);
        assert!(recorded);
    }
}

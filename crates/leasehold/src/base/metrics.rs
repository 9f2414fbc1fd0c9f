//! The library's metrics, with one function per event. Without the `metrics` feature, they do nothing.
//!
//! A test compares the names with the table in docs/reference/monitoring.md. Lock names are never used as labels,
//! because there can be millions of them.
#![cfg_attr(not(feature = "metrics"), allow(unused, reason = "`record!` discards its arguments"))]

use super::clock::{Clock, Moment};
use super::outcome::LostReason;

/// Calls the application's recorder. If it panics, only the sample is lost; the panic hook has reported it.
macro_rules! record {
    ($metric:ident!($($name:tt)*).$method:ident($value:expr)) => {{
        #[cfg(feature = "metrics")]
        let _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            ::metrics::$metric!($($name)*).$method($value)
        }));
    }};
}

/// Sends the help texts to the recorder, and contains its panic as `record!` does.
///
/// They have no units, because an exporter may append a unit to the metric's name.
pub(crate) fn describe() {
    #[cfg(feature = "metrics")]
    let _ = std::panic::catch_unwind(|| {
        use ::metrics::{describe_counter, describe_gauge, describe_histogram};

        describe_counter!("leasehold_acquisitions_total", "Attempts to acquire a lock, by outcome");
        describe_counter!(
            "leasehold_unsent_calls_total",
            "Calls that sent no request because the server was overloaded or unreachable"
        );
        describe_histogram!("leasehold_wait_seconds", "Duration of successful acquisitions");
        describe_histogram!("leasehold_hold_seconds", "Time from an acquisition until the release or loss");
        describe_gauge!("leasehold_holds", "Current holds");
        describe_gauge!(
            "leasehold_long_holds",
            "Current holds without a limit that are older than the label `over`"
        );
        describe_gauge!("leasehold_holds_at_risk", "Holds whose last renewal failed");
        describe_gauge!("leasehold_waiters", "Calls that are waiting for a lock");
        describe_counter!("leasehold_losses_total", "Lost holds, by reason");
        describe_counter!(
            "leasehold_abandoned_work_total",
            "Holds that ended because their call was dropped during its work"
        );
        describe_counter!(
            "leasehold_tokens_reissued_total",
            "Fencing tokens that were replaced after a store had rejected them"
        );
        describe_counter!("leasehold_renewals_total", "Renewals of holds, by outcome");
        describe_histogram!("leasehold_renewal_lateness_seconds", "How late the renewal timer fired");
        describe_counter!("leasehold_script_calls_total", "Calls of Lua scripts, by script and outcome");
        describe_counter!("leasehold_reconnects_total", "Reconnections to the server, by connection");
    });
}

fn seconds_since(clock: &Clock, start: Moment) -> f64 {
    clock.now().since(start).as_secs_f64()
}

/// The optional `class` label of a lock's metrics.
#[derive(Debug, Clone, Default)]
pub(crate) struct Class {
    #[cfg(feature = "metrics")]
    pub(crate) name: Option<std::sync::Arc<str>>,
}

#[cfg(feature = "metrics")]
impl Class {
    fn labels(&self, others: &[(&'static str, &'static str)]) -> Vec<::metrics::Label> {
        let class = self.name.iter().map(|name| ::metrics::Label::new("class", name.clone()));
        class.chain(others.iter().map(Into::into)).collect()
    }
}

/// Records the outcome of one acquisition when it is dropped.
pub(crate) struct AcquireTimer<'a> {
    class: &'a Class,
    started: Moment,
    outcome: &'static str,
}

impl<'a> AcquireTimer<'a> {
    pub(crate) fn begin(class: &'a Class) -> Self {
        Self { class, started: Clock::System.now(), outcome: "cancelled" }
    }

    pub(crate) fn end(mut self, outcome: &'static str) {
        self.outcome = outcome;
    }

    /// Records nothing, because another timer takes over.
    pub(crate) fn forget(self) {
        std::mem::forget(self);
    }
}

impl Drop for AcquireTimer<'_> {
    fn drop(&mut self) {
        let Self { class, started, outcome } = *self;
        record!(counter!("leasehold_acquisitions_total", class.labels(&[("outcome", outcome)])).increment(1));
        if outcome == "acquired" {
            record!(
                histogram!("leasehold_wait_seconds", class.labels(&[]))
                    .record(seconds_since(&Clock::System, started))
            );
        }
    }
}

/// A call has ended while it waited in the client for its server, without having sent a request.
pub(crate) fn call_unsent(class: &Class) {
    record!(counter!("leasehold_unsent_calls_total", class.labels(&[])).increment(1));
}

pub(crate) fn waiters_changed(class: &Class, by: i8) {
    record!(gauge!("leasehold_waiters", class.labels(&[])).increment(by));
}

pub(crate) fn holds_at_risk_changed(class: &Class, by: i8) {
    record!(gauge!("leasehold_holds_at_risk", class.labels(&[])).increment(by));
}

pub(crate) fn hold_started(class: &Class) {
    record!(gauge!("leasehold_holds", class.labels(&[])).increment(1));
}

pub(crate) fn hold_ended(class: &Class, clock: &Clock, since: Moment) {
    record!(gauge!("leasehold_holds", class.labels(&[])).decrement(1));
    record!(histogram!("leasehold_hold_seconds", class.labels(&[])).record(seconds_since(clock, since)));
}

/// `over` is the label of an age that a hold has passed.
pub(crate) fn long_holds_changed(class: &Class, over: &'static str, by: i8) {
    record!(gauge!("leasehold_long_holds", class.labels(&[("over", over)])).increment(by));
}

pub(crate) fn lost(class: &Class, reason: LostReason) {
    let reason = match reason {
        LostReason::Expired => "expired",
        LostReason::Unreachable => "unreachable",
        LostReason::Taken => "taken",
        LostReason::Gone => "gone",
        LostReason::MaxHold => "max_hold",
        LostReason::Stalled => "stalled",
        LostReason::SteppedDown => "stepped_down",
        LostReason::Closed => "closed",
        LostReason::Released => "released",
    };
    record!(counter!("leasehold_losses_total", class.labels(&[("reason", reason)])).increment(1));
}

/// A call of `run` or `once` was dropped during its work, which ended the hold.
pub(crate) fn work_abandoned(class: &Class) {
    record!(counter!("leasehold_abandoned_work_total", class.labels(&[])).increment(1));
}

/// A holder received a new token to replace one that a store refused.
pub(crate) fn reissued(class: &Class) {
    record!(counter!("leasehold_tokens_reissued_total", class.labels(&[])).increment(1));
}

pub(crate) fn renewal(outcome: &'static str) {
    record!(counter!("leasehold_renewals_total", "outcome" => outcome).increment(1));
}

/// The renewal timer, which was set for `due`, has just fired.
pub(crate) fn renewal_timer(clock: &Clock, due: Moment) {
    record!(histogram!("leasehold_renewal_lateness_seconds").record(seconds_since(clock, due)));
}

pub(crate) fn script_call(script: &'static str, replied: bool) {
    let outcome = if replied { "answered" } else { "failed" };
    record!(counter!("leasehold_script_calls_total", "script" => script, "outcome" => outcome).increment(1));
}

/// `connection` is the label that distinguishes the command connections from the push connection.
pub(crate) fn reconnected(connection: &'static str) {
    record!(counter!("leasehold_reconnects_total", "connection" => connection).increment(1));
}

#[cfg(all(test, feature = "metrics"))]
mod tests;

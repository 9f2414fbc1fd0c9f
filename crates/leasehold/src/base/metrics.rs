//! Every metric of this library: its name, and the one function that the rest of the source calls when
//! something happened. `no_metrics.rs` stands in its place without the feature `metrics`.
//!
//! Names say their unit, as Prometheus has it. docs/guide.md lists them, and a test compares. A lock's
//! name is no label: there may be millions. The class that a user gives is one.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use ::metrics::{IntoF64, Label, SharedString, counter, gauge, histogram};

use crate::base::clock::{self, Moment};
use crate::base::outcome::LostReason;

/// The recorder is the code of others. If it panics, a number is lost, and not a renewal or a release: the panic hook has
/// told of it.
fn safely(count: impl FnOnce()) {
    let _told = catch_unwind(AssertUnwindSafe(count));
}

/// What a lock's metrics are told apart by, if the user wants that.
#[derive(Debug, Clone, Default)]
pub(crate) struct Class(Option<Arc<str>>);

impl Class {
    pub(crate) fn new(name: &str) -> Self {
        Self(Some(name.into()))
    }

    #[cold]
    fn labels(&self) -> Vec<Label> {
        self.0.iter().map(|name| Label::new("class", SharedString::from(name.clone()))).collect()
    }

    #[cold]
    fn labels_and(&self, name: &'static str, value: &'static str) -> Vec<Label> {
        let mut labels = self.labels();
        labels.push(Label::new(name, value));
        labels
    }
}

/// A metric of a class. Most locks have none, and the key of literals alone is made once; any other is allocated and hashed
/// each time.
macro_rules! of_class {
    ($class:expr, $kind:ident, $name:literal) => {
        if $class.0.is_none() { $kind!($name) } else { $kind!($name, $class.labels()) }
    };
}

/// The seconds from then until now. The clock is read only where somebody records them.
struct Since(Moment);

impl IntoF64 for Since {
    fn into_f64(self) -> f64 {
        clock::now().since(self.0).as_secs_f64()
    }
}

/// An acquisition under way. It is counted when it ends, and as cancelled when its future is dropped.
///
/// There may be 100,000 of them, so it knows no outcome before it has one.
pub(crate) struct AcquireTimer<'a> {
    class: &'a Class,
    began: Moment,
}

impl<'a> AcquireTimer<'a> {
    #[inline]
    pub(crate) fn begin(class: &'a Class) -> Self {
        Self { class, began: clock::now() }
    }

    pub(crate) fn end(self, outcome: &'static str) {
        self.count(outcome);
        if outcome == "acquired" {
            safely(|| of_class!(self.class, histogram, "leasehold_wait_seconds").record(Since(self.began)));
        }
        self.forget();
    }

    /// Others count what comes of it.
    pub(crate) fn forget(self) {
        std::mem::forget(self);
    }

    fn count(&self, outcome: &'static str) {
        safely(|| {
            if self.class.0.is_none() && outcome == "acquired" {
                counter!("leasehold_acquisitions_total", "outcome" => "acquired").increment(1);
            } else {
                let labels = self.class.labels_and("outcome", outcome);
                counter!("leasehold_acquisitions_total", labels).increment(1);
            }
        });
    }
}

impl Drop for AcquireTimer<'_> {
    fn drop(&mut self) {
        self.count("cancelled");
    }
}

pub(crate) fn waiter_came(class: &Class) {
    safely(|| of_class!(class, gauge, "leasehold_waiters").increment(1.0));
}

pub(crate) fn waiter_left(class: &Class) {
    safely(|| of_class!(class, gauge, "leasehold_waiters").decrement(1.0));
}

pub(crate) fn hold_began(class: &Class) {
    safely(|| of_class!(class, gauge, "leasehold_holds").increment(1.0));
}

pub(crate) fn hold_ended(class: &Class, since: Moment) {
    safely(|| of_class!(class, gauge, "leasehold_holds").decrement(1.0));
    safely(|| of_class!(class, histogram, "leasehold_hold_seconds").record(Since(since)));
}

pub(crate) fn risk_began(class: &Class) {
    safely(|| of_class!(class, gauge, "leasehold_holds_at_risk").increment(1.0));
}

pub(crate) fn risk_ended(class: &Class) {
    safely(|| of_class!(class, gauge, "leasehold_holds_at_risk").decrement(1.0));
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
    safely(|| counter!("leasehold_losses_total", class.labels_and("reason", reason)).increment(1));
}

/// A holder got a new token in the place of one that a store refused.
pub(crate) fn reissued(class: &Class) {
    safely(|| of_class!(class, counter, "leasehold_tokens_reissued_total").increment(1));
}

pub(crate) fn renewal(outcome: &'static str) {
    safely(|| match outcome {
        "renewed" => counter!("leasehold_renewals_total", "outcome" => "renewed").increment(1),
        _ => counter!("leasehold_renewals_total", "outcome" => outcome).increment(1),
    });
}

/// The watchdog's timer was set for `due` and has just fired.
pub(crate) fn renewal_timer(due: Moment) {
    safely(|| histogram!("leasehold_renewal_lateness_seconds").record(Since(due)));
}

pub(crate) fn script_call(script: &'static str, answered: bool) {
    let outcome = if answered { "answered" } else { "failed" };
    safely(|| {
        // The daily ones as literals, for the same reason as in `of_class`.
        match (script, answered) {
            ("take", true) => {
                counter!("leasehold_script_calls_total", "script" => "take", "outcome" => "answered")
            }
            ("pass", true) => {
                counter!("leasehold_script_calls_total", "script" => "pass", "outcome" => "answered")
            }
            _ => counter!("leasehold_script_calls_total", "script" => script, "outcome" => outcome),
        }
        .increment(1);
    });
}

/// `connection`: for commands, or for pushes.
pub(crate) fn reconnected(connection: &'static str) {
    safely(|| counter!("leasehold_reconnects_total", "connection" => connection).increment(1));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recorder_that_panics_costs_a_number_and_nothing_else() {
        let mut counted = false;
        safely(|| panic!("a recorder's own"));
        safely(|| counted = true);
        assert!(counted);
    }
}

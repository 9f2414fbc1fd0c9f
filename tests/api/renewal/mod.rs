//! Lease renewal, loss detection and background release.

mod cancelled;
mod close;
mod guard_drop;
mod independence;
mod invalidation;
mod loss;
mod outage;
mod run;
mod scale;
mod support;

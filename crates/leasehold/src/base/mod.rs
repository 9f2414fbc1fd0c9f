//! Small building blocks that depend on nothing else in the crate.

pub(crate) mod background;
pub(crate) mod backoff;
pub(crate) mod clock;
pub(crate) mod holder_info;
pub(crate) mod key;
#[cfg(feature = "metrics")]
pub(crate) mod metrics;
#[cfg(not(feature = "metrics"))]
#[path = "no_metrics.rs"]
pub(crate) mod metrics;
pub(crate) mod outcome;
pub(crate) mod owner;
pub(crate) mod panic;

//! Measurement tools shared by the benchmarks: core pinning, baselines, statistics and result tables.
//!
//! A benchmark and its baseline alternate within one run, so changes in the machine's speed affect both and
//! cancel out of their ratio.

mod baseline;
mod counts;
mod failure;
mod machine;
mod ratio;
mod results;
mod stats;
mod turns;

pub(crate) use baseline::{Call, PrebuiltCall, raw_client, record_calls, simple_lock, subscriber};
pub(crate) use counts::{Counts, count_traffic, info};
pub(crate) use failure::Failure;
pub(crate) use machine::{cpu_percent, record_environment, resident_kib, start_pinned, start_server};
pub(crate) use ratio::Ratio;
pub(crate) use results::{Plot, Results, Row, Scale, Series, Shape, Target};
pub(crate) use stats::{Spread, median};
pub(crate) use turns::{gaps, longest_wait_ratio, waits};

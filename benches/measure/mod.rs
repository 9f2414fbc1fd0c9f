//! Measurement tools shared by the benchmarks: a delayed link, statistics and results.

mod counts;
mod failure;
mod link;
mod machine;
mod results;
mod stats;
mod table;
mod turns;

pub(crate) use counts::info;
pub(crate) use failure::{Failure, NO_BINARY};
pub(crate) use link::DelayedLink;
pub(crate) use machine::{
    cpu_time, describe_commit, describe_machine, main_thread_cpu_time, peak_resident_bytes, process_cpu_time,
    resident_bytes, start_server, until_idle,
};
pub(crate) use results::{Band, Curves, Plot, Results, Scale};
pub(crate) use stats::{Spread, float, median, percentile};
pub(crate) use table::{Better, Cell, Column, Table, format_number};
pub(crate) use turns::Contention;

//! The rules of jobs, one per file. Each file states its rule in words, and then in code.
//!
//! A server applies the same rules in `backend/redis/scripts/lib/job_*.lua`. To change a rule, change both. The test in
//! `backend/redis/tests/job_rules` fails if they differ.

mod lost_runs;
mod pause;
#[cfg(feature = "memory")]
pub(crate) mod schedule;
pub(crate) mod start;

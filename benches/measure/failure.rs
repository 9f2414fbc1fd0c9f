//! The error type of the benchmarks.

/// Any error that stops a benchmark.
pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;

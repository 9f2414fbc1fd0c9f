//! The error type of the benchmarks.

/// Any error that stops a benchmark.
pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The error of a benchmark that needs several servers, which only a local program can provide.
pub(crate) const NO_BINARY: &str = "a server binary is needed";

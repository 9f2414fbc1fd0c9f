//! Installs the log writer of docs/reference/monitoring.md.

fn main() {
    include!(concat!(env!("EXAMPLES"), "/log-writer.rs"));
    assert!(tracing::enabled!(tracing::Level::WARN));
}

//! Messages that stay visible when a test passes.

use std::io::Write as _;

/// Prints a line to stderr, bypassing the test harness's output capture.
pub fn print_notice(line: &str) {
    // A closed stderr must not fail the test.
    let _ = writeln!(std::io::stderr(), "leasehold-testkit: {line}");
}

//! Messages that stay visible when a test passes.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::{Mutex, PoisonError};

/// Prints a line to stderr, bypassing the test harness's output capture.
pub fn print_notice(line: &str) {
    // A closed stderr must not fail the test.
    let _ = writeln!(std::io::stderr(), "leasehold-testkit: {line}");
}

/// Reports that a test is skipped because this machine lacks something that CI has. `reason` says what to install.
///
/// # Panics
/// If `LEASEHOLD_REQUIRE_ALL` is set.
pub fn skip_missing(reason: &str) {
    assert!(
        std::env::var_os("LEASEHOLD_REQUIRE_ALL").is_none(),
        "LEASEHOLD_REQUIRE_ALL forbids skipping this test: {reason}"
    );
    print_once(&format!("SKIPPED: {reason}"));
}

/// Reports that a test is skipped because it is optional, or does not apply to the selected server or topology.
pub fn skip_optional(reason: &str) {
    print_once(&format!("skipped (optional): {reason}"));
}

fn print_once(line: &str) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if PRINTED.lock().unwrap_or_else(PoisonError::into_inner).insert(line.to_owned()) {
        print_notice(line);
    }
}

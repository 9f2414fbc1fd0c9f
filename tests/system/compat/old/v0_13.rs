//! The flag `nested`, which 0.13.2 added to the scripts that start an attempt and record its result.

use super::OldClient;

impl OldClient {
    /// Makes the following requests those of an attempt that runs in the work of another one.
    pub(crate) fn set_nested(&mut self, is_nested: bool) {
        assert!(
            self.snapshot.0["start_attempt"].contains("request.nested"),
            "earlier releases have no such flag"
        );
        self.is_nested = is_nested;
    }

    /// Returns the flag as a named argument, or nothing if 0.13.2 did not send it.
    pub(super) fn nested_args(&self, script: &str) -> &'static [&'static str] {
        let has_flag = matches!(script, "start_attempt" | "record_success" | "record_failure");
        if self.is_nested && has_flag { &["nested", "1"] } else { &[] }
    }
}

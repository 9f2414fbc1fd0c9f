//! One line of a history.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A timestamped event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    /// Microseconds on the machine's monotonic clock, which all processes share. The clock is read *before* the call for
    /// an event that starts an operation, and *after* the call for an event that completes one.
    pub at: u64,
    /// The ID of the acquisition, `<process>.<number>`, or empty if the event belongs to no acquisition.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub op: String,
    /// What happened.
    #[serde(flatten)]
    pub event: Event,
}

/// An event in a history. The serialized names are part of the file format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
#[allow(missing_docs, reason = "each variant's documentation covers its fields")]
pub enum Event {
    /// An acquisition starts. It requests `share` out of a capacity of `of`. Both default to 1, an exclusive lock.
    Acquire {
        lock: String,
        #[serde(default = "one", skip_serializing_if = "is_one")]
        share: u64,
        #[serde(default = "one", skip_serializing_if = "is_one")]
        of: u64,
    },
    /// The acquisition succeeded. The hold is guaranteed to last until `until`, or longer if it is renewed.
    Acquired { holder: String, token: u64, until: u64 },
    /// The acquisition ended without a hold: the lock was busy, or the call failed or was cancelled. It may still have
    /// changed the server's state.
    GaveUp { why: String },
    /// The holder checked its guard, and the hold is guaranteed to last until `until`.
    Held { until: u64 },
    /// Work starts under the hold, and has effects until `Release`. If the call has re-entered a hold, `within` is the
    /// ID of the acquisition in whose scope it runs.
    Work {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        within: Option<String>,
    },
    /// The holder learned that the hold is lost.
    Lost { reason: String },
    /// A release starts, or the guard is dropped. No `Released` event follows a drop.
    Release,
    /// The release returned.
    Released { outcome: String },
    /// The store confirmed that this hold's token is the highest it has seen.
    Claimed,
    /// A write to the store starts. `id` is unique to the write.
    Write { id: String },
    /// The write returned. `accepted` is `None` if the store's reply was lost and the outcome is unknown.
    Wrote {
        id: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        accepted: Option<bool>,
    },
    /// The test deleted the lock's record while it was held.
    Removed { lock: String },
    /// A process starts to close its client. This ends its holds, except those with `Work`.
    Closing { process: String },
    /// A process was killed. Its pending operations never complete.
    Died { process: String },
    /// The test has stopped injecting faults.
    #[serde(rename = "calm")]
    FaultsEnded,
    /// The contents of the lock's store at the end of the test: the accepted writes, in order.
    Stored { lock: String, writes: Vec<String> },
    /// State that should have been cleaned up remains at the end of the test.
    #[serde(rename = "left")]
    Leftover { what: String },
    /// A comment that the checkers ignore, such as an injected fault or a random seed.
    Note { text: String },
}

impl Event {
    /// Returns the event that starts an exclusive acquisition of `lock`.
    #[must_use]
    pub fn acquire(lock: &str) -> Self {
        Self::Acquire { lock: lock.to_owned(), share: 1, of: 1 }
    }
}

const fn one() -> u64 {
    1
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_one(count: &u64) -> bool {
    *count == 1
}

/// Formats the line as JSON.
impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These events have a name in the file that differs from their variant's name.
    #[test]
    fn renamed_events_round_trip() {
        for json in [r#"{"at":1,"event":"calm"}"#, r#"{"at":1,"event":"left","what":"a key"}"#] {
            assert_eq!(serde_json::from_str::<Line>(json).unwrap().to_string(), json);
        }
    }
}

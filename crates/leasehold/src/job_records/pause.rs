//! The pause of a job.

use std::fmt;
use std::time::SystemTime;

use super::rfc3339::timestamp;
use crate::base::ServerTime;

/// A time in which a job does not start. See [`Lock::pause_job`](crate::Lock::pause_job) for an example.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pause {
    pub(crate) since: ServerTime,
    pub(crate) until: Option<ServerTime>,
    pub(crate) reason: String,
}

impl Pause {
    /// Returns when the pause began, on the server's clock.
    #[must_use]
    pub fn since(&self) -> SystemTime {
        self.since.into()
    }

    /// Returns when the pause ends, or `None` if it lasts until the job is resumed.
    #[must_use]
    pub fn until(&self) -> Option<SystemTime> {
        self.until.map(Into::into)
    }

    /// Returns the reason, which can be empty. It is another client's text, so escape it before printing it.
    #[must_use]
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// Returns `true` if the pause ends after `time`, or has no end.
    pub(crate) fn lasts_past(&self, time: ServerTime) -> bool {
        self.until.is_none_or(|until| time < until)
    }

    /// Explains why the pause skips a slot at `now`.
    pub(crate) fn describe_skip(&self, now: ServerTime) -> String {
        // A job does not catch up after a pause. One that has ended therefore still skips the occurrences within it,
        // and earlier ones that were late and had not started.
        if self.lasts_past(now) {
            format!("the job is {self}")
        } else {
            format!("the job does not catch up on this occurrence, because it was {self}")
        }
    }
}

impl fmt::Display for Pause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let until = self.until().map_or("it is resumed".to_owned(), timestamp);
        write!(f, "paused from {} until {until}", timestamp(self.since()))?;
        if self.reason.is_empty() { Ok(()) } else { write!(f, ": {:?}", self.reason) }
    }
}

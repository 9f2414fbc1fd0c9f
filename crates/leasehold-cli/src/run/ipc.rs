//! Messages between the supervisor and the watchdog, sent as lines of JSON over a socket pair. End of file
//! means that the other process has exited.

use serde::{Deserialize, Serialize};

use super::deadlines::Cause;
use crate::clock::BootTime;

/// A message from the supervisor to the watchdog.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// The lock is acquired. Start the job with these environment variables.
    Start {
        valid_until: BootTime,
        hold: HoldId,
        environment: Vec<(String, String)>,
    },
    /// The lease was renewed and is valid until this time.
    Renewed(BootTime),
    Terminate(Cause),
    /// The supervisor has released the lock or left it to expire, so the watchdog must not release it.
    Released,
    /// Forward this signal to the job.
    Signal(i32),
    /// Send this signal to the job's process group, as a terminal would.
    SignalGroup(i32),
    /// Send the job its termination signal, and let all of its processes take as long as they need.
    Stop,
    /// Suspend the job and reply with [`Event::Paused`].
    Pause,
    /// Resume the job if the lock is still held.
    Resume,
}

/// Identifies the hold, so that the watchdog can release it if the supervisor dies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HoldId {
    pub(super) owner: String,
    pub(super) token: u64,
}

/// A message from the watchdog to the supervisor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Event {
    Started {
        job: i32,
    },
    /// The job could not be started. Contains the `errno`.
    NotStarted(i32),
    /// The main process exited a while ago, and others are still running.
    Lingering,
    /// They have run for so long that the user should know. Contains their names and PIDs.
    StillLingering(String),
    /// The watchdog has begun to terminate the job.
    Terminating(Cause),
    Paused,
    /// All of the job's processes have exited, or `-o` leaves the others alone. Contains the main process's status.
    Exited(Status),
    /// This many processes could not be killed.
    Unkillable(usize),
}

/// The exit status of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Status {
    Code(i32),
    Signal(i32),
}

pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    // Serializing these types cannot fail.
    let mut line = serde_json::to_vec(message).unwrap_or_default();
    line.push(b'\n');
    line
}

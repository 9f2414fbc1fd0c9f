//! A signal that has arrived, and where it came from.

use nix::libc;

/// The signals that ask a program to end.
pub(super) const STOP_REQUESTS: [i32; 4] = [libc::SIGTERM, libc::SIGINT, libc::SIGHUP, libc::SIGQUIT];

#[derive(Debug, Clone, Copy)]
pub(crate) struct ReceivedSignal {
    pub(crate) number: i32,
    pub(crate) origin: Origin,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Another process sent it to the command.
    Process,
    /// The terminal sent it, for example for `^C`, so the whole foreground process group received it.
    Terminal,
    /// It is the job's `--signal`, which `cron` sends when `--shutdown-grace` has passed.
    ShutdownGrace,
    /// It was sent directly to a worker of `cron`. A worker is alone in its process group, so the sender is probably
    /// signalling every process of the service, or every process of this name.
    Broadcast,
}

impl ReceivedSignal {
    /// Whether the signal asks a program to end.
    pub(crate) fn is_stop_request(self) -> bool {
        self.origin == Origin::ShutdownGrace || STOP_REQUESTS.contains(&self.number)
    }

    pub(crate) fn is_from_terminal(self) -> bool {
        self.origin == Origin::Terminal
    }
}

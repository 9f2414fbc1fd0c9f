//! Tells a signal that was sent to every process of a service from one that was sent to those named `leasehold`.
//!
//! Either reaches a worker of `cron`. Only the first also reaches the job, which may then exit with 0 without having
//! finished. Linux does not report which signals another process has handled, so the worker keeps an idle `cat` beside
//! the job. It has another name and handles no signal, so it survives only if the signal was sent by name.

use std::os::fd::OwnedFd;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::SigSet;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::sys;

/// A suspended witness never replies.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Dropping this kills and reaps the process.
pub(super) struct Witness {
    cat: Child,
    /// The input and output of `cat`.
    socket: UnixStream,
}

impl Witness {
    /// Fails on a system without `cat`.
    pub(super) fn start() -> std::io::Result<Self> {
        let (own_end, other_end) = std::os::unix::net::UnixStream::pair()?;
        let other_end = OwnedFd::from(other_end);
        let mut cat = Command::new("cat");
        cat.stdin(other_end.try_clone()?).stdout(other_end).stderr(Stdio::null());
        sys::configure_child(&mut cat, SigSet::empty());
        own_end.set_nonblocking(true)?;
        let socket = UnixStream::from_std(own_end)?;
        Ok(Self { cat: cat.spawn()?, socket })
    }

    /// A process that has been sent a fatal signal cannot reply, even if it has not exited yet.
    pub(super) async fn has_survived(&mut self) -> bool {
        let echo = async {
            self.socket.write_u8(0).await?;
            self.socket.read_u8().await
        };
        matches!(timeout(REPLY_TIMEOUT, echo).await, Ok(Ok(_)))
    }
}

impl Drop for Witness {
    fn drop(&mut self) {
        // If a signal has ended `cat`, `orphans` may have reaped it, and its PID could have been reused.
        if matches!(self.cat.try_wait(), Ok(None)) {
            let _ = self.cat.kill();
            let _ = self.cat.wait();
        }
    }
}

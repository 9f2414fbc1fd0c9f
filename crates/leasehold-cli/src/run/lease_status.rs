//! Lets a job check its lock without a server, through a file that contains the lease deadline and an
//! optional pipe that closes when the lock is lost.

use std::fs::File;
use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::fs::FileExt as _;
use std::process::Command;

use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::sys::memfd::{MFdFlags, memfd_create};

use super::process_tree::pid_in_proc;
use crate::clock::BootTime;

/// The variable with the path of the deadline file. The file contains seconds since boot, like
/// `/proc/uptime`.
pub(crate) const DEADLINE_FILE: &str = "LOCK_DEADLINE_FILE";
const LOST_FD: &str = "LOCK_LOST_FD";

pub(super) struct LeaseStatus {
    /// An in-memory file that the job opens through `/proc`, so even a crash leaves nothing on disk.
    deadline: File,
    reader: Option<PipeReader>,
    /// Closed when the lock is lost.
    writer: Option<PipeWriter>,
}

impl LeaseStatus {
    pub(super) fn new(pipe: bool) -> io::Result<Self> {
        let deadline = File::from(memfd_create("lock-deadline", MFdFlags::MFD_CLOEXEC)?);
        let (reader, writer) = if pipe { io::pipe().map(|(r, w)| (Some(r), Some(w)))? } else { (None, None) };
        Ok(Self { deadline, reader, writer })
    }

    pub(super) fn set_valid_until(&self, valid_until: BootTime) {
        // The fixed width overwrites the previous value completely. If the write fails for lack of memory,
        // the earlier deadline remains, which is safe.
        let text = format!("{:010}.{:06}\n", valid_until.0 / 1_000_000, valid_until.0 % 1_000_000);
        let _ = self.deadline.write_all_at(text.as_bytes(), 0);
    }

    pub(super) fn mark_lost(&mut self) {
        self.set_valid_until(BootTime(0));
        self.writer = None;
    }

    /// Makes the file and the pipe available to the job. Call this before spawning it.
    pub(super) fn pass_to(&self, job: &mut Command) -> io::Result<()> {
        job.env(DEADLINE_FILE, format!("/proc/{}/fd/{}", pid_in_proc(), self.deadline.as_raw_fd()));
        if let Some(reader) = &self.reader {
            // Clear close-on-exec, so that the job inherits this descriptor.
            fcntl(reader.as_fd(), FcntlArg::F_SETFD(FdFlag::empty()))?;
            job.env(LOST_FD, reader.as_raw_fd().to_string());
        }
        Ok(())
    }

    /// Closes this process's copy of the read end. Call this after spawning the job.
    pub(super) fn close_reader(&mut self) {
        self.reader = None;
    }
}

/// Reads a deadline file. A missing or malformed file yields time zero, which means that the lock is lost.
/// Fails only if permission is denied, which says nothing about the lock.
///
/// The file may be written concurrently, so it is read until two reads agree.
pub(crate) fn read(path: &str) -> io::Result<BootTime> {
    let read = || match std::fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(error),
        text => Ok(text.unwrap_or_default()),
    };
    let mut text = read()?;
    loop {
        let again = read()?;
        if again == text {
            return Ok(parse_deadline(&text).unwrap_or(BootTime(0)));
        }
        text = again;
    }
}

fn parse_deadline(text: &str) -> Option<BootTime> {
    let (seconds, micros) = text.trim_end().split_once('.')?;
    Some(BootTime(seconds.parse::<u64>().ok()? * 1_000_000 + micros.parse::<u64>().ok()?))
}

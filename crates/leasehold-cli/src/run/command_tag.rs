//! Notices two jobs on one host that share a name and a schedule, so that each occurrence runs only one of them.
//!
//! The success of `run --cron` has a tag. Its upper half is a digest of the host, and its lower half one of the command
//! line. Both include the kernel's random boot ID, which never reaches the server, so a reader of the tag cannot test
//! guesses of a password in the command line.

use std::ffi::OsStr;
use std::fs;

use leasehold::Success;

use crate::args::Run;
use crate::exit::{self, Failure};

/// Returns the tag of `run`, if it has one. A forced run has none, because a person may type any command line for it.
pub(super) fn of(run: &Run) -> Option<u64> {
    if run.slot.cron.is_none() || run.slot.force {
        return None;
    }
    let mut hash = sha1_smol::Sha1::new();
    // The containers of one machine share its boot ID.
    for file in ["/proc/sys/kernel/random/boot_id", "/proc/sys/kernel/hostname"] {
        hash.update(&fs::read(file).ok().filter(|content| !content.is_empty())?);
    }
    let host = shorten(&hash);
    let dir = run.job.chdir.as_deref().map_or(OsStr::new(""), |dir| dir.as_os_str());
    for word in run.job.shell.iter().chain(&run.job.command).map(AsRef::as_ref).chain([dir]) {
        hash.update(word.as_encoded_bytes());
        hash.update(&[0]);
    }
    Some(host << 32 | shorten(&hash))
}

fn shorten(hash: &sha1_smol::Sha1) -> u64 {
    let [a, b, c, d, ..] = hash.digest().bytes();
    u32::from_be_bytes([a, b, c, d]).into()
}

/// Fails if this host has closed the slot with another command line than that of `run`.
pub(super) fn check(run: &Run, success: &Success) -> Result<(), Failure> {
    let is_other_job = |(own, other): (u64, u64)| own >> 32 == other >> 32 && own != other;
    if run.slot.polling || !of(run).zip(success.tag()).is_some_and(is_other_job) {
        return Ok(());
    }
    let message = format!(
        "{} is skipped: this host has run it for {} with another command line; give each job its own name, as in \
         \"Two jobs that exclude each other\" in docs/cron.md; if you have changed the line, it runs from the next \
         occurrence, or now with --force",
        run.name,
        success.slot_name().unwrap_or_default(),
    );
    Err(Failure::new(exit::CONFIG, message))
}

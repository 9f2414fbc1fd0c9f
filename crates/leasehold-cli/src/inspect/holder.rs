//! One hold of a lock, and how its holder is described.

use std::time::Duration;

use leasehold::{Remaining, SeenHold};
use serde::Serialize;

use crate::text::timestamp;

/// The JSON output for one hold of a read-write lock, semaphore or numbered permit. Fields may be added but never
/// removed.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(crate) struct Holder {
    pub(super) owner: String,
    pub(super) label: Option<String>,
    pub(super) host: Option<String>,
    pub(super) process: Option<u32>,
    /// `None` for a hold of Redisson, which stores only the owner.
    pub(super) token: Option<u64>,
    pub(super) since: Option<String>,
    pub(super) held_ms: Option<u64>,
    pub(super) lease_ms: Option<u64>,
    pub(super) remaining_ms: Option<u64>,
    pub(super) renewed_ms_ago: Option<u64>,
    /// The number of semaphore permits, which is 1 for a reader or a writer.
    pub(super) permits: u64,
    /// The number of a numbered permit.
    pub(super) number: Option<u32>,
    /// Set, but possibly empty, if the holder was asked to stop.
    pub(super) stop_reason: Option<String>,
}

impl Holder {
    pub(super) fn new(hold: &SeenHold) -> Self {
        let holder = hold.holder();
        Self {
            owner: holder.owner().to_owned(),
            label: holder.label().map(str::to_owned),
            host: holder.host().map(str::to_owned),
            process: holder.process(),
            token: Some(holder.token()),
            since: holder.since().map(timestamp),
            held_ms: holder.held_for().map(millis),
            lease_ms: holder.lease().map(millis),
            remaining_ms: match hold.remaining() {
                Remaining::For(duration) => Some(millis(duration)),
                _ => None,
            },
            renewed_ms_ago: hold.renewed_ago().map(millis),
            permits: if hold.is_writer() { 1 } else { hold.permits() },
            number: hold.number(),
            stop_reason: hold.stop_reason().map(str::to_owned),
        }
    }

    pub(super) fn of_redisson(owner: String) -> Self {
        Self { owner, permits: 1, ..Self::default() }
    }

    pub(super) fn describe(&self) -> String {
        describe(&self.owner, self.label.as_deref(), self.host.as_deref(), self.process)
    }
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Describes a holder by its label and process or, if it is anonymous, by its owner ID.
pub(super) fn describe(owner: &str, label: Option<&str>, host: Option<&str>, process: Option<u32>) -> String {
    match (label, host.zip(process)) {
        (Some(label), Some((host, process))) => format!("{label} (process {process} on {host})"),
        (None, Some((host, process))) => format!("process {process} on {host}"),
        (label, None) => label.unwrap_or(owner).to_owned(),
    }
}

/// Describes a single holder in full, and several by the labels or hosts of the first few.
pub(super) fn summarize(holders: &[Holder]) -> String {
    const NAMED: usize = 3;
    if let [holder] = holders {
        return holder.describe();
    }
    let names =
        holders.iter().map(|holder| holder.label.as_ref().or(holder.host.as_ref()).unwrap_or(&holder.owner));
    let mut distinct = Vec::new();
    for name in names.map(String::as_str) {
        if distinct.contains(&name) {
            continue;
        }
        if distinct.len() == NAMED {
            return format!("{} and others", distinct.join(", "));
        }
        distinct.push(name);
    }
    distinct.join(", ")
}

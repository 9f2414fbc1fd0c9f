//! The state of one lock, as printed in tables and JSON.

use std::time::Duration;

use leasehold::{Client, ClientHolder, ErrorKind, Remaining, Seen, SeenForeign};
use serde::Serialize;

use crate::exit::Failure;
use crate::text::format_duration;

/// What a key contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    Free,
    /// A held leasehold lock.
    Held,
    /// Released, but unavailable until its minimum hold time ends.
    Resting,
    /// For this and the next two primitives, holders are not shown.
    RwLock,
    Semaphore,
    Latch,
    /// A Redisson lock.
    Redisson,
    /// Any other value.
    Foreign,
}

impl State {
    /// Returns the primitive's name if it is a leasehold primitive other than a lock.
    pub(crate) fn other_primitive(self) -> Option<&'static str> {
        match self {
            Self::RwLock => Some("a read-write lock"),
            Self::Semaphore => Some("a semaphore"),
            Self::Latch => Some("a latch"),
            Self::Free | Self::Held | Self::Resting | Self::Redisson | Self::Foreign => None,
        }
    }
}

/// The JSON output for one lock. Fields may be added but never removed. A field that is unknown or does not
/// apply is null.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Row {
    pub(crate) name: String,
    /// The Redis key: the prefix followed by the name.
    pub(crate) key: String,
    pub(crate) state: State,
    /// The owner ID. For a foreign value, its type and the start of its content.
    pub(crate) owner: Option<String>,
    pub(crate) label: Option<String>,
    pub(crate) host: Option<String>,
    pub(crate) process: Option<u32>,
    pub(crate) token: Option<u64>,
    pub(crate) since: Option<String>,
    pub(crate) held_ms: Option<u64>,
    pub(crate) lease_ms: Option<u64>,
    pub(crate) remaining_ms: Option<u64>,
    /// Whether the key has no expiry.
    pub(crate) no_expiry: bool,
    pub(crate) renewed_ms_ago: Option<u64>,
    pub(crate) waiters: u64,
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Row {
    pub(crate) fn free(name: &str, key: &str) -> Self {
        Self {
            name: name.to_owned(),
            key: key.to_owned(),
            state: State::Free,
            owner: None,
            label: None,
            host: None,
            process: None,
            token: None,
            since: None,
            held_ms: None,
            lease_ms: None,
            remaining_ms: None,
            no_expiry: false,
            renewed_ms_ago: None,
            waiters: 0,
        }
    }

    /// Builds a row from a lock inspection. For a foreign hash, also checks whether it is another primitive.
    pub(crate) async fn resolve(
        client: &Client,
        name: &str,
        key: &str,
        seen: &Seen,
    ) -> Result<Self, Failure> {
        let mut row = Self::new(name, key, seen);
        if row.state == State::Foreign
            && matches!(seen, Seen::Foreign(record) if record.kind() == "hash")
            && let Some(state) = other_primitive_state(client, name).await?
        {
            (row.state, row.owner) = (state, None);
        }
        Ok(row)
    }

    fn new(name: &str, key: &str, seen: &Seen) -> Self {
        let mut row = Self::free(name, key);
        match seen {
            Seen::Held(hold) | Seen::Resting(hold) => {
                row.state = if seen.held().is_some() { State::Held } else { State::Resting };
                row.set_holder(hold.holder());
                row.set_remaining(hold.remaining());
                row.renewed_ms_ago = hold.renewed_ago().map(millis);
                row.waiters = hold.waiters();
            }
            Seen::Foreign(record) => {
                row.state = if is_redisson(record) { State::Redisson } else { State::Foreign };
                row.owner = Some(match row.state {
                    State::Redisson => record.value().split('=').next().unwrap_or_default().to_owned(),
                    _ => format!("{}: {}", record.kind(), record.value()),
                });
                row.set_remaining(record.remaining());
                row.waiters = record.waiters();
            }
            Seen::Free { waiters } => row.waiters = *waiters,
            _ => {}
        }
        row
    }

    fn set_holder(&mut self, holder: &ClientHolder) {
        self.owner = Some(holder.owner().to_owned());
        self.label = holder.label().map(str::to_owned);
        self.host = holder.host().map(str::to_owned);
        self.process = holder.process();
        self.token = Some(holder.token());
        self.since = holder.since().map(|since| humantime::format_rfc3339_millis(since).to_string());
        self.held_ms = holder.held_for().map(millis);
        self.lease_ms = holder.lease().map(millis);
    }

    fn set_remaining(&mut self, remaining: Remaining) {
        match remaining {
            Remaining::For(duration) => self.remaining_ms = Some(millis(duration)),
            Remaining::NoExpiry => self.no_expiry = true,
            _ => {}
        }
    }

    /// Returns a short description of the holder.
    pub(crate) fn held_by(&self) -> String {
        let process = match (&self.host, self.process) {
            (Some(host), Some(process)) => format!("process {process} on {host}"),
            _ => String::new(),
        };
        match (self.state, &self.label) {
            (State::Free, _) => "-".to_owned(),
            (State::Resting, _) => "none (minimum hold time)".to_owned(),
            (State::Held, Some(label)) if process.is_empty() => label.clone(),
            (State::Held, Some(label)) => format!("{label} ({process})"),
            (State::Held, None) if !process.is_empty() => process,
            (State::Redisson, _) => format!("Redisson {}", self.owner.as_deref().unwrap_or_default()),
            (State::Foreign, _) => format!("foreign {}", self.owner.as_deref().unwrap_or_default()),
            (state, _) => {
                state.other_primitive().map_or_else(|| self.owner.clone().unwrap_or_default(), str::to_owned)
            }
        }
    }

    pub(crate) fn held_for(&self) -> String {
        self.held_ms.map_or_else(|| "-".to_owned(), |ms| format_duration(Duration::from_millis(ms)))
    }

    pub(crate) fn remaining(&self) -> String {
        match self.remaining_ms {
            _ if self.no_expiry => "no expiry".to_owned(),
            Some(ms) => format_duration(Duration::from_millis(ms)),
            None => "-".to_owned(),
        }
    }

    pub(crate) fn token(&self) -> String {
        self.token.map_or_else(|| "-".to_owned(), |token| token.to_string())
    }

    pub(crate) fn renewed(&self) -> String {
        self.renewed_ms_ago.map_or_else(
            || "-".to_owned(),
            |ms| format!("{} ago", format_duration(Duration::from_millis(ms))),
        )
    }
}

/// Returns which other leasehold primitive uses `name`, if any. Each one is queried in turn, because a lock
/// inspection returns too little of a large hash to identify it.
async fn other_primitive_state(client: &Client, name: &str) -> Result<Option<State>, Failure> {
    for state in [State::Semaphore, State::RwLock, State::Latch] {
        let count = match state {
            State::Semaphore => client.semaphore(name, 1)?.inspect().await.map(|seen| seen.used()),
            State::RwLock => client.rw_lock(name)?.inspect().await.map(|seen| seen.used()),
            _ => client.latch(name)?.count().await,
        };
        match count {
            // The key has been deleted since it was inspected.
            Ok(0) => return Ok(None),
            Ok(_) => return Ok(Some(state)),
            Err(error) if error.kind() == ErrorKind::WrongKind => {}
            // It is not a leasehold primitive.
            Err(error) if error.kind() == ErrorKind::Foreign => return Ok(None),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(None)
}

/// Whether the record is a Redisson lock: a hash that maps `<uuid>:<thread>` fields to counts.
fn is_redisson(record: &SeenForeign) -> bool {
    record.kind() == "hash"
        && record.value().split(' ').all(|pair| {
            pair.split_once('=')
                .is_some_and(|(field, count)| is_owner_id(field) && count.parse::<u64>().is_ok())
        })
}

/// Whether a hash field is an owner ID in the format of leasehold and Redisson.
pub(crate) fn is_owner_id(field: &str) -> bool {
    let Some((uuid, thread)) = field.split_once(':') else { return false };
    let dashes = [8, 13, 18, 23];
    let is_uuid = uuid.len() == 36
        && uuid.bytes().enumerate().all(|(index, byte)| {
            if dashes.contains(&index) { byte == b'-' } else { byte.is_ascii_hexdigit() }
        });
    is_uuid && thread.trim_end_matches(":write").parse::<u64>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_owner_ids() {
        let uuid = "0b1c7e6e-0000-4000-8000-000000000001";
        for owner in [format!("{uuid}:7"), format!("{uuid}:7:write")] {
            assert!(is_owner_id(&owner), "{owner}");
        }
        for other in ["owner", "mode", uuid, "a:7", "0b1c7e6e-0000-4000-8000-000000000001:x", ""] {
            assert!(!is_owner_id(other), "{other}");
        }
    }
}

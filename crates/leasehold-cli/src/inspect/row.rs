//! The state of one lock, as printed in tables and JSON.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Remaining, Seen, SeenHold, SeenShares};
use serde::Serialize;

use super::classify;
use super::holder::{Holder, describe, millis, summarize};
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
    RwLock,
    Semaphore,
    Latch,
    /// A Redisson lock. It is a read-write lock if the row has a mode.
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

/// How a read-write lock is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Mode {
    Read,
    Write,
}

/// The JSON output for one lock. Fields may be added but never removed. A field that is unknown or does not
/// apply is null.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Row {
    pub(crate) name: String,
    /// The Redis key, which starts with the prefix and the name.
    pub(crate) key: String,
    pub(crate) state: State,
    /// The owner ID. For a foreign value, its type and, unless hidden, the start of its content.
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
    /// The waiters of both libraries.
    pub(crate) waiters: u64,
    /// The waiting Redisson clients, or threads for a fair lock.
    pub(crate) redisson_waiters: u64,
    pub(crate) mode: Option<Mode>,
    /// The number of readers or writers, the permits in use, or a latch's remaining count.
    pub(crate) count: Option<u64>,
    /// The number of permits of a semaphore.
    pub(crate) size: Option<u64>,
    /// Up to 1,000 holds of a read-write lock or semaphore, oldest first.
    pub(crate) holders: Option<Vec<Holder>>,
    /// The start of a foreign value that is not printed. `watch` compares it to notice a new holder.
    #[serde(skip)]
    pub(crate) hidden_value: Option<String>,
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
            redisson_waiters: 0,
            mode: None,
            count: None,
            size: None,
            holders: None,
            hidden_value: None,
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
        if row.is_foreign_hash() {
            row.resolve_shared(client).await?;
        }
        Ok(row)
    }

    fn new(name: &str, key: &str, seen: &Seen) -> Self {
        let free = Self::free(name, key);
        match seen {
            Seen::Held(hold) => free.with_hold(State::Held, hold),
            Seen::Resting(hold) => free.with_hold(State::Resting, hold),
            Seen::Foreign(value) => Self {
                waiters: value.waiters(),
                ..free.with_value(value.kind(), value.value(), value.remaining())
            },
            Seen::Free { waiters } => Self { waiters: *waiters, ..free },
            _ => free,
        }
    }

    fn with_hold(self, state: State, hold: &SeenHold) -> Self {
        let holder = Holder::new(hold);
        Self {
            state,
            owner: Some(holder.owner),
            label: holder.label,
            host: holder.host,
            process: holder.process,
            token: holder.token,
            since: holder.since,
            held_ms: holder.held_ms,
            lease_ms: holder.lease_ms,
            renewed_ms_ago: holder.renewed_ms_ago,
            waiters: hold.waiters(),
            ..self.with_remaining(hold.remaining())
        }
    }

    /// Describes a value that leasehold did not write, given its Redis type and the start of its content.
    pub(super) fn with_value(self, kind: &str, preview: &str, remaining: Remaining) -> Self {
        let (state, owner) = match classify::redisson_owner(kind, preview) {
            Some(owner) => (State::Redisson, owner.to_owned()),
            None => (State::Foreign, format!("{kind}: {preview}")),
        };
        Self { state, owner: Some(owner), ..self.with_remaining(remaining) }
    }

    fn with_remaining(self, remaining: Remaining) -> Self {
        match remaining {
            Remaining::For(duration) => Self { remaining_ms: Some(millis(duration)), ..self },
            Remaining::NoExpiry => Self { no_expiry: true, ..self },
            _ => self,
        }
    }

    /// Reads the record of a semaphore, read-write lock or latch, if it is one. Each is tried in turn, because a
    /// lock inspection returns too little of a large hash to identify it.
    async fn resolve_shared(&mut self, client: &Client) -> Result<(), Failure> {
        for state in [State::Semaphore, State::RwLock, State::Latch] {
            let name = &self.name;
            let read = match state {
                State::Semaphore => {
                    client.semaphore(name, 1)?.inspect().await.map(|seen| self.set_shares(state, &seen))
                }
                State::RwLock => {
                    client.rw_lock(name)?.inspect().await.map(|seen| self.set_shares(state, &seen))
                }
                _ => client.latch(name)?.count().await.map(|count| self.count = Some(count)),
            };
            match read {
                // The last hold has ended since the lock inspection.
                Ok(()) if self.count == Some(0) => *self = Self::free(&self.name, &self.key),
                Ok(()) => (self.state, self.owner) = (state, None),
                Err(error) if error.kind() == ErrorKind::WrongKind => continue,
                // It is not a leasehold primitive.
                Err(error) if error.kind() == ErrorKind::Foreign => {}
                Err(error) => return Err(error.into()),
            }
            break;
        }
        Ok(())
    }

    fn set_shares(&mut self, state: State, seen: &SeenShares) {
        let mut holders = seen.holds().iter().map(Holder::new).collect::<Vec<_>>();
        holders.sort_by_key(|holder| holder.token);
        self.held_ms = holders.iter().filter_map(|holder| holder.held_ms).max();
        self.holders = Some(holders);
        self.waiters = seen.waiters();
        (self.mode, self.count, self.size) = match state {
            State::RwLock if seen.is_written() => (Some(Mode::Write), Some(1), None),
            State::RwLock => (Some(Mode::Read), Some(seen.used()), None),
            _ => (None, Some(seen.used()), seen.size().or(seen.requested_size())),
        };
    }

    /// Whether the key is a hash that is not a lock. This is valid until the value is hidden.
    pub(super) fn is_foreign_hash(&self) -> bool {
        self.state == State::Foreign && self.owner.as_deref().is_some_and(|owner| owner.starts_with("hash: "))
    }

    /// Reduces a foreign value to its type, because its content may be application data.
    pub(crate) fn hide_value(&mut self) {
        if self.state == State::Foreign
            && let Some((kind, value)) = self.owner.as_deref().and_then(|owner| owner.split_once(": "))
        {
            (self.owner, self.hidden_value) = (Some(kind.to_owned()), Some(value.to_owned()));
        }
    }

    /// Returns how much of a read-write lock or semaphore is in use, such as "3 of 10 permits", or a latch's count.
    pub(super) fn usage(&self) -> String {
        let count = self.count.unwrap_or_default();
        match (self.mode, self.size) {
            _ if self.state == State::Latch => format!("count {count}"),
            (Some(Mode::Write), _) => plural(count, "writer"),
            (Some(Mode::Read), _) => plural(count, "reader"),
            (None, Some(size)) => format!("{count} of {}", plural(size, "permit")),
            (None, None) => plural(count, "permit"),
        }
    }

    pub(super) fn holders(&self) -> &[Holder] {
        self.holders.as_deref().unwrap_or_default()
    }

    /// Returns a short description of the holder or holders.
    pub(crate) fn held_by(&self) -> String {
        let owner = self.owner.as_deref().unwrap_or_default();
        match self.state {
            State::Free => "-".to_owned(),
            State::Resting => "none (minimum hold time)".to_owned(),
            State::Held => describe(owner, self.label.as_deref(), self.host.as_deref(), self.process),
            State::Redisson if self.mode.is_some() => {
                format!("Redisson, {}: {}", self.usage(), summarize(self.holders()))
            }
            State::Redisson => format!("Redisson {owner}"),
            State::Foreign => format!("foreign {owner}"),
            State::Latch => format!("a latch, {}", self.usage()),
            State::RwLock | State::Semaphore => format!("{}: {}", self.usage(), summarize(self.holders())),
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

pub(super) fn plural(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

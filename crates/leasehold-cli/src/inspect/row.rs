//! The state of one lock, as printed in tables and JSON.

use std::time::Duration;

use leasehold::{Contents, Inspection, Remaining, Seen, SeenHold, SeenRedisson, SeenShares};
use serde::Serialize;

use super::holder::{Holder, describe, millis, summarize};
use crate::text::format_duration;

/// What a key contains.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    #[default]
    Free,
    /// A held leasehold lock.
    Held,
    /// Released, but unavailable until its minimum hold time ends.
    Resting,
    RwLock,
    Semaphore,
    /// A set of numbered permits.
    Numbered,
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
            Self::Numbered => Some("a set of numbered permits"),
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

/// The JSON output for one lock. A field that is unknown or does not apply is null.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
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
    /// The number of permits of a semaphore or of a set of numbered permits.
    pub(crate) size: Option<u64>,
    /// The holds of a read-write lock, semaphore or set of numbered permits, oldest first.
    pub(crate) holders: Option<Vec<Holder>>,
    /// Set, but possibly empty, if the holder of an exclusive lock was asked to stop.
    pub(crate) stop_reason: Option<String>,
    /// The start of a foreign value that is not printed. `watch` compares it to notice a new holder.
    #[serde(skip)]
    pub(crate) hidden_value: Option<String>,
}

impl Row {
    /// Unless `show_values` is set, a foreign value is reduced to its type, because it may be application data.
    pub(crate) fn new(seen: &Inspection, show_values: bool) -> Self {
        let row = Self {
            name: seen.name().to_owned(),
            key: seen.key().to_owned(),
            remaining_ms: match seen.remaining() {
                Remaining::For(duration) if !seen.is_free() => Some(millis(duration)),
                _ => None,
            },
            no_expiry: seen.remaining() == Remaining::NoExpiry,
            waiters: seen.queue_len() + seen.redisson_waiters(),
            redisson_waiters: seen.redisson_waiters(),
            ..Self::default()
        };
        match seen.contents() {
            Contents::Lock(Seen::Held(hold)) => row.with_hold(State::Held, hold),
            Contents::Lock(Seen::Resting(hold)) => row.with_hold(State::Resting, hold),
            Contents::Lock(Seen::Foreign(value)) if show_values => Self {
                state: State::Foreign,
                owner: Some(format!("{}: {}", value.kind(), value.value())),
                ..row
            },
            Contents::Lock(Seen::Foreign(value)) => Self {
                state: State::Foreign,
                owner: Some(value.kind().to_owned()),
                hidden_value: Some(value.value().to_owned()),
                ..row
            },
            Contents::RwLock(shares) => row.with_shares(State::RwLock, shares),
            Contents::Semaphore(shares) => row.with_shares(State::Semaphore, shares),
            Contents::NumberedPermits(shares) => row.with_shares(State::Numbered, shares),
            Contents::Latch { count } => Self { state: State::Latch, count: Some(*count), ..row },
            Contents::Redisson(lock) => row.with_redisson(lock),
            _ => row,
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
            stop_reason: holder.stop_reason,
            ..self
        }
    }

    fn with_shares(self, state: State, seen: &SeenShares) -> Self {
        let mut holders = seen.holds().iter().map(Holder::new).collect::<Vec<_>>();
        holders.sort_by_key(|holder| holder.token);
        let (mode, count, size) = match state {
            State::RwLock if seen.is_written() => (Some(Mode::Write), 1, None),
            State::RwLock => (Some(Mode::Read), seen.used(), None),
            _ => (None, seen.used(), seen.size().or(seen.requested_size())),
        };
        let held_ms = holders.iter().filter_map(|holder| holder.held_ms).max();
        Self { state, held_ms, mode, count: Some(count), size, holders: Some(holders), ..self }
    }

    fn with_redisson(self, lock: &SeenRedisson) -> Self {
        let state = State::Redisson;
        let owners = lock.owners();
        let Some(is_written) = lock.is_written() else {
            return Self { state, owner: owners.first().cloned(), ..self };
        };
        Self {
            state,
            mode: Some(if is_written { Mode::Write } else { Mode::Read }),
            count: Some(owners.len() as u64),
            holders: Some(owners.iter().cloned().map(Holder::of_redisson).collect()),
            ..self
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
            State::RwLock | State::Semaphore | State::Numbered => {
                format!("{}: {}", self.usage(), summarize(self.holders()))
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

pub(super) fn plural(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

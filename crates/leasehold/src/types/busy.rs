//! Busy: who is in the way, and for how long.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::backend::api;
use crate::backend::api::{Contention, ServerTime};

/// Who holds the lock, since when, for how long still; and one's place, if one waited.
///
/// A picture of the moment at which the server was last asked, of use to people and logs.
#[derive(Debug, Clone)]
pub struct Busy {
    pub(crate) holder: Option<Holder>,
    pub(crate) remaining: Remaining,
    pub(crate) place: Option<u64>,
    pub(crate) queue_full: bool,
}

impl Busy {
    pub(crate) fn new(seen: Contention, at: ServerTime, place: Option<u64>) -> Self {
        Self {
            holder: seen.holder.map(|holder| Holder::new(holder, at)),
            remaining: seen.remaining.into(),
            place,
            queue_full: false,
        }
    }

    /// Who holds it. `None` when nobody does, but another waiter's turn is about to come.
    #[must_use]
    pub fn holder(&self) -> Option<&Holder> {
        self.holder.as_ref()
    }

    /// How long the present lease lasts. A renewed hold may go on for much longer.
    #[must_use]
    pub fn remaining(&self) -> Remaining {
        self.remaining
    }

    /// The place in the queue when it was last asked: 1 is next. `None` after a try that did not
    /// wait.
    #[must_use]
    pub fn place(&self) -> Option<u64> {
        self.place
    }

    /// Whether the queue was as long as [`Lock::max_waiters`](crate::Lock::max_waiters) allows, so that
    /// there was no waiting.
    #[must_use]
    pub fn is_queue_full(&self) -> bool {
        self.queue_full
    }
}

impl fmt::Display for Busy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.holder, self.remaining) {
            (Some(Holder::Resting(last)), Remaining::For(span)) => {
                write!(f, "resting for another {:.1} s, last held by {last}", span.as_secs_f64())?;
            }
            (Some(holder), remaining) => write!(f, "held by {holder}, {remaining}")?,
            (None, remaining) => write!(f, "about to pass to a waiter, {remaining}")?,
        }
        if let Some(place) = self.place {
            write!(f, "; place {place} in the queue")?;
        }
        if self.queue_full {
            f.write_str("; the queue is full")?;
        }
        Ok(())
    }
}

/// Until when a record lives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remaining {
    /// This long, unless it is renewed.
    For(Duration),
    /// For ever: somebody took the record's expiry away, or never gave it one.
    NoExpiry,
    /// The lock is free; who gets it is not decided yet.
    Undecided,
}

impl From<api::Remaining> for Remaining {
    fn from(remaining: api::Remaining) -> Self {
        match remaining {
            api::Remaining::For(span) => Self::For(span),
            api::Remaining::NoExpiry => Self::NoExpiry,
            api::Remaining::Undecided => Self::Undecided,
        }
    }
}

impl fmt::Display for Remaining {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::For(span) => write!(f, "for another {:.1} s unless renewed", span.as_secs_f64()),
            Self::NoExpiry => f.write_str("without an end"),
            Self::Undecided => f.write_str("not decided yet"),
        }
    }
}

/// A holder, as others see it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Holder {
    /// A client of this library, of this release or another.
    Client(ClientHolder),
    /// Nobody any more: this client released it, and nobody may follow before its
    /// [shortest hold](crate::Lock::min_hold) is over.
    Resting(ClientHolder),
    /// Another library's record, Redisson's for one. `kind` is the server's name of its type.
    Foreign {
        /// `hash`, `string` and so on.
        kind: String,
    },
    /// More holders of shares than are told here.
    Several,
}

impl Holder {
    pub(crate) fn new(holder: api::Holder, at: ServerTime) -> Self {
        match holder {
            api::Holder::Ours { owner, token, since, lease, who, resting } => {
                let (process, host, label) = crate::base::holder_info::parse(&who);
                let client = ClientHolder { owner, token, since, lease, seen: at, process, host, label };
                if resting { Self::Resting(client) } else { Self::Client(client) }
            }
            api::Holder::Foreign { kind, .. } => Self::Foreign { kind },
            api::Holder::Several => Self::Several,
        }
    }

    /// The holder's facts, if it is a client of this library.
    #[must_use]
    pub fn client(&self) -> Option<&ClientHolder> {
        match self {
            Self::Client(client) => Some(client),
            Self::Resting(_) | Self::Foreign { .. } | Self::Several => None,
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client(client) => write!(f, "{client}"),
            Self::Resting(client) => write!(f, "nobody; last {client}"),
            Self::Foreign { kind } => write!(f, "another library's record (a {kind})"),
            Self::Several => f.write_str("several"),
        }
    }
}

/// Facts that a client of this library writes beside its hold. Any of them can be absent: a hold
/// that was handed over has no label, host or process until it is claimed, and an
/// [anonymous](crate::Lock::anonymous) one never.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientHolder {
    owner: String,
    token: u64,
    since: Option<ServerTime>,
    lease: Option<Duration>,
    seen: ServerTime,
    process: Option<u32>,
    host: Option<String>,
    label: Option<String>,
}

impl ClientHolder {
    /// The owner id: the client's uuid and a number, fresh for every acquisition.
    #[must_use]
    pub fn owner(&self) -> &str {
        &self.owner
    }

    /// The number of its fencing token.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.token
    }

    /// How long it has held the lock, by the server's clock.
    #[must_use]
    pub fn held_for(&self) -> Option<Duration> {
        self.since.map(|since| Duration::from_micros(self.seen.0.saturating_sub(since.0)))
    }

    /// When it got the lock, by the server's wall clock. For people.
    #[must_use]
    pub fn since(&self) -> Option<SystemTime> {
        self.since.and_then(|since| UNIX_EPOCH.checked_add(Duration::from_micros(since.0)))
    }

    /// The lease it asked for.
    #[must_use]
    pub fn lease(&self) -> Option<Duration> {
        self.lease
    }

    /// The label that its client or lock handle was given.
    #[must_use]
    pub fn label(&self) -> Option<&str> {
        self.label.as_deref()
    }

    /// Its host's name, shortened.
    #[must_use]
    pub fn host(&self) -> Option<&str> {
        self.host.as_deref()
    }

    /// Its process id.
    #[must_use]
    pub fn process(&self) -> Option<u32> {
        self.process
    }
}

impl fmt::Display for ClientHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.label, &self.host, self.process) {
            (Some(label), Some(host), Some(process)) => write!(f, "{label} (process {process} on {host})")?,
            (None, Some(host), Some(process)) => write!(f, "process {process} on {host}")?,
            (Some(label), ..) => f.write_str(label)?,
            _ => write!(f, "owner {}", self.owner)?,
        }
        if let Some(span) = self.held_for() {
            write!(f, " since {:.1} s", span.as_secs_f64())?;
        }
        Ok(())
    }
}

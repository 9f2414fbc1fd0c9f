//! What a server answers.

use std::time::Duration;

use super::{BackendError, Ticket};
use crate::base::key::Kind;
use crate::base::owner::OwnerId;
use crate::lease::Stamp;

/// The server's clock, in microseconds since the epoch. Only compared with itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct ServerTime(pub(crate) u64);

/// What every deciding reply carries.
#[derive(Debug, Clone)]
pub(crate) struct Reply<T> {
    /// Zero in the reply to a release that needed no clock.
    pub(crate) at: ServerTime,
    /// Grants to *other* owners of this client that the server mentions: their push may be lost, or this is it.
    pub(crate) grants: Vec<Grant>,
    /// There was more to hand over than one script may: any pass goes on with it.
    pub(crate) more: bool,
    pub(crate) body: T,
}

#[derive(Debug, Clone)]
pub(crate) enum AcquireReply {
    /// Yours. `unclaimed`: by a hand-over, with the short claim lease only.
    Held { token: u64, remaining: Duration, unclaimed: bool },
    /// Waiting, with so many in front (`place`). `missing`: a ticket came but the owner was not in the
    /// queue any more.
    Queued { ticket: Ticket, place: u64, missing: bool, subscribers: Subscribers, seen: Contention },
    /// Somebody has it, and this try does not wait.
    Busy(Contention),
    /// Somebody has it, and as many wait as this owner allows: it is not in the queue.
    Full(Contention),
    /// This owner was ended before: it can never hold again.
    Void,
}

#[derive(Debug, Clone)]
pub(crate) enum AcquireAllReply {
    /// The token of each, and what remains of it.
    Held(Vec<(u64, Duration)>),
    /// None of them: which is the first that is taken, and who has it.
    Busy(usize, Contention),
    /// None of them: this one's name is in use by another kind.
    Refused(usize, BackendError),
    Void,
}

#[derive(Debug, Clone)]
pub(crate) enum VoteReply {
    /// `age`: for how long the server's process has had its data.
    Yes {
        token: u64,
        remaining: Duration,
        age: Duration,
    },
    Busy(Contention),
    Void,
}

/// How many subscribers the command connection's server sees on this client's channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subscribers {
    Count(u64),
    /// The server does not let us ask.
    Unknown,
}

/// Who stands in the way, and for how long still.
#[derive(Debug, Clone)]
pub(crate) struct Contention {
    pub(crate) remaining: Remaining,
    pub(crate) holder: Option<Holder>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remaining {
    For(Duration),
    /// The record has no expiry: only its owner, or force, ends it.
    NoExpiry,
    /// Free, but the walk over unreachable waiters was cut off: look again.
    Undecided,
}

/// A record at the lock's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Holder {
    /// Written by this library, maybe by another release of it: facts that are absent or not
    /// understood are `None`.
    /// `resting`: it has released before its shortest hold was over, and nobody may follow until then.
    Ours {
        owner: String,
        token: u64,
        since: Option<ServerTime>,
        lease: Option<Duration>,
        who: String,
        resting: bool,
    },
    /// Somebody else's: `kind` is the server's type name. `shown` is a short text of its value and
    /// `print` a fingerprint of all of it; both are empty where only [`Backend::look`] reads them.
    Foreign { kind: String, shown: String, print: String },
    /// More than are read for this.
    Several,
}

/// A hold that was written for a waiter and is to be claimed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Grant {
    /// The bare key, prefix included.
    pub(crate) lock: String,
    pub(crate) kind: Kind,
    pub(crate) owner: OwnerId,
    pub(crate) token: u64,
    /// What the hold had left when it was written (a push) or read (a reply).
    pub(crate) remaining: Duration,
    /// When it was written, if a push told of it and came from a process that is known.
    pub(crate) stamp: Option<Stamp>,
}

/// The answer to a claim, an adoption, a renewal or a raise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ownership {
    /// Still yours: this token counts, this much was left when the script ran.
    Yes {
        token: u64,
        remaining: Duration,
    },
    No(Found),
}

/// What stands at the name instead of the owner who asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Found {
    Absent,
    Other,
    Foreign,
}

#[derive(Debug, Clone)]
pub(crate) enum ReleaseReply {
    /// It was held by the target and is not any more. `broken` names a side key of the wrong type
    /// (or a denied channel), for which waiters were not served. `rest`: how long nobody may have it.
    Released { broken: Option<String>, rest: Duration },
    /// The target did not hold it. `queued`: it was waiting. `before`: it was the last to release.
    NotHeld { queued: bool, before: bool, found: Found },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChangeReply {
    /// Done. What is left to count, for a latch.
    Yes(u64),
    /// Others have too much of it, or the latch is closed already.
    Busy,
    /// The owner does not hold it any more.
    Gone,
}

#[derive(Debug, Clone)]
pub(crate) struct LockSnapshot {
    pub(crate) at: ServerTime,
    /// `None`: the lock is free.
    pub(crate) holder: Option<Holder>,
    pub(crate) remaining: Remaining,
    pub(crate) waiters: u64,
}

/// Who has how much of what there is.
#[derive(Debug, Clone)]
pub(crate) struct SharedSnapshot {
    pub(crate) at: ServerTime,
    /// How much is taken; what is left to count, for a latch.
    pub(crate) used: u64,
    /// The size that was set for everyone.
    pub(crate) set: Option<u64>,
    pub(crate) waiters: u64,
    /// A thousand at the most.
    pub(crate) holds: Vec<ShareHold>,
}

#[derive(Debug, Clone)]
pub(crate) struct ShareHold {
    pub(crate) share: u64,
    pub(crate) remaining: Duration,
    pub(crate) holder: Holder,
}

//! What a server is asked for.

use std::sync::Arc;
use std::time::Duration;

use crate::base::key::{Keys, Kind};
use crate::base::owner::OwnerId;

/// A place in the queue that its waiter keeps: presented again, it is given back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(pub(crate) u64);

/// How much of what there is. It fits if what others have and `count` are `of` together at the most.
///
/// A lock is all there is; so is a writer, and a reader the least that can be had. A permit is one of so many. Who
/// waits for a latch wants nothing of nothing: it fits when nothing is left to count. Who waits at a barrier wants
/// nothing either, and fits when as many wait as it is `of`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Share {
    pub(crate) count: u64,
    pub(crate) of: u64,
}

impl Share {
    /// More readers than there will ever be, and exact as a number of Lua's.
    pub(crate) const ALL: u64 = 1 << 32;

    pub(crate) const LOCK: Self = Self { count: 1, of: 1 };
    pub(crate) const READER: Self = Self { count: 1, of: Self::ALL };
    pub(crate) const WRITER: Self = Self { count: Self::ALL, of: Self::ALL };
    pub(crate) const NOTHING: Self = Self { count: 0, of: 0 };
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Acquire<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) share: Share,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// How long a hold that was handed over lives until it is claimed.
    pub(crate) claim: Duration,
    pub(crate) mode: Mode,
    /// The longest time until this client promises to check again.
    pub(crate) check_max: Duration,
    /// Enters the queue only if fewer wait there, unless it has a ticket; zero: however many do.
    pub(crate) max_waiters: u32,
    /// Label, host and process, for others to see. Begins with a letter, at most 64 bytes.
    pub(crate) who: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Take it now or say who has it.
    Try,
    /// Take it now or wait in the queue: at this ticket, or at the end.
    Wait(Option<Ticket>),
}

/// All with one lease, and in one order wherever some of them are taken.
#[derive(Debug, Clone)]
pub(crate) struct AcquireAll<'a> {
    pub(crate) locks: Vec<(&'a Keys, OwnerId)>,
    pub(crate) lease: Duration,
    pub(crate) who: &'a str,
}

/// Owned, and the same for every server.
#[derive(Debug)]
pub(crate) struct Vote {
    pub(crate) keys: Keys,
    /// The key that says since when the server's process has its data.
    pub(crate) born: Arc<str>,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    pub(crate) who: Arc<str>,
    /// The smallest number that the token may have.
    pub(crate) least: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// A fixed hold ends at grant + lease, however late it is claimed.
    pub(crate) fixed: bool,
    pub(crate) who: &'a str,
}

#[derive(Debug, Clone)]
pub(crate) struct Renew {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// The server is to tell of the record's next change, if it can.
    pub(crate) watch: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Release<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) target: Target<'a>,
    /// How long the server refuses a late `take` of this owner; `None`: none can come.
    pub(crate) tombstone: Option<Duration>,
    /// So long after it was taken, and no sooner, somebody else may have the lock; zero: at once.
    pub(crate) min_hold: Duration,
}

impl Release<'_> {
    /// The release of a lock of one's own, that leaves nothing behind.
    pub(crate) fn is_plain(&self) -> bool {
        self.keys.kind() == Kind::Lock
            && matches!(self.target, Target::Own(_))
            && self.tombstone.is_none()
            && self.min_hold.is_zero()
    }
}

/// Whose hold or queue entry ends.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target<'a> {
    Own(OwnerId),
    /// By force: exactly the hold that was shown, whoever it belongs to.
    Seen {
        owner: &'a str,
        token: u64,
    },
    /// By force: exactly the foreign record that was shown.
    Foreign {
        kind: &'a str,
        print: &'a str,
    },
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Adopt<'a> {
    pub(crate) keys: &'a Keys,
    /// Who handed it off, and with which token.
    pub(crate) giver: OwnerId,
    pub(crate) given: u64,
    /// Who takes it over.
    pub(crate) owner: OwnerId,
    pub(crate) lease: Duration,
    /// How long the server refuses a late `take` of the giver.
    pub(crate) tombstone: Duration,
    pub(crate) who: &'a str,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct RaiseToken<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) owner: OwnerId,
    /// The next token must be above it.
    pub(crate) past: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Change<'a> {
    pub(crate) keys: &'a Keys,
    /// The holder, for its share; else one that is good for this change alone: what it does is done once.
    pub(crate) owner: OwnerId,
    pub(crate) what: ChangeOp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChangeOp {
    /// The hold has this share from now on, if others leave as much. The number rises from change to change: a copy
    /// that comes behind a later one has no effect.
    Share(Share, u64),
    /// There are so many permits, whatever clients were told; `None`: as each of them was told.
    Size(Option<u64>),
    /// An open latch is closed, with so much to count; for so long at the most.
    Close(u64, Option<Duration>),
    /// A latch is counted down.
    Down(u64),
}

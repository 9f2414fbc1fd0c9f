//! An owner that wants the lock, and how far it is.

use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use crate::backend::api::{BackendError, Claim, Share, Ticket};
use crate::base::clock::{self, Moment};
use crate::base::key::Keys;
use crate::base::metrics::Class;
use crate::base::owner::OwnerId;
use crate::lease::{HandedOver, Kind};
use crate::types::busy::Busy;

/// What an acquisition asks for.
#[derive(Debug, Clone)]
pub(crate) struct Spec {
    pub(crate) keys: Keys,
    pub(crate) share: Share,
    pub(crate) lease: Duration,
    pub(crate) kind: Kind,
    pub(crate) max_hold: Option<Duration>,
    /// The lock stays taken for so long, released or not; zero: no longer than it is held.
    pub(crate) min_hold: Duration,
    /// So many wait in the queue at the most; zero: no limit.
    pub(crate) max_waiters: u32,
    /// A hold that is handed over is claimed before it is anybody's.
    pub(crate) confirm_first: bool,
    pub(crate) who: String,
    pub(crate) class: Class,
}

impl Spec {
    /// What a lock's handle begins with.
    pub(crate) fn new(keys: Keys, lease: Duration, who: String) -> Self {
        Self {
            keys,
            share: Share::LOCK,
            lease,
            kind: Kind::Renewed,
            max_hold: None,
            min_hold: Duration::ZERO,
            max_waiters: 0,
            confirm_first: false,
            who,
            class: Class::default(),
        }
    }

    /// What turns a grant into a hold with the whole lease.
    pub(crate) fn claim(&self, owner: OwnerId) -> Claim<'_> {
        let fixed = self.kind == Kind::Fixed;
        Claim { keys: &self.keys, owner, lease: self.lease, fixed, who: &self.who }
    }
}

/// What the server last said about a lock that is waited for.
pub(crate) enum Seen {
    Nothing,
    /// Nothing is kept: nobody will ask for it, and there may be many waiters.
    Unasked,
    Last(Box<Busy>),
}

impl Seen {
    pub(crate) fn last(&self) -> Option<&Busy> {
        match self {
            Self::Last(busy) => Some(busy),
            Self::Nothing | Self::Unasked => None,
        }
    }
}

/// An owner that wants the lock.
pub(crate) struct PendingAcquire {
    pub(crate) spec: Arc<Spec>,
    /// In the queue, or on its way there. A try is not: no grant can be meant for it.
    pub(crate) waits: bool,
    pub(crate) stage: Stage,
    pub(crate) ticket: Option<Ticket>,
    /// Requests of this owner without an answer so far: `take`s, or its `adopt`.
    pub(crate) in_flight: u32,
    /// The `take` under way is a check: the task `waits` takes its answer in.
    pub(crate) checked: bool,
    /// What the server may have of it.
    pub(crate) trace: ServerResidue,
    /// When the request under way was first sent; kept while its outcome is unknown.
    pub(crate) first_sent: Option<Moment>,
    /// The server said "queued", and no grant has come since.
    pub(crate) queued: bool,
    /// The token of the last grant that was read, so that a doubled push is one grant.
    pub(crate) granted: Option<u64>,
    pub(crate) waker: Option<Waker>,
    pub(crate) seen: Seen,
    /// Why it could not be asked since.
    pub(crate) fault: Option<BackendError>,
}

/// What an asking owner may have left on the server, and so what ends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ServerResidue {
    /// Nothing was sent, or only tries that were answered.
    None,
    /// Its first request is under way.
    First,
    /// Every request was sent once and answered, or is under way: a pass ends it.
    Known,
    /// One had an unknown outcome or was sent twice: the pass leaves a tombstone.
    Unknown,
}

impl PendingAcquire {
    pub(crate) fn new(spec: Arc<Spec>, ticket: Option<Ticket>) -> Self {
        Self {
            spec,
            waits: false,
            stage: Stage::Waiting,
            ticket,
            in_flight: 0,
            checked: false,
            trace: ServerResidue::None,
            first_sent: None,
            queued: false,
            granted: None,
            waker: None,
            seen: Seen::Nothing,
            fault: None,
        }
    }

    /// Whether a `take` may be sent for it: there is no news, and none is under way.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight == 0 && matches!(self.stage, Stage::Waiting)
    }

    /// A `take` or an `adopt` goes out; when it was first sent, if it is one that goes out again.
    #[inline]
    pub(crate) fn ask(&mut self) -> Moment {
        // Twice the same question without an answer in between: either may be the one that won.
        self.trace = match self.trace {
            _ if self.first_sent.is_some() => ServerResidue::Unknown,
            ServerResidue::None => ServerResidue::First,
            known => known.max(ServerResidue::Known),
        };
        self.in_flight += 1;
        *self.first_sent.get_or_insert_with(clock::now)
    }

    /// It was answered, or failed.
    #[inline]
    pub(crate) fn answered(&mut self, fault: Option<&BackendError>) {
        self.in_flight -= 1;
        if fault.is_some_and(|fault| fault.may_have_run) {
            self.trace = ServerResidue::Unknown;
        } else if self.in_flight == 0 {
            self.first_sent = None;
        }
        if self.trace == ServerResidue::First {
            // One that has certainly not run leaves nothing; an earlier answer may have.
            self.trace = if fault.is_some() { ServerResidue::None } else { ServerResidue::Known };
        }
        self.fault = fault.cloned();
    }

    /// The answer says that it has nothing on the server: if it was asked for once, its end sends nothing.
    pub(crate) fn left_nothing(&mut self) {
        if self.in_flight == 0 && self.ticket.is_none() && self.trace == ServerResidue::Known {
            self.trace = ServerResidue::None;
        }
    }

    /// The pass that ends this owner, if one is needed, must leave a tombstone.
    pub(crate) fn needs_tombstone(&self) -> bool {
        self.in_flight > 0 || self.trace == ServerResidue::Unknown
    }
}

/// How far an asking owner is.
#[derive(Debug, Clone)]
pub(crate) enum Stage {
    /// Nothing new since the last `take`.
    Waiting,
    /// A hold was written for it by a hand-over.
    Granted(HandedOver),
    /// A `take` first sent at `sent` was answered with a hold.
    Won { sent: Moment, token: u64, remaining: Duration, unclaimed: bool },
    /// A `take` failed while the owner had no ticket: its own task decides.
    Failed(BackendError),
    /// The server holds a tombstone for it: it can never win.
    Void,
    /// What stands at the name will not end by itself, or is no lock: waiting is no use.
    Hopeless(&'static str),
    /// As many wait as this owner allows: it did not enter the queue.
    QueueFull,
    /// The client was closed.
    Closed,
}

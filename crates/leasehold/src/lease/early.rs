//! Whether work may start on a hold that was handed over before the hold is claimed, and until when it is ours then.
//!
//! A push says when it was written, by the server's clock alone. Which moment of ours that was follows from a reply
//! of the same server process that named an *earlier* holder: an [`Anchor`].

use std::time::Duration;

use super::deadline::{Margin, deadline};
use crate::base::clock::Moment;

/// As many hands as a lock can pass through while a push is on its way, and more.
const KEPT: usize = 8;

/// How long a hold runs before it is claimed. A shorter hold saves the claim, and a longer one has its full
/// lease from then on.
const CLAIM_DELAY: Duration = Duration::from_millis(80);

/// A server process, which has one clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RunId(pub(crate) u64);

/// When a push was written: microseconds on the clock of that process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) process: RunId,
    pub(crate) at: u64,
}

/// A reply that named the lock's holder by its token. Its script read `at` after the request was first sent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Anchor {
    pub(crate) sent: Moment,
    pub(crate) at: u64,
    pub(crate) token: u64,
}

/// A hold that was written for a waiter, with its claim time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HandedOver {
    pub(crate) token: u64,
    pub(crate) remaining: Duration,
    pub(crate) told: Told,
}

impl HandedOver {
    /// It lives until then, or a little longer, unless it is claimed.
    pub(crate) fn until(&self) -> Moment {
        let (Told::Push { arrived: told, .. } | Told::Reply { sent: told }) = self.told;
        told + self.remaining
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Told {
    /// By a push. Without a stamp it is not certain which process wrote it.
    Push { arrived: Moment, stamp: Option<Stamp> },
    /// By the reply to a request that was first sent then, which is all that it takes.
    Reply { sent: Moment },
}

/// A hold that begins unclaimed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Early {
    pub(crate) deadline: Moment,
    /// After [`CLAIM_DELAY`], or earlier if less than two thirds of the claim time would be left for retries.
    pub(crate) claim_at: Moment,
}

/// What replies have said about one lock: the last one about each of its last holders.
#[derive(Debug, Default)]
pub(crate) struct Anchors {
    process: Option<RunId>,
    /// By token: that, and no clock, says which script ran before which.
    known: Vec<Anchor>,
    /// The largest token that was heard of.
    newest: u64,
}

impl Anchors {
    pub(crate) fn note(&mut self, process: RunId, anchor: Anchor) {
        if self.process != Some(process) {
            *self = Self { process: Some(process), ..Self::default() };
        }
        self.newest = self.newest.max(anchor.token);
        let place = self.known.partition_point(|known| known.token < anchor.token);
        match self.known.get_mut(place) {
            Some(known) if known.token == anchor.token => *known = anchor,
            _ => self.known.insert(place, anchor),
        }
        if self.known.len() > KEPT {
            self.known.remove(0);
        }
    }

    /// `None`: the hold is to be claimed first. `claim` is the whole claim time.
    pub(crate) fn start(
        &mut self,
        hold: &HandedOver,
        claim: Duration,
        now: Moment,
        margin: Margin,
    ) -> Option<Early> {
        // Somebody has had the lock since.
        if hold.token < self.newest {
            return None;
        }
        self.newest = hold.token;
        let written = match hold.told {
            Told::Reply { sent } => sent,
            Told::Push { arrived, stamp } => self.written(hold.token, stamp?, arrived)?,
        };
        // More is left where it is no hand-over: a request that was given up has taken the lock all the same.
        let remaining = hold.remaining.min(claim);
        let deadline = deadline(written, remaining, margin);
        let claim_at = (written + remaining.saturating_sub(claim * 2 / 3)).min(now + CLAIM_DELAY);
        (deadline.since(now) >= claim / 2).then_some(Early { deadline, claim_at })
    }

    /// A moment before which the push was not written. Counting from its arrival would be wrong: it may have been on
    /// its way for longer than the hold lasts.
    fn written(&mut self, token: u64, stamp: Stamp, arrived: Moment) -> Option<Moment> {
        if self.process != Some(stamp.process) {
            return None;
        }
        let before = |known: &&Anchor| known.token < token;
        let anchor = self.known.iter().rfind(before)?;
        let passed = stamp.at.checked_sub(anchor.at).map(|passed| Duration::from_micros(passed) * 9 / 10);
        let written = passed.map(|passed| anchor.sent + passed).filter(|written| *written <= arrived);
        if written.is_none() {
            // The server's clock was stepped: back, or forward by more than the push was on its way.
            *self = Self::default();
        }
        written
    }
}

#[cfg(test)]
mod tests;

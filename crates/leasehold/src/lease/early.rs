//! Decides whether a granted lock may be used before the grant is claimed, and computes its deadline.
//!
//! A pushed grant carries the time at which it was written, but on the server's clock. To translate that to the
//! client's clock, the client needs an [`Anchor`]: the last reply from the same server process that named a holder with
//! a lower token. The lower token proves that this script ran before the hand-over. A timestamp could not, because the
//! server's clock can be set back. The grant's lease counts from:
//!
//! ```text
//! anchor.sent + 0.9 * (stamp.at - anchor.server_time)
//! ```
//!
//! A forward clock step shorter than the message's delay goes unnoticed, and makes the deadline late by at most that
//! delay.
//!
//! The client claims before it starts work if:
//!
//! - less than half of the claim time is left, or the claim would have less than three round trips;
//! - it has no anchor from that process since messages were last missed, or the message's origin is uncertain;
//! - the grant may be from an earlier server process, such as a primary that has been replaced;
//! - the timestamps show a clock step, or a larger token has been seen;
//! - the hold is fixed, shared or on a quorum, uses `confirm_first`, or needs acknowledgement;
//! - the server is a proxy or a cluster. A shard channel names no process, and a demoted primary also delivers the
//!   messages of its successor, so the client cannot tell whose clock a timestamp is from.

use std::time::Duration;

use super::deadline::deadline;
use crate::base::Moment;

/// The number of anchors kept per lock. A lock changes holders less often than this while a push is in transit.
const MAX_ANCHORS: usize = 8;

/// How long a hold runs before it is claimed. A shorter hold saves the claim, and a longer one has its full
/// lease from then on.
const CLAIM_DELAY: Duration = Duration::from_millis(80);

/// Identifies a server process, and therefore a clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RunId(pub(crate) u64);

/// The time at which a push message was written, in microseconds on the clock of one server process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) run_id: RunId,
    pub(crate) at: u64,
}

/// Relates the two clocks: after `sent`, the server read `server_time` while the holder had `token`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Anchor {
    pub(crate) sent: Moment,
    pub(crate) server_time: u64,
    pub(crate) token: u64,
}

/// The short lease that a hand-over gave to a waiter.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GrantedLease {
    pub(crate) token: u64,
    pub(crate) remaining: Duration,
    pub(crate) source: GrantSource,
}

impl GrantedLease {
    /// Returns when the grant's message arrived, or when the request that reported it was sent.
    pub(crate) fn start(&self) -> Moment {
        let (GrantSource::Push { arrived: start, .. } | GrantSource::Reply { sent: start }) = self.source;
        start
    }

    /// Estimates when the grant expires if it is not claimed.
    pub(crate) fn expires(&self) -> Moment {
        self.start() + self.remaining
    }
}

/// How the client learned of a grant.
#[derive(Debug, Clone, Copy)]
pub(crate) enum GrantSource {
    /// A push message. It has no stamp if the server process that wrote it is unknown.
    Push { arrived: Moment, stamp: Option<Stamp> },
    /// The reply to a request that was first sent at `sent`. This needs no anchor.
    Reply { sent: Moment },
}

/// The timing of a hold that starts before it is claimed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EarlyStart {
    pub(crate) deadline: Moment,
    /// After [`CLAIM_DELAY`], or earlier if less than two thirds of the claim time would be left for retries.
    pub(crate) claim_at: Moment,
}

/// The latest anchor for each recent holder of one lock.
#[derive(Debug, Default)]
pub(crate) struct Anchors {
    run_id: Option<RunId>,
    /// Sorted by token. Tokens show the order in which scripts ran; the server's clock may have been stepped.
    by_token: Vec<Anchor>,
    highest_token: u64,
}

impl Anchors {
    pub(crate) fn insert(&mut self, run_id: RunId, anchor: Anchor) {
        if self.run_id != Some(run_id) {
            *self = Self { run_id: Some(run_id), ..Self::default() };
        }
        self.highest_token = self.highest_token.max(anchor.token);
        match self.by_token.binary_search_by_key(&anchor.token, |known| known.token) {
            Ok(index) => self.by_token[index] = anchor,
            Err(index) => self.by_token.insert(index, anchor),
        }
        if self.by_token.len() > MAX_ANCHORS {
            self.by_token.remove(0);
        }
    }

    /// Returns the timing for an early start, or `None` if the grant must be claimed first.
    pub(crate) fn early_start(
        &mut self,
        grant: &GrantedLease,
        claim_time: Duration,
        now: Moment,
        margin: Duration,
    ) -> Option<EarlyStart> {
        if grant.token < self.highest_token {
            // The lock has had a later holder.
            return None;
        }
        self.highest_token = grant.token;
        let written = match grant.source {
            GrantSource::Reply { sent } => sent,
            GrantSource::Push { arrived, stamp } => self.earliest_write(grant.token, stamp?, arrived)?,
        };
        // More than the claim time remains if a request that timed out acquired the lock with a full lease.
        let remaining = grant.remaining.min(claim_time);
        let deadline = deadline(written, remaining, margin);
        let claim_at = (written + remaining.saturating_sub(claim_time * 2 / 3)).min(now + CLAIM_DELAY);
        (deadline.since(now) >= claim_time / 2).then_some(EarlyStart { deadline, claim_at })
    }

    /// Returns the earliest time at which a push can have been written. Its arrival time would be unsafe, because
    /// the message may have been in transit for longer than the grant lasts.
    fn earliest_write(&mut self, token: u64, stamp: Stamp, arrived: Moment) -> Option<Moment> {
        if self.run_id != Some(stamp.run_id) {
            return None;
        }
        let anchor = self.by_token.iter().rfind(|anchor| anchor.token < token)?;
        let elapsed = stamp.at.checked_sub(anchor.server_time).map(Duration::from_micros);
        let written = elapsed.map(|elapsed| anchor.sent + elapsed * 9 / 10).filter(|time| *time <= arrived);
        if written.is_none() {
            // The server's clock was stepped backward, or forward by more than the push's transit time.
            *self = Self::default();
        }
        written
    }
}

#[cfg(test)]
mod tests;

//! Decides whether a client's unserved calls cost the server enough to justify crowds.
//!
//! Two things *prove* a heavy load: a server that is overloaded, and a high rate of unserved calls in the server's
//! queues. Crowds remove both signs, so the client then relies on an *estimate*, which assumes that every waiter in the
//! queue is the delegate of a client like itself. That is too high beside patient waiters or smaller clients, and could
//! keep a crowd alive forever. The estimate therefore counts only for a limited time after a proof.
//!
//! A *rush* is one period of heavy load. It begins with a proof that follows no other within [`SHORT_TRUST`].

use std::time::Duration;

use crate::base::Moment;

/// Calls are counted in periods of this length.
const PERIOD: Duration = Duration::from_secs(1);

/// More unserved calls than this in one period, of all clients together, prove a heavy load.
const HEAVY_CALLS: f64 = 600.0;

/// The client's first calls in a period prove nothing. With a high weight, a few could reach the threshold by chance.
const UNMEASURED_CALLS: f64 = 10.0;

/// An estimate of at most this many is a light load.
const LIGHT_CALLS: f64 = 500.0;

/// The most calls of all clients that one call of this client can stand for.
const MAX_WEIGHT: f64 = 100.0;

/// The rush is over once the client's own unserved calls have fallen to this share of their peak.
const SHARE_OF_PEAK: f64 = 0.25;

/// How long the estimate counts after a proof, which may have been only a burst or a stall.
const SHORT_TRUST: Duration = Duration::from_secs(3);

/// The same for a *lasting* load, which has kept the server overloaded, or was proven again as soon as its crowds had
/// ended. Each return to the server's queues costs such a load a second or two of its holds.
const LONG_TRUST: Duration = Duration::from_secs(60);

/// The time after the trust in which the crowds end, and calls join the server's queues again.
const RETURN_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Level {
    Light,
    Heavy,
    /// Requests have recently had to wait for a server whose replies were late.
    Overloaded,
}

/// How many calls of all clients one unserved call of this client stands for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Weight {
    /// The call has shown nothing of other clients.
    One,
    /// The call has advanced this many places in the server's queue, in which its client had `own_waiters`. Waiters that
    /// stay in the queue add nothing, because they cost the server nothing.
    Measured { advanced: u64, own_waiters: u64 },
    /// The call belongs to a crowd, whose delegates suggest this many clients.
    Estimated { clients: u64 },
}

#[derive(Default, Clone, Copy)]
struct Counts {
    own: f64,
    measured: f64,
    estimated: f64,
}

/// The unserved calls for all of a client's locks.
#[derive(Default)]
pub(super) struct Load {
    period_end: Moment,
    current: Counts,
    previous: Counts,
    /// The highest count of own calls in the current rush, including the period before its first proof.
    own_peak: f64,
    trust: Option<Trust>,
}

/// The time in which the estimate counts. Each proof extends it.
#[derive(Clone, Copy)]
struct Trust {
    since: Moment,
    proven_at: Moment,
    is_lasting: bool,
}

impl Trust {
    fn until(self) -> Moment {
        self.proven_at + if self.is_lasting { LONG_TRUST } else { SHORT_TRUST }
    }
}

impl Load {
    /// Counts an unserved call that began at `started`. `overloaded_at` is when its server was last overloaded.
    pub(super) fn note_unserved(
        &mut self,
        weight: Weight,
        started: Moment,
        overloaded_at: Option<Moment>,
        now: Moment,
    ) -> Level {
        self.count(weight, now);
        let overloaded_at = overloaded_at.filter(|at| now.since(*at) < SHORT_TRUST);
        let proven_at = if self.current.measured > HEAVY_CALLS { Some(now) } else { overloaded_at };
        if let Some(proven_at) = proven_at {
            self.note_proof(proven_at, started, overloaded_at);
        }
        if overloaded_at.is_some() {
            Level::Overloaded
        } else if proven_at.is_some() || self.is_estimate_heavy(started, now) {
            Level::Heavy
        } else {
            Level::Light
        }
    }

    fn count(&mut self, weight: Weight, now: Moment) {
        if now >= self.period_end {
            let ended = std::mem::take(&mut self.current);
            self.previous = if now.since(self.period_end) < PERIOD { ended } else { Counts::default() };
            self.period_end = now + PERIOD;
        }
        #[allow(clippy::cast_precision_loss, reason = "the result is only an estimate")]
        let ratio = |all: u64, own: u64| (all as f64 / own.max(1) as f64).clamp(1.0, MAX_WEIGHT);
        let (measured, estimated) = match weight {
            Weight::One => (1.0, 1.0),
            Weight::Measured { advanced, own_waiters } => [ratio(advanced, own_waiters); 2].into(),
            Weight::Estimated { clients } => (1.0, ratio(clients, 1)),
        };
        self.current.own += 1.0;
        if self.current.own > UNMEASURED_CALLS {
            self.current.measured += measured;
        }
        self.current.estimated += estimated;
        self.own_peak = self.own_peak.max(self.current.own);
    }

    fn note_proof(&mut self, at: Moment, call_started: Moment, overloaded_at: Option<Moment>) {
        // A call can report an overload from before the latest proof, which must not shorten the trust.
        if self.trust.is_some_and(|trust| at < trust.proven_at) {
            return;
        }
        // A server can stay overloaded after a rush has ended, so proofs that follow each other closely keep the peak.
        let is_new_rush = self.trust.is_none_or(|trust| at.since(trust.proven_at) >= SHORT_TRUST);
        if is_new_rush {
            self.own_peak = self.current.own.max(self.previous.own);
        }
        let (since, is_lasting) = match self.trust {
            Some(trust) if at <= trust.until() => {
                let stays_overloaded = overloaded_at.is_some_and(|at| at.since(trust.since) >= PERIOD);
                (trust.since, trust.is_lasting || stays_overloaded)
            }
            Some(ended) => (at, (ended.until()..ended.until() + RETURN_TIME).contains(&call_started)),
            None => (at, false),
        };
        self.trust = Some(Trust { since, proven_at: at, is_lasting });
    }

    fn is_estimate_heavy(&self, call_started: Moment, now: Moment) -> bool {
        let is_heavy =
            |counts: Counts| counts.estimated > LIGHT_CALLS && counts.own > self.own_peak * SHARE_OF_PEAK;
        // A call that joins the crowd now stays about as long as this one has, and must not outlast the trust.
        let next_call_ends = now + now.since(call_started);
        // The current period may have only just begun.
        self.trust.is_some_and(|trust| next_call_ends < trust.until())
            && (is_heavy(self.current) || is_heavy(self.previous))
    }
}

#[cfg(test)]
mod tests;

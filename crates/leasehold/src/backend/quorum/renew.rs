//! Renews holds and raises their tokens on a majority.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::error::no_majority;
use super::fan_out::fan_out;
use super::state::QuorumState;
use super::votes::{Dissent, Votes, Yes};
use super::{repair, voting};
use crate::backend::api::{
    BackendError, BackendErrorKind, Found, Ownership, RaiseToken, Renew, Reply, Result, ServerTime, Timeout,
};

/// The servers' replies about one hold.
#[derive(Clone, Default)]
struct Tally {
    votes: Votes,
    /// What each server that lacks the hold has instead.
    not_held: Vec<Found>,
}

impl Tally {
    fn record(&mut self, server: usize, result: Result<Ownership>) {
        match result {
            Ok(Ownership::Held { token, remaining, .. }) => {
                self.votes.yes.push(Yes { server, token, remaining });
            }
            Ok(Ownership::NotHeld(found)) => {
                self.not_held.push(found);
                self.votes.record_dissent(server, Dissent::NotHeld);
            }
            Err(error) => self.votes.record_error(server, error),
        }
    }

    /// Returns the outcome, or `None` if too few servers have replied.
    fn outcome(&self, quorum: &QuorumState) -> Option<Ownership> {
        if self.votes.yes.len() >= quorum.majority {
            // The servers' tokens may differ from the agreed one, which the hold keeps.
            return Some(Ownership::Held {
                token: 0,
                remaining: self.votes.remaining(quorum.majority),
                number: None,
            });
        }
        let found = self.not_held.iter().copied().find(|found| *found != Found::Absent);
        quorum
            .blocks_majority(self.not_held.len())
            .then_some(Ownership::NotHeld(found.unwrap_or(Found::Absent)))
    }
}

/// `round_trip` is the time in which a majority replies.
pub(super) async fn renew(
    quorum: &Arc<QuorumState>,
    batch: &[Renew],
    timeout: Timeout,
    round_trip: Duration,
) -> Vec<Result<Ownership>> {
    for hold in batch {
        quorum.owners.update_live(hold.owner, |state| state.lease = state.lease.max(hold.lease));
    }
    let shared: Arc<[Renew]> = batch.into();
    let mut replies = fan_out(quorum, quorum.all(), |server, backend| {
        let quorum = quorum.clone();
        let batch = shared.clone();
        async move {
            let results = backend.renew(&batch, timeout).await?;
            // Recorded here, because the caller may not wait for this reply.
            for (hold, result) in batch.iter().zip(&results) {
                if matches!(result, Ok(Ownership::NotHeld(Found::Absent))) {
                    quorum.owners.update_live(hold.owner, |state| state.missing.insert(server));
                }
            }
            Ok(results)
        }
    });
    let overdue = Instant::now() + timeout.overdue_after + round_trip * 2;
    let mut tallies = vec![Tally::default(); batch.len()];
    loop {
        let next = match tallies.iter().filter(|tally| tally.outcome(quorum).is_some()).count() {
            decided if decided == batch.len() => None,
            0 => replies.next().await,
            // An overdue reply must not delay the holds whose outcome is known.
            _ => timeout_at(overdue, replies.next()).await.ok().flatten(),
        };
        let Some((server, results)) = next else { break };
        let results = results.unwrap_or_else(|error| vec![Err(error); batch.len()]);
        for (tally, result) in tallies.iter_mut().zip(results) {
            tally.record(server, result);
        }
    }
    let finish = |(hold, tally): (&Renew, Tally)| {
        let outcome = tally.outcome(quorum).ok_or_else(|| BackendError {
            kind: BackendErrorKind::Unavailable,
            ..no_majority(&quorum.members, &tally.votes)
        })?;
        if matches!(outcome, Ownership::Held { .. }) {
            repair::after_renewal(quorum, hold, timeout.overdue_after);
        }
        Ok(outcome)
    };
    batch.iter().zip(tallies).map(finish).collect()
}

pub(super) async fn raise_token(
    quorum: &Arc<QuorumState>,
    request: RaiseToken<'_>,
    timeout: Duration,
) -> Result<Reply<Ownership>> {
    let RaiseToken { keys, owner, above } = request;
    let mut replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = keys.clone();
        async move { backend.raise_token(RaiseToken { keys: &keys, owner, above }, timeout).await }
    });
    let mut tally = Tally::default();
    while tally.votes.yes.len() < quorum.majority
        && let Some((server, result)) = replies.next().await
    {
        tally.record(server, result.map(|reply| reply.body));
    }
    let mut outcome = tally.outcome(quorum).ok_or_else(|| no_majority(&quorum.members, &tally.votes))?;
    if let Ownership::Held { token, .. } = &mut outcome {
        *token = voting::agree_on_token(quorum, &tally.votes, keys, owner, timeout).await?;
    }
    Ok(Reply::new(ServerTime::default(), outcome))
}

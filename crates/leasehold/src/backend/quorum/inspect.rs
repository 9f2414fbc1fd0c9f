//! Combines the servers' views of a lock.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use super::error::no_majority;
use super::fan_out::{Replies, fan_out};
use super::state::QuorumState;
use super::votes::{Votes, nth_longest};
use crate::backend::api::{Describe, Key, Result};
use crate::base::Keys;
use crate::types::{Contents, Inspection, Remaining, Seen, SeenForeign, SeenHold};

/// Fails unless a majority accepts writes.
pub(super) async fn probe(quorum: &Arc<QuorumState>, keys: &Keys, timeout: Duration) -> Result<()> {
    let mut replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = keys.clone();
        async move { backend.probe(&keys, timeout).await }
    });
    let mut accepted = 0;
    let mut failures = Votes::default();
    while accepted < quorum.majority {
        match replies.next().await {
            Some((_, Ok(()))) => accepted += 1,
            Some((server, Err(error))) => failures.record_error(server, error),
            None => return Err(no_majority(&quorum.members, &failures).without_effect()),
        }
    }
    Ok(())
}

/// Reports the holder that has a majority, if there is one, and the length of the longest queue.
pub(super) async fn inspect(quorum: &Arc<QuorumState>, keys: &Keys, timeout: Duration) -> Result<Seen> {
    let replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = keys.clone();
        async move { backend.inspect(&keys, timeout).await }
    });
    let (views, failures) = collect(quorum, replies).await?;
    combine(quorum, &views, &failures)
}

/// Returns the age of the oldest vote of the holder that has a majority, if there is one. Unlike [`inspect`], it waits
/// only for the replies that decide that.
pub(super) async fn age_of_majority_hold(
    quorum: &Arc<QuorumState>,
    keys: &Keys,
    timeout: Duration,
) -> Result<Option<Duration>> {
    let mut replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = keys.clone();
        async move { backend.inspect(&keys, timeout).await }
    });
    let mut unknown = quorum.members.len();
    let mut ages: HashMap<String, Vec<Duration>> = HashMap::new();
    let mut failures = Votes::default();
    while let Some((server, result)) = replies.next().await {
        let vote = match result {
            Ok(Seen::Free { .. }) => None,
            Ok(Seen::Held(hold) | Seen::Resting(hold)) => Some((hold.holder.held_for(), hold.holder.owner)),
            // All foreign values count as one holder, of unknown age.
            Ok(Seen::Foreign(_)) => Some((None, String::new())),
            Err(error) => {
                failures.record_error(server, error);
                continue;
            }
        };
        if let Some((age, owner)) = vote {
            ages.entry(owner).or_default().push(age.unwrap_or(Duration::MAX));
        }
        unknown -= 1;
        let most_votes = ages.values().max_by_key(|ages| ages.len()).map_or(&[][..], Vec::as_slice);
        if most_votes.len() >= quorum.majority {
            return Ok(most_votes.iter().copied().max());
        } else if most_votes.len() + unknown < quorum.majority {
            return Ok(None);
        }
    }
    Err(no_majority(&quorum.members, &failures).without_effect())
}

/// Like [`inspect`], with the waiters of the longest queue. Another kind of primitive is reported if it
/// leaves no majority for a lock.
pub(super) async fn describe(
    quorum: &Arc<QuorumState>,
    request: Describe<'_>,
    timeout: Duration,
) -> Result<Inspection> {
    let Describe { key: Key::Lock(keys), max_waiters } = request else { return Ok(Inspection::free()) };
    let replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = keys.clone();
        async move { backend.describe(Describe { key: Key::Lock(&keys), max_waiters }, timeout).await }
    });
    let (views, failures) = collect(quorum, replies).await?;
    let other_kinds: Vec<_> = views.iter().filter(|view| view.as_lock().is_none()).collect();
    if let Some(&view) = other_kinds.first()
        && quorum.blocks_majority(other_kinds.len())
    {
        return Ok(view.clone());
    }
    let seen = combine(quorum, &views.iter().filter_map(Inspection::as_lock).collect::<Vec<_>>(), &failures)?;
    let remaining = match &seen {
        Seen::Free { .. } => Remaining::Undecided,
        Seen::Held(hold) | Seen::Resting(hold) => hold.remaining,
        Seen::Foreign(value) => value.remaining,
    };
    let longest = views.into_iter().max_by_key(Inspection::queue_len).unwrap_or_else(Inspection::free);
    Ok(Inspection { contents: Contents::Lock(seen), remaining, ..longest })
}

/// Waits for all replies, and returns them in the order of their servers, and the errors. Fails without a majority.
async fn collect<T: Send>(quorum: &QuorumState, mut replies: Replies<T>) -> Result<(Vec<T>, Votes)> {
    let mut views = BTreeMap::new();
    let mut failures = Votes::default();
    while let Some((server, result)) = replies.next().await {
        match result {
            Ok(seen) => drop(views.insert(server, seen)),
            Err(error) => failures.record_error(server, error),
        }
    }
    if views.len() < quorum.majority {
        return Err(no_majority(&quorum.members, &failures).without_effect());
    }
    Ok((views.into_values().collect(), failures))
}

/// Fails if the servers that did not answer could complete a holder's majority.
fn combine(quorum: &QuorumState, views: &[Seen], failures: &Votes) -> Result<Seen> {
    let mut waiters = 0;
    let mut by_owner = HashMap::new();
    for seen in views {
        let (owner, remaining, queued) = match seen {
            Seen::Free { waiters } => (None, Remaining::Undecided, *waiters),
            Seen::Held(hold) | Seen::Resting(hold) => {
                (Some(hold.holder.owner()), hold.remaining, hold.waiters)
            }
            // All foreign values count as one holder.
            Seen::Foreign(value) => (Some(""), value.remaining, value.waiters),
        };
        waiters = waiters.max(queued);
        let lease = if let Remaining::For(lease) = remaining { lease } else { Duration::ZERO };
        by_owner.entry(owner).or_insert((seen, Vec::new())).1.push(lease);
    }
    let holders = by_owner.iter().filter(|(owner, _)| owner.is_some());
    let votes = holders.map(|(_, (_, leases))| leases.len()).max().unwrap_or(0);
    if votes < quorum.majority && votes + failures.dissent.len() >= quorum.majority {
        let mut error = no_majority(&quorum.members, failures).without_effect();
        error.message = format!(
            "the state is unknown, because only {votes} of the replies show the holder: {}",
            error.message
        );
        return Err(error);
    }
    let winner = by_owner.into_values().find(|(_, leases)| leases.len() >= quorum.majority);
    let Some((seen, leases)) = winner else { return Ok(Seen::Free { waiters }) };
    let remaining = Remaining::For(nth_longest(leases, quorum.majority));
    Ok(match seen.clone() {
        Seen::Free { .. } => Seen::Free { waiters },
        Seen::Held(hold) => Seen::Held(SeenHold { remaining, waiters, ..hold }),
        Seen::Resting(hold) => Seen::Resting(SeenHold { remaining, waiters, ..hold }),
        Seen::Foreign(value) => Seen::Foreign(SeenForeign { remaining, waiters, ..value }),
    })
}

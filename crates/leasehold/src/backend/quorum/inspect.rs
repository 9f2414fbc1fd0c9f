//! Combines the servers' views of a lock.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use super::error::no_majority;
use super::fan_out::fan_out;
use super::state::QuorumState;
use super::votes::{Votes, nth_longest};
use crate::backend::api::{BackendError, Holder, LockSnapshot, Remaining};
use crate::base::key::Keys;

/// Reports the holder that has a majority, if there is one, and the length of the longest queue.
pub(super) async fn inspect(
    quorum: &Arc<QuorumState>,
    keys: &Keys,
    timeout: Duration,
) -> Result<LockSnapshot, BackendError> {
    let mut replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = keys.clone();
        async move { backend.inspect(&keys, timeout).await }
    });
    let (mut snapshots, mut failures) = (BTreeMap::new(), Votes::default());
    while let Some((server, result)) = replies.next().await {
        match result {
            Ok(snapshot) => drop(snapshots.insert(server, snapshot)),
            Err(error) => failures.record_error(server, error),
        }
    }
    let Some(first) = snapshots.values().next().filter(|_| snapshots.len() >= quorum.majority) else {
        return Err(no_majority(&quorum.members, &failures).without_effect());
    };
    let waiters = snapshots.values().map(|snapshot| snapshot.waiters).max().unwrap_or(0);
    let mut by_owner: HashMap<&str, Vec<&LockSnapshot>> = HashMap::new();
    for snapshot in snapshots.values() {
        match &snapshot.holder {
            Some(Holder::Leasehold { owner, .. }) => by_owner.entry(owner).or_default().push(snapshot),
            // All foreign values count as one holder.
            Some(_) => by_owner.entry("").or_default().push(snapshot),
            None => {}
        }
    }
    let Some(held) = by_owner.into_values().find(|held| held.len() >= quorum.majority) else {
        return Ok(LockSnapshot {
            at: first.at,
            holder: None,
            remaining: Remaining::For(Duration::ZERO),
            waiters,
        });
    };
    let leases = held.iter().filter_map(|snapshot| match snapshot.remaining {
        Remaining::For(lease) => Some(lease),
        _ => None,
    });
    let remaining = Remaining::For(nth_longest(leases.collect(), quorum.majority));
    Ok(LockSnapshot { remaining, waiters, ..held[0].clone() })
}

//! Checks whether the servers reply, can push and accept writes, and counts the holds at risk.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use tokio::time::timeout;

use crate::backend::api::{Backend, BackendError, Delivery};
use crate::base::Keys;
use crate::engine::context::{Context, ensure_runtime};
use crate::types::{Error, Health};

/// The most names that are tried to find one on each shard.
const MAX_PROBE_NAMES: usize = 1_000;

/// The most round trips that opening a connection takes, TLS included.
const HANDSHAKE_ROUND_TRIPS: u32 = 8;

/// Probes every shard that can store a name with this prefix. In an outage, it takes about one command timeout.
pub(crate) async fn health(context: &Context, prefix: &str) -> Health {
    let mut replicas = None;
    let (reachable, push, error) = match read_shards(context, prefix).await {
        Ok((names, push)) => {
            // A probe fails if the shard could not give a hold now: it refuses writes, is full, or lacks the required
            // replicas. It stores nothing.
            let probes =
                names.iter().map(|keys| context.backend.probe(keys, context.settings.command_timeout));
            let error = try_join_all(probes).await.err().map(Error::from);
            replicas = lowest_count(&*context.backend, &names);
            (true, push, error)
        }
        Err(error) => (false, false, Some(error)),
    };
    let records = context.table().held_records();
    let now = context.now();
    Health {
        reachable,
        push,
        replicas,
        error,
        holds: records.len(),
        holds_at_risk: records.iter().filter(|record| record.state(now).is_at_risk()).count(),
    }
}

/// Returns the fewest replicas that the client waits for on any shard, or `None` if no shard is known to have replicas.
fn lowest_count(backend: &dyn Backend, names: &[Keys]) -> Option<u32> {
    let counts: Vec<_> = names.iter().map(|keys| backend.status(keys).replicas).collect();
    let is_replicated = counts.iter().any(Option::is_some);
    counts.into_iter().map(|count| count.unwrap_or(0)).min().filter(|_| is_replicated)
}

/// Reads an unused lock on each shard. Returns the names of those locks, and whether all shards deliver push messages.
async fn read_shards(context: &Context, prefix: &str) -> Result<(Vec<Keys>, bool), Error> {
    context.ensure_not_forked()?;
    let is_from_work = context.current_work().is_some();
    if !context.table().lifecycle.admits(is_from_work) {
        return Err(BackendError::closed().into());
    }
    ensure_runtime()?;
    let backend = &*context.backend;
    let limit = context.settings.command_timeout;
    let name = |number: usize| Keys::new(prefix, &format!("leasehold:health:{number}"));
    let first = name(0).map_err(|error| Error::invalid(error.to_string()))?;
    // A name determines its shard, so numbered names are tried until each shard has one.
    let find_names =
        || backend.one_per_shard(&mut (0..MAX_PROBE_NAMES).filter_map(|number| name(number).ok()));
    let probes = async {
        // A client that connects on first use knows its shards and their distance only afterwards.
        if longest_round_trip(backend, &find_names()).is_zero()
            && let Err(error) = connect(backend, &first, limit, Duration::ZERO).await
        {
            if backend.hash_slot(&first).is_none() {
                return Err(error);
            }
            // The cluster has sent its slot map, so it may only be distant. The first shard that replies shows how far.
            let names = find_names();
            let attempts = names.iter().map(|keys| connect(backend, keys, limit, limit / 2));
            attempts.collect::<FuturesUnordered<_>>().next().await.transpose()?;
        }
        let names = find_names();
        let round_trip = longest_round_trip(backend, &names);
        try_join_all(names.iter().map(|keys| connect(backend, keys, limit, round_trip))).await?;

        // Slightly longer than the calls' own timeout, because their errors name the cause.
        let overall = limit + limit / 10 + longest_round_trip(backend, &names) * 4;
        let reads = try_join_all(names.iter().map(|keys| read(backend, keys, limit)));
        let pushes =
            timeout(overall, reads).await.map_err(|_| BackendError::timed_out(backend.address()))??;
        Ok((names, pushes.into_iter().all(|pushes| pushes)))
    };
    // These requests write nothing, so `without_effect` clears the error's `may_have_run`.
    Ok(probes.await.map_err(BackendError::without_effect)?)
}

/// Returns the round trip to the most distant of these shards, or zero if none has replied yet.
fn longest_round_trip(backend: &dyn Backend, names: &[Keys]) -> Duration {
    names.iter().map(|keys| backend.status(keys).round_trip).max().unwrap_or_default()
}

/// Waits for a connection to the shard of `keys`. A cluster's client connects to a shard on first use, so a shard that
/// has never replied also gets the time for a handshake with this `round_trip`.
async fn connect(
    backend: &dyn Backend,
    keys: &Keys,
    limit: Duration,
    round_trip: Duration,
) -> Result<(), BackendError> {
    let is_new = backend.status(keys).round_trip.is_zero();
    let limit = if is_new { limit + round_trip * HANDSHAKE_ROUND_TRIPS } else { limit };
    // `None` means that the client is connected.
    let Some(connected) = backend.ready(keys, limit) else { return Ok(()) };
    connected.await
}

/// Reads an unused lock, and subscribes as one of its waiters would. Returns `true` if the shard delivers push
/// messages.
async fn read(backend: &dyn Backend, keys: &Keys, limit: Duration) -> Result<bool, BackendError> {
    let subscribe = async {
        // `None` means that the client is already subscribed or has to poll. `delivery` below tells which.
        let Some(subscribe) = backend.subscribe(keys, limit) else { return true };
        // A subscription that fails or is slow means only that the shard does not push. The read decides whether it is
        // reachable. Half of the limit keeps a slow subscription from using up the overall timeout of `read_shards`.
        matches!(timeout(limit / 2, subscribe).await, Ok(Ok(())))
    };
    let (seen, subscribed) = tokio::join!(backend.inspect(keys, limit), subscribe);
    seen.map(|_| subscribed && backend.status(keys).delivery == Delivery::Push)
}

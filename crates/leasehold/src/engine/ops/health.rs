//! Checks whether the servers reply, can push and accept writes, and counts the holds at risk.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::timeout;

use crate::backend::api::{Backend, BackendError, Delivery};
use crate::base::Keys;
use crate::engine::context::{Context, ensure_runtime};
use crate::types::{Error, Health};

/// The most names that are tried to find one on each shard.
const MAX_PROBE_NAMES: usize = 1_000;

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

/// Probes only the shard that stores `keys`.
pub(crate) async fn probe(context: &Context, keys: &Keys) -> Result<(), Error> {
    Ok(context.backend.probe(keys, context.settings.command_timeout).await?)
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
    if !context.table().lifecycle.admits(context.spawned.has_current_task()) {
        return Err(BackendError::closed().into());
    }
    ensure_runtime()?;
    let backend = &*context.backend;
    let limit = context.settings.command_timeout;
    let name = |number: usize| Keys::new(prefix, &format!("leasehold:health:{number}"));
    let first = name(0).map_err(|error| Error::invalid(error.to_string()))?;
    let probes = async {
        // A client that connects on first use knows its shards only afterwards. `None` means that it is connected.
        if let Some(connected) = backend.ready(&first, limit) {
            connected.await?;
        }
        // A name determines its shard, so numbered names are tried until each shard has one.
        let names = backend.one_per_shard(&mut (0..MAX_PROBE_NAMES).filter_map(|number| name(number).ok()));
        let pushes = try_join_all(names.iter().map(|keys| read(backend, keys, limit))).await?;
        Ok((names, pushes.into_iter().all(|pushes| pushes)))
    };
    // Slightly longer than the calls' own timeout, because their errors name the cause.
    let overall = limit + limit / 10 + backend.status(&first).round_trip * 4;
    let timed_out = |_| Err(BackendError::timed_out(backend.address()));
    // These requests write nothing, so `without_effect` clears the error's `may_have_run`.
    Ok(timeout(overall, probes).await.unwrap_or_else(timed_out).map_err(BackendError::without_effect)?)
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

//! Checks whether the servers reply and can push, and counts the holds at risk.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::timeout;

use crate::backend::api::{Backend, BackendError, Delivery};
use crate::base::Keys;
use crate::engine::context::Context;
use crate::types::{Error, Health};

/// The most names that are tried to find one on each shard.
const MAX_PROBE_NAMES: usize = 1_000;

/// Probes every shard that can store a name with this prefix. Takes about one command timeout at most.
pub(crate) async fn health(context: &Context, prefix: &str) -> Health {
    let probed = probe_shards(context, prefix).await;
    let (records, now) = (context.table().held_records(), context.now());
    Health {
        push: matches!(probed, Ok(true)),
        error: probed.err(),
        holds: records.len(),
        holds_at_risk: records.iter().filter(|record| record.state(now).is_at_risk()).count(),
    }
}

/// Returns whether all shards push.
async fn probe_shards(context: &Context, prefix: &str) -> Result<bool, Error> {
    if context.table().closing {
        return Err(BackendError::closed().into());
    }
    let (backend, limit) = (&*context.backend, context.settings.command_timeout);
    let name = |number: usize| Keys::new(prefix, &format!("leasehold:health:{number}"));
    let first = name(0).map_err(|error| Error::invalid(error.to_string()))?;
    let probes = async {
        // A lazy client knows its shards only once it has connected.
        if let Some(connected) = backend.ready(&first, limit) {
            connected.await?;
        }
        let names = backend.one_per_shard(&mut (0..MAX_PROBE_NAMES).filter_map(|number| name(number).ok()));
        try_join_all(names.iter().map(|keys| probe(backend, keys, limit))).await
    };
    // Slightly longer than the calls' own timeout, because their errors name the cause.
    let overall = limit + limit / 10 + backend.status(&first).round_trip * 4;
    let timed_out = |_| Err(BackendError::timed_out(backend.address()));
    let pushes = timeout(overall, probes).await.unwrap_or_else(timed_out);
    Ok(pushes.map_err(BackendError::without_effect)?.into_iter().all(|pushes| pushes))
}

/// Reads an unused lock and subscribes like one of its waiters. Returns whether the shard pushes.
async fn probe(backend: &dyn Backend, keys: &Keys, limit: Duration) -> Result<bool, BackendError> {
    let subscribe = async {
        let Some(subscribe) = backend.subscribe(keys, limit) else { return true };
        matches!(timeout(limit / 2, subscribe).await, Ok(Ok(())))
    };
    let (seen, subscribed) = tokio::join!(backend.inspect(keys, limit), subscribe);
    seen.map(|_| subscribed && backend.status(keys).delivery == Delivery::Push)
}

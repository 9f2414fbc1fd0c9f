//! Maintains the shard subscriptions on the push connection to a cluster node.

use std::collections::HashSet;
use std::time::Duration;

use fred::error::{Error, ErrorKind};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::state::NodeState;
use crate::backend::api::{Locks, Push, PushHandler};
use crate::backend::redis::codec::cluster::array;
use crate::backend::redis::conn::Client;

/// How often the client checks that its subscriptions still exist. The server ends one when its slot moves, and
/// fred discards the message that says so.
const VERIFY_INTERVAL: Duration = Duration::from_secs(1);

/// The most channels in one `PUBSUB SHARDNUMSUB`.
const VERIFY_BATCH: usize = 1_024;

/// Serves the requests for subscriptions. Returns the error that makes the connection unusable, or `None` if the
/// server hides subscribers from its scripts.
pub(super) async fn maintain(state: &NodeState, client: &Client, handler: &PushHandler) -> Option<Error> {
    let mut last_sweep = Instant::now();
    loop {
        let tags = state.channels.take_requests()?;
        if let Err(error) = subscribe(state, client, handler, tags).await {
            return Some(error);
        }
        let _ = timeout(state.config.push_ping_interval, state.channels.requested.notified()).await;
        if last_sweep.elapsed() >= state.config.push_ping_interval {
            last_sweep = Instant::now();
            if let Err(error) = unsubscribe_idle(state, client).await {
                return Some(error);
            }
        }
    }
}

async fn subscribe(
    state: &NodeState,
    client: &Client,
    handler: &PushHandler,
    tags: Vec<String>,
) -> Result<(), Error> {
    // One channel per command, because fred takes each further confirmation for the next command's reply.
    let requests = join_all(tags.iter().map(|tag| client.subscribe_shard(state.encoder.shard_channel(tag))));
    let results =
        timeout(state.command_timeout(), requests).await.map_err(|_| Error::new(ErrorKind::Timeout, ""))?;
    let mut missed = HashSet::new();
    for (tag, result) in tags.into_iter().zip(results) {
        let succeeded = match result {
            Ok(()) => true,
            // The slot has moved. The next request for the lock finds its new node.
            Err(error) if state.errors.command(&error).redirect.is_some() => false,
            Err(error) => return Err(error),
        };
        if state.channels.settle(&tag, succeeded) {
            missed.insert(tag);
        }
    }
    state.channels.settled.notify_waiters();
    report_missed(handler, missed);
    Ok(())
}

async fn unsubscribe_idle(state: &NodeState, client: &Client) -> Result<(), Error> {
    let idle = state.channels.take_idle(state.config.push_idle_timeout);
    if idle.is_empty() {
        return Ok(());
    }
    let requests =
        join_all(idle.iter().map(|tag| client.unsubscribe_shard(state.encoder.shard_channel(tag))));
    let _ = timeout(state.command_timeout(), requests).await;
    // fred expects no reply to `SUNSUBSCRIBE`, so an error arrives as the reply to this ping.
    client.send("PING", Vec::new(), Some(state.command_timeout())).await.map(drop)
}

/// Makes waiters recheck when the server has dropped their subscription. Never returns.
pub(super) async fn verify<T>(state: &NodeState, handler: &PushHandler) -> T {
    loop {
        sleep(VERIFY_INTERVAL).await;
        let checked = Instant::now();
        let mut lost = HashSet::new();
        for tags in state.channels.subscribed().chunks(VERIFY_BATCH) {
            let channels = tags.iter().map(|tag| state.encoder.shard_channel(tag).into());
            let arguments = std::iter::once("SHARDNUMSUB".into()).chain(channels).collect();
            let counts = state.command("PUBSUB", arguments).await.ok().and_then(array).unwrap_or_default();
            for (tag, [_, count]) in tags.iter().zip(counts.as_chunks().0) {
                if count.as_u64() == Some(0) {
                    state.channels.note_lost(tag, checked);
                    lost.insert(tag.clone());
                }
            }
        }
        report_missed(handler, lost);
    }
}

fn report_missed(handler: &PushHandler, tags: HashSet<String>) {
    if !tags.is_empty() {
        handler.notify(Push::MissedFor(Locks::new(move |keys| tags.contains(keys.hash_tag()))));
    }
}

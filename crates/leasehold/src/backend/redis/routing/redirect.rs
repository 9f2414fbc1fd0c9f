//! Sends a call to the primary of its lock, and follows redirections.
//!
//! A redirected call has not run, so sending it again keeps the backend's contract.
//!
//! A redirected acquisition can run after its owner's release. The release leaves a tombstone whenever a request is
//! outstanding, so the router needs no ordering of its own.

use std::sync::Arc;
use std::time::Duration;

use super::cluster;
use super::map::{Routes, Shard};
use crate::backend::api::{BackendError, BackendErrorKind, Redirect, Result};
use crate::backend::redis::codec::cluster::slot_of_key;
use crate::backend::redis::conn::Address;
use crate::backend::redis::node::acknowledge::Lookup;
use crate::backend::redis::node::backend::RedisNode;
use crate::base::Moment;

/// The first delay before a call is repeated during a migration. It doubles up to [`MAX_DELAY`].
const FIRST_DELAY: Duration = Duration::from_millis(5);
const MAX_DELAY: Duration = Duration::from_millis(200);

/// What a call does while its slot is being migrated key by key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Migration {
    /// It needs several keys, which may be on two nodes, so it waits until the migration has ended.
    Wait,
    /// It needs only one key, and follows it.
    Follow,
    /// It returns the redirection, so that the caller can split it.
    Report,
}

/// How long a call may wait for its primary to be known, and follow redirections.
#[derive(Clone, Copy)]
pub(super) enum Limit {
    /// Each of the two may take this long.
    PerStep(Duration),
    Deadline(Moment),
}

impl From<Duration> for Limit {
    fn from(limit: Duration) -> Self {
        Self::PerStep(limit)
    }
}

/// Runs `call` on the node that stores `key`.
pub(super) async fn route<T, F: Future<Output = Result<T>>>(
    routes: &Arc<Routes>,
    key: &[u8],
    limit: impl Into<Limit>,
    migration: Migration,
    call: impl Fn(Arc<RedisNode>, Lookup) -> F,
) -> Result<T> {
    let limit = limit.into();
    let mut lookup = Lookup::Normal;
    let mut target = None;
    let mut first_redirect = None;
    let mut delay = FIRST_DELAY;
    let mut attempt = 0;
    loop {
        let shard = match (target.take(), limit) {
            (Some(target), _) => target,
            (None, Limit::PerStep(limit)) => routes.owner(key, limit).await?,
            (None, Limit::Deadline(at)) => routes.owner(key, at.since(routes.connector.now())).await?,
        };
        let error = match call(routes.node(&shard)?, lookup).await {
            Ok(reply) => return Ok(reply),
            Err(error) => classify(routes, &shard, error),
        };
        let follows = routes.follows_redirections();
        let mut is_redirect_to_itself = false;
        lookup = match error.redirect.as_deref() {
            Some(Redirect::Replaced) => Lookup::Normal,
            Some(Redirect::Moved(address)) if follows => {
                // A migration's target redirects only because it has an older or newer view than the source.
                let address = resolve(routes, &shard, address).filter(|_| lookup != Lookup::Target);
                // The address now belongs to a new primary, but the open connections still lead to the old one.
                is_redirect_to_itself = address.as_ref() == Some(&shard.address);
                if is_redirect_to_itself && let Some(node) = shard.opened() {
                    node.note_demotion();
                }
                cluster::note_moved(routes, slot_of_key(key), address.as_ref());
                Lookup::Normal
            }
            Some(redirect @ (Redirect::Ask(_) | Redirect::TryAgain))
                if follows && migration != Migration::Report =>
            {
                if let (Migration::Follow, Redirect::Ask(address)) = (migration, redirect) {
                    // Never stored in the map: the target reports a hold as absent while its key is on the source.
                    target = resolve(routes, &shard, address).map(|address| routes.shard(&address));
                }
                if target.is_some() { Lookup::Target } else { Lookup::Source }
            }
            _ => return Err(error),
        };
        let now = routes.connector.now();
        let remaining = match limit {
            Limit::PerStep(limit) => (*first_redirect.get_or_insert(now) + limit).since(now),
            // The last attempt needs some time too.
            Limit::Deadline(at) => at.since(now + delay),
        };
        if remaining.is_zero() {
            let message = if is_redirect_to_itself {
                format!(
                    "{} redirects to its own address; check that this address leads to the primary",
                    shard.address
                )
            } else {
                format!(
                    "the cluster is still moving slot {}; try again later, or finish its migration",
                    slot_of_key(key)
                )
            };
            return Err(BackendError::not_applied(BackendErrorKind::Refusing, message));
        }
        // The first redirections need no delay.
        attempt += 1;
        if attempt > if migration == Migration::Wait { 1 } else { 3 } {
            Box::pin(tokio::time::sleep(delay.min(remaining))).await;
            delay = (delay * 2).min(MAX_DELAY);
        }
    }
}

/// Reports an outage to the task that maintains the map, and turns the closing of a replaced node into an outage.
pub(super) fn classify(routes: &Routes, shard: &Shard, error: BackendError) -> BackendError {
    if error.kind == BackendErrorKind::Closed && !routes.closed.is_cancelled() {
        return BackendError {
            kind: BackendErrorKind::Unavailable,
            message: format!("{} is no longer the primary; try again", shard.address),
            redirect: (!error.may_have_run).then(|| Box::new(Redirect::Replaced)),
            ..error
        };
    } else if error.is_temporary() && error.redirect.is_none() {
        routes.connector.trouble.notify_one();
    }
    routes.name_announcer(shard, error)
}

/// Returns the address in a redirection that `from` sent, or `None` if it names no known host.
fn resolve(routes: &Routes, from: &Shard, address: &str) -> Option<Address> {
    let address = Address::parse(address)?;
    match &*address.host {
        "" => Some(Address::new(&from.address.host, address.port)),
        "?" => {
            let cluster = routes.cluster.lock();
            let mut same_port = cluster.members.iter().filter(|member| member.port == address.port);
            same_port.next().filter(|_| same_port.next().is_none()).cloned()
        }
        _ => Some(address),
    }
}

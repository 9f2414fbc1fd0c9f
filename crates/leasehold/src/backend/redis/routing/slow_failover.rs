//! Warns once if the failure of a primary or a replica stops renewals for longer than a hold can wait.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;
use tracing::warn;

use super::detection::UsedLease;
use super::map::Routes;
use crate::backend::api::BackendError;
use crate::backend::redis::codec::cluster::field;
use crate::backend::redis::conn::connection::to_bytes;
use crate::types::failover::{Detector, LOST_REPLICA_PAUSE};
use crate::types::{AckPolicy, Topology, limits};

/// The delay before a cluster's setting is requested again.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Warns if a renewed lease may not outlast the wait for a lost replica. `replicas` returns the count of a primary.
pub(super) fn warn_of_short_lease(routes: &Routes, replicas: impl FnOnce() -> Option<u32>) {
    let config = &routes.connector.config;
    let needed = config.held_by.lease(LOST_REPLICA_PAUSE);
    if config.ack == AckPolicy::Counted
        && let Some(UsedLease { keys, lease }) = routes.detection.shortest_lease()
        && lease < needed
        && replicas().is_some_and(|count| count > 0)
        && !routes.detection.has_warned_of_short_lease.swap(true, Ordering::Relaxed)
    {
        let advice = config.held_by.advice(needed);
        warn!(
            lock = keys.name(),
            ?lease,
            "this lease is so short that the failure of a replica can end its holds; use {advice}",
        );
    }
}

/// Completes after the warning, and may never complete.
pub(super) async fn warn_if_slow(routes: &Routes) {
    let config = &routes.connector.config;
    let detector = detector(routes);
    let setting = detector.setting();
    if detector == Detector::Cluster {
        routes.detection.first_lease().await;
        let Some(timeout) = read_from_cluster(routes, setting).await else { return };
        routes.detection.note_time(timeout);
    }
    let held_by = config.held_by;
    let conflict = routes.detection.conflict(held_by, |timeout| outage(routes, timeout));
    let Some((UsedLease { keys, lease }, timeout)) = conflict.await else { return };
    let advice = held_by.advice(held_by.lease(outage(routes, timeout)));
    warn!(
        lock = keys.name(),
        ?lease,
        "a failover takes too long for this lease, so a crash of the primary can end its holds: {setting} is {}; \
         lower it, or use {advice}",
        timeout.as_millis(),
    );
}

/// Returns `true` if the deployment has reported a timeout with which the default lease need not grow.
pub(super) fn is_known_to_be_fast(routes: &Routes) -> bool {
    let held_by = routes.connector.config.held_by;
    routes.detection.timeout().is_some_and(|timeout| held_by.lease(outage(routes, timeout)) <= limits::LEASE)
}

fn detector(routes: &Routes) -> Detector {
    if routes.connector.config.topology == Topology::Sentinel {
        Detector::Sentinel
    } else {
        Detector::Cluster
    }
}

/// Returns how long a crash of a primary stops this client's renewals, given the detector's `timeout`.
fn outage(routes: &Routes, timeout: Duration) -> Duration {
    let detector = detector(routes);
    let is_strict = routes.connector.config.ack.fixed().is_some_and(|ack| ack.replicas > 0);
    detector.outage(timeout, is_strict.then(|| detector.rejoin(None)))
}

/// Only the default user asks. The documented ACL rule denies `CONFIG`, and each denial would enter the ACL log.
async fn read_from_cluster(routes: &Routes, setting: &str) -> Option<Duration> {
    loop {
        let primaries = routes.map.borrow().primaries();
        if let Some(node) = primaries.iter().filter_map(|shard| shard.opened()).find(|node| node.is_usable())
        {
            if !node.is_cluster()
                || routes.endpoint.config().ok()?.username.is_some_and(|user| user != "default")
            {
                return None;
            }
            let reply = node.command("CONFIG", to_bytes(&["GET", setting])).await;
            if !reply.as_ref().is_err_and(BackendError::is_temporary) {
                return field(reply.ok()?, setting)?.parse().ok().map(Duration::from_millis);
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

//! Keeps the slot map of a cluster current.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, info};

use super::map::{Map, Routes, Shard};
use crate::backend::api::{BackendError, BackendErrorKind, Locks, Push, Result};
use crate::backend::redis::codec::ErrorDecoder;
use crate::backend::redis::codec::cluster::{SLOTS, SlotRange, slot, slot_ranges};
use crate::backend::redis::conn::connection::to_bytes;
use crate::backend::redis::conn::{Address, Connection};

/// The time between reloads while nothing fails.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);

/// The time between reloads while a primary is failing, and may be about to be replaced.
const FAILING_INTERVAL: Duration = Duration::from_millis(250);

/// The shortest time between reloads.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// While an open connection replies, a reload connects to another member at most this often. The interval grows by
/// this much with each such connection, up to [`MAX_INTERVAL_STEPS`] times.
const CONNECT_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL_STEPS: u32 = 4;

/// How long a node may take to reply before the next one is asked too, for each request in flight.
const HEAD_START: Duration = Duration::from_millis(200);

/// What the reloads during one disturbance share.
#[derive(Default)]
struct Search {
    /// The last connection that was opened for a reload and has replied.
    spare: Option<(Address, Connection, ErrorDecoder)>,
    /// The number of reloads that were allowed to connect to another member.
    connects: u32,
}

/// Returns `true` if the map has slots, or the only known server has turned out to be a cluster node.
pub(super) fn is_cluster(routes: &Routes) -> bool {
    match &*routes.map.borrow() {
        Map::Single(seed) => seed.opened().is_some_and(|node| node.is_cluster()),
        Map::Slots(_) => true,
        Map::Unknown(_) => routes.endpoint.route.service.is_none(),
    }
}

/// Reloads the map at intervals and after any sign of a change. For other servers, only waits for such a sign.
pub(super) async fn maintain(routes: &Routes) {
    let mut redial = routes.connector.redial();
    let search = Mutex::<Search>::default();
    loop {
        let trouble = routes.connector.trouble.notified();
        let is_failing = routes.shards.lock().values().any(|shard| shard.is_failing());
        let is_routine = if !is_cluster(routes) {
            trouble.await;
            false
        } else if is_failing || redial.failures() > 0 {
            let _ = timeout(FAILING_INTERVAL, trouble).await;
            false
        } else {
            search.lock().spare = None;
            timeout(IDLE_INTERVAL, trouble).await.is_err()
        };
        if is_routine {
            search.lock().connects = 0;
        }
        if is_cluster(routes) {
            let started = Instant::now();
            if let Err(error) = reload_in(&search, routes, is_routine).await {
                sleep(redial.failed(&error, started)).await;
            } else {
                redial = routes.connector.redial();
            }
            sleep(MIN_INTERVAL).await;
        }
    }
}

/// Reads the slot map from the first node that replies, and notifies the engine of the slots that have moved.
///
/// Also succeeds if the only known server turns out to be a proxy.
pub(super) async fn reload(routes: &Routes, is_routine: bool) -> Result<()> {
    reload_in(&Mutex::default(), routes, is_routine).await
}

async fn reload_in(search: &Mutex<Search>, routes: &Routes, is_routine: bool) -> Result<()> {
    let result = read(search, routes, is_routine).await.map(|(from, ranges)| install(routes, &from, &ranges));
    if let Err(error) = &result {
        if !is_cluster(routes) {
            return Ok(());
        }
        debug!(%error, "cannot read the cluster's slot map");
        routes.note_failure(error);
    }
    let moved: BTreeSet<usize> = std::mem::take(&mut routes.cluster.lock().moved).into_iter().collect();
    if !moved.is_empty() {
        routes.connector.pushes.notify(Push::Moved(Locks::new(move |keys| moved.contains(&slot(keys)))));
    }
    result.map_err(BackendError::without_effect)
}

/// Records the new owner of one slot, from a `MOVED` reply. Other slots have probably moved too.
pub(super) fn note_moved(routes: &Routes, slot: usize, address: Option<&Address>) {
    let owner = address.map(|address| routes.shard(address));
    routes.map.update(|map| {
        if let Map::Single(seed) = map {
            // A server that hides `INFO` is recognised only now.
            seed.opened().inspect(|node| node.mark_cluster());
            *map = Map::Slots(vec![Some(seed.clone()); SLOTS]);
        }
        if let (Map::Slots(owners), Some(owner)) = (map, owner) {
            owners[slot] = Some(owner);
        }
    });
    routes.cluster.lock().moved.push(slot);
    routes.connector.trouble.notify_one();
}

async fn read(
    search: &Mutex<Search>,
    routes: &Routes,
    is_routine: bool,
) -> Result<(Address, Vec<SlotRange>)> {
    let mut candidates = candidates(&mut search.lock(), routes, is_routine).into_iter();
    let mut requests = FuturesUnordered::new();
    let mut failure = None::<BackendError>;
    loop {
        requests
            .extend(candidates.next().map(|(address, is_seed)| read_from(search, routes, address, is_seed)));
        let head_start = HEAD_START * u32::try_from(requests.len()).unwrap_or(1).max(1);
        match timeout(head_start, requests.next()).await {
            Ok(Some(Ok((from, ranges)))) if claims_live_slots(routes, &from, &ranges) => {
                let message = format!("{from} claims slots that another primary still serves");
                failure.get_or_insert(BackendError::not_applied(BackendErrorKind::Unavailable, message));
            }
            Ok(Some(Ok(map))) => return Ok(map),
            // A refused login explains more than another node's outage.
            Ok(Some(Err(error))) => failure = failure.filter(|first| !first.is_temporary()).or(Some(error)),
            Ok(None) => return Err(failure.unwrap_or_else(BackendError::closed)),
            Err(_) => {}
        }
    }
}

/// Returns `true` if `from` reports itself as the owner of slots whose known owner still works. A replaced primary
/// does that while it is cut off from the cluster, so only another node's report counts.
fn claims_live_slots(routes: &Routes, from: &Address, ranges: &[SlotRange]) -> bool {
    let Map::Slots(owners) = &*routes.map.borrow() else { return false };
    let own = ranges.iter().filter(|range| announced(from, &range.nodes[0]) == *from);
    let mut known = own.flat_map(|range| owners.get(range.slots.clone()).unwrap_or_default()).flatten();
    known.any(|owner| owner.address != *from && owner.opened().is_some_and(|node| node.is_usable()))
}

/// Returns `true` if the slot map of the node `asked` has `primary` as the owner of any slot.
pub(super) async fn names_primary(routes: &Routes, asked: &Address, primary: &Address) -> Result<bool> {
    let (from, ranges) = read_from(&Mutex::default(), routes, asked.clone(), false).await?;
    Ok(ranges.iter().any(|range| announced(&from, &range.nodes[0]) == *primary))
}

/// Returns the address of a node in the map that `from` reported.
pub(super) fn announced(from: &Address, (host, port): &(String, u16)) -> Address {
    Address::new(if host.is_empty() { &from.host } else { host }, *port)
}

/// Returns the addresses to ask, each with whether it is a seed.
///
/// The members take turns, because one that is cut off from the others still reports its old map. A routine reload
/// prefers those that need no new connection.
fn candidates(search: &mut Search, routes: &Routes, is_routine: bool) -> Vec<(Address, bool)> {
    let (mut members, may_connect) = {
        let mut cluster = routes.cluster.lock();
        let now = routes.connector.now();
        let may_connect = !is_routine && now >= cluster.next_connect;
        if may_connect {
            search.connects = MAX_INTERVAL_STEPS.min(search.connects + 1);
            let jitter = routes.connector.rng.below(CONNECT_INTERVAL / 2);
            cluster.next_connect = now + CONNECT_INTERVAL * search.connects + jitter;
        }
        cluster.first_member += usize::from(may_connect || is_routine);
        let mut members = cluster.members.clone();
        members.rotate_left(cluster.first_member.checked_rem(cluster.members.len()).unwrap_or(0));
        (members, may_connect)
    };
    let shards = routes.shards.lock();
    members.sort_by_cached_key(|address| match shards.get(address).and_then(|shard| shard.opened()) {
        Some(node) if node.is_usable() => u8::from(may_connect),
        None if search.spare.as_ref().is_some_and(|(open, ..)| open == address) => u8::from(may_connect),
        None => 1,
        Some(_) => 2,
    });
    let seeds = routes.endpoint.route.seeds.iter().filter(|seed| !members.contains(seed));
    let seeds: Vec<_> = seeds.map(|seed| (seed.clone(), true)).collect();
    members.into_iter().map(|member| (member, false)).chain(seeds).collect()
}

async fn read_from(
    search: &Mutex<Search>,
    routes: &Routes,
    address: Address,
    is_seed: bool,
) -> Result<(Address, Vec<SlotRange>)> {
    let arguments = to_bytes(&["SLOTS"]);
    let node = routes.shards.lock().get(&address).and_then(|shard| shard.opened().cloned());
    let reply = if let Some(node) = node.filter(|node| node.is_usable()) {
        node.command("CLUSTER", arguments).await.map_err(|error| note_refusal(routes, &address, error))?
    } else {
        let spare = search.lock().spare.take_if(|(open, ..)| *open == address);
        let (connection, errors) = match spare {
            Some((_, connection, errors)) if !connection.task.is_finished() => (connection, errors),
            _ => {
                let endpoint = if is_seed { routes.endpoint.at(&address) } else { routes.reach(&address)? };
                routes.connector.open_discovery(&endpoint).await?
            }
        };
        let limit = routes.connector.config.connect_timeout;
        let reply = connection.client.send("CLUSTER", arguments, Some(limit)).await;
        let reply = reply.map_err(|error| note_refusal(routes, &address, errors.command(&error)))?;
        search.lock().spare = Some((address.clone(), connection, errors));
        reply
    };
    let ranges = slot_ranges(reply)?;
    if ranges.is_empty() {
        let message = format!("the cluster of {address} has no slots assigned; finish creating the cluster");
        return Err(BackendError::not_applied(BackendErrorKind::Unavailable, message));
    }
    Ok((address, ranges))
}

/// Converts an error of `CLUSTER SLOTS`. If the only known server lacks that command, marks it as a proxy.
///
/// Envoy always reports cluster mode, and forwards the command to one of its servers, which can be standalone.
fn note_refusal(routes: &Routes, address: &Address, error: BackendError) -> BackendError {
    let refusals = ["cluster support disabled", "unknown command", "unsupported command"];
    if !refusals.iter().any(|refusal| error.message.contains(refusal)) {
        return error;
    }
    if let Map::Single(seed) = &*routes.map.borrow() {
        seed.opened().inspect(|node| node.mark_proxy());
    }
    let message = format!("{address} is not a cluster node; connect to it alone, with redis://");
    BackendError::not_applied(BackendErrorKind::Unsupported, message)
}

/// Replaces the map with the one that `from` reported. A slot that it does not list keeps its owner.
fn install(routes: &Routes, from: &Address, ranges: &[SlotRange]) {
    let address = |node| announced(from, node);
    let owners: Vec<Arc<Shard>> =
        ranges.iter().map(|range| routes.shard(&address(&range.nodes[0]))).collect();
    for (range, owner) in ranges.iter().zip(&owners) {
        owner.id.lock().clone_from(&range.primary_id);
        *owner.replicas.lock() = u32::try_from(range.nodes.len() - 1).ok();
    }
    let mut moved = Vec::new();
    let mut previous = Vec::new();
    routes.map.update(|map| {
        previous = map.primaries();
        let mut slots = match std::mem::replace(map, Map::Unknown(None)) {
            Map::Slots(slots) => slots,
            Map::Single(_) | Map::Unknown(_) => vec![None; SLOTS],
        };
        for (range, owner) in ranges.iter().zip(&owners) {
            let changed = |slot: &usize| {
                slots[*slot].replace(owner.clone()).is_none_or(|old| !Arc::ptr_eq(&old, owner))
            };
            moved.extend(range.slots.clone().filter(changed));
        }
        *map = Map::Slots(slots);
    });
    let primaries = routes.map.borrow().primaries();
    let is_in = |list: &[Arc<Shard>], shard: &Arc<Shard>| list.iter().any(|other| Arc::ptr_eq(other, shard));
    let known: Vec<_> = routes.shards.lock().values().cloned().collect();
    for shard in known.iter().filter(|shard| !is_in(&primaries, shard)) {
        // A migration's target may own no slot yet. `shards` and `known` hold two references, so a third
        // means that a call is using it.
        if is_in(&previous, shard) || Arc::strong_count(shard) <= 2 {
            routes.retire(shard);
        }
    }
    let mut cluster = routes.cluster.lock();
    if !moved.is_empty() && !cluster.members.is_empty() {
        info!(slots = moved.len(), "slots of the cluster have a new primary");
    }
    cluster.members =
        Vec::from_iter(ranges.iter().flat_map(|range| &range.nodes).map(address).collect::<BTreeSet<_>>());
    cluster.moved.extend(moved);
}

#[cfg(test)]
mod tests;

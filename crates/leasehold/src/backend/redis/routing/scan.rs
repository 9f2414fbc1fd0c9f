//! Detects the migrations that can make the scan of a cluster miss keys.
//!
//! `SCAN` returns the keys that stay on a node from its first step to its last. A key that moves from an unfinished
//! node to a finished one is returned by neither, and no reply says so. The scan of each primary therefore ends with
//! two checks:
//!
//! - The primary must still own the hash slots that it had in the map at the start. This also detects that the map
//!   was already outdated.
//! - The primary must not have run a migration command. This detects a hash slot that has moved away and back, and
//!   keys that have moved ahead of their hash slot.
//!
//! The cluster's epochs would also show a hash slot that has returned, but reading them needs another permission.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use super::cluster::announced;
use super::map::{Map, Shard};
use crate::backend::api::{
    Backend as _, BackendError, BackendErrorKind, Page, Position, Result, ScanStep, ShardScan, ShardStage,
};
use crate::backend::redis::codec::cluster::{SlotRange, migration_commands, slot_ranges};
use crate::backend::redis::conn::Address;
use crate::backend::redis::node::backend::RedisNode;

/// Returns each primary with the start of its scan. One map assigns all hash slots, so none is left out.
pub(super) fn starts(map: &Map) -> Vec<(String, Position)> {
    let start = |primary: &Arc<Shard>| {
        let Map::Slots(owners) = map else { return Position::default() };
        let slots = owned_slots(owners, primary);
        let node_id = primary.id.lock().clone();
        let shard = ShardScan { slots, node_id, stage: ShardStage::Starting, migration_commands: None };
        Position { shard: Some(shard), ..Position::default() }
    };
    map.primaries().iter().map(|primary| (primary.address.to_string(), start(primary))).collect()
}

fn owned_slots(owners: &[Option<Arc<Shard>>], primary: &Arc<Shard>) -> Vec<RangeInclusive<usize>> {
    let is_owned = |slot: &usize| owners[*slot].as_ref().is_some_and(|owner| Arc::ptr_eq(owner, primary));
    let slots: Vec<usize> = (0..owners.len()).filter(is_owned).collect();
    slots.chunk_by(|slot, next| slot + 1 == *next).map(|run| run[0]..=run[run.len() - 1]).collect()
}

/// Continues the scan of the primary at `address`.
pub(super) async fn step(
    node: &RedisNode,
    address: &Address,
    step: ScanStep<'_>,
    timeout: Duration,
) -> Result<Page> {
    let Some(mut shard) = step.position.shard.clone() else { return node.scan(step, timeout).await };
    match shard.stage {
        ShardStage::Starting => shard.migration_commands = count_migration_commands(node, timeout).await?,
        ShardStage::Scanning => {}
        // This is a step of its own, so that its error does not discard any keys.
        ShardStage::Verifying => {
            verify(node, address, &shard, timeout).await?;
            return Ok(Page { keys: Vec::new(), denied: None, next: None });
        }
    }
    let page = node.scan(step, timeout).await?;
    shard.stage = if page.next.is_some() { ShardStage::Scanning } else { ShardStage::Verifying };
    let next = Position { shard: Some(shard), ..page.next.unwrap_or_default() };
    Ok(Page { next: Some(next), ..page })
}

/// Fails if keys may have migrated since the scan of this primary began.
async fn verify(node: &RedisNode, address: &Address, shard: &ShardScan, timeout: Duration) -> Result<()> {
    // The primary is asked itself, because it drops the keys of a hash slot as soon as its own map changes.
    let ranges = slot_ranges(node.query_for_scan("CLUSTER", "SLOTS", timeout).await?)?;
    // A node can name itself by another address than its peers use, and a proxy may report no IDs.
    let is_own = |range: &SlotRange| {
        let has_own_id = shard.node_id.is_some() && range.primary_id == shard.node_id;
        has_own_id || announced(address, &range.nodes[0]) == *address
    };
    let has_lost_slots = ranges
        .iter()
        .filter(|range| !is_own(range))
        .any(|foreign| shard.slots.iter().any(|own| overlap(own, &foreign.slots)));
    let counts = shard.migration_commands.zip(count_migration_commands(node, timeout).await?);
    let has_migrated = counts.is_some_and(|(before, after)| before != after);
    if has_lost_slots || has_migrated {
        let message =
            format!("{address} migrated hash slots during the scan, so keys may be missing; try again");
        return Err(BackendError::not_applied(BackendErrorKind::Unavailable, message));
    }
    Ok(())
}

fn overlap(a: &RangeInclusive<usize>, b: &RangeInclusive<usize>) -> bool {
    a.start() <= b.end() && b.start() <= a.end()
}

/// Returns `None` if the server refuses `INFO`, which an ACL or a hosting provider may do.
async fn count_migration_commands(node: &RedisNode, timeout: Duration) -> Result<Option<u64>> {
    match node.query_for_scan("INFO", "commandstats", timeout).await {
        Ok(reply) => Ok(reply.as_str_lossy().map(|statistics| migration_commands(&statistics))),
        Err(error) if error.is_temporary() => Err(error),
        Err(_) => Ok(None),
    }
}

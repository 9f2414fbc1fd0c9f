//! Decodes the replies with which a cluster says where a key is.

use std::ops::RangeInclusive;

use fred::types::Value;

use crate::backend::api::{BackendError, Redirect, Result};
use crate::base::Keys;

pub(crate) const SLOTS: usize = 16_384;

pub(crate) fn slot(keys: &Keys) -> usize {
    slot_of_key(keys.name().as_bytes())
}

pub(crate) fn slot_of_key(key: &[u8]) -> usize {
    fred::util::redis_keyslot(key).into()
}

/// Returns the redirection in an error reply, such as `MOVED <slot> <address>`.
pub(crate) fn redirect(reply: &str) -> Option<Redirect> {
    let mut words = reply.split(' ');
    let code = words.next()?;
    let _slot = words.next();
    let address = words.next();
    match code {
        "MOVED" => Some(Redirect::Moved(address?.into())),
        "ASK" => Some(Redirect::Ask(address?.into())),
        "TRYAGAIN" => Some(Redirect::TryAgain),
        "CROSSSLOT" => Some(Redirect::CrossSlot),
        _ => None,
    }
}

/// One entry of `CLUSTER SLOTS`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SlotRange {
    pub(crate) slots: RangeInclusive<usize>,
    /// The host and port of the primary, then those of its replicas. An empty host means the host that replied.
    pub(crate) nodes: Vec<(String, u16)>,
    /// The node ID of the primary, which a proxy may leave out.
    pub(crate) primary_id: Option<String>,
}

pub(crate) fn slot_ranges(reply: Value) -> Result<Vec<SlotRange>> {
    let ranges = array(reply).and_then(|ranges| ranges.into_iter().map(slot_range).collect());
    ranges.ok_or_else(|| BackendError::unexpected_reply("CLUSTER SLOTS"))
}

/// Decodes `[first slot, last slot, primary, replica...]`. [`node`] has the format of a primary or replica.
fn slot_range(entry: Value) -> Option<SlotRange> {
    let mut fields = array(entry)?.into_iter();
    let mut slot = || fields.next()?.as_usize().filter(|slot| *slot < SLOTS);
    let slots = slot()?..=slot()?;
    let primary = fields.next()?;
    let primary_id = match array(primary.clone())?.as_slice() {
        [_host, _port, id, ..] => id.as_string(),
        _ => None,
    };
    let nodes = std::iter::once(node(primary)?).chain(fields.filter_map(node)).collect();
    Some(SlotRange { slots, nodes, primary_id })
}

/// Decodes the address in `[host, port, node ID, metadata]`. The last two fields are optional.
fn node(entry: Value) -> Option<(String, u16)> {
    let mut fields = array(entry)?.into_iter();
    let mut host = fields.next()?.into_string().unwrap_or_default();
    let port = fields.next()?.as_u64()?.try_into().ok()?;
    let _id = fields.next();
    let metadata = fields.next();
    if host == "?" {
        // The cluster announces host names, and this node has none.
        host = metadata.and_then(|metadata| field(metadata, "ip")).unwrap_or_default();
    }
    Some((host, port))
}

/// Returns how many commands that move keys a node has run, from its reply to `INFO commandstats`.
///
/// Both sides of an atomic migration run `CLUSTER SYNCSLOTS`. In a key-by-key migration, the source runs `MIGRATE` and
/// the target runs `RESTORE-ASKING`.
pub(crate) fn migration_commands(statistics: &str) -> u64 {
    let calls = |line: &str| {
        let (command, fields) = line.strip_prefix("cmdstat_")?.split_once(":calls=")?;
        let calls = fields.split(',').next()?.parse::<u64>().ok()?;
        matches!(command, "cluster|syncslots" | "migrate" | "restore-asking").then_some(calls)
    };
    statistics.lines().filter_map(calls).fold(0, u64::wrapping_add)
}

/// Returns the value of `name` in a list of alternating names and values.
pub(crate) fn field(list: Value, name: &str) -> Option<String> {
    let list = array(list)?;
    let (pairs, _) = list.as_chunks();
    let [_, value] = pairs.iter().find(|[key, _]| key.as_str().is_some_and(|key| key == name))?;
    value.as_string()
}

pub(crate) fn array(value: Value) -> Option<Vec<Value>> {
    if let Value::Array(items) = value { Some(items) } else { None }
}

#[cfg(test)]
mod tests;

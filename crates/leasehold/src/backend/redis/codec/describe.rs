//! Encodes the request to read a key of any kind, and decodes its reply. `scripts/lock/describe.lua` has the format.

use fred::types::Value;

use super::args::Args;
use super::fields::{Fields, unknown};
use super::reply;
use crate::backend::api::{Describe, Key, Result, ServerTime};
use crate::base::Kind;
use crate::base::key_names::is_owner_id;
use crate::types::{Contents, Inspection, Seen, SeenForeign, SeenRedisson, SeenWaiter};

pub(crate) fn args(request: &Describe<'_>) -> Args {
    let args = match request.key {
        Key::Lock(keys) => Args::new(4).arg(keys.name()).args([keys.queue(), keys.waiters(), keys.size()]),
        Key::Raw(key) => Args::with_raw_key(key),
    };
    args.arg(request.max_waiters as u64)
}

pub(crate) fn reply(value: Value) -> Result<Inspection> {
    let mut fields = Fields::new(value)?;
    let (at, remaining, queue_len) = (ServerTime(fields.number()?), fields.remaining()?, fields.number()?);
    let (waiters, redisson_waiters) = (waiters(fields.list()?, at)?, fields.number()?);
    let (mut fields, mut leader_value) = (fields.list()?, None);
    let tag = if fields.len() > 0 { fields.string()? } else { "".into() };
    let contents = match &*tag {
        "" => Contents::Lock(Seen::Free { waiters: queue_len }),
        "ours" | "resting" => {
            let owner = fields.string()?;
            let hold = fields.seen_hold(&owner, at, remaining, queue_len)?;
            leader_value = fields.string()?.strip_prefix('v').map(str::to_owned);
            Contents::Lock(if tag == "ours" { Seen::Held(hold) } else { Seen::Resting(hold) })
        }
        "shared" => {
            let letter = fields.string()?;
            Contents::of_shares(
                Kind::of_letter(&letter).ok_or_else(|| unknown(&letter))?,
                reply::shares(&mut fields, at)?,
            )
        }
        "foreign" => {
            let mut text = || fields.string().map(|text| text.to_string());
            let (kind, preview, fingerprint) = (text()?, text()?, text()?);
            foreign(SeenForeign { kind, preview, fingerprint, remaining, waiters: queue_len }, &mut fields)?
        }
        _ => return Err(unknown(&tag)),
    };
    Ok(Inspection {
        contents,
        remaining,
        queue_len,
        waiters,
        redisson_waiters,
        leader_value,
        ..Inspection::free()
    })
}

/// Omits the waiters of a kind that a later version has added.
fn waiters(mut list: Fields, at: ServerTime) -> Result<Vec<SeenWaiter>> {
    let mut waiters = Vec::new();
    while list.len() > 0 {
        let mut fields = list.list()?;
        // A ticket is the time at which the waiter joined the queue.
        let (owner, waited) = (fields.string()?.to_string(), at.since(ServerTime(fields.number()?)));
        let (kind, share, holder_info) =
            (Kind::of_letter(&fields.string()?), fields.number()?, fields.string()?.to_string());
        waiters.extend(kind.map(|kind| SeenWaiter { owner, kind, share, waited, holder_info }));
    }
    Ok(waiters)
}

/// Tells Redisson's locks, which are hashes that map `<uuid>:<thread>` fields to counts, from other foreign values.
fn foreign(value: SeenForeign, fields: &mut Fields) -> Result<Contents> {
    let (mode, mut list) = (fields.string()?, fields.list()?);
    let mut owners = Vec::new();
    if mode.is_empty() && value.kind == "hash" {
        // The preview of a hash consists of `field=value` pairs.
        let owner = |pair: &str| {
            Some(pair.split_once('=').filter(|(_, count)| count.parse::<u64>().is_ok())?.0.to_owned())
        };
        owners = value.preview.split(' ').map(owner).collect::<Option<_>>().unwrap_or_default();
    }
    while list.len() > 0 {
        owners.push(list.string()?.to_string());
    }
    if owners.is_empty() || !owners.iter().all(|owner| is_owner_id(owner)) {
        return Ok(Contents::Lock(Seen::Foreign(value)));
    }
    // A writer that also reads has two fields.
    for owner in &mut owners {
        owner.truncate(owner.trim_end_matches(":write").len());
    }
    owners.sort_unstable();
    owners.dedup();
    Ok(Contents::Redisson(SeenRedisson {
        value,
        owners,
        is_written: (!mode.is_empty()).then(|| mode == "write"),
    }))
}

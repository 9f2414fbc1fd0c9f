//! Decodes the record of a shared kind. `scripts/lib/shared_record.lua` has the format.

use std::collections::BTreeMap;
use std::time::Duration;

use fred::bytes_utils::Str;
use fred::types::Value;

use super::fields::{Fields, client_holder, metadata_item, number, stop_reason};
use crate::backend::api::{Result, ServerTime};
use crate::base::Kind;
use crate::types::{Remaining, SeenHold, SeenShares};

/// The fields and values of a hash.
pub(crate) type Hash = BTreeMap<String, Str>;

/// Decodes the reply to `HSCAN`, with the next cursor unless the scan is complete.
pub(crate) fn hash_page(reply: Value) -> Result<(Option<Str>, Hash)> {
    let mut reply = Fields::new(reply)?;
    Ok((Some(reply.string()?).filter(|cursor| &**cursor != "0"), pairs(reply.list()?)?))
}

/// Decodes the reply to `HGETALL`.
pub(crate) fn whole_hash(reply: Value) -> Result<Hash> {
    pairs(Fields::new(Value::Array(reply.into_array()))?)
}

pub(super) fn pairs(mut list: Fields) -> Result<Hash> {
    (0..list.len() / 2).map(|_| Ok((list.string()?.to_string(), list.string()?))).collect()
}

/// The totals of a record at one time, and the fields that have been read.
pub(crate) struct SharedRecord {
    pub(crate) kind: Kind,
    /// The script has left out the fields, because there are too many.
    pub(crate) is_paged: bool,
    at: ServerTime,
    totals: SeenShares,
    pub(crate) fields: Hash,
}

impl SharedRecord {
    /// Reads the results of `describe_shares`.
    pub(super) fn new(reply: &mut Fields, kind: Kind, at: ServerTime) -> Result<Self> {
        let used = metadata_item(&reply.string()?, 'u').unwrap_or(0);
        let size = reply.string()?.parse().ok();
        let waiters = reply.number()?;
        let requested_size = metadata_item(&reply.string()?, 'n');
        let list = reply.list()?;
        let totals = SeenShares { used, size, requested_size, waiters, holds: Vec::new() };
        let is_paged = used > 0 && list.len() == 0;
        Ok(Self { kind, is_paged, at, totals, fields: pairs(list)? })
    }

    /// Returns the unexpired holds, oldest first.
    pub(crate) fn finish(self) -> SeenShares {
        let all = self.fields.iter().filter_map(|(owner, value)| self.hold(owner, value));
        let (expired, mut holds): (Vec<_>, Vec<_>) =
            all.partition(|hold| hold.remaining == Remaining::For(Duration::ZERO));
        holds.sort_by_key(|hold| (hold.holder.since(), hold.holder.token));
        let sum = |holds: &[SeenHold]| holds.iter().map(SeenHold::permits).fold(0, u64::saturating_add);
        // A latch has no holds, and pages can list both a hold and its successor.
        let used = if self.is_paged || self.kind == Kind::Latch {
            self.totals.used.saturating_sub(sum(&expired))
        } else {
            sum(&holds)
        };
        SeenShares {
            used,
            holds,
            requested_size: self.totals.requested_size.filter(|_| used > 0),
            ..self.totals
        }
    }

    /// Returns `None` for a field that is not a hold.
    fn hold(&self, owner: &str, value: &str) -> Option<SeenHold> {
        let items: Vec<_> = value.splitn(6, ' ').collect();
        let metadata = items.get(..5)?.join(" ").replace(['+', '/'], " ");
        let (share, metadata) = metadata.split_at(metadata.find(' ')?);
        let micros = metadata_item(metadata, 'e')?.saturating_sub(self.at.0);
        Some(SeenHold {
            holder: client_holder(owner, metadata, items.get(5).unwrap_or(&""), self.at),
            remaining: Remaining::For(Duration::from_millis(micros.div_ceil(1_000))),
            waiters: self.totals.waiters,
            share: share.get(1..)?.parse().ok()?,
            number: number(metadata),
            stop_reason: stop_reason(metadata),
        })
    }
}

//! Decodes the record of a shared kind. `lib/shared_record.lua` has the format.

use std::collections::BTreeMap;
use std::time::Duration;

use fred::bytes_utils::Str;
use fred::types::Value;

use super::fields::{Fields, client_holder, metadata_item, number, stop_reason, words};
use crate::backend::api::{Result, ServerTime};
use crate::base::Kind;
use crate::types::{Remaining, SeenHold, SeenShares};

/// The fields and values of a hash.
pub(crate) type Hash = BTreeMap<String, Str>;

/// Decodes the reply to `HSCAN`, with the next cursor unless the scan is complete.
pub(crate) fn hash_page(reply: Value) -> Result<(Option<Str>, Hash)> {
    let mut reply = Fields::new(reply)?;
    let cursor = Some(reply.string()?).filter(|cursor| &**cursor != "0");
    Ok((cursor, pairs(reply.list()?)?))
}

/// Decodes the reply to `HGETALL`.
pub(crate) fn whole_hash(reply: Value) -> Result<Hash> {
    pairs(Fields::new(Value::Array(reply.into_array()))?)
}

/// Reads a list of alternating fields and values.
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
    /// Reads the results of `describe_shares`: `u<used> size queued n<requested> record`.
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
        let StoredHold { share, expires, metadata, holder_info } = StoredHold::parse(value)?;
        let micros = expires.0.saturating_sub(self.at.0);
        Some(SeenHold {
            holder: client_holder(owner, &metadata, holder_info, self.at),
            remaining: Remaining::For(Duration::from_millis(micros.div_ceil(1_000))),
            waiters: self.totals.waiters,
            share,
            number: number(&metadata),
            stop_reason: stop_reason(&metadata),
        })
    }
}

/// The value of an owner's field, which `format_hold` in `lib/shared_record.lua` writes.
///
/// ```text
/// <state><share>[/<change number>][+n<number>][+q<reason>] e<end> t<token> s<since> l<lease> <who>
/// ```
struct StoredHold<'a> {
    share: u64,
    expires: ServerTime,
    /// The items between the share and `who`. Each follows a space, so that the parsers for the metadata of an
    /// exclusive lock can read them.
    metadata: String,
    holder_info: &'a str,
}

impl<'a> StoredHold<'a> {
    /// The state is one letter.
    const STATE_LEN: usize = 1;
    /// The characters that precede the optional items.
    const SEPARATORS: [char; 2] = ['/', '+'];

    fn parse(value: &'a str) -> Option<Self> {
        let [head, end, token, since, tail] = words(value)?;
        let (state_and_share, optional) = head.split_once(Self::SEPARATORS).unwrap_or((head, ""));
        let (_state, share) = state_and_share.split_at_checked(Self::STATE_LEN)?;
        let (lease, holder_info) = tail.split_once(' ').unwrap_or((tail, ""));
        let metadata = format!(" {optional} {end} {token} {since} {lease}").replace(Self::SEPARATORS, " ");
        let expires = ServerTime(metadata_item(&metadata, 'e')?);
        Some(Self { share: share.parse().ok()?, expires, metadata, holder_info })
    }
}

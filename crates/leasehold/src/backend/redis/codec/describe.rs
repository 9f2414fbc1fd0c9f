//! Encodes the request to read a key of any kind, and decodes its reply. `lock/describe.lua` has the format.

use fred::types::Value;

use super::args::Args;
use super::fields::{Fields, unknown};
use super::shares::{Hash, SharedRecord, pairs};
use crate::backend::api::{Key, Result, ServerTime};
use crate::base::Kind;
use crate::base::key_names::is_owner_id;
use crate::types::{Contents, Inspection, Seen, SeenForeign, SeenRedisson, SeenWaiter};

/// Requests up to `max_waiters` waiters behind the owner `after`.
pub(crate) fn args(key: Key<'_>, max_waiters: usize, after: &str) -> Args {
    let args = match key {
        Key::Lock(keys) => Args::new(4).arg(keys.name()).args([keys.queue(), keys.waiters(), keys.size()]),
        Key::Raw(key) => Args::with_raw_key(key),
    };
    args.arg(max_waiters as u64).arg(after)
}

/// A record that is not yet part of the inspection, because its holders may need further reads.
pub(crate) enum Record {
    Shared(SharedRecord),
    Redisson(SeenForeign),
}

/// Decodes `now remaining queued waiters redisson_waiters contents`. The list `contents` is empty if the key is
/// absent, and otherwise one of:
///
/// ```text
/// ours | resting  owner metadata who v<value>
/// shared          kind, then the fields that SharedRecord::new reads
/// foreign         type preview fingerprint mode hash
/// ```
pub(crate) fn reply(value: Value) -> Result<(Inspection, Option<Record>)> {
    let mut fields = Fields::new(value)?;
    let at = ServerTime(fields.number()?);
    let remaining = fields.remaining()?;
    let queue_len = fields.number()?;
    let waiters = waiters(fields.list()?, at)?;
    let redisson_waiters = fields.number()?;
    let mut fields = fields.list()?;
    let mut leader_value = None;
    let mut record = None;
    let tag = if fields.len() > 0 { fields.string()? } else { "".into() };
    let contents = match &*tag {
        "" => Contents::Lock(Seen::Free { waiters: queue_len }),
        "ours" | "resting" => {
            let hold = fields.seen_hold(at, remaining, queue_len)?;
            leader_value = fields.string()?.strip_prefix('v').map(str::to_owned);
            Contents::Lock(if tag == "ours" { Seen::Held(hold) } else { Seen::Resting(hold) })
        }
        "shared" => {
            let letter = fields.string()?;
            let kind = Kind::of_letter(&letter).ok_or_else(|| unknown(&letter))?;
            record = Some(Record::Shared(SharedRecord::new(&mut fields, kind, at)?));
            Contents::Lock(Seen::Free { waiters: queue_len })
        }
        "foreign" => {
            let mut text = || fields.string().map(|text| text.to_string());
            let kind = text()?;
            let preview = text()?;
            let fingerprint = text()?;
            let value = SeenForeign { kind, preview, fingerprint, remaining, waiters: queue_len };
            let mode = fields.string()?;
            let hash = pairs(fields.list()?)?;
            if !mode.is_empty() && hash.is_empty() {
                record = Some(Record::Redisson(value.clone()));
            }
            foreign(value, hash)
        }
        _ => return Err(unknown(&tag)),
    };
    let inspection = Inspection {
        contents,
        remaining,
        queue_len,
        waiters,
        redisson_waiters,
        leader_value,
        ..Inspection::free()
    };
    Ok((inspection, record))
}

/// Reads a list `owner ticket kind share who` for each waiter.
///
/// Omits the waiters of a kind that a later version has added.
fn waiters(mut list: Fields, at: ServerTime) -> Result<Vec<SeenWaiter>> {
    let mut waiters = Vec::new();
    while list.len() > 0 {
        let mut fields = list.list()?;
        let owner = fields.string()?.to_string();
        // A ticket is the time at which the waiter joined the queue.
        let waited = at.since(ServerTime(fields.number()?));
        let kind = Kind::of_letter(&fields.string()?);
        let share = fields.number()?;
        let holder_info = fields.string()?.to_string();
        waiters.extend(kind.map(|kind| SeenWaiter { owner, kind, share, waited, holder_info }));
    }
    Ok(waiters)
}

/// Tells Redisson's locks, which are hashes that map `<uuid>:<thread>` fields to counts, from other foreign values.
/// `hash` is empty unless the value may be a read-write lock.
pub(crate) fn foreign(value: SeenForeign, mut hash: Hash) -> Contents {
    let mode = hash.remove("mode");
    let mut owners: Vec<_> = hash.into_keys().collect();
    if mode.is_none() && value.kind == "hash" {
        // The preview of a hash consists of `field=value` pairs.
        let owner = |pair: &str| {
            let (owner, count) = pair.split_once('=')?;
            count.parse::<u64>().is_ok().then(|| owner.to_owned())
        };
        owners = value.preview.split(' ').map(owner).collect::<Option<_>>().unwrap_or_default();
    }
    if owners.is_empty() || !owners.iter().all(|owner| is_owner_id(owner)) {
        return Contents::Lock(Seen::Foreign(value));
    }
    // A writer that also reads has two fields.
    for owner in &mut owners {
        owner.truncate(owner.trim_end_matches(":write").len());
    }
    owners.sort_unstable();
    owners.dedup();
    Contents::Redisson(SeenRedisson { value, owners, is_written: mode.map(|mode| mode == "write") })
}

//! Finds the names in use, and describes a name of any kind.

use leasehold_fencing::layout;

use super::entry::Entry;
use super::ops;
use super::state::State;
use crate::backend::api::{Page, Result, Search};
use crate::base::{Kind, Moment, glob};
use crate::types::{Contents, Inspection, Remaining, SeenWaiter};

/// Returns all results in one page.
pub(super) fn scan(state: &mut State, search: &Search) -> Page {
    state.sweep();
    let mut keys: Vec<Vec<u8>> = match search {
        Search::Locks { prefix, pattern } => {
            let is_selected = |name| pattern.as_ref().is_none_or(|pattern| glob::selects(pattern, name));
            let records = state.entries.iter().filter(|(_, entry)| entry.has_record()).map(|(key, _)| &**key);
            records
                .filter(|key| key.strip_prefix(prefix.as_str()).is_some_and(is_selected))
                .map(Vec::from)
                .collect()
        }
        Search::Jobs => {
            state.shared.jobs.keys().filter_map(|key| layout::name_of(key)).map(Vec::from).collect()
        }
    };
    keys.sort_unstable();
    Page { keys, denied: None, next: None }
}

pub(super) fn describe(entry: &Entry, now: Moment, max_waiters: usize) -> Result<Inspection> {
    let queue_len = entry.queue.len() as u64;
    let contents = match entry.kind {
        kind if kind == Kind::Lock || !entry.has_record() => Contents::Lock(ops::inspect(entry, now)),
        kind => Contents::of_shares(kind, ops::inspect_shared(entry, now, kind)?),
    };
    let ends = entry.holds.iter().chain(&entry.resting).map(|hold| hold.end);
    let remaining = match ends.chain(entry.latch.iter().map(|latch| latch.end)).max() {
        None => Remaining::Undecided,
        Some(Moment::NEVER) => Remaining::NoExpiry,
        Some(end) => Remaining::For(end.since(now)),
    };
    let waiters = entry.queue.iter().take(max_waiters).map(|(_, waiter)| SeenWaiter {
        owner: waiter.owner.to_string(),
        kind: entry.kind,
        share: waiter.share.count,
        waited: now.since(waiter.since),
        holder_info: waiter.holder_info.clone(),
    });
    let leader_value = entry.holds.first().and_then(|hold| hold.value.as_deref()).map(str::to_owned);
    Ok(Inspection {
        contents,
        remaining,
        queue_len,
        waiters: waiters.collect(),
        leader_value,
        ..Inspection::free()
    })
}

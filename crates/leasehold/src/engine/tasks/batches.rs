//! Groups the holds that one script call can renew or check.
//!
//! A key's *hash tag* is the part of it that chooses its shard.

use std::time::Duration;

use crate::backend::api::Renew;
use crate::base::Kind;
use crate::engine::context::Context;
use crate::engine::state::MAX_BATCH;

/// The shortest time after which a reply is overdue, so that a short lease does not make ordinary replies overdue.
pub(super) const MIN_TIMEOUT: Duration = Duration::from_millis(50);

/// Splits `holds` into batches that each fit one script call on this client's backend.
pub(super) fn batches(context: &Context, holds: Vec<Renew>) -> Vec<Vec<Renew>> {
    // One script may use keys with different hash tags only on a server that is known to be a single process, since a
    // cluster or a proxy may keep them on different shards. Such a server has all keys, so asking about one is enough.
    let mix_hash_tags = holds.first().is_some_and(|one| context.backend.status(&one.keys).can_mix_hash_tags);
    split(holds, context.settings.command_timeout, mix_hash_tags)
}

/// Returns when a renewal's reply is overdue: after a tenth of the lease, which leaves time for several retries.
pub(super) fn reply_timeout(request: &Renew, command_timeout: Duration) -> Duration {
    (request.lease / 10).max(MIN_TIMEOUT).min(command_timeout)
}

/// Groups renewals that have the same timeout and script and, unless `mix_hash_tags`, the same hash tag. No batch is
/// empty. Those with the shortest timeout come first, because their holds have the shortest leases.
fn split(mut renewals: Vec<Renew>, command_timeout: Duration, mix_hash_tags: bool) -> Vec<Vec<Renew>> {
    let group = |request: &Renew| {
        // Exclusive locks, numbered permits and the other shared holds are renewed by three different calls.
        let kind = request.keys.kind();
        (reply_timeout(request, command_timeout), kind == Kind::Lock, kind == Kind::NumberedPermits)
    };
    let compare = |a: &Renew, b: &Renew| {
        // `hashed_part` is the part of the key that chooses its shard.
        let order = group(a).cmp(&group(b));
        if mix_hash_tags { order } else { order.then_with(|| a.keys.hashed_part().cmp(b.keys.hashed_part())) }
    };
    renewals.sort_by(compare);
    let groups = renewals.chunk_by(|a, b| compare(a, b).is_eq());
    groups.flat_map(|group| group.chunks(MAX_BATCH)).map(<[Renew]>::to_vec).collect()
}

#[cfg(test)]
mod tests;

//! Adds Redisson's waiters and the holders of its read-write locks to a [`Row`].

use tracing::debug;

use super::classify;
use super::evaluator::{Eval, Evaluator};
use super::holder::Holder;
use super::row::{Mode, Row, State};

/// A larger hash is not read, and is shown as a foreign value.
const MAX_FIELDS: u64 = 2048;

/// The same limit as for leasehold's own holders.
const MAX_HOLDERS: usize = 1000;

/// Leaves the row as it is if the server cannot be asked, since the lock itself has been read.
pub(super) async fn complete(row: &mut Row, evaluator: &Evaluator<'_>, key: &[u8], shard: Option<&str>) {
    if row.state == State::Foreign && !row.is_foreign_hash() {
        // Redisson fails on any other type, and does not wait.
        return;
    }
    let arguments = [if row.is_foreign_hash() { MAX_FIELDS } else { 0 }, classify::MAX_LOCK_BYTES];
    let eval = Eval { script: include_str!("redisson.lua"), key, arguments: &arguments, shard };
    let mut reply = match evaluator.run(eval).await {
        Ok(reply) => reply.into_array().into_iter(),
        Err(failure) => return debug!("cannot read Redisson's waiters: {}", failure.text),
    };
    row.redisson_waiters = reply.next().and_then(|count| count.as_u64()).unwrap_or(0);
    row.waiters += row.redisson_waiters;

    let mut texts = reply.map(|value| value.as_string().unwrap_or_default());
    let mode = if texts.next().is_some_and(|mode| mode == "write") { Mode::Write } else { Mode::Read };
    let mut owners = texts.collect::<Vec<_>>();
    if owners.is_empty() || !owners.iter().all(|owner| classify::is_owner_id(owner)) {
        return;
    }
    // A writer that also reads has two fields.
    for owner in &mut owners {
        owner.truncate(owner.trim_end_matches(":write").len());
    }
    owners.sort_unstable();
    owners.dedup();
    (row.state, row.owner, row.mode) = (State::Redisson, None, Some(mode));
    row.count = Some(owners.len() as u64);
    row.holders = Some(owners.into_iter().take(MAX_HOLDERS).map(Holder::of_redisson).collect());
}

//! Reads the holders and waiters of a name in pages, so that no call blocks the server for long.

use std::time::Duration;

use fred::bytes_utils::Str;
use fred::types::Value;

use super::state::NodeState;
use crate::backend::api::{BackendError, Describe, Key, Result};
use crate::backend::redis::codec::describe::Record;
use crate::backend::redis::codec::shares::{Hash, SharedRecord, hash_page, whole_hash};
use crate::backend::redis::codec::{KeyCommand, describe, reply, request};
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::Keys;
use crate::types::{Contents, Inspection, Remaining, SeenShares, SeenWaiter};

const WAITERS_PER_CALL: usize = 50;
const FIELDS_PER_CALL: &str = "512";

pub(super) async fn describe(
    state: &NodeState,
    request: Describe<'_>,
    timeout: Duration,
) -> Result<Inspection> {
    let link = state.links.nearest();
    let count = request.max_waiters.min(WAITERS_PER_CALL);
    let args = || describe::args(request.key, count, "");
    let (mut seen, record) =
        describe::reply(state.call_unacknowledged(link, &SCRIPTS.describe, timeout, args).await?)?;
    let key = match request.key {
        Key::Lock(keys) => keys.name().as_bytes(),
        Key::Raw(key) => key,
    };
    if let Some(Record::Redisson(value)) = record {
        seen.contents = describe::foreign(value, read_hash(state, key, timeout).await?);
    } else if let Some(Record::Shared(record)) = record {
        seen.contents = Contents::of_shares(record.kind, complete(state, key, record, timeout).await?);
        // The key can outlive its last hold.
        let leases = seen.holds().iter().filter_map(|hold| match hold.remaining {
            Remaining::For(lease) => Some(lease),
            _ => None,
        });
        let otherwise = if seen.is_free() { Remaining::Undecided } else { seen.remaining };
        seen.remaining = leases.max().map_or(otherwise, Remaining::For);
    }
    for _ in 1..seen.queue_len.min(request.max_waiters as u64).div_ceil(WAITERS_PER_CALL as u64) {
        let Some(last) = seen.waiters.last().map(SeenWaiter::owner) else { break };
        let args = || describe::args(request.key, count, last);
        let (mut page, _) =
            describe::reply(state.call_unacknowledged(link, &SCRIPTS.describe, timeout, args).await?)?;
        page.waiters.retain(|waiter| seen.waiters.iter().all(|known| known.owner != waiter.owner));
        seen.waiters.append(&mut page.waiters);
    }
    Ok(seen)
}

pub(super) async fn shared(state: &NodeState, keys: &Keys, timeout: Duration) -> Result<SeenShares> {
    let args = || request::inspect_shared(keys);
    let value =
        state.call_unacknowledged(state.links.nearest(), &SCRIPTS.inspect_shared, timeout, args).await?;
    complete(state, keys.name().as_bytes(), reply::inspect_shared(value, keys)?, timeout).await
}

/// Reads the fields that the script has left out.
async fn complete(
    state: &NodeState,
    key: &[u8],
    mut record: SharedRecord,
    timeout: Duration,
) -> Result<SeenShares> {
    if record.is_paged {
        record.fields = read_hash(state, key, timeout).await?;
    }
    Ok(record.finish())
}

async fn read_hash(state: &NodeState, key: &[u8], timeout: Duration) -> Result<Hash> {
    let mut hash = Hash::new();
    let mut next = Some(Str::from("0"));
    while let Some(cursor) = next {
        let scan = KeyCommand { name: &["HSCAN"], key, arguments: &[&cursor, "COUNT", FIELDS_PER_CALL] };
        let page;
        (next, page) = match send(state, scan, timeout).await {
            Ok(reply) => hash_page(reply)?,
            Err(error) if error.is_temporary() || error.redirect.is_some() => return Err(error),
            // The ACL does not have to allow `HSCAN`.
            Err(_) => {
                let read_all = KeyCommand { name: &["HGETALL"], key, arguments: &[] };
                return whole_hash(send(state, read_all, timeout).await?);
            }
        };
        hash.extend(page);
    }
    Ok(hash)
}

async fn send(state: &NodeState, command: KeyCommand<'_>, timeout: Duration) -> Result<Value> {
    let session = state.session(state.links.nearest(), timeout).await?;
    let replies = session.client.send_pipeline(vec![command.encode()], state.command_timeout()).await;
    let reply = replies.and_then(|mut replies| replies.pop().transpose());
    let reply = reply.map_err(|error| state.errors.command(&error))?;
    reply.map(|reply| command.decode(reply)).ok_or_else(|| BackendError::unexpected_reply(command.name[0]))
}

//! Finds locks and jobs with `SCAN`, in small steps that do not delay other clients.

use std::sync::Arc;
use std::time::Duration;

use fred::types::Value;

use super::hash_filter::HashFilter;
use super::state::NodeState;
use crate::backend::api::{BackendError, BackendErrorKind, Page, Position, Result, ScanStep, Search};
use crate::backend::redis::conn::Session;
use crate::backend::redis::conn::connection::to_bytes;
use crate::base::{glob, key_names};

/// The number of keys per step. It is small because the server blocks during a step.
const SCAN_COUNT: &str = "500";

/// How long a step waits for a lost connection. A server that is down must not delay the scan of the others.
const RECONNECT_WAIT: Duration = Duration::from_millis(250);

/// One pass over the keyspace.
#[derive(Clone, Copy)]
enum Pass {
    /// Keys of any type, except side keys.
    Matching,
    /// Hashes that have the fields of a lock.
    Hashes,
    /// Strings that have the name of a lock after a prefix of this length.
    Strings(usize),
    /// The keys that identify a job.
    Jobs,
}

/// Returns the passes of a search, each with its glob pattern.
fn passes(search: &Search) -> Vec<(Pass, String)> {
    let Search::Locks { prefix, pattern } = search else {
        return key_names::JOB_PARTS.map(|part| (Pass::Jobs, format!("*:fence*:{part}"))).into();
    };
    let pass = |pass, rest: &str| (pass, format!("{}{rest}", glob::escape(prefix)));
    match pattern {
        Some(pattern) if glob::may_be_name(pattern) => {
            vec![pass(Pass::Matching, pattern), pass(Pass::Matching, &glob::escape(pattern))]
        }
        Some(pattern) => vec![pass(Pass::Matching, pattern)],
        None => {
            vec![pass(Pass::Hashes, "*"), pass(Pass::Strings(prefix.len()), key_names::LOCK_NAME_PATTERN)]
        }
    }
}

pub(super) async fn step(
    state: &NodeState,
    ScanStep { search, position, .. }: ScanStep<'_>,
    timeout: Duration,
) -> Result<Page> {
    let passes = passes(search);
    let Some(&(pass, ref pattern)) = passes.get(position.pass) else {
        return Ok(Page { keys: Vec::new(), denied: None, next: None });
    };
    let mut arguments =
        vec![position.cursor.as_deref().unwrap_or("0"), "MATCH", pattern, "COUNT", SCAN_COUNT];
    match pass {
        Pass::Matching | Pass::Jobs => {}
        Pass::Hashes => arguments.extend(["TYPE", "hash"]),
        Pass::Strings(_) => arguments.extend(["TYPE", "string"]),
    }
    let session = session(state).await?;
    let reply = state.send(&session, "SCAN", to_bytes(&arguments), timeout.into()).await;
    let reply = reply.map_err(|error| explain(state, state.failed(&error)))?.into_array();
    let [cursor, keys] = <[Value; 2]>::try_from(reply).map_err(|_| BackendError::unexpected_reply("SCAN"))?;
    let next = match cursor.as_string().filter(|cursor| cursor != "0") {
        None if position.pass + 1 == passes.len() => None,
        None => Some(Position { pass: position.pass + 1, ..Position::default() }),
        cursor => Some(Position { pass: position.pass, cursor, ..Position::default() }),
    };

    let keys = keys.into_array().into_iter().filter_map(|key| key.as_bytes().map(<[u8]>::to_vec));
    let mut filter = HashFilter { state, session: &session, timeout, denied: None };
    let keys = match pass {
        Pass::Matching => {
            let (side_keys, mut others): (Vec<_>, Vec<_>) = keys.partition(|key| key_names::is_side_key(key));
            // Another library may use such a name for a lock.
            others.extend(filter.locks(side_keys).await?);
            others
        }
        Pass::Hashes => filter.locks(keys.collect()).await?,
        Pass::Strings(prefix) => {
            let is_lock = |key: &Vec<u8>| key_names::is_lock_name(key.get(prefix..).unwrap_or_default());
            keys.filter(|key| is_lock(key) && !key_names::is_side_key(key)).collect()
        }
        Pass::Jobs => keys.filter_map(|key| key_names::name_of_job(&key)).map(String::into_bytes).collect(),
    };
    Ok(Page { keys, denied: filter.denied, next })
}

/// Sends another command for a scan. Like a step, it waits only briefly for a lost connection.
pub(super) async fn query(
    state: &NodeState,
    command: &'static str,
    argument: &str,
    timeout: Duration,
) -> Result<Value> {
    let session = session(state).await?;
    let reply = state.send(&session, command, to_bytes(&[argument]), timeout.into()).await;
    reply.map_err(|error| state.failed(&error))
}

async fn session(state: &NodeState) -> Result<Arc<Session>> {
    state.closed.run_until_cancelled(state.connected()).await.ok_or_else(BackendError::closed)??;
    state.session(state.links.nearest(), RECONNECT_WAIT).await
}

/// Replaces the advice for a denied command, because the rule for locks does not include `SCAN`.
fn explain(state: &NodeState, error: BackendError) -> BackendError {
    if error.kind != BackendErrorKind::Denied {
        return error;
    }
    BackendError {
        message: format!("{} denied SCAN; grant +scan, or give an exact name", state.address()),
        ..error
    }
}

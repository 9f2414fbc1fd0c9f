//! Decodes the replies of the scripts.
//!
//! Extra fields at the end are ignored, so that later versions can add some. Any other deviation is an error.
//! The fast path of a script replies with a single string, and its slow path with an array. The formats below
//! show a string in quotes, and optional fields in brackets. [`Fields::busy`] reads `remaining HOLDER`.
//!
//! In case a message was lost, a shared `acquire` reply also lists the client's unclaimed grants while there are at
//! most 16 holds (256 if the owner already has its hold).

use std::time::Duration;

use fred::bytes_utils::Str;
use fred::types::Value;

use super::fields::{Fields, metadata_item, stop_reason, string, token, unknown};
use super::message;
use super::shares::SharedRecord;
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, BackendError, BackendErrorKind, ChangeReply, Grant,
    Observation, Ownership, Push, ReleaseReply, Renew, Reply, Result, ServerTime, ShareState, Ticket, Vote,
    VoteReply,
};
use crate::base::{Keys, Kind, OwnerId};
use crate::types::{Busy, Remaining, Seen, SeenForeign};

/// The `next_ttl` with which a release tells the client to continue the hand-over.
const HAND_OVER_INCOMPLETE: i64 = -1;

/// Decodes the reply of `lock/acquire.lua` or `shared/acquire.lua`. [`header`] reads the tag and `HEADER`.
///
/// ```text
/// "<metadata>"
/// void        HEADER
/// free        HEADER ticket
/// held        HEADER token remaining unclaimed [number]
/// busy | full HEADER remaining HOLDER
/// queued      HEADER remaining HOLDER ticket rank missing subscribers [latch_ttl | count newest_token owner metadata who]
/// ```
pub(crate) fn acquire(value: Value, request: &Acquire<'_>) -> Result<Reply<AcquireReply>> {
    if !value.is_array() {
        // A string without a token is the reply to another request, such as a release.
        let metadata = string(value)?;
        let token = metadata_item(&metadata, 't').ok_or_else(|| unknown(&metadata))?;
        return Ok(acquired_at(ServerTime(token), request.lease));
    }
    let (Reply { at, mut grants, more_to_grant, body: tag, .. }, mut fields) = header(value, request.keys)?;
    let body = match &*tag {
        "void" => AcquireReply::OwnerEnded,
        "free" => AcquireReply::Free { passed: Ticket(fields.number()?) },
        "held" => AcquireReply::Held {
            token: fields.number()?,
            remaining: fields.duration()?,
            unclaimed: fields.flag()?,
            number: if request.keys.kind() == Kind::NumberedPermits && fields.len() > 0 {
                Some(fields.number()?)
            } else {
                None
            },
        },
        "busy" | "full" | "queued" => {
            let contention = fields.busy(at)?;
            grants.extend(sibling_grant(&contention, request));
            match &*tag {
                "busy" => AcquireReply::Busy(contention),
                "full" => AcquireReply::QueueFull(contention),
                _ => AcquireReply::Queued {
                    ticket: Ticket(fields.number()?),
                    position: fields.number()?,
                    requeued: fields.flag()?,
                    subscribers: u64::try_from(fields.number::<i64>()?).ok(),
                    opens_at: match request.keys.kind() {
                        Kind::Latch if fields.len() > 0 => end_of_ttl(at, fields.number()?),
                        _ => None,
                    },
                    contention,
                    holds: match request.keys.kind() {
                        Kind::RwLock | Kind::Semaphore | Kind::NumberedPermits if fields.len() > 0 => {
                            Some(Box::new(fields.hold_summary(at)?))
                        }
                        _ => None,
                    },
                },
            }
        }
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply { at, grants, more_to_grant, blocker: None, body })
}

/// Returns when a key expires whose `PTTL` was `ttl` at the time `at`.
fn end_of_ttl(at: ServerTime, ttl: i64) -> Option<ServerTime> {
    let millis = u64::try_from(ttl).ok()?;
    Some(ServerTime(at.0.saturating_add(millis.saturating_mul(1_000))))
}

/// Returns the reply for a lock that was acquired on the fast path, where the token is the server's time.
pub(crate) fn acquired_at(at: ServerTime, lease: Duration) -> Reply<AcquireReply> {
    Reply::new(at, AcquireReply::Held { token: at.0, remaining: lease, unclaimed: false, number: None })
}

/// Decodes the reply of `lock/acquire_all.lua`.
///
/// ```text
/// held now, then token and remaining for each lock
/// busy now remaining HOLDER index
/// void now
/// kind now letter index
/// ```
pub(crate) fn acquire_all(value: Value, request: &AcquireAll<'_>) -> Result<Reply<AcquireAllReply>> {
    let (tag, at, mut fields) = Fields::tagged(value)?;
    let body = match &*tag {
        "held" => {
            let holds = request.locks.iter().map(|_| Ok((fields.number()?, fields.duration()?)));
            AcquireAllReply::Held(holds.collect::<Result<_>>()?)
        }
        "busy" => {
            let contention = fields.busy(at)?;
            AcquireAllReply::Busy(fields.number()?, contention)
        }
        "void" => AcquireAllReply::OwnerEnded,
        "kind" => {
            let error = wrong_kind(&fields.string()?, Kind::Lock);
            AcquireAllReply::Refused(fields.number()?, error)
        }
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply::new(at, body))
}

/// Decodes the reply of `quorum/vote.lua`.
///
/// ```text
/// "t<token> s<now> l<lease> b<born>"
/// yes  now token remaining born
/// busy now remaining HOLDER
/// void now
/// ```
pub(crate) fn vote(value: Value, request: &Vote) -> Result<Reply<VoteReply>> {
    let yes = |at: ServerTime, token, remaining, born| VoteReply::Yes {
        token,
        remaining,
        age: Duration::from_micros(at.0.saturating_sub(born)),
    };
    if !value.is_array() {
        let metadata = string(value)?;
        let item = |letter| metadata_item(&metadata, letter).ok_or_else(|| unknown(&metadata));
        let at = ServerTime(item('s')?);
        return Ok(Reply::new(at, yes(at, token(&metadata), request.lease, item('b')?)));
    }
    let (Reply { at, body: tag, .. }, mut fields) = header(value, &request.keys)?;
    let body = match &*tag {
        "yes" => {
            let token = fields.number()?;
            let remaining = fields.duration()?;
            let born = fields.number()?;
            yes(at, token, remaining, born)
        }
        "busy" => VoteReply::Busy(fields.busy(at)?),
        "void" => VoteReply::OwnerEnded,
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply::new(at, body))
}

/// Decodes the reply of `claim.lua`, `raise.lua`, `lock/adopt.lua` or `lock/proclaim.lua`.
///
/// ```text
/// yes now metadata remaining
/// no  now found
/// ```
pub(crate) fn ownership(value: Value) -> Result<Reply<Ownership>> {
    let (tag, at, mut fields) = Fields::tagged(value)?;
    Ok(Reply::new(at, fields.ownership(&tag)?))
}

/// Decodes the reply of `lock/renew.lua` or `shared/renew.lua`. It is a string with a line of metadata for each hold,
/// or an array with one of these for each hold:
///
/// ```text
/// "<metadata>"
/// yes metadata remaining
/// no  found
/// err message
/// ```
///
/// `server_error` converts an error that the script caught for a single hold.
pub(crate) fn renew(
    value: Value,
    batch: &[Renew],
    server_error: impl Fn(&str) -> BackendError,
) -> Result<Vec<Result<Ownership>>> {
    // Results are matched to holds by position, so a wrong count invalidates all of them.
    let check_count = |count| {
        if count == batch.len() {
            Ok(())
        } else {
            Err(BackendError::unexpected_reply("wrong number of renewals"))
        }
    };
    let held = |metadata: &str, hold: &Renew| Ownership::Held {
        token: token(metadata),
        remaining: hold.lease,
        number: None,
    };
    let Value::Array(results) = value else {
        let lines = string(value)?;
        check_count(lines.split('\n').count())?;
        return Ok(lines.split('\n').zip(batch).map(|(metadata, hold)| Ok(held(metadata, hold))).collect());
    };
    check_count(results.len())?;
    let decode = |(result, hold): (Value, &Renew)| {
        if !result.is_array() {
            return Ok(held(&string(result)?, hold));
        }
        let mut fields = Fields::new(result)?;
        match &*fields.string()? {
            "err" => Err(server_error(&fields.string()?)),
            tag => fields.ownership(tag),
        }
    };
    Ok(results.into_iter().zip(batch).map(decode).collect())
}

/// Returns the requests to stop that the reply to a renewal repeats. [`renew`] has the format.
pub(crate) fn stop_requests(value: &Value, batch: &[Renew]) -> Vec<Push> {
    let request = |metadata: &str, hold: &Renew| {
        let reason = stop_reason(metadata)?;
        Some(Push::StopRequested { lock: hold.keys.name().to_owned(), owner: hold.owner, reason })
    };
    let in_result = |(result, hold): (&Value, &Renew)| match result {
        Value::Array(fields) => match fields.as_slice() {
            [tag, metadata, ..] if tag.as_str()? == "yes" => request(&metadata.as_str()?, hold),
            _ => None,
        },
        metadata => request(&metadata.as_str()?, hold),
    };
    match value {
        Value::Array(results) => results.iter().zip(batch).filter_map(in_result).collect(),
        Value::String(lines) if lines.contains('q') => {
            lines.split('\n').zip(batch).filter_map(|(metadata, hold)| request(metadata, hold)).collect()
        }
        _ => Vec::new(),
    }
}

/// Decodes the reply of `shared/check.lua`, a string with a letter for each of `count` holds.
pub(crate) fn check_shares(value: Value, count: usize) -> Result<Vec<ShareState>> {
    let letters = string(value)?;
    if letters.len() != count {
        return Err(unknown(&letters));
    }
    let decode = |letter| match letter {
        'y' => ShareState::Held,
        's' => ShareState::AskedToStop,
        _ => ShareState::Gone,
    };
    Ok(letters.chars().map(decode).collect())
}

/// Decodes the reply of `lock/release.lua` or `shared/release.lua`. [`header`] reads the tag and `HEADER`.
///
/// ```text
/// "released" | "<now>"
///
/// Exclusive lock:
/// released HEADER broken              next_owner next_metadata next_ttl delay [foreign]
/// not      HEADER found queued before next_owner next_metadata next_ttl [remaining HOLDER place]
///
/// Shared kinds:
/// released HEADER broken [foreign]
/// not      HEADER found queued before [remaining HOLDER place smaller]
/// ```
pub(crate) fn release(value: Value, keys: &Keys) -> Result<Reply<ReleaseReply>> {
    if !value.is_array() {
        // The script replies with its time if the lock has or recently had waiters.
        let reply = string(value)?;
        let at = if reply == "released" { 0 } else { reply.parse().map_err(|_| unknown(&reply))? };
        return Ok(Reply::new(ServerTime(at), ReleaseReply::RELEASED));
    }
    let (Reply { at, mut grants, mut more_to_grant, body: tag, .. }, mut fields) = header(value, keys)?;
    let mut body = match &*tag {
        "released" => {
            let broken_key = Some(fields.string()?.to_string()).filter(|key| !key.is_empty());
            ReleaseReply::Released {
                broken_key,
                min_hold_remaining: Duration::ZERO,
                has_foreign_fields: false,
            }
        }
        "not" => ReleaseReply::NotHeld {
            found: fields.found()?,
            queued: fields.flag()?,
            already_released: fields.flag()?,
        },
        _ => return Err(unknown(&tag)),
    };
    if keys.kind() == Kind::Lock {
        let next_owner = fields.string()?;
        let next_metadata = fields.string()?;
        let next_ttl = fields.number::<i64>()?;
        more_to_grant = next_owner.is_empty() && next_ttl == HAND_OVER_INCOMPLETE;
        // An owner in an unknown format, perhaps of a later version, does not belong to this client.
        if let (Ok(owner), Ok(ttl)) = (next_owner.parse(), u64::try_from(next_ttl)) {
            grants.push(grant(keys, owner, token(&next_metadata), Duration::from_millis(ttl)));
        }
        if let ReleaseReply::Released { min_hold_remaining, .. } = &mut body {
            *min_hold_remaining = fields.duration()?;
        }
    }
    if let ReleaseReply::Released { has_foreign_fields, .. } = &mut body {
        *has_foreign_fields = fields.len() > 0 && fields.flag()?;
    }
    let mut blocker = None;
    if matches!(body, ReleaseReply::NotHeld { .. }) && fields.len() > 0 {
        let busy = fields.busy(at)?;
        let place = Some(fields.number()?).filter(|place| *place > 0);
        // Only the shared kinds have this field.
        let has_smaller_holders = fields.len() > 0 && fields.flag()?;
        blocker = Some(Box::new(Busy { place, has_smaller_holders, ..busy }));
    }
    Ok(Reply { at, grants, more_to_grant, blocker, body })
}

/// What a batch did with one operation.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Batched {
    /// The value is the token of an acquisition, which is normally the server's time.
    Applied(ServerTime),
    /// The operation must be sent individually. If the batch ran, the ticket is the place that a waiter would have got.
    Skipped(Option<Ticket>),
}

/// Decodes the reply of `lock/batch.lua` or `shared/batch.lua` to `count` operations.
///
/// ```text
/// "<now><a letter for each operation>[ <token>...]"
///
/// y  applied; the token of an acquisition is now
/// t  acquired with the next token of the list
/// n  skipped
/// ```
pub(crate) fn batch(value: Value, count: usize) -> Result<Vec<Batched>> {
    let whole = string(value)?;
    let (head, tokens) = whole.split_once(' ').unwrap_or((&whole, ""));
    let mut tokens = tokens.split(' ').map(|token| token.parse().ok().map(ServerTime));
    let time_len = head.len().checked_sub(count).ok_or_else(|| unknown(head))?;
    let (time, letters) = head.split_at_checked(time_len).ok_or_else(|| unknown(head))?;
    let at = ServerTime(time.parse().map_err(|_| unknown(head))?);
    let decode = |(letter, index)| match letter {
        'y' => Ok(Batched::Applied(at)),
        't' => tokens.next().flatten().map(Batched::Applied).ok_or_else(|| unknown(&whole)),
        'n' => Ok(Batched::Skipped(Some(Ticket(at.0.saturating_add(index))))),
        _ => Err(unknown(letters)),
    };
    letters.chars().zip(0..).map(decode).collect()
}

/// Decodes the reply of `shared/change.lua`: `yes | busy | no`, the rest of the [`header`], and a value. After `yes`,
/// that is the hold's remaining milliseconds, a latch's count, or 0 for a new size. Otherwise it is ignored.
pub(crate) fn change(value: Value, keys: &Keys) -> Result<Reply<ChangeReply>> {
    let (Reply { at, grants, more_to_grant, body: tag, .. }, mut fields) = header(value, keys)?;
    let body = match &*tag {
        "yes" => ChangeReply::Applied(fields.number()?),
        "busy" => ChangeReply::Busy,
        "no" => ChangeReply::NotHeld,
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply { at, grants, more_to_grant, blocker: None, body })
}

/// Decodes the reply of `lock/inspect.lua`.
pub(crate) fn inspect(value: Value) -> Result<Seen> {
    seen(&mut Fields::new(value)?)
}

/// Decodes the reply of `lock/observe.lua`, which has an array for each of `count` locks. The array has the fields
/// that [`seen`] reads, and then `kind v<value>`. Each of those two is empty if absent.
pub(crate) fn observe(value: Value, count: usize, tracked: bool) -> Result<Vec<Observation>> {
    let decode = |lock| {
        let mut fields = Fields::new(lock)?;
        let seen = seen(&mut fields)?;
        let kind = fields.string()?;
        let value = fields.string()?;
        let wrong_kind = (!kind.is_empty()).then(|| wrong_kind(&kind, Kind::Lock));
        Ok(Observation { seen, value: value.strip_prefix('v').map(str::to_owned), wrong_kind, tracked })
    };
    match value {
        Value::Array(locks) if locks.len() == count => locks.into_iter().map(decode).collect(),
        _ => Err(BackendError::unexpected_reply("wrong number of locks")),
    }
}

/// Reads the fields that describe an exclusive lock. The type is empty if the key is absent. The type `several`, for
/// the holders of a shared kind, also counts as free.
///
/// ```text
/// now remaining waiters ours | resting owner   metadata    who
/// now remaining waiters type           preview fingerprint ""
/// ```
fn seen(fields: &mut Fields) -> Result<Seen> {
    let at = ServerTime(fields.number()?);
    let remaining = fields.remaining()?;
    let waiters = fields.number()?;
    let kind = fields.string()?.to_string();
    Ok(match &*kind {
        "ours" => Seen::Held(fields.seen_hold(at, remaining, waiters)?),
        "resting" => Seen::Resting(fields.seen_hold(at, remaining, waiters)?),
        _ => {
            let preview = fields.string()?.to_string();
            let fingerprint = fields.string()?.to_string();
            let _who = fields.string()?;
            if matches!(&*kind, "" | "several") {
                return Ok(Seen::Free { waiters });
            }
            Seen::Foreign(SeenForeign { kind, preview, fingerprint, remaining, waiters })
        }
    })
}

/// Decodes the reply of `shared/inspect.lua`.
///
/// ```text
/// there now, then the fields that SharedRecord::new reads
/// kind  now letter
/// ```
pub(crate) fn inspect_shared(value: Value, keys: &Keys) -> Result<SharedRecord> {
    let (tag, at, mut fields) = Fields::tagged(value)?;
    if tag == "kind" {
        return Err(wrong_kind(&fields.string()?, keys.kind()));
    }
    SharedRecord::new(&mut fields, keys.kind(), at)
}

/// Reads the tag and `HEADER`, and returns the tag as the body. Fails if the name is in use by another kind.
///
/// ```text
/// tag  now              an exclusive lock
/// tag  now more grants  a shared kind
/// kind now letter       the name is in use by another kind
/// ```
fn header(value: Value, keys: &Keys) -> Result<(Reply<Str>, Fields)> {
    let (tag, at, mut fields) = Fields::tagged(value)?;
    if tag == "kind" {
        return Err(wrong_kind(&fields.string()?, keys.kind()));
    }
    let mut reply = Reply::new(at, tag);
    if keys.kind() != Kind::Lock {
        reply.more_to_grant = fields.flag()?;
        reply.grants = message::grants(&fields.string()?, keys.name(), keys.kind());
    }
    Ok((reply, fields))
}

/// Returns a grant if another owner of the same client holds this exclusive lock. Its push may have been lost.
fn sibling_grant(contention: &Busy, request: &Acquire<'_>) -> Option<Grant> {
    let (Kind::Lock, Remaining::For(remaining)) = (request.keys.kind(), contention.remaining) else {
        return None;
    };
    let holder = contention.holder()?.client()?;
    let owner: OwnerId = holder.owner.parse().ok()?;
    let is_sibling = owner.client == request.owner.client && owner != request.owner;
    is_sibling.then(|| grant(request.keys, owner, holder.token, remaining))
}

fn grant(keys: &Keys, owner: OwnerId, token: u64, remaining: Duration) -> Grant {
    Grant { lock: keys.name().to_owned(), kind: keys.kind(), owner, token, remaining, stamp: None }
}

/// `found` is the letter of another kind of primitive, or the Redis type of a foreign value.
fn wrong_kind(found: &str, expected: Kind) -> BackendError {
    if let Some(other) = Kind::of_letter(found) {
        return BackendError::other_kind(other, expected);
    }
    BackendError::name_in_use(
        BackendErrorKind::Foreign,
        &format!("a {found} that another program wrote"),
        expected,
    )
}

#[cfg(test)]
mod tests;

//! What the scripts answer, as the seam's types. A reply may be longer than this release knows:
//! more fields at the end are ignored. One that is shorter, or says something else, is a fault and
//! never a panic.

mod fields;
mod look;

use std::time::Duration;

use fred::types::Value;

use self::fields::{Facts, Fields, other_kind, text, unknown};
pub(crate) use self::look::{looked, shares};
use crate::backend::api::{
    Acquire, AcquireAllReply, AcquireReply, BackendError, ChangeReply, Contention, Grant, Holder, Ownership,
    ReleaseReply, Remaining, Renew, Reply, ServerTime, Subscribers, Ticket, Vote, VoteReply,
};
use crate::backend::redis::codec::error::from_server;
use crate::base::key::{Keys, Kind};
use crate::base::owner::OwnerId;

#[inline]
pub(crate) fn taken(value: Value, take: &Acquire<'_>) -> Result<Reply<AcquireReply>, BackendError> {
    if matches!(value, Value::Array(_)) {
        return taken_in_fields(value, take.keys, take.owner);
    }
    // The daily answer: the facts of a lock that was free. Its token is the server's time.
    let token = Facts::token(&text(value)?);
    Ok(held(token, ServerTime(token), take.lease))
}

#[cold]
fn taken_in_fields(value: Value, keys: &Keys, owner: OwnerId) -> Result<Reply<AcquireReply>, BackendError> {
    let mut fields = Fields::of(value)?;
    let tag = fields.text()?;
    let at = ServerTime(fields.number()?);
    let (more, mut grants) = fields.shared(&tag, keys)?;
    let body = match &*tag {
        "void" => AcquireReply::Void,
        "held" => {
            let (token, remaining) = (fields.number()?, fields.span()?);
            AcquireReply::Held { token, remaining, unclaimed: fields.number()? != 0 }
        }
        "busy" | "full" | "queued" => {
            let remaining = fields.remaining()?;
            let holder = fields.holder()?;
            if keys.kind() == Kind::Lock {
                grants.extend(holder.as_ref().and_then(|holder| for_us(holder, remaining, keys, owner)));
            }
            let seen = Contention { remaining, holder };
            if &*tag == "busy" {
                AcquireReply::Busy(seen)
            } else if tag == "full" {
                AcquireReply::Full(seen)
            } else {
                let (ticket, place) = (Ticket(fields.number()?), fields.number()?);
                let missing = fields.number()? != 0;
                let subscribers = match fields.integer()? {
                    count if count < 0 => Subscribers::Unknown,
                    count => Subscribers::Count(count.unsigned_abs()),
                };
                AcquireReply::Queued { ticket, place, missing, subscribers, seen }
            }
        }
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply { at, grants, more, body })
}

/// A lock that was free.
pub(crate) fn held(token: u64, at: ServerTime, lease: Duration) -> Reply<AcquireReply> {
    let body = AcquireReply::Held { token, remaining: lease, unclaimed: false };
    Reply { at, grants: Vec::new(), more: false, body }
}

/// A lock that nobody waited for.
pub(crate) fn released() -> Reply<ReleaseReply> {
    let body = ReleaseReply::Released { broken: None, rest: Duration::ZERO };
    Reply { at: ServerTime(0), grants: Vec::new(), more: false, body }
}

pub(crate) fn all_taken(value: Value, first: &Keys) -> Result<Reply<AcquireAllReply>, BackendError> {
    let mut fields = Fields::of(value)?;
    let tag = fields.text()?;
    let at = ServerTime(fields.number()?);
    let body = match &*tag {
        "held" => {
            let mut held = Vec::with_capacity(fields.0.len() / 2);
            while fields.0.len() >= 2 {
                held.push((fields.number()?, fields.span()?));
            }
            AcquireAllReply::Held(held)
        }
        "busy" => {
            let seen = Contention { remaining: fields.remaining()?, holder: fields.holder()? };
            AcquireAllReply::Busy(fields.index()?, seen)
        }
        "void" => AcquireAllReply::Void,
        "kind" => {
            let fault = other_kind(&fields.text()?, first);
            AcquireAllReply::Refused(fields.index()?, fault)
        }
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply { at, grants: Vec::new(), more: false, body })
}

pub(crate) fn voted(value: Value, vote: &Vote) -> Result<Reply<VoteReply>, BackendError> {
    let yes = |at: ServerTime, token, remaining, born| VoteReply::Yes {
        token,
        remaining,
        age: Duration::from_micros(at.0.saturating_sub(born)),
    };
    if !matches!(value, Value::Array(_)) {
        // The daily answer: the facts of the hold, and since when the server has its data.
        let told = text(value)?;
        let (facts, born) = (Facts::of(&told), Facts::word(&told, b'b'));
        let (Some(at), Some(born)) = (facts.since, born) else { return Err(unknown(&told)) };
        let body = yes(at, facts.token, vote.lease, born);
        return Ok(Reply { at, grants: Vec::new(), more: false, body });
    }
    let mut fields = Fields::of(value)?;
    let tag = fields.text()?;
    let at = ServerTime(fields.number()?);
    let body = match &*tag {
        "yes" => yes(at, fields.number()?, fields.span()?, fields.number()?),
        "busy" => VoteReply::Busy(Contention { remaining: fields.remaining()?, holder: fields.holder()? }),
        "void" => VoteReply::Void,
        "kind" => return Err(other_kind(&fields.text()?, &vote.keys)),
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply { at, grants: Vec::new(), more: false, body })
}

/// To a claim or an adoption.
pub(crate) fn mine(value: Value) -> Result<Reply<Ownership>, BackendError> {
    let mut fields = Fields::of(value)?;
    let tag = fields.text()?;
    let at = ServerTime(fields.number()?);
    let body = fields.mine(&tag)?;
    Ok(Reply { at, grants: Vec::new(), more: false, body })
}

pub(crate) fn renewed(
    value: Value,
    batch: &[Renew],
    prefix: &str,
) -> Result<Vec<Result<Ownership, BackendError>>, BackendError> {
    let yes =
        |facts: &str, asked: &Renew| Ownership::Yes { token: Facts::token(facts), remaining: asked.lease };
    let miscounted = || BackendError::protocol("a batch has another number of answers than of names");
    let answers = match value {
        Value::Array(answers) if answers.len() == batch.len() => answers,
        Value::Array(_) => return Err(miscounted()),
        // The daily answer: the facts of all, and the time that was asked for.
        value => {
            let facts = text(value)?;
            let mut lines = facts.split('\n');
            let answers: Vec<_> =
                batch.iter().map_while(|asked| Some(Ok(yes(lines.next()?, asked)))).collect();
            let whole = answers.len() == batch.len() && lines.next().is_none();
            return if whole { Ok(answers) } else { Err(miscounted()) };
        }
    };
    let one = |(answer, asked): (Value, &Renew)| {
        if !matches!(answer, Value::Array(_)) {
            return Ok(yes(&text(answer)?, asked));
        }
        let mut fields = Fields::of(answer)?;
        let tag = fields.text()?;
        if &*tag == "err" {
            let text = fields.text()?;
            return Err(from_server(&text, prefix).unwrap_or_else(|| BackendError::protocol(&*text)));
        }
        fields.mine(&tag)
    };
    Ok(answers.into_iter().zip(batch).map(one).collect())
}

#[inline]
pub(crate) fn passed(value: Value, keys: &Keys) -> Result<Reply<ReleaseReply>, BackendError> {
    match value {
        Value::String(told) if &*told == "released" => Ok(released()),
        value => passed_among_others(value, keys),
    }
}

/// Where somebody waits or waited, the answer says when.
#[cold]
fn passed_among_others(value: Value, keys: &Keys) -> Result<Reply<ReleaseReply>, BackendError> {
    if !matches!(value, Value::Array(_)) {
        let told = text(value)?;
        return told.parse().map(|at| Reply { at: ServerTime(at), ..released() }).map_err(|_| unknown(&told));
    }
    let mut fields = Fields::of(value)?;
    let tag = fields.text()?;
    let at = ServerTime(fields.number()?);
    if &*tag == "kind" {
        return Err(other_kind(&fields.text()?, keys));
    }
    let (more, mut grants) = fields.shared(&tag, keys)?;
    let mut body = match &*tag {
        "released" => {
            let broken = fields.text()?;
            let broken = (!broken.is_empty()).then(|| broken.to_string());
            ReleaseReply::Released { broken, rest: Duration::ZERO }
        }
        "not" => {
            let found = fields.found()?;
            ReleaseReply::NotHeld { queued: fields.number()? != 0, before: fields.number()? != 0, found }
        }
        _ => return Err(unknown(&tag)),
    };
    if keys.kind() != Kind::Lock {
        return Ok(Reply { at, grants, more, body });
    }
    let (owner, facts, remaining) = (fields.text()?, fields.text()?, fields.integer()?);
    if let ReleaseReply::Released { rest, .. } = &mut body {
        *rest = fields.span()?;
    }
    // A text that is no owner of ours is no grant of ours: a later release may know it.
    let grant = owner.parse().ok().zip(u64::try_from(remaining).ok()).map(|(owner, left)| Grant {
        lock: keys.name().to_owned(),
        kind: Kind::Lock,
        owner,
        token: Facts::token(&facts),
        remaining: Duration::from_millis(left),
        stamp: None,
    });
    grants.extend(grant);
    Ok(Reply { at, grants, more, body })
}

pub(crate) fn changed(value: Value, keys: &Keys) -> Result<Reply<ChangeReply>, BackendError> {
    let mut fields = Fields::of(value)?;
    let tag = fields.text()?;
    let at = ServerTime(fields.number()?);
    let (more, grants) = fields.shared(&tag, keys)?;
    let body = match &*tag {
        "yes" => ChangeReply::Yes(fields.number()?),
        "busy" => ChangeReply::Busy,
        "no" => ChangeReply::Gone,
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply { at, grants, more, body })
}

/// The holder that stands in the way, if it is another owner of the same client: its push may have
/// been lost, and this is how the client hears of it.
fn for_us(holder: &Holder, remaining: Remaining, keys: &Keys, asked: OwnerId) -> Option<Grant> {
    let (Holder::Ours { owner, token, resting: false, .. }, Remaining::For(remaining)) = (holder, remaining)
    else {
        return None;
    };
    let owner: OwnerId = owner.parse().ok()?;
    let ours = owner.client == asked.client && owner != asked;
    let lock = || keys.name().to_owned();
    ours.then(|| Grant { lock: lock(), kind: Kind::Lock, owner, token: *token, remaining, stamp: None })
}

#[cfg(test)]
mod tests;

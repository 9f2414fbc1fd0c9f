//! Encodes a group of requests for one name, and decodes its replies. `scripts/lib/group.lua` has the format.

use fred::types::Value;

use super::args::Args;
use super::fields::Fields;
use super::reply;
use super::request::Encoder;
use crate::backend::api::{
    Acquire, AcquireReply, BackendError, Release, ReleaseReply, Reply, Result, Share, Target, Ticket,
};
use crate::base::{Keys, Kind, OwnerId};
use crate::types::Busy;

impl Encoder {
    /// `requests` must not be empty. `polls` tells the server that this client cannot receive pushes.
    pub(crate) fn join_group(&self, keys: &Keys, requests: &[Acquire<'_>], polls: bool) -> Args {
        let members = requests.iter().map(|request| (request.owner, request));
        let (args, distinct) = self.start_group(keys, members, |a, b| {
            (a.share, a.lease, a.claim_lease, a.mode) == (b.share, b.lease, b.claim_lease, b.mode)
                && (a.max_waiters, a.holder_info) == (b.max_waiters, b.holder_info)
        });
        // The server stores one liveness deadline for the client, and the latest request decides it.
        let max_recheck_delay = requests.last().map(|last| last.max_recheck_delay).unwrap_or_default();
        distinct.into_iter().fold(args, |args, request| {
            let args = self.acquire_terms(args, &Acquire { max_recheck_delay, ..*request }, polls);
            match (keys.kind(), request.share) {
                (Kind::Lock, Share::UNTIL_FREE) => args.args(["", ""]),
                (Kind::Lock, _) => args.args(["", "", ""]),
                _ => args,
            }
        })
    }

    /// `requests` must not be empty, and their targets must be owners of this client.
    pub(crate) fn leave_group(&self, keys: &Keys, requests: &[Release<'_>]) -> Args {
        let members = requests.iter().filter_map(|request| match request.target {
            Target::Own(owner) | Target::Waiter(owner) => Some((owner, request)),
            Target::Inspected { .. } | Target::Foreign { .. } => None,
        });
        let (args, distinct) = self.start_group(keys, members, |a, b| {
            std::mem::discriminant(&a.target) == std::mem::discriminant(&b.target)
                && (a.tombstone, a.min_hold) == (b.tombstone, b.min_hold)
        });
        distinct.into_iter().fold(args, |args, request| self.release_terms(args, request, None))
    }

    /// Adds the keys, the client and the members. Returns one request for each set of terms, in the order of their
    /// indexes.
    fn start_group<'a, T>(
        &self,
        keys: &Keys,
        members: impl Iterator<Item = (OwnerId, &'a T)>,
        has_same_terms: impl Fn(&T, &T) -> bool,
    ) -> (Args, Vec<&'a T>) {
        let mut args = self.all_keys(keys).arg(self.client).arg("");
        let mut distinct = Vec::<&T>::new();
        for (owner, request) in members {
            let known = distinct.iter().position(|other| has_same_terms(other, request));
            args = args.word(owner.count).word(known.unwrap_or(distinct.len()) as u64);
            if known.is_none() {
                distinct.push(request);
            }
        }
        (args, distinct)
    }
}

/// Decodes the reply to `join_group`. `server_error` converts an error that the script caught for a single request.
pub(crate) fn joined(
    value: Value,
    requests: &[Acquire<'_>],
    server_error: impl Fn(&str) -> BackendError,
) -> Result<Vec<Result<Reply<AcquireReply>>>> {
    let lead = |index: usize, value| reply::acquire(value, &requests[index]);
    decode(value, requests.len(), server_error, lead, |leader, fields| {
        let body = match &leader.body {
            AcquireReply::Queued { subscribers, contention, .. } => AcquireReply::Queued {
                ticket: Ticket(fields.number()?),
                position: fields.number()?,
                requeued: false,
                subscribers: *subscribers,
                contention: contention.clone(),
            },
            refusal @ (AcquireReply::Busy(_) | AcquireReply::QueueFull(_)) => refusal.clone(),
            _ => return Err(invalid_leader()),
        };
        Ok(Reply::new(leader.at, body))
    })
}

/// Decodes the reply to `leave_group`, for `count` requests.
pub(crate) fn left(
    value: Value,
    keys: &Keys,
    count: usize,
    server_error: impl Fn(&str) -> BackendError,
) -> Result<Vec<Result<Reply<ReleaseReply>>>> {
    let lead = |_, value| reply::release(value, keys);
    decode(value, count, server_error, lead, |leader, fields| {
        let ReleaseReply::NotHeld { found, .. } = leader.body else { return Err(invalid_leader()) };
        let place = Some(fields.number()?).filter(|place| *place > 0);
        let body = ReleaseReply::NotHeld { queued: place.is_some(), already_released: false, found };
        let blocker = leader.blocker.as_deref().map(|busy| Box::new(Busy { place, ..busy.clone() }));
        Ok(Reply { blocker, ..Reply::new(leader.at, body) })
    })
}

/// Decodes `count` items. `lead` decodes the reply to the request with an index. `follow` derives a follower's reply from
/// that of its leader and from its own fields. Only a leader's reply has grants.
fn decode<T>(
    value: Value,
    count: usize,
    server_error: impl Fn(&str) -> BackendError,
    lead: impl Fn(usize, Value) -> Result<Reply<T>>,
    follow: impl Fn(&Reply<T>, &mut Fields) -> Result<Reply<T>>,
) -> Result<Vec<Result<Reply<T>>>> {
    let items = match value {
        Value::Array(items) if items.len() == count => items,
        _ => return Err(BackendError::unexpected_reply("wrong number of replies to a group")),
    };
    let mut replies: Vec<Result<Reply<T>>> = Vec::with_capacity(count);
    for item in items {
        let first_fields = if let Value::Array(fields) = &item { &fields[..] } else { &[] };
        let reply = match first_fields {
            [Value::String(tag), message] if *tag == "err" => {
                Err(server_error(&message.as_str().unwrap_or_default()))
            }
            [Value::Integer(_), ..] => {
                let mut fields = Fields::new(item)?;
                let leader = fields.number::<usize>()?.checked_sub(1).and_then(|index| replies.get(index));
                match leader.ok_or_else(invalid_leader)? {
                    Ok(leader) => follow(leader, &mut fields),
                    Err(error) => Err(error.clone()),
                }
            }
            _ => lead(replies.len(), item),
        };
        replies.push(reply);
    }
    Ok(replies)
}

fn invalid_leader() -> BackendError {
    BackendError::unexpected_reply("invalid leader in a group")
}

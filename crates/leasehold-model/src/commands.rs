//! The commands that read and write keys.

use leasehold_testkit::Reply;

use crate::Bytes;
use crate::arguments::{Outcome, SYNTAX, check_arguments, float, integer, upper, wrong_arguments};
use crate::keyspace::{Entry, Keyspace, Value};

const WRONG_TYPE: &str = "WRONGTYPE Operation against a key holding the wrong kind of value";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Read,
    /// A write that a full server accepts.
    Write,
    /// A write that a full server refuses.
    Grow,
}

/// Returns how a command uses its keys, and the keys. Returns `None` if it is not a command of this module.
pub(crate) fn describe<'a>(name: &str, arguments: &'a [Bytes]) -> Option<(Access, &'a [Bytes])> {
    let first = arguments.get(..1)?;
    Some(match name {
        "EXISTS" => (Access::Read, arguments),
        "DEL" | "UNLINK" => (Access::Write, arguments),
        "MEMORY" => (Access::Read, arguments.get(1..2)?),
        "GET" | "GETRANGE" | "STRLEN" | "TYPE" | "PTTL" | "LINDEX" | "LLEN" | "HGET" | "HMGET"
        | "HGETALL" | "HEXISTS" | "HLEN" | "HSTRLEN" | "ZCARD" | "ZRANGE" | "ZRANK" | "ZSCORE" => {
            (Access::Read, first)
        }
        "PEXPIRE" | "PERSIST" | "HDEL" | "ZREM" => (Access::Write, first),
        "SET" | "INCR" | "HSET" | "ZADD" => (Access::Grow, first),
        _ => return None,
    })
}

/// Runs a command that [`describe`] knows. `now` is in milliseconds.
pub(crate) fn run(keys: &mut Keyspace, now: i64, name: &str, arguments: &[Bytes]) -> Outcome {
    check_arguments(name, arguments)?;
    Ok(match (name, arguments) {
        ("EXISTS", _) => count(arguments.iter().filter(|key| keys.get(key).is_some()).count()),
        ("DEL" | "UNLINK", _) => count(arguments.iter().filter(|key| keys.put(key, None).is_some()).count()),
        ("TYPE", [key]) => status(match keys.get(key).map(|entry| &*entry.value) {
            None => "none",
            Some(Value::String(_)) => "string",
            Some(Value::Hash(_)) => "hash",
            Some(Value::SortedSet(_)) => "zset",
        }),
        ("PTTL", [key]) => {
            Reply::Int(keys.get(key).map_or(-2, |entry| entry.expires_at.map_or(-1, |at| at - now)))
        }
        ("PEXPIRE", [key, ttl, options @ ..]) => pexpire(keys, now, key, integer(ttl)?, options)?,
        ("PERSIST", [key]) => {
            let expiring = keys.get(key).filter(|entry| entry.expires_at.is_some()).cloned();
            count(expiring.map(|entry| keys.put(key, Some(Entry { expires_at: None, ..entry }))).iter().len())
        }
        // The scripts only compare the size with a limit that no value in the model reaches.
        ("MEMORY", [_, key, ..]) => keys.get(key).map_or(Reply::Nil, |_| Reply::Int(128)),
        // The model has no lists.
        ("LINDEX", [key, _]) => keys.get(key).map_or(Ok(Reply::Nil), |_| Err(WRONG_TYPE))?,
        ("LLEN", [key]) => keys.get(key).map_or(Ok(count(0)), |_| Err(WRONG_TYPE))?,
        (_, [key, rest @ ..]) if name.starts_with('H') => on_hash(keys, name, key, rest)?,
        (_, [key, rest @ ..]) if name.starts_with('Z') => on_sorted_set(keys, name, key, rest)?,
        ("SET", [key, value, options @ ..]) => set(keys, now, key, value, options)?,
        (_, [key, rest @ ..]) => on_string(keys, name, key, rest)?,
        _ => return Err(wrong_arguments(name)),
    })
}

fn pexpire(keys: &mut Keyspace, now: i64, key: &[u8], ttl: i64, options: &[Bytes]) -> Outcome {
    let only_later = match options {
        [] => false,
        [option] if upper(option) == "GT" => true,
        _ => return Err(SYNTAX.into()),
    };
    let at = now.checked_add(ttl).ok_or("ERR invalid expire time in 'pexpire' command")?;
    let applies = |entry: &&Entry| !only_later || entry.expires_at.is_some_and(|old| at > old);
    let Some(entry) = keys.get(key).filter(applies).cloned() else { return Ok(Reply::Int(0)) };
    keys.put(key, (at > now).then_some(Entry { expires_at: Some(at), ..entry }));
    Ok(Reply::Int(1))
}

fn set(keys: &mut Keyspace, now: i64, key: &[u8], value: &[u8], options: &[Bytes]) -> Outcome {
    let mut expires_at = None;
    let mut applies = true;
    let mut options = options.iter();
    while let Some(option) = options.next().map(|option| upper(option)) {
        match &*option {
            "NX" | "XX" => applies = keys.get(key).is_some() == (option == "XX"),
            "KEEPTTL" => expires_at = keys.get(key).and_then(|entry| entry.expires_at),
            "PX" | "PXAT" => {
                let time = integer(options.next().ok_or(SYNTAX)?)?;
                let at = time.checked_add(if option == "PX" { now } else { 0 }).filter(|_| time > 0);
                expires_at = Some(at.ok_or("ERR invalid expire time in 'set' command")?);
            }
            _ => return Err(SYNTAX.into()),
        }
    }
    if !applies {
        return Ok(Reply::Nil);
    }
    keys.put(key, Some(Entry { value: Value::String(value.to_vec()).into(), expires_at }));
    keys.expire(now);
    Ok(status("OK"))
}

fn on_string(keys: &mut Keyspace, name: &str, key: &[u8], arguments: &[Bytes]) -> Outcome {
    let value = match keys.get(key).map(|entry| &*entry.value) {
        None => None,
        Some(Value::String(value)) => Some(value),
        Some(_) => return Err(WRONG_TYPE.into()),
    };
    Ok(match (name, arguments) {
        ("GET", []) => optional(value),
        ("STRLEN", []) => count(value.map_or(0, Vec::len)),
        ("GETRANGE", [start, end]) => {
            bulk(substring(value.map_or(&[][..], |value| value), integer(start)?, integer(end)?))
        }
        ("INCR", []) => {
            let next = value.map_or(Ok(0), |value| integer(value))?.checked_add(1);
            let next = next.ok_or("ERR increment or decrement would overflow")?;
            keys.update(key, Value::String(next.to_string().into()));
            Reply::Int(next)
        }
        _ => return Err(wrong_arguments(name)),
    })
}

fn on_hash(keys: &mut Keyspace, name: &str, key: &[u8], arguments: &[Bytes]) -> Outcome {
    let fields: &[_] = match keys.get(key).map(|entry| &*entry.value) {
        None => &[],
        Some(Value::Hash(fields)) => fields,
        Some(_) => return Err(WRONG_TYPE.into()),
    };
    let get = |field: &Bytes| fields.iter().find(|(name, _)| name == field).map(|(_, value)| value);
    Ok(match (name, arguments) {
        ("HGET", [field]) => optional(get(field)),
        ("HMGET", [_, ..]) => Reply::Array(arguments.iter().map(|field| optional(get(field))).collect()),
        ("HGETALL", []) => {
            Reply::Array(fields.iter().flat_map(|(field, value)| [bulk(field), bulk(value)]).collect())
        }
        ("HEXISTS", [field]) => count(get(field).iter().len()),
        ("HSTRLEN", [field]) => count(get(field).map_or(0, Vec::len)),
        ("HLEN", []) => count(fields.len()),
        ("HDEL", [_, ..]) => {
            let removed = fields.iter().filter(|(field, _)| arguments.contains(field)).count();
            if removed > 0 {
                keys.edit_hash(key, |all| all.retain(|(field, _)| !arguments.contains(field)));
            }
            count(removed)
        }
        ("HSET", [_, ..]) => {
            let before = fields.len();
            let mut after = 0;
            keys.edit_hash(key, |all| {
                for pair in arguments.chunks(2) {
                    match all.iter_mut().find(|(field, _)| *field == pair[0]) {
                        Some((_, value)) => value.clone_from(&pair[1]),
                        None => all.push((pair[0].clone(), pair[1].clone())),
                    }
                }
                after = all.len();
            });
            count(after - before)
        }
        _ => return Err(wrong_arguments(name)),
    })
}

fn on_sorted_set(keys: &mut Keyspace, name: &str, key: &[u8], arguments: &[Bytes]) -> Outcome {
    let members: &[_] = match keys.get(key).map(|entry| &*entry.value) {
        None => &[],
        Some(Value::SortedSet(members)) => members,
        Some(_) => return Err(WRONG_TYPE.into()),
    };
    let rank = |member: &Bytes| members.iter().position(|(_, name)| name == member);
    Ok(match (name, arguments) {
        ("ZCARD", []) => count(members.len()),
        ("ZRANK", [member]) => rank(member).map_or(Reply::Nil, count),
        ("ZSCORE", [member]) => rank(member).map_or(Reply::Nil, |rank| bulk(members[rank].0.to_string())),
        ("ZRANGE", [start, end, options @ ..]) => {
            let selected = range(members, integer(start)?, integer(end)?).iter();
            let pairs = selected.map(|(score, member)| [bulk(member), bulk(score.to_string())]);
            Reply::Array(pairs.flat_map(|pair| pair.into_iter().take(1 + options.len())).collect())
        }
        ("ZREM", [_, ..]) => {
            let removed = members.iter().filter(|(_, member)| arguments.contains(member)).count();
            if removed > 0 {
                keys.edit_sorted_set(key, |all| all.retain(|(_, member)| !arguments.contains(member)));
            }
            count(removed)
        }
        ("ZADD", [option, rest @ ..]) if rest.len() == 2 && matches!(&*upper(option), "NX" | "XX") => {
            let applies = rank(&rest[1]).is_some() == (upper(option) == "XX");
            if applies { on_sorted_set(keys, name, key, rest)? } else { count(0) }
        }
        ("ZADD", [_, _, _, _, ..]) if arguments.len().is_multiple_of(2) => {
            let added = arguments.iter().skip(1).step_by(2).filter(|member| rank(member).is_none());
            let added = added.collect::<std::collections::BTreeSet<_>>().len();
            for pair in arguments.chunks(2) {
                on_sorted_set(keys, name, key, pair)?;
            }
            count(added)
        }
        ("ZADD", [score, member]) => {
            let new = (float(score)?, member.clone());
            let old_rank = rank(member);
            if old_rank.is_none_or(|rank| members[rank] != new) {
                keys.edit_sorted_set(key, |all| {
                    if let Some(rank) = old_rank {
                        all.remove(rank);
                    }
                    all.insert(all.partition_point(|other| *other < new), new);
                });
            }
            count(old_rank.is_none().into())
        }
        _ => return Err(wrong_arguments(name)),
    })
}

/// Returns the items from `start` to `end` inclusive. A negative index counts from the end.
fn range<T>(items: &[T], start: i64, end: i64) -> &[T] {
    let length = i64::try_from(items.len()).unwrap_or(i64::MAX);
    let absolute = |index: i64| if index < 0 { index + length } else { index };
    let bound = |index: i64| usize::try_from(index.clamp(0, length)).unwrap_or(0);
    items.get(bound(absolute(start))..bound(absolute(end).saturating_add(1))).unwrap_or_default()
}

/// Like [`range`], but an `end` before the first byte selects that byte, unless both indexes are negative and reversed.
fn substring(bytes: &[u8], start: i64, end: i64) -> &[u8] {
    let is_reversed = start < 0 && end < start;
    let is_before_first = end < 0 && range(bytes, 0, end).is_empty();
    range(bytes, start, if is_before_first && !is_reversed { 0 } else { end })
}

pub(crate) fn status(text: &str) -> Reply {
    Reply::Simple(text.to_owned())
}

pub(crate) fn bulk(bytes: impl AsRef<[u8]>) -> Reply {
    Reply::Bulk(bytes.as_ref().to_vec())
}

pub(crate) fn count(count: usize) -> Reply {
    Reply::Int(i64::try_from(count).unwrap_or(i64::MAX))
}

fn optional(value: Option<&Bytes>) -> Reply {
    value.map_or(Reply::Nil, bulk)
}

//! Decodes push messages, which `format_message` in `lib/notify.lua` writes.
//!
//! The format is `<type> <owner> <token> <time in µs> <TTL in ms> <length of the name> <name><suffix>`.
//!
//! | Type | Meaning | Suffix |
//! |---|---|---|
//! | `g` | grant of an exclusive lock | ` ?` if the script could not count subscribers |
//! | `g` and a kind's letter | grants of a shared primitive | ` <owner> <token> <TTL in ms>` for each further grant |
//! | `f` | the lock was free, and the waiters for that have passed up to the ticket in place of the token | |
//! | `e` | forced release | |
//! | `s` | request to stop | ` q<reason>`, percent-encoded |
//! | `c` | unusable fencing counter | |
//! | `r` | release within the minimum hold time, or a yield to Redisson | |
//!
//! Later versions may append to the suffix.

use std::time::Duration;

use uuid::Uuid;

use super::fields::{stop_reason, words};
use crate::backend::api::{Grant, Push, Ticket};
use crate::base::{Kind, OwnerId};
use crate::lease::{RunId, Stamp};

/// Decodes a message received from the server process `sender`. Returns `None` if it is malformed or concerns
/// another client.
pub(crate) fn decode(message: &str, client: Uuid, sender: Option<RunId>) -> Option<Push> {
    let [tag, owner, token, at, ttl, name_length, rest] = words(message)?;
    let owner = owner.parse().ok().filter(|owner: &OwnerId| owner.client == client)?;
    let token = token.parse().ok()?;
    let at = at.parse().ok()?;
    let remaining = Duration::from_millis(ttl.parse().ok()?);
    let (name, suffix) = rest.split_at_checked(name_length.parse().ok()?)?;
    let lock = name.to_owned();
    Some(match tag {
        "g" => {
            // A script that cannot count subscribers may have run on another process than `sender`.
            let stamp =
                sender.filter(|_| !suffix.starts_with(" ?")).map(|process| Stamp { run_id: process, at });
            Push::Grants(vec![Grant { lock, kind: Kind::Lock, owner, token, remaining, stamp }])
        }
        "f" => Push::Free { lock, passed: Ticket(token) },
        "e" => Push::Evicted { lock, owner, token },
        "s" => Push::StopRequested { lock, owner, reason: stop_reason(suffix)? },
        "c" => Push::CounterBroken { lock, owner },
        "r" => Push::RecheckAfter { lock, remaining },
        _ => {
            let kind = Kind::of_letter(tag.strip_prefix('g')?)?;
            let first = Grant { lock, kind, owner, token, remaining, stamp: None };
            Push::Grants(std::iter::once(first).chain(grants(suffix, name, kind)).collect())
        }
    })
}

/// Decodes a list of `<owner> <token> <TTL in ms>`, up to the first malformed entry. `format_grant` in
/// `lib/shared_grants.lua` writes each entry.
pub(super) fn grants(list: &str, lock: &str, kind: Kind) -> Vec<Grant> {
    let mut fields = list.split_ascii_whitespace();
    let next = || {
        let owner = fields.next()?.parse().ok()?;
        let token = fields.next()?.parse().ok()?;
        let remaining = Duration::from_millis(fields.next()?.parse().ok()?);
        Some(Grant { lock: lock.to_owned(), kind, owner, token, remaining, stamp: None })
    };
    std::iter::from_fn(next).collect()
}

#[cfg(test)]
mod tests;

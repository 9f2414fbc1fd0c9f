//! Serializes a hand-off as its string form, and the snapshots of locks and clients as structs.

use std::time::Duration;

use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::busy::{ClientHolder, Remaining};
use super::hand_off::HandOff;
use super::health::Health;
use super::leader::Leader;
use super::snapshot::{Seen, SeenHold, SeenShares};

impl Serialize for HandOff {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for HandOff {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

/// Implements `Serialize` for a struct with the given fields, and lists them in the documentation.
macro_rules! serialize {
    ($(#[$doc:meta])* |$this:ident: $type:ident| { $first:ident: $first_value:expr, $($field:ident: $value:expr,)* }) => {
        #[doc = concat!("Has the fields `", stringify!($first), $("`, `", stringify!($field),)* "`.")]
        $(#[$doc])*
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let $this = self;
                let count = 1 + [$(stringify!($field)),*].len();
                let mut fields = serializer.serialize_struct(stringify!($type), count)?;
                fields.serialize_field(stringify!($first), &$first_value)?;
                $(fields.serialize_field(stringify!($field), &$value)?;)*
                fields.end()
            }
        }
    };
}

serialize! {
    /// The error is its message, which can name the server.
    |health: Health| {
        ready: health.is_ready(),
        reachable: health.is_reachable(),
        push_working: health.is_push_working(),
        replicas: health.replicas(),
        holds: health.holds(),
        holds_at_risk: health.holds_at_risk(),
        error: health.error().map(ToString::to_string),
    }
}

serialize! {
    /// The state is `free`, `held`, `resting` or `foreign`. A foreign value may be another program's data, so only its
    /// Redis type is included.
    |seen: Seen| {
        state: match seen {
            Seen::Free { .. } => "free",
            Seen::Held(_) => "held",
            Seen::Resting(_) => "resting",
            Seen::Foreign(_) => "foreign",
        },
        holder: match seen {
            Seen::Held(hold) | Seen::Resting(hold) => Some(hold.holder()),
            Seen::Free { .. } | Seen::Foreign(_) => None,
        },
        remaining_ms: match seen {
            Seen::Free { .. } => None,
            Seen::Held(hold) | Seen::Resting(hold) => remaining_ms(hold.remaining()),
            Seen::Foreign(value) => remaining_ms(value.remaining()),
        },
        waiters: match seen {
            Seen::Free { waiters } => *waiters,
            Seen::Held(hold) | Seen::Resting(hold) => hold.waiters(),
            Seen::Foreign(value) => value.waiters(),
        },
        foreign_type: if let Seen::Foreign(value) = seen { Some(value.kind()) } else { None },
    }
}

serialize! {
    |hold: SeenHold| {
        holder: hold.holder(),
        remaining_ms: remaining_ms(hold.remaining()),
        permits: (!hold.is_writer()).then(|| hold.permits()),
        writer: hold.is_writer(),
        number: hold.number(),
        stop_reason: hold.stop_reason(),
    }
}

serialize! {
    |shares: SeenShares| {
        used: (!shares.is_written()).then(|| shares.used()),
        written: shares.is_written(),
        size: shares.size().or(shares.requested_size()),
        waiters: shares.waiters(),
        holds: shares.holds(),
    }
}

serialize! {
    |leader: Leader| {
        term: leader.term(),
        value: leader.value(),
        holder: leader.holder(),
    }
}

serialize! {
    |holder: ClientHolder| {
        owner: holder.owner(),
        token: holder.token(),
        label: holder.label(),
        host: holder.host(),
        process: holder.process(),
        held_for_ms: holder.held_for().map(millis),
        lease_ms: holder.lease().map(millis),
    }
}

fn remaining_ms(remaining: Remaining) -> Option<u64> {
    match remaining {
        Remaining::For(duration) => Some(millis(duration)),
        Remaining::NoExpiry | Remaining::Undecided => None,
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;

//! Reads the fields of a script's reply.

use std::time::Duration;

use fred::bytes_utils::Str;
use fred::types::Value;
use percent_encoding::percent_decode_str;

use crate::backend::api::{BackendError, Found, HoldSummary, Ownership, Result, ServerTime};
use crate::types::ClientHolder;
use crate::types::{Busy, Holder, Remaining, SeenHold};

/// The remaining fields of an array reply.
pub(super) struct Fields(std::vec::IntoIter<Value>);

impl Fields {
    pub(super) fn new(reply: Value) -> Result<Self> {
        match reply {
            Value::Array(fields) => Ok(Self(fields.into_iter())),
            _ => Err(BackendError::unexpected_reply("expected an array")),
        }
    }

    /// Reads the tag and the server time with which most replies start.
    pub(super) fn tagged(reply: Value) -> Result<(Str, ServerTime, Self)> {
        let mut fields = Self::new(reply)?;
        Ok((fields.string()?, ServerTime(fields.number()?), fields))
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    fn next(&mut self) -> Result<Value> {
        self.0.next().ok_or_else(|| BackendError::unexpected_reply("too few fields"))
    }

    /// Reads a field that is itself an array.
    pub(super) fn list(&mut self) -> Result<Self> {
        Self::new(self.next()?)
    }

    pub(super) fn string(&mut self) -> Result<Str> {
        string(self.next()?)
    }

    pub(super) fn number<T: TryFrom<i64>>(&mut self) -> Result<T> {
        let number = match self.next()? {
            Value::Integer(number) => Some(number),
            Value::String(digits) => digits.parse().ok(),
            _ => None,
        };
        let number = number.and_then(|number| T::try_from(number).ok());
        number.ok_or_else(|| BackendError::unexpected_reply("invalid number"))
    }

    pub(super) fn flag(&mut self) -> Result<bool> {
        Ok(self.number::<u64>()? != 0)
    }

    /// Reads milliseconds. A negative value means that the expiry was removed; no time is guaranteed then.
    pub(super) fn duration(&mut self) -> Result<Duration> {
        Ok(Duration::from_millis(u64::try_from(self.number::<i64>()?).unwrap_or(0)))
    }

    /// Reads milliseconds, where -1 means no expiry and -2 an absent key, as for `PTTL`.
    pub(super) fn remaining(&mut self) -> Result<Remaining> {
        Ok(match self.number::<i64>()? {
            -1 => Remaining::NoExpiry,
            ..-1 => Remaining::Undecided,
            millis => Remaining::For(Duration::from_millis(millis.unsigned_abs())),
        })
    }

    /// Reads `remaining HOLDER`, which describes what blocks a request at the server time `at`.
    pub(super) fn busy(&mut self, at: ServerTime) -> Result<Busy> {
        Ok(Busy::new(self.remaining()?, self.holder(at)?))
    }

    /// Reads `HOLDER`, the results of `describe_holder` in `lib/record.lua`: `state owner metadata who`.
    fn holder(&mut self, at: ServerTime) -> Result<Option<Holder>> {
        let state = self.string()?;
        let client = self.client_holder(at)?;
        Ok(match &*state {
            "" => None,
            "ours" => Some(Holder::Client(client)),
            "resting" => Some(Holder::Resting(client)),
            "several" => Some(Holder::Several),
            kind => Some(Holder::Foreign { kind: kind.to_owned() }),
        })
    }

    /// Reads `owner metadata who`.
    fn client_holder(&mut self, at: ServerTime) -> Result<ClientHolder> {
        let owner = self.string()?;
        let metadata = self.string()?;
        let holder_info = self.string()?;
        Ok(client_holder(&owner, &metadata, &holder_info, at))
    }

    /// Reads `count newest_token owner metadata who`.
    pub(super) fn hold_summary(&mut self, at: ServerTime) -> Result<HoldSummary> {
        Ok(HoldSummary {
            count: self.number()?,
            newest_token: self.number()?,
            oldest: self.client_holder(at)?,
        })
    }

    /// Reads `owner metadata who` of an inspected hold, whose share is 1.
    pub(super) fn seen_hold(
        &mut self,
        at: ServerTime,
        remaining: Remaining,
        waiters: u64,
    ) -> Result<SeenHold> {
        let owner = self.string()?;
        let metadata = self.string()?;
        let holder_info = self.string()?;
        let holder = client_holder(&owner, &metadata, &holder_info, at);
        Ok(SeenHold {
            holder,
            remaining,
            waiters,
            share: 1,
            number: number(&metadata),
            stop_reason: stop_reason(&metadata),
        })
    }

    /// Reads `metadata remaining` if the tag is `yes`, or `found` if it is `no`.
    pub(super) fn ownership(&mut self, tag: &str) -> Result<Ownership> {
        match tag {
            "yes" => {
                let metadata = self.string()?;
                Ok(Ownership::Held {
                    token: token(&metadata),
                    remaining: self.duration()?,
                    number: number(&metadata),
                })
            }
            "no" => Ok(Ownership::NotHeld(self.found()?)),
            _ => Err(unknown(tag)),
        }
    }

    /// Reads the result of `found_instead` in `lib/record.lua`.
    pub(super) fn found(&mut self) -> Result<Found> {
        match &*self.string()? {
            "absent" => Ok(Found::Absent),
            "other" => Ok(Found::Other),
            "foreign" => Ok(Found::Foreign),
            found => Err(unknown(found)),
        }
    }
}

/// Describes a holder. Missing or unreadable metadata becomes `None`.
pub(super) fn client_holder(
    owner: &str,
    metadata: &str,
    holder_info: &str,
    observed_at: ServerTime,
) -> ClientHolder {
    ClientHolder {
        owner: owner.to_owned(),
        token: token(metadata),
        since: metadata_item(metadata, 's').map(ServerTime),
        lease: metadata_item(metadata, 'l').map(Duration::from_millis),
        observed_at,
        holder_info: holder_info.to_owned(),
    }
}

/// Reads one item of a hold's metadata, which is a list of numbers with a letter before each: `t7 s9 l30000`.
/// `format_metadata` in `lib/record.lua` writes it.
pub(super) fn metadata_item(metadata: &str, letter: char) -> Option<u64> {
    let items = metadata.split(' ').filter_map(|item| item.strip_prefix(letter));
    items.filter(|digits| !digits.starts_with('+')).find_map(|digits| digits.parse().ok())
}

/// Reads the token from a hold's metadata. A missing or damaged token is 0, which is below every issued token.
pub(super) fn token(metadata: &str) -> u64 {
    metadata_item(metadata, 't').unwrap_or(0)
}

/// Reads the number of a numbered permit from a hold's metadata.
pub(super) fn number(metadata: &str) -> Option<u16> {
    metadata_item(metadata, 'n')?.try_into().ok()
}

/// Reads the reason from a hold's metadata, if the holder was asked to stop. `lock/stop.lua` appends it as
/// ` q<reason>`, percent-encoded.
pub(super) fn stop_reason(metadata: &str) -> Option<String> {
    let (_, rest) = metadata.split_once(" q")?;
    let encoded = rest.split(' ').next()?;
    Some(percent_decode_str(encoded).decode_utf8_lossy().into_owned())
}

/// Splits `text` at its first `N - 1` spaces. Returns `None` if it has fewer.
pub(super) fn words<const N: usize>(text: &str) -> Option<[&str; N]> {
    let mut parts = text.splitn(N, ' ');
    let mut words = [""; N];
    for word in &mut words {
        *word = parts.next()?;
    }
    Some(words)
}

/// Converts a scalar to a string. Invalid UTF-8, which foreign values can contain, is replaced.
pub(super) fn string(value: Value) -> Result<Str> {
    match value {
        Value::String(string) => Ok(string),
        Value::Bytes(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned().into()),
        Value::Integer(number) => Ok(number.to_string().into()),
        _ => Err(BackendError::unexpected_reply("expected a string")),
    }
}

pub(super) fn unknown(value: &str) -> BackendError {
    let excerpt: String = value.chars().take(32).collect();
    BackendError::unexpected_reply(&format!("unknown value {excerpt:?}"))
}

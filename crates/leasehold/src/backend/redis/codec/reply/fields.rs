//! An answer's fields, one by one.

use std::time::Duration;

use fred::bytes_utils::Str;
use fred::types::Value;

use crate::backend::api::{
    BackendError, BackendErrorKind, Found, Grant, Holder, Ownership, Remaining, ServerTime,
};
use crate::backend::redis::codec::message::grants;
use crate::base::key::{Keys, Kind};

/// The name is in use by what the script found there: the letter of another kind, or a type of the server's.
pub(super) fn other_kind(found: &str, keys: &Keys) -> BackendError {
    let asked = keys.kind().noun();
    let (why, text) = if let Some(kind) = Kind::of_letter(found) {
        (
            BackendErrorKind::OtherKind,
            format!("the name is in use by {}, and {asked} was asked for", kind.noun()),
        )
    } else {
        (
            BackendErrorKind::Foreign,
            format!("the name holds a {found} of somebody else's, which is not {asked}"),
        )
    };
    BackendError { kind: why, text, may_have_run: false }
}

pub(super) fn ours(kind: &str, owner: &str, facts: &str, who: &str) -> Holder {
    let Facts { token, since, lease } = Facts::of(facts);
    let resting = kind == "resting";
    Holder::Ours { owner: owner.to_owned(), token, since, lease, who: who.to_owned(), resting }
}

/// The fact `f`: words that begin with a letter each, so that no script can take them for numbers.
pub(super) struct Facts {
    /// 0 if it is missing or damaged: below every token that was ever issued.
    pub(super) token: u64,
    pub(super) since: Option<ServerTime>,
    lease: Option<Duration>,
}

impl Facts {
    pub(super) fn of(text: &str) -> Self {
        Self {
            token: Self::token(text),
            since: Self::word(text, b's').map(ServerTime),
            lease: Self::word(text, b'l').map(Duration::from_millis),
        }
    }

    pub(super) fn token(text: &str) -> u64 {
        Self::word(text, b't').unwrap_or(0)
    }

    /// Byte by byte: each renewal reads one, and `split` and `parse` take longer.
    pub(super) fn word(text: &str, letter: u8) -> Option<u64> {
        let mut rest = text.as_bytes();
        loop {
            if let Some(number) = rest.strip_prefix(&[letter]).and_then(decimal) {
                return Some(number);
            }
            let space = rest.iter().position(|byte| *byte == b' ')?;
            rest = &rest[space + 1..];
        }
    }
}

/// The number that a text begins with, up to a space or the end.
fn decimal(text: &[u8]) -> Option<u64> {
    let (mut number, mut digits) = (0_u64, 0);
    for byte in text {
        match byte {
            b'0'..=b'9' => number = number.checked_mul(10)?.checked_add(u64::from(byte - b'0'))?,
            b' ' => break,
            _ => return None,
        }
        digits += 1;
    }
    (digits > 0).then_some(number)
}

/// A reply, read from its front.
pub(super) struct Fields(pub(super) std::vec::IntoIter<Value>);

impl Fields {
    pub(super) fn of(value: Value) -> Result<Self, BackendError> {
        match value {
            Value::Array(fields) => Ok(Self(fields.into_iter())),
            _ => Err(BackendError::protocol("the reply is not an array")),
        }
    }

    pub(super) fn next(&mut self) -> Result<Value, BackendError> {
        self.0.next().ok_or_else(|| BackendError::protocol("the reply is too short"))
    }

    #[inline]
    pub(super) fn text(&mut self) -> Result<Str, BackendError> {
        text(self.next()?)
    }

    pub(super) fn integer(&mut self) -> Result<i64, BackendError> {
        let bad = || BackendError::protocol("the reply has something else where a number belongs");
        match self.next()? {
            Value::Integer(number) => Ok(number),
            Value::String(text) => text.parse().map_err(|_| bad()),
            _ => Err(bad()),
        }
    }

    pub(super) fn number(&mut self) -> Result<u64, BackendError> {
        u64::try_from(self.integer()?).map_err(|_| BackendError::protocol("the reply has a negative number"))
    }

    pub(super) fn index(&mut self) -> Result<usize, BackendError> {
        usize::try_from(self.number()?).map_err(|_| BackendError::protocol("the reply has an absurd number"))
    }

    pub(super) fn span(&mut self) -> Result<Duration, BackendError> {
        // -1 only if somebody took the expiry away: nothing is certain then, so nothing is left.
        Ok(Duration::from_millis(u64::try_from(self.integer()?).unwrap_or(0)))
    }

    /// What comes first in the replies of the kinds whose holds stand beside each other: whether there is more
    /// to hand over, and what was granted to other owners of this client. Ends with what another kind makes of
    /// the name.
    pub(super) fn shared(&mut self, tag: &str, keys: &Keys) -> Result<(bool, Vec<Grant>), BackendError> {
        if tag == "kind" {
            return Err(other_kind(&self.text()?, keys));
        } else if keys.kind() == Kind::Lock {
            return Ok((false, Vec::new()));
        }
        Ok((self.number()? != 0, grants(&self.text()?, keys.name(), keys.kind())))
    }

    pub(super) fn remaining(&mut self) -> Result<Remaining, BackendError> {
        Ok(match self.integer()? {
            -1 => Remaining::NoExpiry,
            left => u64::try_from(left)
                .map_or(Remaining::Undecided, |left| Remaining::For(Duration::from_millis(left))),
        })
    }

    pub(super) fn holder(&mut self) -> Result<Option<Holder>, BackendError> {
        let (kind, owner, facts, who) = (self.text()?, self.text()?, self.text()?, self.text()?);
        Ok(match &*kind {
            "" => None,
            "ours" | "resting" => Some(ours(&kind, &owner, &facts, &who)),
            "several" => Some(Holder::Several),
            kind => {
                Some(Holder::Foreign { kind: kind.to_owned(), shown: String::new(), print: String::new() })
            }
        })
    }

    pub(super) fn mine(&mut self, tag: &str) -> Result<Ownership, BackendError> {
        match tag {
            "yes" => {
                let facts = self.text()?;
                Ok(Ownership::Yes { token: Facts::token(&facts), remaining: self.span()? })
            }
            "no" => Ok(Ownership::No(self.found()?)),
            _ => Err(unknown(tag)),
        }
    }

    pub(super) fn found(&mut self) -> Result<Found, BackendError> {
        match &*self.text()? {
            "absent" => Ok(Found::Absent),
            "other" => Ok(Found::Other),
            "foreign" => Ok(Found::Foreign),
            found => Err(unknown(found)),
        }
    }
}

/// Foreign values are shown to people: what is not UTF-8 in them becomes a replacement mark.
pub(super) fn text(value: Value) -> Result<Str, BackendError> {
    match value {
        Value::String(text) => Ok(text),
        other => as_text(other),
    }
}

#[cold]
fn as_text(value: Value) -> Result<Str, BackendError> {
    match value {
        Value::Bytes(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned().into()),
        Value::Integer(number) => Ok(number.to_string().into()),
        _ => Err(BackendError::protocol("the reply has something else where a text belongs")),
    }
}

pub(super) fn unknown(word: &str) -> BackendError {
    let word: String = word.chars().take(32).collect();
    BackendError::protocol(format!("this release does not know the answer {word:?}"))
}

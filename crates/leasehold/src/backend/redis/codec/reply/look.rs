//! Who holds and who waits.

use std::time::Duration;

use fred::types::Value;

use super::fields::{Fields, other_kind, ours};
use crate::backend::api::{
    BackendError, Holder, LockSnapshot, Remaining, ServerTime, ShareHold, SharedSnapshot,
};
use crate::base::key::Keys;

pub(crate) fn shares(value: Value, keys: &Keys) -> Result<SharedSnapshot, BackendError> {
    let mut fields = Fields::of(value)?;
    let tag = fields.text()?;
    let at = ServerTime(fields.number()?);
    if &*tag == "kind" {
        return Err(other_kind(&fields.text()?, keys));
    }
    let used = fields.number()?;
    let set = fields.text()?.parse().ok();
    let waiters = fields.number()?;
    let mut holds = Vec::new();
    while fields.0.len() >= 5 {
        let (owner, share, remaining) = (fields.text()?, fields.number()?, fields.span()?);
        let (facts, who) = (fields.text()?, fields.text()?);
        holds.push(ShareHold { share, remaining, holder: ours("ours", &owner, &facts, &who) });
    }
    Ok(SharedSnapshot { at, used, set, waiters, holds })
}

pub(crate) fn looked(value: Value) -> Result<LockSnapshot, BackendError> {
    let mut fields = Fields::of(value)?;
    let at = ServerTime(fields.number()?);
    let remaining = fields.remaining()?;
    let waiters = fields.number()?;
    let kind = fields.text()?;
    let (first, second, third) = (fields.text()?, fields.text()?, fields.text()?);
    let holder = match &*kind {
        "" => None,
        "ours" | "resting" => Some(ours(&kind, &first, &second, &third)),
        kind => Some(Holder::Foreign {
            kind: kind.to_owned(),
            shown: first.to_string(),
            print: second.to_string(),
        }),
    };
    let remaining = if holder.is_none() { Remaining::For(Duration::ZERO) } else { remaining };
    Ok(LockSnapshot { at, holder, remaining, waiters })
}

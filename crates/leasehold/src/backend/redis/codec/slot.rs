//! Encodes the requests for slots, and decodes their replies.

use fred::types::Value;

use super::args::Args;
use super::fields::{Fields, unknown};
use crate::backend::api::{BackendError, CheckSlot, RecordSuccess, Reply, Result, ServerTime, SlotReply};
use crate::base::Keys;
use crate::types::Success;
use crate::types::slot::SlotId;

/// Starts a call with the keys of the lock record, the last success and the slot.
///
/// The last two extend the standard key of the counter, which differs for every name, by a part that has no colon and
/// is not a side key's suffix. They therefore equal no other side key or success.
fn slot_keys(keys: &Keys, slot: Option<&SlotId>) -> Args {
    let counter = keys.fence().concat();
    let (last, slot) = (format!("{counter}:last-success"), slot.map(|slot| format!("{counter}:{}", slot.0)));
    Args::new(2 + usize::from(slot.is_some())).args([keys.name(), &last]).args(slot.as_deref())
}

pub(crate) fn check(request: &CheckSlot<'_>) -> Args {
    slot_keys(request.keys, request.slot).args(request.holder)
}

pub(crate) fn record(request: &RecordSuccess<'_>) -> Args {
    let slot = request.slot;
    let args = slot_keys(request.keys, Some(&slot.id)).arg(request.owner);
    args.args([request.holder_info, &slot.id.0]).arg(slot.end.0).args([slot.retention, slot.keep_last])
}

pub(crate) fn reply(value: Value) -> Result<Reply<SlotReply>> {
    let (tag, at, mut fields) = Fields::tagged(value)?;
    let body = match &*tag {
        "open" => SlotReply::Open,
        "closed" => {
            let slot = SlotId(fields.string()?.to_string());
            let (finished, owner) = (ServerTime(fields.number()?), fields.string()?);
            let holder = Box::new(fields.client_holder(&owner, finished)?);
            SlotReply::Closed(Success { slot, holder, read_at: at })
        }
        "no" => SlotReply::NotHeld(fields.found()?),
        "foreign" => return Err(BackendError::foreign_success(&fields.string()?)),
        _ => return Err(unknown(&tag)),
    };
    Ok(Reply::new(at, body))
}

//! The requests for slots.

use super::entry::Entry;
use super::state::Shared;
use crate::backend::api::{CheckSlot, RecordSuccess, ServerTime, SlotReply};
use crate::base::{Kind, Moment};
use crate::types::Success;

pub(super) fn check(entry: &mut Entry, shared: &Shared, request: &CheckSlot<'_>) -> SlotReply {
    let stored = shared.successes.get(&(request.keys.shared_name(), request.slot.cloned()));
    if let Some((success, _)) = stored.filter(|(_, end)| *end > shared.now) {
        return SlotReply::Closed(Success { read_at: ServerTime(shared.now.as_micros()), ..success.clone() });
    }
    match request.holder {
        Some(owner) if entry.hold(owner).is_none() => SlotReply::NotHeld(entry.found(Kind::Lock)),
        _ => SlotReply::Open,
    }
}

pub(super) fn record(entry: &mut Entry, shared: &mut Shared, request: &RecordSuccess<'_>) -> SlotReply {
    let (&RecordSuccess { keys, slot, owner, holder_info }, now) = (request, shared.now);
    let reply = check(entry, shared, &CheckSlot { keys, slot: Some(&slot.id), holder: Some(owner) });
    let (SlotReply::Open, Some(hold)) = (&reply, entry.hold(owner)) else { return reply };
    let mut holder = Box::new(hold.holder(now));
    holder_info.clone_into(&mut holder.holder_info);
    let success = Success { slot: slot.id.clone(), holder, read_at: ServerTime(now.as_micros()) };
    let end = now.max(Moment::from_micros(slot.end.0)) + slot.retention;
    for (id, end) in [(Some(slot.id.clone()), end), (None, end.max(now + slot.keep_last))] {
        shared.successes.insert((keys.shared_name(), id), (success.clone(), end));
    }
    SlotReply::Closed(success)
}

//! Checks slots and records their success.

use std::time::Duration;

use tracing::debug;

use super::retry::send_with_retries;
use crate::backend::api::{BackendError, Call, CheckSlot, RecordSuccess, Reply, SlotReply};
use crate::base::{Keys, ServerTime};
use crate::engine::context::Context;
use crate::engine::events::loss;
use crate::engine::state::Record;
use crate::types::slot::{FixedSlot, SlotId};
use crate::types::{Error, ErrorKind, Phase, Success};

/// Returns the server's time and the success of `slot`, or the last success if `slot` is `None`.
pub(crate) async fn read_success(
    context: &Context,
    keys: &Keys,
    slot: Option<&SlotId>,
) -> Result<(ServerTime, Option<Success>), Error> {
    let backend =
        context.backend.require_extended().map_err(|error| Error::from(error).with_lock(keys.full_name()))?;
    let (request, timeout) = (CheckSlot { keys, slot, holder: None }, context.settings.command_timeout);
    let reply =
        send_with_retries(context, keys, Phase::Inspect, || backend.check_slot(request, timeout)).await?;
    Ok((reply.at, if let SlotReply::Closed(success) = reply.body { Some(success) } else { None }))
}

/// Checks a slot under the lock. It was last known to be open at `open_at`.
pub(crate) async fn recheck_slot(
    context: &Context,
    record: &Record,
    slot: &FixedSlot,
    open_at: ServerTime,
) -> Result<Option<Success>, Error> {
    let (backend, timeout) = (context.backend.require_extended()?, context.settings.command_timeout);
    let request = CheckSlot { keys: &record.keys, slot: Some(&slot.id), holder: Some(record.owner) };
    let started = context.now();
    let (now, success) =
        send_while_held(context, record, Phase::Inspect, || backend.check_slot(request, timeout)).await?;
    if success.is_some() {
        return Ok(success);
    }
    // Any record that was written after `open_at` is kept at least until this reaches the retention.
    if Duration::from_micros(now.0.saturating_sub(open_at.max(slot.end).0)) >= slot.retention {
        let message = format!(
            "the wait for the lock outlasted the slot's retention of {:?}, so the record of a success may have expired",
            slot.retention
        );
        let error = Error::new(ErrorKind::TimedOut, message);
        return Err(context.annotate(error, &record.keys, Phase::Wait, started));
    }
    // The reply may have arrived after the hold's deadline.
    loss::ensure_held(context, record).map(|()| None)
}

/// Closes a slot, and returns its first record.
pub(crate) async fn record_success(
    context: &Context,
    record: &Record,
    slot: &FixedSlot,
    holder_info: &str,
) -> Result<Success, Error> {
    let (backend, timeout) = (context.backend.require_extended()?, context.settings.command_timeout);
    let request = RecordSuccess { keys: &record.keys, slot, owner: record.owner, holder_info };
    let (_, success) =
        send_while_held(context, record, Phase::Record, || backend.record_success(request, timeout)).await?;
    success.ok_or_else(|| BackendError::unexpected_reply("the slot is still open").into())
}

/// Sends a request, and retries temporary failures until the hold ends.
async fn send_while_held<'a>(
    context: &Context,
    record: &Record,
    phase: Phase,
    request: impl Fn() -> Call<'a, Reply<SlotReply>>,
) -> Result<(ServerTime, Option<Success>), Error> {
    let (started, mut attempt, mut may_have_run) = (context.now(), 0_u32, false);
    let error = loop {
        if let Err(error) = loss::ensure_held(context, record) {
            break error;
        }
        match request().await {
            Ok(Reply { at, body: SlotReply::Open, .. }) => return Ok((at, None)),
            Ok(Reply { at, body: SlotReply::Closed(success), .. }) => return Ok((at, Some(success))),
            Ok(Reply { body: SlotReply::NotHeld(found), .. }) => {
                loss::lose(context, record, loss::reason_for(found));
                break loss::ended_error(record);
            }
            Err(error) => {
                debug!(lock = record.keys.name(), fault = %error, attempt, "a request failed");
                may_have_run |= error.may_have_run;
                if !error.may_recover() {
                    break error.into();
                }
            }
        }
        context.back_off(attempt).await;
        attempt = attempt.saturating_add(1);
    };
    Err(context.annotate(error.with_may_have_run(may_have_run), &record.keys, phase, started))
}

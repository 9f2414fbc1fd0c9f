//! A hold changes hands: given away by one process, taken over by another.

use std::sync::Arc;

use tracing::debug;

use super::acquisition::{Acquisition, Won};
use super::context::Context;
use super::pending_acquire::{PendingAcquire, Spec};
use super::record::Record;
use super::release::TOMBSTONE;
use crate::backend::api::{Adopt, Found, Ownership};
use crate::base::clock;
use crate::base::key::Kind;
use crate::base::outcome::LostReason;
use crate::types::error::{Error, Phase as At};
use crate::types::hand_off::HandOff;

/// Transmissions of one adoption before its caller is told.
const TRIES: u32 = 3;

/// Ends the hold here and leaves it on the server, for somebody to adopt. Sends nothing.
pub(crate) fn hand_off(context: &Context, record: &Arc<Record>) -> Result<HandOff, Error> {
    context.check_open(record)?;
    let refuse = |why: &str| Err(Error::invalid(why).with_lock(record.keys.name()));
    if record.keys.kind() != Kind::Lock || context.backend.extended().is_none() {
        return refuse("only the hold of a lock on one server can be handed off");
    }
    let now = clock::now();
    let mut table = context.table();
    let remaining = record.deadline().since(now);
    if record.place().as_ref().is_some_and(|place| remaining < place.schedule.lease() / 3) {
        return refuse(
            "less than a third of the lease is left to hand off; renew the hold first (`confirm`)",
        );
    }
    if !record.end_alone() {
        drop(table);
        // It may have been lost in between.
        context.check_open(record)?;
        return refuse("the hold has other guards (re-entry): only the last one can hand it off");
    }
    table.hand_off(record.owner.count);
    drop(table);
    record.tell();
    debug!(lock = record.keys.name(), owner = %record.owner, token = record.sequence(), ?remaining, "handed off");
    Ok(HandOff::new(record.keys.clone(), record.token(), record.owner, remaining))
}

/// Takes over what was handed off, with the whole lease.
///
/// An adoption is a `take` to everything that may go wrong with it: its undo is the seat's.
pub(crate) async fn adopt(
    context: &Arc<Context>,
    spec: &Arc<Spec>,
    given: &HandOff,
) -> Result<Arc<Record>, Error> {
    let mut acquisition = Acquisition::enter(context, spec, false)?;
    acquisition.at = At::Claim;
    let mut retry = 0;
    loop {
        let sent = acquisition.asking(PendingAcquire::ask)?;
        let adopt = Adopt {
            keys: &spec.keys,
            giver: given.owner(),
            given: given.token().sequence(),
            owner: acquisition.owner,
            lease: spec.lease,
            tombstone: TOMBSTONE,
            who: &spec.who,
        };
        let answer = context.backend.require_extended()?.adopt(adopt, context.settings.command_timeout).await;
        acquisition.asking(|asking| asking.answered(answer.as_ref().err()))?;
        match answer.map(|reply| reply.body) {
            Ok(Ownership::Yes { token, remaining }) => match acquisition.hold(sent, token, remaining)? {
                Won::Held(record) => return Ok(record),
                // The answer to a fresh request counts from later on.
                _ if retry + 1 < TRIES => {}
                _ => return Err(acquisition.too_late()),
            },
            Ok(Ownership::No(found)) => {
                acquisition.asking(PendingAcquire::left_nothing)?;
                let reason = if found == Found::Absent { LostReason::Gone } else { LostReason::Taken };
                return Err(acquisition.place(Error::lost(reason)));
            }
            Err(fault) if fault.is_temporary() && retry + 1 < TRIES => {
                debug!(lock = spec.keys.name(), owner = %acquisition.owner, %fault, retry, "an adoption failed");
                tokio::time::sleep(context.settings.backoff.delay(retry, &context.chance)).await;
            }
            Err(fault) => return Err(acquisition.error(fault)),
        }
        retry += 1;
    }
}

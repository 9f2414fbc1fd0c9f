//! Several locks at once, where all of them are free: one script, all or none.

use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use super::acquisition::{Acquisition, Won};
use super::context::Context;
use super::pending_acquire::{PendingAcquire, ServerResidue, Spec};
use super::record::Record;
use super::take::hopeless;
use crate::backend::api::{AcquireAll, AcquireAllReply};
use crate::base::clock::Moment;
use crate::types::busy::Busy;
use crate::types::error::Error;

/// Transmissions of one try before its caller is told.
const TRIES: u32 = 3;

pub(crate) enum TryAllOutcome {
    Held(Vec<Arc<Record>>),
    /// One of them is taken.
    Busy(Box<Busy>),
}

/// Takes all of them, in the order given, or none. All have the lease of the first.
///
/// To everything that may go wrong this is a `take` for each of them: the undo is the seats'.
pub(crate) async fn attempt_all(context: &Arc<Context>, specs: &[Arc<Spec>]) -> Result<TryAllOutcome, Error> {
    let Some(first) = specs.first() else { return Ok(TryAllOutcome::Held(Vec::new())) };
    for spec in specs {
        context.earlier_releases(&spec.keys).await;
    }
    let (mut retry, mut earlier) = (0, ServerResidue::None);
    'again: loop {
        let seats: Result<Vec<Acquisition>, Error> =
            specs.iter().map(|spec| Acquisition::enter(context, spec, false)).collect();
        let mut seats = seats?;
        for acquisition in &mut seats {
            acquisition.earlier = earlier;
        }
        earlier = ServerResidue::Known;
        loop {
            if let Some(Err(fault)) = context.back(&first.keys).await {
                if !fault.is_temporary() || retry + 1 == TRIES {
                    return Err(seats[0].error(fault));
                }
                retry += 1;
                continue;
            }
            let sent: Result<Vec<_>, Error> =
                seats.iter().map(|acquisition| acquisition.asking(PendingAcquire::ask)).collect();
            let sent = sent?;
            let owners =
                seats.iter().map(|acquisition| (&acquisition.spec.keys, acquisition.owner)).collect();
            let request = AcquireAll { locks: owners, lease: first.lease, who: &first.who };
            let answer = context
                .backend
                .require_extended()?
                .acquire_all(request, context.settings.command_timeout)
                .await;
            let none = answer.as_ref().is_ok_and(|reply| {
                matches!(reply.body, AcquireAllReply::Busy(..) | AcquireAllReply::Refused(..))
            });
            for acquisition in &seats {
                acquisition.asking(|asking| {
                    asking.answered(answer.as_ref().err());
                    if none {
                        asking.left_nothing();
                    }
                })?;
            }
            match answer.map(|reply| (reply.at, reply.body)) {
                Ok((_, AcquireAllReply::Held(held))) => {
                    match hold_all(context, seats, sent, held)? {
                        Ok(records) => return Ok(TryAllOutcome::Held(records)),
                        Err(late) if retry + 1 == TRIES => return Err(late),
                        Err(_) => {}
                    }
                    // Else the new owners are quicker than the passes of the old ones, and find the locks taken.
                    tokio::time::sleep(context.settings.backoff.delay(retry, &context.chance)).await;
                    retry += 1;
                    continue 'again;
                }
                Ok((at, AcquireAllReply::Busy(which, seen))) => {
                    return match hopeless(&seen) {
                        Some(why) => Err(nth(&seats, which).hopeless(why)),
                        None => Ok(TryAllOutcome::Busy(Box::new(Busy::new(seen, at, None)))),
                    };
                }
                Ok((_, AcquireAllReply::Refused(which, fault))) => {
                    return Err(nth(&seats, which).error(fault));
                }
                Ok((_, AcquireAllReply::Void)) => continue 'again,
                Err(fault) if fault.is_temporary() && retry + 1 < TRIES => {
                    debug!(locks = specs.len(), %fault, retry, "a try of several locks failed");
                    tokio::time::sleep(context.settings.backoff.delay(retry, &context.chance)).await;
                    retry += 1;
                }
                Err(fault) => return Err(seats[0].error(fault)),
            }
        }
    }
}

/// The one that an answer is about.
fn nth(seats: &[Acquisition], which: usize) -> &Acquisition {
    seats.get(which).unwrap_or(&seats[0])
}

/// All of them, or, within, why they are given back: an answer was late.
fn hold_all(
    context: &Context,
    seats: Vec<Acquisition>,
    sent: Vec<Moment>,
    held: Vec<(u64, Duration)>,
) -> Result<Result<Vec<Arc<Record>>, Error>, Error> {
    let mut taken = Records { context, all: Vec::with_capacity(seats.len()) };
    for ((mut acquisition, sent), (token, remaining)) in seats.into_iter().zip(sent).zip(held) {
        match acquisition.hold(sent, token, remaining)? {
            Won::Held(record) => taken.all.push(record),
            _ => return Ok(Err(acquisition.too_late())),
        }
    }
    Ok(Ok(std::mem::take(&mut taken.all)))
}

/// Holds that have no guard yet. Without one they would be renewed for ever, so they are given back, however it ends.
struct Records<'a> {
    context: &'a Context,
    all: Vec<Arc<Record>>,
}

impl Drop for Records<'_> {
    fn drop(&mut self) {
        for record in &self.all {
            self.context.release_later(record);
        }
    }
}

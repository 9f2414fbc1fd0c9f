//! The holder asks the server about its hold, moves its end, or wants a higher token.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use leasehold_fencing::Token;

use super::alarm::FIRST;
use super::context::Context;
use super::record::Record;
use crate::backend::api::{BackendError, Found, Ownership, RaiseToken, Renew};
use crate::base::clock;
use crate::base::metrics;
use crate::base::outcome::LostReason;
use crate::lease::{self, Kind};
use crate::types::error::{Error, Phase};

const TRIES: u32 = 3;

/// Asks whether the hold is still ours, and moves its end to `lengthen` from now if that is later.
/// What remains, or the loss.
///
/// Dropping the future changes nothing but what the server was already asked.
pub(crate) async fn confirm(
    context: &Arc<Context>,
    record: &Arc<Record>,
    lengthen: Option<Duration>,
) -> Result<Duration, Error> {
    while_held(context, record, || ask(context, record, lengthen)).await
}

/// Gets the holder a token above `past`, which a store has seen: the lock's counter has lost state.
///
/// Dropping the future may leave a new token on the server; the next renewal tells of it.
pub(crate) async fn reissue(context: &Arc<Context>, record: &Arc<Record>, past: u64) -> Result<Token, Error> {
    let token = while_held(context, record, || raise(context, record, past)).await?;
    metrics::reissued(&record.class);
    Ok(token)
}

/// Asks until there is an answer, three times at the most, and never for a hold that is over.
async fn while_held<T, F: Future<Output = Result<T, Refusal>>>(
    context: &Arc<Context>,
    record: &Arc<Record>,
    ask: impl Fn() -> F,
) -> Result<T, Error> {
    let began = clock::now();
    let place = |error: Error| {
        let elapsed = clock::now().since(began);
        error.with_lock(record.keys.name()).at(Phase::Renew, context.backend.address(), elapsed)
    };
    let (mut retry, mut may_have_run) = (0, false);
    loop {
        context.check_open(record)?;
        match ask().await {
            Ok(answer) => return Ok(answer),
            Err(Refusal::Lost(reason)) => context.lose(record, reason),
            Err(Refusal::BackendError(fault)) => {
                may_have_run |= fault.may_have_run;
                if !fault.is_temporary() || retry + 1 == TRIES {
                    return Err(place(Error::from(BackendError { may_have_run, ..fault })));
                }
                tokio::time::sleep(context.settings.backoff.delay(retry, &context.chance)).await;
                retry += 1;
            }
        }
    }
}

enum Refusal {
    Lost(LostReason),
    BackendError(BackendError),
}

async fn ask(
    context: &Context,
    record: &Arc<Record>,
    lengthen: Option<Duration>,
) -> Result<Duration, Refusal> {
    let sent = clock::now();
    let asked = context.table().reschedule(record.owner.count, |held| {
        let lease = lengthen.unwrap_or_else(|| match held.schedule.kind() {
            Kind::Renewed => held.schedule.lease(),
            Kind::Fixed => held.schedule.deadline().since(sent).max(Duration::from_millis(1)),
        });
        (lease, record.watched.load(Ordering::Relaxed))
    });
    // Over in the meantime: the next look says how.
    let Some((lease, watch)) = asked else { return Err(Refusal::Lost(record.expiry())) };
    let batch = [Renew { keys: record.keys.clone(), owner: record.owner, lease, watch }];
    let answers = context
        .backend
        .renew(&batch, context.settings.command_timeout.into())
        .await
        .map_err(Refusal::BackendError)?;
    let answer = answers.into_iter().next().unwrap_or_else(|| Err(BackendError::garbled("renew")));
    match answer.map_err(Refusal::BackendError)? {
        Ownership::Yes { token, remaining } => {
            let now = clock::now();
            let deadline = lease::deadline(sent, remaining, context.margin(now));
            let news = context.table().reschedule(record.owner.count, |held| {
                // An answer after the old deadline revives nothing.
                (now < held.schedule.deadline()).then(|| {
                    held.schedule.extended(sent, lengthen.unwrap_or(held.schedule.lease()), deadline);
                    record.renewed(token, deadline)
                })
            });
            let Some(Some(news)) = news else { return Err(Refusal::Lost(record.expiry())) };
            if news {
                record.publish(now);
            }
            context.renewals.notify_one();
            Ok(record.remaining(now))
        }
        Ownership::No(found) => Err(found.into()),
    }
}

async fn raise(context: &Context, record: &Arc<Record>, past: u64) -> Result<Token, Refusal> {
    let raise = RaiseToken { keys: &record.keys, owner: record.owner, past };
    let reply = context
        .backend
        .raise_token(raise, context.settings.command_timeout)
        .await
        .map_err(Refusal::BackendError)?;
    match reply.body {
        Ownership::Yes { token, .. } => {
            record.note_token(token);
            // The server tells this client of no change that it makes itself, and of none behind that before the next look.
            let look = clock::now() + FIRST;
            context.table().reschedule(record.owner.count, |held| {
                if record.watched.load(Ordering::Relaxed) {
                    held.schedule.ask_by(look);
                }
            });
            context.renewals.notify_one();
            // Who is a zombie by now, or has handed the hold off, is given nothing that would let it in again.
            if record.is_open() && clock::now() < record.deadline() {
                Ok(record.token())
            } else {
                Err(Refusal::Lost(record.expiry()))
            }
        }
        Ownership::No(found) => Err(found.into()),
    }
}

impl From<Found> for Refusal {
    fn from(found: Found) -> Self {
        Self::Lost(match found {
            Found::Absent => LostReason::Gone,
            Found::Other | Found::Foreign => LostReason::Taken,
        })
    }
}

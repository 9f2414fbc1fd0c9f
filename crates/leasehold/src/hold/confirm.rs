//! The holder asks the server about its hold, moves its end, or wants a higher token.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use leasehold_fencing::Token;

use super::alarm::FIRST;
use super::record::Record;
use super::shared::Shared;
use crate::clock;
use crate::error::{Error, Phase};
use crate::lease::{self, Kind};
use crate::metrics;
use crate::outcome::LostReason;
use crate::server::{Fault, Found, Mine, Raise, Renew};

const TRIES: u32 = 3;

/// Asks whether the hold is still ours, and moves its end to `lengthen` from now if that is later.
/// What remains, or the loss.
///
/// Dropping the future changes nothing but what the server was already asked.
pub(crate) async fn confirm(
    shared: &Arc<Shared>,
    record: &Arc<Record>,
    lengthen: Option<Duration>,
) -> Result<Duration, Error> {
    while_held(shared, record, || ask(shared, record, lengthen)).await
}

/// Gets the holder a token above `past`, which a store has seen: the lock's counter has lost state.
///
/// Dropping the future may leave a new token on the server; the next renewal tells of it.
pub(crate) async fn reissue(shared: &Arc<Shared>, record: &Arc<Record>, past: u64) -> Result<Token, Error> {
    let token = while_held(shared, record, || raise(shared, record, past)).await?;
    metrics::reissued(&record.class);
    Ok(token)
}

/// Asks until there is an answer, three times at the most, and never for a hold that is over.
async fn while_held<T, F: Future<Output = Result<T, Refusal>>>(
    shared: &Arc<Shared>,
    record: &Arc<Record>,
    ask: impl Fn() -> F,
) -> Result<T, Error> {
    let began = clock::now();
    let place = |error: Error| {
        let elapsed = clock::now().since(began);
        error.with_lock(record.keys.name()).at(Phase::Renew, shared.server.address(), elapsed)
    };
    let (mut retry, mut may_have_run) = (0, false);
    loop {
        shared.check_open(record)?;
        match ask().await {
            Ok(answer) => return Ok(answer),
            Err(Refusal::Lost(reason)) => shared.lose(record, reason),
            Err(Refusal::Fault(fault)) => {
                may_have_run |= fault.may_have_run;
                if !fault.is_temporary() || retry + 1 == TRIES {
                    return Err(place(Error::from(Fault { may_have_run, ..fault })));
                }
                tokio::time::sleep(shared.settings.backoff.delay(retry, &shared.chance)).await;
                retry += 1;
            }
        }
    }
}

enum Refusal {
    Lost(LostReason),
    Fault(Fault),
}

async fn ask(shared: &Shared, record: &Arc<Record>, lengthen: Option<Duration>) -> Result<Duration, Refusal> {
    let sent = clock::now();
    let asked = shared.table().reschedule(record.owner.count, |held| {
        let lease = lengthen.unwrap_or_else(|| match held.schedule.kind() {
            Kind::Renewed => held.schedule.lease(),
            Kind::Fixed => held.schedule.deadline().since(sent).max(Duration::from_millis(1)),
        });
        (lease, record.watched.load(Ordering::Relaxed))
    });
    // Over in the meantime: the next look says how.
    let Some((lease, watch)) = asked else { return Err(Refusal::Lost(record.expiry())) };
    let batch = [Renew { keys: record.keys.clone(), owner: record.owner, lease, watch }];
    let answers =
        shared.server.renew(&batch, shared.settings.command_timeout.into()).await.map_err(Refusal::Fault)?;
    let answer = answers.into_iter().next().unwrap_or_else(|| Err(Fault::garbled("renew")));
    match answer.map_err(Refusal::Fault)? {
        Mine::Yes { token, remaining } => {
            let now = clock::now();
            let deadline = lease::deadline(sent, remaining, shared.margin(now));
            let news = shared.table().reschedule(record.owner.count, |held| {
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
            shared.renewals.notify_one();
            Ok(record.remaining(now))
        }
        Mine::No(found) => Err(found.into()),
    }
}

async fn raise(shared: &Shared, record: &Arc<Record>, past: u64) -> Result<Token, Refusal> {
    let raise = Raise { keys: &record.keys, owner: record.owner, past };
    let reply = shared.server.raise(raise, shared.settings.command_timeout).await.map_err(Refusal::Fault)?;
    match reply.body {
        Mine::Yes { token, .. } => {
            record.note_token(token);
            // The server tells this client of no change that it makes itself, and of none behind that before the next look.
            let look = clock::now() + FIRST;
            shared.table().reschedule(record.owner.count, |held| {
                if record.watched.load(Ordering::Relaxed) {
                    held.schedule.ask_by(look);
                }
            });
            shared.renewals.notify_one();
            // Who is a zombie by now, or has handed the hold off, is given nothing that would let it in again.
            if record.is_open() && clock::now() < record.deadline() {
                Ok(record.token())
            } else {
                Err(Refusal::Lost(record.expiry()))
            }
        }
        Mine::No(found) => Err(found.into()),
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

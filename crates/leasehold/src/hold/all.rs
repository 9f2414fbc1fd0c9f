//! Several locks at once, where all of them are free: one script, all or none.

use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use super::asking::{Asking, Spec, Trace};
use super::record::Record;
use super::seat::{Seat, Won};
use super::shared::Shared;
use super::take::hopeless;
use crate::busy::Busy;
use crate::clock::Moment;
use crate::error::Error;
use crate::server::{AllTaken, TakeAll};

/// Transmissions of one try before its caller is told.
const TRIES: u32 = 3;

pub(crate) enum TriedAll {
    Held(Vec<Arc<Record>>),
    /// One of them is taken.
    Busy(Box<Busy>),
}

/// Takes all of them, in the order given, or none. All have the lease of the first.
///
/// To everything that may go wrong this is a `take` for each of them: the undo is the seats'.
pub(crate) async fn attempt_all(shared: &Arc<Shared>, specs: &[Arc<Spec>]) -> Result<TriedAll, Error> {
    let Some(first) = specs.first() else { return Ok(TriedAll::Held(Vec::new())) };
    for spec in specs {
        shared.earlier_releases(&spec.keys).await;
    }
    let (mut retry, mut earlier) = (0, Trace::None);
    'again: loop {
        let seats: Result<Vec<Seat>, Error> =
            specs.iter().map(|spec| Seat::enter(shared, spec, false)).collect();
        let mut seats = seats?;
        for seat in &mut seats {
            seat.earlier = earlier;
        }
        earlier = Trace::Known;
        loop {
            if let Some(Err(fault)) = shared.back().await {
                if !fault.is_temporary() || retry + 1 == TRIES {
                    return Err(seats[0].error(fault));
                }
                retry += 1;
                continue;
            }
            let sent: Result<Vec<_>, Error> = seats.iter().map(|seat| seat.asking(Asking::ask)).collect();
            let sent = sent?;
            let owners = seats.iter().map(|seat| (&seat.spec.keys, seat.owner)).collect();
            let request = TakeAll { locks: owners, lease: first.lease, who: &first.who };
            let answer = shared.server.take_all(request, shared.settings.command_timeout).await;
            let none = answer
                .as_ref()
                .is_ok_and(|reply| matches!(reply.body, AllTaken::Busy(..) | AllTaken::Refused(..)));
            for seat in &seats {
                seat.asking(|asking| {
                    asking.answered(answer.as_ref().err());
                    if none {
                        asking.left_nothing();
                    }
                })?;
            }
            match answer.map(|reply| (reply.at, reply.body)) {
                Ok((_, AllTaken::Held(held))) => {
                    match hold_all(shared, seats, sent, held)? {
                        Ok(records) => return Ok(TriedAll::Held(records)),
                        Err(late) if retry + 1 == TRIES => return Err(late),
                        Err(_) => {}
                    }
                    // Else the new owners are quicker than the passes of the old ones, and find the locks taken.
                    tokio::time::sleep(shared.settings.backoff.delay(retry, &shared.chance)).await;
                    retry += 1;
                    continue 'again;
                }
                Ok((at, AllTaken::Busy(which, seen))) => {
                    return match hopeless(&seen) {
                        Some(why) => Err(nth(&seats, which).hopeless(why)),
                        None => Ok(TriedAll::Busy(Box::new(Busy::new(seen, at, None)))),
                    };
                }
                Ok((_, AllTaken::Refused(which, fault))) => return Err(nth(&seats, which).error(fault)),
                Ok((_, AllTaken::Void)) => continue 'again,
                Err(fault) if fault.is_temporary() && retry + 1 < TRIES => {
                    debug!(locks = specs.len(), %fault, retry, "a try of several locks failed");
                    tokio::time::sleep(shared.settings.backoff.delay(retry, &shared.chance)).await;
                    retry += 1;
                }
                Err(fault) => return Err(seats[0].error(fault)),
            }
        }
    }
}

/// The one that an answer is about.
fn nth(seats: &[Seat], which: usize) -> &Seat {
    seats.get(which).unwrap_or(&seats[0])
}

/// All of them, or, within, why they are given back: an answer was late.
fn hold_all(
    shared: &Shared,
    seats: Vec<Seat>,
    sent: Vec<Moment>,
    held: Vec<(u64, Duration)>,
) -> Result<Result<Vec<Arc<Record>>, Error>, Error> {
    let mut taken = Records { shared, all: Vec::with_capacity(seats.len()) };
    for ((mut seat, sent), (token, remaining)) in seats.into_iter().zip(sent).zip(held) {
        match seat.hold(sent, token, remaining)? {
            Won::Held(record) => taken.all.push(record),
            _ => return Ok(Err(seat.too_late())),
        }
    }
    Ok(Ok(std::mem::take(&mut taken.all)))
}

/// Holds that have no guard yet. Without one they would be renewed for ever, so they are given back, however it ends.
struct Records<'a> {
    shared: &'a Shared,
    all: Vec<Arc<Record>>,
}

impl Drop for Records<'_> {
    fn drop(&mut self) {
        for record in &self.all {
            self.shared.release_later(record);
        }
    }
}

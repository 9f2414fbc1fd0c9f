//! The watchdog: one task per client renews what is due, in batches, claims what has begun unclaimed, and ends what is
//! over.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::Either;
use futures_util::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;
use tracing::{debug, trace, warn};

use super::alarm::FIRST;
use super::context::Context;
use super::pending_acquire::Spec;
use super::record::Record;
use super::release::Job;
use super::table::{Ask, Due, Place, look_ahead};
use crate::backend::api::{BackendError, BackendErrorKind, Call, Found, Ownership, Renew, Timeout};
use crate::base::clock::{self, Moment};
use crate::base::key::Kind;
use crate::base::metrics;
use crate::base::outcome::LostReason;
use crate::lease::{self, Margin};

/// Names in one script call: some 10 µs of the server's time each, so that a batch stalls nobody for long. With fewer
/// the stalls are shorter and as many more, and each call costs this side some 50 µs.
pub(super) const BATCH: usize = 256;

/// What is due within this span, or on the same page of the timetable, is renewed with what is due now.
const HORIZON: Duration = Duration::from_millis(10);

/// The shortest time after which the reply to a renewal is overdue.
const MIN_TIMEOUT: Duration = Duration::from_millis(50);

/// The longest time after which the reply to a claim is overdue.
const CLAIM_TIMEOUT: Duration = Duration::from_millis(500);

/// The longest time for which an overdue reply is still awaited.
const MAX_GRACE: Duration = Duration::from_secs(60);

pub(crate) async fn watchdog(context: &Context, stop: &CancellationToken) {
    let mut flights = FuturesUnordered::new();
    loop {
        let wake = context.table().next_renewal(clock::now());
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(flight) = flights.next(), if !flights.is_empty() => {
                for ask in settle(context, flight) {
                    let timeout = timeout(&ask.renew, context.settings.command_timeout);
                    flights.push(Either::Left(send(context, Batch::of(ask, 1), timeout)));
                }
            }
            () = context.renewals.notified() => {}
            () = clock::sleep_until(wake) => {
                metrics::renewal_timer(wake);
                context.lateness.note(wake, clock::now());
            }
        }
        let now = clock::now();
        let Due { asks, claims, over, given } = context.table().due_renewals(now, now + HORIZON);
        for record in given {
            // If nobody has adopted it, this frees the lock, which does not rest; else it finds another owner.
            context.pass_later(Job::of_owner(&record.keys, record.owner, record.unsure));
        }
        for (record, reason) in over {
            context.lose(&record, reason);
        }
        let mix_hash_tags =
            asks.first().is_some_and(|ask| context.backend.status(&ask.renew.keys).can_mix_hash_tags);
        for (timeout, batch) in batches(asks, context.settings.command_timeout, mix_hash_tags) {
            flights.push(Either::Left(send(context, batch, timeout)));
        }
        for (record, spec) in claims {
            flights.push(Either::Right(claim(context, record, spec)));
        }
    }
}

/// Holds that are asked about in one call, each with its request.
struct Batch {
    asks: Vec<Renew>,
    records: Vec<Arc<Record>>,
}

impl Batch {
    fn of(first: Ask, capacity: usize) -> Self {
        let mut batch = Self { asks: Vec::with_capacity(capacity), records: Vec::with_capacity(capacity) };
        batch.push(first);
        batch
    }

    fn push(&mut self, Ask { renew, record }: Ask) {
        self.asks.push(renew);
        self.records.push(record);
    }
}

/// A batch that was sent, when, and what came of it.
struct Flight {
    batch: Batch,
    sent: Moment,
    /// `None`: the call failed after it was overdue.
    answers: Option<Result<Vec<Result<Ownership, BackendError>>, BackendError>>,
}

async fn send(context: &Context, batch: Batch, within: Duration) -> Flight {
    let sent = clock::now();
    let call = |limit| context.backend.renew(&batch.asks, limit);
    let answers = accepting_late_reply(context, &batch.records, sent, within, call).await;
    Flight { batch, sent, answers }
}

/// Makes a call, and waits for its reply for as long as one of the holds lasts.
///
/// When the reply is overdue, the holds are at risk and are retried, because the connection may be dead. A late
/// reply still counts. That is safe, since a deadline is computed from the time the request was sent. Returns
/// `None` for a late failure, which has been handled already.
async fn accepting_late_reply<'a, T>(
    context: &Context,
    records: &[Arc<Record>],
    sent: Moment,
    within: Duration,
    call: impl FnOnce(Timeout) -> Call<'a, T>,
) -> Option<Result<T, BackendError>> {
    let remaining = records.iter().map(|record| record.deadline().since(sent)).max().unwrap_or_default();
    let mut reply = call(Timeout { within, grace: remaining.min(MAX_GRACE) });
    // On a slow link every reply takes a round trip. Half of the remaining time is kept for a retry.
    let round_trip = records.first().map(|record| context.backend.status(&record.keys).round_trip);
    let overdue = (within + round_trip.unwrap_or_default() * 2).min(remaining / 2).max(within);
    if let Ok(outcome) = tokio::time::timeout(overdue, &mut reply).await {
        return Some(outcome);
    }
    let fault = BackendError {
        kind: BackendErrorKind::TimedOut,
        text: "no reply in time".to_owned(),
        may_have_run: true,
    };
    context.renewed(records, sent, vec![Err(fault); records.len()]);
    context.renewals.notify_one();
    reply.await.ok().map(Ok)
}

/// Claims a hold whose work is under way.
async fn claim(context: &Context, record: Arc<Record>, spec: Arc<Spec>) -> Flight {
    let owner = record.owner;
    // It lives for its claim time so far, into which the tries must fit.
    let renew = Renew { keys: spec.keys.clone(), owner, lease: lease::claim_time(spec.lease), watch: false };
    let sent = clock::now();
    // A tenth of the claim time would be too short for an ordinary round trip.
    let within = (record.deadline().since(sent) / 2).clamp(MIN_TIMEOUT, CLAIM_TIMEOUT);
    let within = within.min(context.settings.command_timeout);
    let batch = Batch::of(Ask { renew, record }, 1);
    let call = |limit| context.backend.claim(spec.claim(owner), limit);
    let answer = accepting_late_reply(context, &batch.records, sent, within, call).await;
    Flight { batch, sent, answers: answer.map(|answer| answer.map(|reply| vec![Ok(reply.body)])) }
}

/// When a reply is overdue: after a tenth of the lease, so that several tries fit into what remains.
fn timeout(ask: &Renew, command_timeout: Duration) -> Duration {
    (ask.lease / 10).max(MIN_TIMEOUT).min(command_timeout)
}

/// Groups holds that use the same script and timeout and, unless `mix_hash_tags`, the same hash tag.
fn batches(mut asks: Vec<Ask>, command_timeout: Duration, mix_hash_tags: bool) -> Vec<(Duration, Batch)> {
    let kind = |renew: &Renew| renew.keys.kind() == Kind::Lock;
    // Most often they are in this order.
    asks.sort_by_key(|ask| (kind(&ask.renew), ask.renew.lease));
    if !mix_hash_tags {
        asks.sort_by(|a, b| a.renew.keys.hash_tag().cmp(b.renew.keys.hash_tag()));
    }
    let mut batches: Vec<(Duration, Batch)> = Vec::new();
    let mut left = asks.len();
    for ask in asks {
        let joins = batches.last().is_some_and(|(within, batch)| {
            let alike = |first: &Renew| {
                kind(first) == kind(&ask.renew)
                    && (first.lease == ask.renew.lease || *within == timeout(&ask.renew, command_timeout))
                    && (mix_hash_tags || first.keys.hash_tag() == ask.renew.keys.hash_tag())
            };
            batch.asks.len() < BATCH && batch.asks.first().is_some_and(alike)
        });
        let capacity = if mix_hash_tags { left.min(BATCH) } else { 1 };
        match batches.last_mut() {
            Some((_, batch)) if joins => batch.push(ask),
            _ => batches.push((timeout(&ask.renew, command_timeout), Batch::of(ask, capacity))),
        }
        left -= 1;
    }
    // Who has the least time is asked about first.
    batches.sort_by_key(|(within, _)| *within);
    batches
}

/// Takes the answers in. A batch that is refused for good is handed back, to be asked for name by
/// name: what one name lacks, a permission, refuses all of it.
fn settle(context: &Context, Flight { batch, sent, answers }: Flight) -> Vec<Ask> {
    let Some(answers) = answers else { return Vec::new() };
    let refused =
        matches!(&answers, Err(fault) if !fault.is_temporary() && fault.kind != BackendErrorKind::Closed);
    let Batch { asks, records } = batch;
    if refused && asks.len() > 1 {
        return asks.into_iter().zip(records).map(|(renew, record)| Ask { renew, record }).collect();
    }
    let answers = match answers {
        Ok(answers) if answers.len() == records.len() => answers,
        Ok(_) => vec![Err(BackendError::garbled("renew")); records.len()],
        Err(fault) => vec![Err(fault); records.len()],
    };
    context.renewed(&records, sent, answers);
    Vec::new()
}

impl Context {
    /// Takes in the answers to a batch of renewals, or of looks at fixed holds.
    fn renewed(&self, records: &[Arc<Record>], sent: Moment, answers: Vec<Result<Ownership, BackendError>>) {
        let now = clock::now();
        let margin = self.margin(now);
        let (mut lost, mut news) = (Vec::new(), Vec::new());
        let mut table = self.table();
        look_ahead(records, Record::glance);
        for (record, answer) in records.iter().zip(answers) {
            let heard =
                table.reschedule_hold(record, |place| self.heard(record, place, answer, sent, now, margin));
            match heard {
                Some(Heard::Over(reason)) => lost.push((record.clone(), reason)),
                Some(Heard::News) => news.push(record),
                Some(Heard::Nothing) | None => {}
            }
        }
        drop(table);
        for record in news {
            record.publish(now);
        }
        for (record, reason) in lost {
            self.lose(&record, reason);
        }
    }

    /// Takes in what the server said about one hold, or why it could not be asked.
    fn heard(
        &self,
        record: &Record,
        place: &mut Place,
        answer: Result<Ownership, BackendError>,
        sent: Moment,
        now: Moment,
        margin: Margin,
    ) -> Heard {
        let Place { schedule, unclaimed } = place;
        if now >= schedule.deadline() {
            // Too late to count, whatever the answer is: it was told, or is told now.
            return Heard::Over(record.expiry());
        }
        if answer.is_err() && !schedule.has_request_in_flight() {
            // The late reply to an earlier request has renewed the hold, or this failure was counted as overdue.
            return Heard::Nothing;
        }
        let (lock, owner) = (record.keys.name(), record.owner);
        metrics::renewal(match &answer {
            Ok(Ownership::Yes { .. }) => "renewed",
            Ok(Ownership::No(_)) => "lost",
            Err(_) => "failed",
        });
        let news = match answer {
            Ok(Ownership::Yes { token, remaining }) => {
                let deadline = lease::deadline(sent, remaining, margin);
                schedule.answered(sent, deadline);
                if unclaimed.take().is_some()
                    && record.watched.load(Ordering::Relaxed)
                    && self.backend.status(&record.keys).tracks_changes
                {
                    // The claim itself has nothing watched.
                    schedule.ask_by(sent + FIRST);
                }
                trace!(lock, %owner, token, ?remaining, "renewed");
                record.renewed(token, deadline)
            }
            Ok(Ownership::No(Found::Absent)) => return Heard::Over(LostReason::Gone),
            Ok(Ownership::No(Found::Other | Found::Foreign)) => return Heard::Over(LostReason::Taken),
            Err(fault) => {
                schedule.failed(now, self.settings.backoff.delay(schedule.failures(), &self.chance));
                let news = record.at_risk(schedule.kind());
                let remaining = record.deadline().since(now);
                if schedule.failures() == 1 {
                    warn!(lock, %owner, ?remaining, %fault, "a renewal failed; the hold is at risk");
                } else {
                    debug!(lock, %owner, ?remaining, %fault, "a renewal failed again");
                }
                news
            }
        };
        if news { Heard::News } else { Heard::Nothing }
    }
}

/// What an answer made of a hold.
enum Heard {
    Nothing,
    /// Its state is another one.
    News,
    Over(LostReason),
}

/// How late this client's timers fire: the greatest of the last half to whole minute. A late timer
/// is time that a deadline cannot count on.
#[derive(Debug, Default)]
pub(crate) struct Lateness(Mutex<Window>);

#[derive(Debug, Default)]
struct Window {
    began: Moment,
    now: Duration,
    before: Duration,
}

const WINDOW: Duration = Duration::from_secs(30);

impl Lateness {
    fn note(&self, due: Moment, now: Moment) {
        let mut window = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        window.turn(now);
        window.now = window.now.max(now.since(due));
    }

    #[inline]
    pub(crate) fn greatest(&self, now: Moment) -> Duration {
        let mut window = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        window.turn(now);
        window.now.max(window.before)
    }
}

impl Window {
    fn turn(&mut self, now: Moment) {
        let age = now.since(self.began);
        if age >= WINDOW {
            self.before = if age < WINDOW * 2 { self.now } else { Duration::ZERO };
            self.now = Duration::ZERO;
            self.began = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::key::Keys;
    use crate::base::owner::OwnerId;

    #[test]
    fn lateness_is_forgotten_after_a_minute() {
        let at = |s: u64| Moment::from_micros(s * 1_000_000);
        let late = Lateness::default();
        late.note(at(100), at(101));
        assert_eq!(late.greatest(at(120)), Duration::from_secs(1));
        assert_eq!(late.greatest(at(140)), Duration::from_secs(1));
        assert_eq!(late.greatest(at(201)), Duration::ZERO);
    }

    /// How long each batch waits, and how many it asks about, for holds of these kinds and leases in ms.
    fn sizes(holds: impl IntoIterator<Item = (Kind, u64)>) -> Vec<(u128, usize)> {
        let owner = OwnerId { client: uuid::Uuid::nil(), count: 1 };
        let ask = |(kind, lease)| {
            let keys = Keys::new("", "a").unwrap().of_kind(kind);
            let record = Record::new(keys.clone(), owner, 7, Moment::default(), Moment::NEVER);
            let renew = Renew { keys, owner, lease: Duration::from_millis(lease), watch: true };
            Ask { renew, record: Arc::new(record.unwrap()) }
        };
        let batches = batches(holds.into_iter().map(ask).collect(), Duration::from_secs(2), true);
        batches.into_iter().map(|(wait, batch)| (wait.as_millis(), batch.asks.len())).collect()
    }

    #[test]
    fn batches_are_short_and_wait_a_tenth_of_the_lease() {
        let locks = |count, lease| sizes(std::iter::repeat_n((Kind::Lock, lease), count));
        assert_eq!(locks(256, 3_000), [(300, 256)]);
        assert_eq!(locks(600, 3_000), [(300, 256), (300, 256), (300, 88)]);
        assert_eq!(locks(1, 200), [(50, 1)], "no answer comes at once");
        assert_eq!(locks(1, 60_000), [(2_000, 1)], "as every command");
    }

    #[test]
    fn who_has_the_least_time_is_asked_about_first() {
        let shares = [(Kind::Semaphore, 30_000); 3];
        let locks = [(Kind::Lock, 40_000), (Kind::Lock, 200), (Kind::Lock, 30_000)];
        let found = sizes(shares.into_iter().chain(locks));
        assert_eq!(found, [(50, 1), (2_000, 3), (2_000, 2)], "leases may differ where the time-out does not");
    }
}

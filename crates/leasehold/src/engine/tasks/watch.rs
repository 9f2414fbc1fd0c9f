//! The watch task, which reads the watched locks when they are due.
//!
//! Locks that are due together share a request. A lock is due when it changes, when its holder's lease ends, after a
//! reconnect or failover, and at least every 30 s. Each read counts as a use of the push connection, which would close
//! after an idle minute.
//!
//! The server forgets a tracked key only when the key changes. A held lock's key changes at its release or expiry, but
//! a free lock's may never change. When the last watch of a free lock ends, the task therefore writes and deletes the
//! key in one script. Other clients that watch the lock see a change, and read it again. If the server refuses the
//! write, or the client closes or stays disconnected first, the key remains in the server's tracking table until the
//! next write. `tracking-table-max-keys` limits that table.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;

use crate::backend::api::{BackendError, Observation, Observe};
use crate::base::{Keys, Moment};
use crate::engine::context::Context;
use crate::engine::ops::retry::{may_retry, send_with_retries};
use crate::engine::state::waitlist::{FIRST_WAITER_DELAY, MAX_INTERVAL, MIN_INTERVAL};
use crate::engine::state::{Read, RequestKind};
use crate::types::{Phase, Remaining, Seen};

/// The most locks in one request.
const MAX_BATCH: usize = 128;

/// The pause between two rounds, which bounds the reads of a lock that changes all the time. A change after a quiet
/// period is read at once.
const PAUSE: Duration = Duration::from_millis(5);

/// The time between two reads of a lock that is free or held by another program, if the server does not report changes.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The longest time for which a request to untrack a lock waits to be sent, which bounds their number in an outage.
const MAX_UNTRACK_WAIT: Duration = Duration::from_secs(60);

/// Reads the watched locks as they become due, and untracks those without watchers, until `stop` is cancelled.
pub(crate) async fn run(context: &Context, stop: &CancellationToken) {
    // After a panic, this function starts again. The reads of the previous run were dropped, and a lock is not read
    // again while one counts as in flight.
    context.watches.lock().abandon_reads();
    let mut in_flight = FuturesUnordered::new();
    let mut untracking = FuturesUnordered::new();
    let mut paused_until = Moment::default();
    loop {
        // These are free locks that the server may still track, although their last watcher is gone.
        let unwatched = context.watches.lock().take_unwatched();
        untracking.extend(unwatched.into_iter().map(|keys| untrack(context, keys)));
        let now = context.now();
        let wakeup = context.watches.lock().next_wakeup().max(paused_until);
        if wakeup <= now {
            let reads = context.watches.lock().begin_reads(now);
            paused_until = now + PAUSE;
            in_flight.extend(batches(context, reads).into_iter().map(|batch| read_batch(context, batch)));
            continue;
        }
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(()) = in_flight.next() => {}
            Some(()) = untracking.next() => {}
            () = context.wake_watch.notified() => {}
            () = context.clock.sleep_until(wakeup) => {}
        }
    }
}

/// Makes the server stop tracking the key of a lock that has no watchers. A failure is only logged, because it just
/// leaves an entry in the server's tracking table, whose size the server limits.
async fn untrack(context: &Context, keys: Keys) {
    let Some(_in_flight) = context.begin_request_within(RequestKind::Untrack, &keys, MAX_UNTRACK_WAIT).await
    else {
        return tracing::debug!("cannot end change tracking, because too many requests are waiting");
    };
    let send = || context.backend.untrack(&keys, context.settings.command_timeout);
    if let Err(error) = send_with_retries(context, &keys, Phase::Inspect, send).await {
        tracing::debug!(%error, "cannot end change tracking");
    }
}

/// Groups the reads that one script can serve.
fn batches(context: &Context, reads: Vec<Read>) -> Vec<Vec<Read>> {
    // `open` has the batches that still have room, one for each group of keys that a script may read together.
    let mut open = BTreeMap::<_, Vec<_>>::new();
    let mut full = Vec::new();
    for read in reads {
        let can_mix = context.backend.status(&read.keys).can_mix_hash_tags;
        // Unless the server is known to be a single process, a script may only read keys that agree in the part that
        // chooses their shard. On a single process, all reads share the entry `None`.
        let batch = open.entry((!can_mix).then(|| read.keys.hashed_part().to_owned())).or_default();
        batch.push(read);
        if batch.len() == MAX_BATCH {
            full.push(std::mem::take(batch));
        }
    }
    full.extend(open.into_values().filter(|batch| !batch.is_empty()));
    full
}

/// Reads these locks, schedules their next reads, and delivers the results to their watchers.
async fn read_batch(context: &Context, mut batch: Vec<Read>) {
    // The locks already count as being read, so none gets another read while this one waits.
    let in_flight = context.begin_request(RequestKind::WatchRead, &batch[0].keys).await;
    context.watches.lock().remove_unwatched(&mut batch);
    if batch.is_empty() {
        return;
    }
    let started = context.now();
    let timeout = context.settings.command_timeout;
    // `track` asks the server to report the next change of each lock.
    let observe = |locks| context.backend.observe(Observe { locks, track: true }, timeout);
    let locks: Vec<Keys> = batch.iter().map(|read| read.keys.clone()).collect();
    let result = observe(&locks).await;
    drop(in_flight);
    let results: Vec<_> = match result {
        Ok(observations) => observations.into_iter().map(Ok).collect(),
        // A permanent error may concern only one of the locks, such as a key that the user may not read. Each lock is
        // therefore read alone.
        Err(error) if locks.len() > 1 && !error.may_recover() => {
            let singles = locks.chunks(1).map(|lock| async move {
                let _in_flight = context.begin_request(RequestKind::WatchRead, &lock[0]).await;
                observe(lock).await?.pop().ok_or_else(|| BackendError::unexpected_reply("observe"))
            });
            join_all(singles).await
        }
        Err(error) => vec![Err(error); locks.len()],
    };
    for (read, result) in batch.iter().zip(results) {
        // `read.failures` counts the lock's failed reads in a row before this one. `MIN_INTERVAL` prevents a busy loop
        // if the backoff delay is very short.
        let delay = match &result {
            Ok(observation) => next_read(observation),
            Err(_) => context.retry_delay(read.failures).max(MIN_INTERVAL),
        };
        // Schedules the next read within `delay`. `delivery` sends the result to the watchers, and is `None` if they
        // have left during the read.
        let delivery = context.watches.lock().end_read(read, result.as_ref().ok(), context.now(), delay);
        // Watchers see a temporary error only when several reads in a row have failed.
        let is_retried = result.as_ref().is_err_and(|error| error.is_temporary() && may_retry(read.failures));
        if let Some(delivery) = delivery.filter(|_| !is_retried) {
            delivery.send(result.map_err(|error| {
                // A read changes nothing, so the error must not say that the request may have taken effect.
                context.annotate(error.without_effect().into(), &read.keys, Phase::Inspect, started)
            }));
        }
    }
}

/// Returns the time until the next read, if no change is reported before.
fn next_read(observation: &Observation) -> Duration {
    // A free lock has no lease to wait for, which `Undecided` stands for here. A `Resting` lock was released but stays
    // reserved for its `min_hold`, and a `Foreign` key was written by another program.
    let (remaining, lease) = match &observation.seen {
        Seen::Free { .. } => (Remaining::Undecided, None),
        Seen::Held(hold) | Seen::Resting(hold) => (hold.remaining(), hold.holder().lease()),
        Seen::Foreign(value) => (value.remaining(), None),
    };
    let longest = match lease {
        // The server will report the next change, so no polling is needed.
        _ if observation.tracked => MAX_INTERVAL,
        // Without tracking, the lock is polled no more often than a waiter polls. That is about every third of the
        // claim time, which is a sixth of the lease and between 1 and 5 s.
        Some(lease) => (lease / 18).clamp(Duration::from_millis(350), Duration::from_millis(1_700)),
        None => POLL_INTERVAL,
    };
    match remaining {
        // The server reports an expiry only when it gets round to deleting the key. The lock is therefore read just
        // after its lease ends. The added delay covers the server's rounding.
        Remaining::For(remaining) => longest.min(remaining.saturating_add(FIRST_WAITER_DELAY)),
        Remaining::NoExpiry | Remaining::Undecided => longest,
    }
}

//! Closes a client. This module decides when each phase begins, and `state/lifecycle` what it means for the work.

use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::{Sleep, sleep, timeout};
use tracing::{debug, warn};

use super::context::Context;
use super::driver::Driver;
use super::events::{waitlist, work};
use super::ops::dead_server;
use super::state::{Lifecycle, Record};
use crate::base::{Background, Moment};

/// The most locks that the warning about a timeout names.
const NAMED_LOCKS: usize = 3;

/// The longest time before the limit in which no release is delayed.
const TIME_FOR_RELEASES: Duration = Duration::from_secs(2);

/// Closes the client, and gives up on the remaining work and releases after `within`.
pub(crate) async fn close(driver: &Arc<Driver>, within: Duration) {
    // Closing cannot report an error, so a caller without a runtime uses the timers of the background thread.
    let lacks_runtime = Handle::try_current().is_err_and(|error| error.is_missing_context());
    let thread = lacks_runtime.then(Background::start).and_then(Result::ok);
    let mut closing = pin!(close_in_runtime(driver, within));
    poll_fn(|task| {
        let _runtime = thread.as_ref().map(|thread| thread.runtime().enter());
        closing.as_mut().poll(task)
    })
    .await;
}

async fn close_in_runtime(driver: &Arc<Driver>, within: Duration) {
    let context = &driver.context;
    // A process that inherited the client through `fork` has none of its tasks, and the parent still uses the locks.
    if context.is_forked() {
        return;
    }
    // This only allows `wait` to complete. Further calls can still begin.
    context.calls.close();
    // An earlier call has given up on the releases. Waiting for them again would take all of `within` if a guard is left.
    if driver.has_timed_out() {
        let _ = timeout(within, context.calls.wait()).await;
        return;
    }
    let closing = async {
        tokio::select! {
            biased;
            () = run_phases(driver, within) => {}
            never = end_delays_near(context, within) => match never {},
        }
    };
    if timeout(within, closing).await.is_err() && driver.mark_timed_out() {
        end_at_limit(driver, within).await;
    }
}

fn start_of_last_phase(within: Duration) -> Duration {
    within / 5 * 4
}

/// Ends the delays of the releases after dropped work, because the locks would stay taken if they outlasted the limit.
async fn end_delays_near(context: &Context, limit: Duration) -> Infallible {
    sleep(start_of_last_phase(limit).max(limit.saturating_sub(TIME_FOR_RELEASES))).await;
    context.delays_ended.cancel();
    pending().await
}

async fn run_phases(driver: &Driver, within: Duration) {
    let context = &driver.context;
    let mut stopping = pin!(sleep(within / 2));
    let closed = pin!(sleep(start_of_last_phase(within)));

    let waiters = cancel_waits(context, Lifecycle::Draining);
    debug!(waiters, "closing");
    context.closing_since.get_or_init(|| context.now());
    context.backend.hurry_reconnects();
    context.closing.cancel();
    let records = context.table().held_records();
    for record in records {
        work::ask_to_stop(context, &record);
    }
    // The waiters leave the server's queues first, so that releasing the holds does not grant a lock to them.
    tokio::select! {
        biased;
        () = context.cleanup.idle() => {}
        () = stopping.as_mut() => {}
    }
    work::review_holds(context);

    wait_for_work(context, stopping).await;
    advance(context, Lifecycle::Stopping);
    wait_for_work(context, closed).await;
    // Spawned work now fails at its next acquisition, which is a clean point for it to end. Otherwise the limit would
    // interrupt it under a lock.
    advance(context, Lifecycle::Closed);
    context.calls.wait().await;

    // This ends the holds that work has acquired and left behind.
    work::review_holds(context);
    // The release of each lost hold counts as unfinished, even if it must wait for a guard. So this also waits for the
    // guards, while their holds are still renewed.
    context.cleanup.idle().await;
    driver.stop().await;
}

/// Waits until no work is left, or until `end`.
async fn wait_for_work(context: &Context, mut end: Pin<&mut Sleep>) {
    loop {
        tokio::select! {
            biased;
            () = context.calls.wait() => return,
            () = end.as_mut() => return,
            () = sleep(dead_server::POLL_INTERVAL) => cancel_waits_for_dead_servers(context),
        }
    }
}

fn advance(context: &Context, lifecycle: Lifecycle) {
    cancel_waits(context, lifecycle);
    work::review_holds(context);
    // This comes last. Otherwise work that loops over a watch could return, and succeed, just before it loses its hold.
    if lifecycle == Lifecycle::Closed {
        let watches = context.watches.lock().close();
        // Dropping the watches wakes their watchers, so it happens after the mutex is unlocked.
        drop(watches);
    }
}

/// Advances the client to `lifecycle`, and makes the calls that it does not admit fail with `Closed`. Returns the number
/// of their owners.
fn cancel_waits(context: &Context, lifecycle: Lifecycle) -> usize {
    // One lock covers both steps, so that a concurrent call cannot add an owner or a hold that this one would miss.
    let owners = {
        let mut table = context.table();
        // A concurrent or earlier call of `close` may be further.
        table.lifecycle = table.lifecycle.max(lifecycle);
        table.waitlist.refused_by(lifecycle)
    };
    for &owner in &owners {
        cancel_wait(context, owner);
    }
    owners.len()
}

fn cancel_waits_for_dead_servers(context: &Context) {
    let waiters = context.table().waitlist.owners_with_keys();
    for (owner, keys) in waiters {
        if dead_server::ensure_worth_trying(context, &keys).is_err() {
            cancel_wait(context, owner);
        }
    }
}

fn cancel_wait(context: &Context, owner: u64) {
    waitlist::transition(context, |waitlist| waitlist.cancel(context.owner_id(owner)));
}

async fn end_at_limit(driver: &Arc<Driver>, within: Duration) {
    let context = &driver.context;
    // The time may have run out before the last phase.
    advance(context, Lifecycle::Closed);
    let last_deadline = allow_late_releases(context);
    let left = leave_to_expire(context);
    match last_deadline {
        Some(deadline) => driver.stop_by(deadline),
        None => driver.abort().await,
    }
    warn_of_timeout(within, &left);
}

/// Lets the guards without work release their locks after the time for closing. Returns the last deadline of their holds.
fn allow_late_releases(context: &Context) -> Option<Moment> {
    let records = context.table().held_records();
    records.iter().filter(|record| work::allow_late_release(record)).map(|record| record.deadline()).max()
}

/// Ends the holds whose work or guards have outlasted the time for closing, and returns them. Their locks are not
/// released, because that would let the next holder start while the current one may still be working.
fn leave_to_expire(context: &Context) -> Vec<Arc<Record>> {
    let mut records = context.table().held_records();
    // This returns `false` if the hold has ended in the meantime.
    records.retain(|record| work::leave_to_expire(context, record));
    records
}

fn warn_of_timeout(within: Duration, left: &[Arc<Record>]) {
    if left.is_empty() {
        return warn!(
            ?within,
            "closing timed out; locks that were not released will expire with their leases"
        );
    }
    let examples: Vec<_> = left.iter().take(NAMED_LOCKS).map(|record| record.keys.name()).collect();
    warn!(
        ?within,
        locks = left.len(),
        ?examples,
        "closing timed out while guards or work still used locks, which may stay taken until their leases expire; \
         release your guards before you close the client"
    );
}

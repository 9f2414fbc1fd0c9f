//! The recheck task, which repeats a waiter's acquire request when its lock's timer is due.

use std::task::Waker;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;

use crate::base::Keys;
use crate::engine::context::Context;
use crate::engine::events::acquire_reply::AcquireCall;
use crate::engine::state::Purpose;

/// The most rechecks in flight. This is enough for 100,000 awaited locks on a server that is 200 ms away.
const MAX_IN_FLIGHT: usize = 1_024;

/// The delay to which a lock's timer is set when it fires. The reply to the recheck normally sets the timer again, so
/// this applies only if there is no reply by then, for example because no waiter was idle and nothing was sent.
const FALLBACK_DELAY: Duration = Duration::from_secs(1);

/// Sends rechecks as they become due, until `stop` is cancelled.
pub(crate) async fn run(context: &Context, stop: &CancellationToken) {
    // After a panic, this function starts again. The requests of the previous run were dropped, and their owners could
    // never send another one while those count as in flight. Their callers are woken, as a reply would have done.
    let wakers = context.table().abandon_rechecks();
    wakers.into_iter().for_each(Waker::wake);
    let mut in_flight = FuturesUnordered::new();
    let mut requeueing = context.table().waiters.requeueing();
    loop {
        // The table also remembers this time, so that only a timer that is set earlier notifies this task.
        let wakeup = context.table().waiters.next_wakeup();
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(()) = in_flight.next() => {}
            // A timer was brought forward, or another lock has begun requeueing.
            () = context.wake_recheck.notified() => requeueing = context.table().waiters.requeueing(),
            // At the limit, no recheck can start, and a timer that is due would make this loop spin.
            () = context.clock.sleep_until(wakeup), if in_flight.len() < MAX_IN_FLIGHT => {}
        }
        while in_flight.len() < MAX_IN_FLIGHT
            && let Some(owner) = next_owner(context, &mut requeueing)
        {
            in_flight.push(recheck(context, owner));
        }
    }
}

/// Repeats the request of a waiter, once the server's window has room for it.
pub(super) async fn recheck(context: &Context, owner: u64) {
    let Some(spec) = context.table().pending(owner).map(|pending| pending.spec.clone()) else { return };
    let admitted = context.admit_continuation(&spec.keys).await;
    // The table was unlocked after the owner was chosen, so it may have left, won or sent its own request.
    let call = AcquireCall::begin(context, &mut context.table(), context.owner_id(owner), Purpose::Recheck);
    let Some(call) = call else { return };
    let result = match admitted {
        Ok(()) => call.send(context).await,
        Err(error) => Err(error),
    };
    call.finish(context, result);
}

/// Returns the next waiter whose recheck is due, or else one that must rejoin the queue of a `requeueing` lock.
fn next_owner(context: &Context, requeueing: &mut Vec<Keys>) -> Option<u64> {
    let now = context.now();
    let mut stalled_callers = Vec::new();
    // This also moves the lock's timer to the second argument, so that the lock is not due again at once.
    let due = context.table().next_recheck(now, now + FALLBACK_DELAY, &mut stalled_callers);
    stalled_callers.into_iter().for_each(Waker::wake);
    if due.is_some() {
        return due;
    }
    let mut table = context.table();
    loop {
        if let Some(owner) = table.next_requeue(requeueing.last()?) {
            return Some(owner);
        }
        // No waiter of this lock is left to rejoin. `next_requeue` skips those that are not idle, since they already
        // have a request in flight or a result.
        requeueing.pop();
    }
}

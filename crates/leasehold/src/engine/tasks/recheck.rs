//! The recheck task, which repeats a waiter's acquire request when its lock's timer is due.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;

use crate::backend::api::BackendError;
use crate::base::Keys;
use crate::engine::context::Context;
use crate::engine::events::waitlist;
use crate::engine::state::waitlist::{Purpose, Waitlist};

/// The most rechecks in flight. This is enough for 100,000 awaited locks on a server that is 200 ms away.
const MAX_IN_FLIGHT: usize = 1_024;

/// Sends rechecks as they become due, until `stop` is cancelled.
pub(crate) async fn run(context: &Context, stop: &CancellationToken) {
    // After a panic, this function starts again. The requests of the previous run were dropped, and their owners could
    // never send another one while those count as in flight. Their callers are woken, as a reply would have done.
    waitlist::transition(context, Waitlist::abandon_rechecks);
    let mut in_flight = FuturesUnordered::new();
    let mut requeueing = context.table().waitlist.locks().requeueing();
    loop {
        // The table also remembers this time, so that only a timer that is set earlier notifies this task.
        let wakeup = context.table().waitlist.next_wakeup();
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(_) = in_flight.next() => {}
            // A timer was brought forward, or another lock has begun requeueing.
            () = context.wake_recheck.notified() => requeueing = context.table().waitlist.locks().requeueing(),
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
pub(super) async fn recheck(context: &Context, owner: u64) -> Result<(), BackendError> {
    let Some(spec) = context.table().waitlist.get(owner).map(|pending| pending.spec().clone()) else {
        return Ok(());
    };
    let admitted = context.admit_continuation(&spec.keys).await;
    waitlist::send(context, &spec.keys, context.owner_id(owner), Purpose::Recheck, admitted)
        .await
        .unwrap_or(Ok(()))
}

/// Returns the next waiter whose recheck is due, or else one that must rejoin the queue of a `requeueing` lock.
fn next_owner(context: &Context, requeueing: &mut Vec<Keys>) -> Option<u64> {
    let mut table = context.table();
    let (effects, due) = table.waitlist.on_timer(context.now());
    waitlist::unlock_and_apply(context, table, effects);
    if due.is_some() {
        return due;
    }
    let mut table = context.table();
    loop {
        if let Some(owner) = table.waitlist.next_requeue(requeueing.last()?) {
            return Some(owner);
        }
        requeueing.pop();
    }
}

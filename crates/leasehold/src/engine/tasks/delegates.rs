//! The delegate task, which waits in the server's queues for the calls of each crowd.
//!
//! A delegate is an ordinary waiter without a time limit. When it wins, it offers its owner to a call, and a new delegate
//! joins the end of the queue. Clients therefore take turns. A caller could not do this work, because its future may be
//! dropped or left unpolled.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join;
use futures_util::stream::FuturesUnordered;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::recheck::recheck;
use crate::base::panic;
use crate::engine::context::Context;
use crate::engine::events::waitlist;
use crate::engine::ops::acquire::acquisition::Acquisition;
use crate::engine::ops::acquire::wait::wait_in_queue;
use crate::engine::state::waitlist::{PendingAcquire, WaitEnd, Win};
use crate::engine::state::{Crowd, Message, Spec};
use crate::lease;
use crate::types::{ClientHolder, ErrorKind};

/// The least time between two requests that only ask whether the lock is still busy, or its queue still full. It is half
/// of the time for which a reply shows that.
const MIN_REQUEST_INTERVAL: Duration = Duration::from_millis(50);

/// Serves the crowds until `stop` is cancelled.
pub(crate) async fn run(context: &Context, stop: &CancellationToken) {
    let mut crowds = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(_) = crowds.next() => {}
            new = context.crowds.take_new() => {
                let serve = |crowd| panic::contain_async("delegate", serve(Served { context, crowd }));
                crowds.extend(new.into_iter().map(serve));
            }
        }
    }
}

/// A crowd that ends when this is dropped. Its remaining calls then join the server's queue themselves.
struct Served<'a> {
    context: &'a Context,
    crowd: Arc<Crowd>,
}

impl Drop for Served<'_> {
    fn drop(&mut self) {
        let spec = self.crowd.state().spec();
        let calls = self.crowd.state().end();
        self.context.crowds.remove(&spec);
        drop(calls);
        self.crowd.news.notify_waiters();
    }
}

/// Whether a crowd continues after one of its delegates has finished.
#[derive(PartialEq, Eq)]
enum Next {
    Continue,
    End,
}

/// Keeps the crowd's delegates in the queue, until its pressure has passed and its calls have left.
async fn serve(served: Served<'_>) {
    let Served { context, ref crowd } = served;
    let spec = crowd.state().spec();
    let mut has_recalled = false;
    let mut delegates = FuturesUnordered::new();
    // Has at most one element.
    let mut rechecks = FuturesUnordered::new();
    loop {
        let (wakeup, needs_reply, wants_shared_recheck) = {
            let mut state = crowd.state();
            let now = context.now();
            if state.expire(now) {
                return;
            }
            while state.next_delegate_at() <= now {
                let (spec, is_only) = state.add_delegate();
                delegates.push(delegate(context, crowd, spec, is_only));
            }
            let wakeup = state.ends_at().min(state.next_delegate_at());
            (wakeup, state.status().needs_reply, state.take_wants_shared_recheck())
        };
        // Moves the calls that are still waiting for room in the window to the crowd. Most would only join the server's
        // queue to leave it again.
        if !delegates.is_empty() && !std::mem::replace(&mut has_recalled, true) {
            waitlist::transition(context, |waitlist| waitlist.recall(&spec));
        }
        if (needs_reply || wants_shared_recheck) && rechecks.is_empty() {
            let scope = if needs_reply { Scope::Lock } else { Scope::Server };
            rechecks.extend(start_recheck(context, crowd, &spec, scope));
        }
        tokio::select! {
            biased;
            () = context.closing.cancelled() => return,
            Some(next) = delegates.next() => if next == Next::End { return },
            Some(_) = rechecks.next() => {}
            () = crowd.wake_task.notified() => {}
            () = context.clock.sleep_until(wakeup) => {}
        }
    }
}

/// What the calls need to learn from a recheck.
#[derive(Clone, Copy)]
enum Scope {
    /// The state of the crowd's lock.
    Lock,
    /// Only that the server is answering, which the recheck of any crowd shows.
    Server,
}

/// Returns a delegate's recheck and the pause after it, or `None` if a request that serves as well is in flight.
fn start_recheck<'a>(
    context: &'a Context,
    crowd: &Arc<Crowd>,
    spec: &Spec,
    scope: Scope,
) -> Option<impl Future + use<'a>> {
    let owner = context.table().waitlist.idle_delegate(&spec.keys, crowd)?;
    // A shared recheck counts as in flight while it waits for room, because any other would wait for the same window.
    let shared = match scope {
        Scope::Lock => None,
        Scope::Server => Some(context.crowds.shared_recheck(context.backend.address_of(&spec.keys)).begin()?),
    };
    let request = async move {
        let result = recheck(context, owner).await;
        if let (Some(shared), Err(_)) = (shared, result) {
            shared.fail(context.now());
        }
    };
    Some(join(request, sleep(MIN_REQUEST_INTERVAL)))
}

/// Waits for one turn, and gives it to a call. Returning releases whatever no call has taken.
async fn delegate(context: &Context, crowd: &Arc<Crowd>, spec: Arc<Spec>, is_only: bool) -> Next {
    let pending = PendingAcquire::delegate(spec.clone(), crowd.clone());
    let Ok(mut delegate) = Acquisition::with_state(context, &spec, pending) else { return Next::End };
    if is_only {
        // All calls of the crowd depend on this request. Further delegates take turns with the client's other names.
        delegate.precede_new_calls();
    }
    let started = context.now();
    let mut retry = 0;
    let end = tokio::select! {
        biased;
        end = wait_in_queue(&mut delegate, None, &mut retry) => end,
        () = until_it_blocks_others(context, crowd, &spec) => Ok(WaitEnd::Withdrawn),
        () = crowd.dismiss_delegate.notified() => Ok(WaitEnd::Withdrawn),
    };
    crowd.state().remove_delegate();
    crowd.wake_task.notify_one();
    crowd.news.notify_waiters();
    match end {
        Ok(WaitEnd::Won(win)) => {
            let found_room = matches!(win, Win::Acquired(_));
            let round_trip = context.backend.status(&spec.keys).round_trip;
            crowd.state().note_hold(found_room, context.now().since(started), round_trip);
            let next = offer(context, crowd, &spec, delegate.owner.count).await;
            // A free lock with no further calls is no longer hot.
            if found_room && crowd.state().is_empty() { Next::End } else { next }
        }
        Ok(WaitEnd::Withdrawn | WaitEnd::Recalled) => Next::Continue,
        Err(error) if error.kind() == ErrorKind::QueueFull => refuse_call(context, crowd),
        // Each call gets this permanent error from its own request.
        Err(_) => Next::End,
    }
}

/// Offers an owner that has won to the crowd's calls, until one takes it or none is left.
async fn offer(context: &Context, crowd: &Crowd, spec: &Spec, owner: u64) -> Next {
    loop {
        let Some(call) = crowd.state().pop_call(context.now()) else { return Next::Continue };
        // A call that `max_waiters` was about to refuse may fit now.
        crowd.news.notify_waiters();
        let (taken, answer) = oneshot::channel();
        // If the call is dropped before it reads the offer, so is `taken`.
        let _ = call.send(Message::Offer { owner, taken });
        match timeout(lease::claim_time(spec.uncapped_lease), answer).await {
            Ok(Ok(())) => return Next::Continue,
            Ok(Err(_)) => {}
            // The call's runtime may be blocked. Further delegates would only block the lock again.
            Err(_) => {
                debug!(lock = spec.keys.name(), "a call has not taken its delegate's grant");
                return Next::End;
            }
        }
    }
}

/// Handles a full queue, which refuses the crowd's first call unless that has been admitted.
fn refuse_call(context: &Context, crowd: &Crowd) -> Next {
    let now = context.now();
    let pause = MIN_REQUEST_INTERVAL + context.rng.below(MIN_REQUEST_INTERVAL / 2);
    let refused = crowd.state().note_refusal(now + pause, now);
    if let Some((call, busy)) = refused {
        let _ = call.send(Message::QueueFull(busy));
    }
    // Another call can now be the first.
    crowd.news.notify_waiters();
    Next::Continue
}

/// Completes when the delegate of a large request must give way to the smaller ones behind it.
///
/// That is when it waits for a hold that outlasts the calls. Each call would have left the queue at its limit, but a
/// delegate would block it until that hold ends. The delegate stays for a call with a longer limit, which could otherwise
/// starve.
async fn until_it_blocks_others(context: &Context, crowd: &Crowd, spec: &Spec) {
    let is_large_request = spec.share.count > 1;
    if !is_large_request {
        return pending().await;
    }
    loop {
        let limit = crowd.state().age_at_give_up().max(MIN_REQUEST_INTERVAL);
        sleep(limit).await;
        let news = crowd.news.notified();
        crowd.ask_for_reply();
        news.await;
        let state = crowd.state();
        let holder = state.status().sighting.as_ref().and_then(|sighting| sighting.busy.holder()?.client());
        let outlasts_calls = holder.and_then(ClientHolder::held_for).is_none_or(|age| age >= limit);
        if outlasts_calls && !state.has_patient_call(context.now()) {
            return;
        }
    }
}

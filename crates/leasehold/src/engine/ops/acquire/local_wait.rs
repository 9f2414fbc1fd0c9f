//! Waits in the client for a hot lock, until a delegate has won it.
//!
//! The call sends no request of its own, so giving up costs the server nothing.

use std::future::pending;
use std::sync::Arc;

use tokio::sync::oneshot;

use super::acquisition::Acquisition;
use super::busy::MAX_AGE_OF_BUSY;
use super::crowd_busy::busy_at;
use super::progress::Progress;
use crate::base::{Arrival, Moment};
use crate::engine::context::Context;
use crate::engine::ops::time_limit::TimeLimit;
use crate::engine::state::waitlist::{FullLease, Win};
use crate::engine::state::{Crowd, LeaveCause, Message, Room, Sighting, Spec, UnservedCall};
use crate::lease::{GrantSource, GrantedLease};
use crate::types::{Busy, Error, Phase};

pub(super) enum LocalWait {
    /// The call has taken over a delegate, and must start its hold.
    Won(Win),
    /// The call has reached its time limit.
    Busy(Busy),
    /// The call must join the server's queue itself, because the crowd has ended or its offer has lapsed.
    Dismissed,
}

pub(super) async fn wait(
    acquisition: &mut Acquisition<'_>,
    crowd: Arc<Crowd>,
    progress: Option<&mut Progress<'_>>,
) -> Result<LocalWait, Error> {
    let crowd = &*crowd;
    let Acquisition { context, spec, limit, started, .. } = *acquisition;
    acquisition.phase = Phase::Wait;
    let mut place = match Place::take(context, crowd, spec, started, limit).await {
        Ok(Some(place)) => place,
        Ok(None) => return Ok(LocalWait::Dismissed),
        Err(busy) => return Err(refuse(acquisition, crowd, busy)?),
    };
    acquisition.mark_blocked();
    // Like a waiter that withdraws, the call accepts a grant until it knows that the lock is busy.
    let busy_at_limit = async {
        limit.run(report_holder(crowd, progress)).await;
        until_busy_at_limit(acquisition, crowd).await
    };
    let message = tokio::select! {
        biased;
        message = &mut place.message => message,
        busy = busy_at_limit => {
            drop(place);
            return confirm_busy(acquisition, crowd, busy).await.map(LocalWait::Busy);
        }
    };
    match message {
        Ok(Message::Offer { owner, taken }) => {
            let Some((win, delegate)) = acquisition.take_over(owner) else { return Ok(LocalWait::Dismissed) };
            let _ = taken.send(());
            Ok(LocalWait::Won(if delegate.holder_info == spec.holder_info {
                win
            } else {
                to_be_claimed(win)
            }))
        }
        Ok(Message::QueueFull(busy)) => Err(refuse(acquisition, crowd, busy)?),
        Err(_) => Ok(LocalWait::Dismissed),
    }
}

/// A call's place in its crowd. Dropping it removes the call.
struct Place<'a> {
    context: &'a Context,
    crowd: &'a Crowd,
    spec: &'a Arc<Spec>,
    arrival: Arrival,
    limit: TimeLimit,
    message: oneshot::Receiver<Message>,
}

impl<'a> Place<'a> {
    /// Adds a call to the crowd, unless that has ended. Fails if `max_waiters` refuses the call.
    #[expect(clippy::result_large_err, reason = "a refusal is frequent in a crowd, so it must not allocate")]
    async fn take(
        context: &'a Context,
        crowd: &'a Crowd,
        spec: &'a Arc<Spec>,
        started: Moment,
        limit: TimeLimit,
    ) -> Result<Option<Self>, Busy> {
        let arrival = Arrival::at(started);
        loop {
            let news = crowd.news.notified();
            let is_full = {
                let mut state = crowd.state();
                match state.room(started, context.now()) {
                    Room::Available => {
                        let (sender, message) = oneshot::channel();
                        state.add_call(spec, arrival, sender);
                        let needs_delegate = state.next_delegate_at() != Moment::NEVER;
                        drop(state);
                        if needs_delegate {
                            crowd.wake_task.notify_one();
                        }
                        return Ok(Some(Self { context, crowd, spec, arrival, limit, message }));
                    }
                    Room::CrowdEnded => return Ok(None),
                    Room::Refused(busy) => return Err(busy),
                    Room::Full => true,
                    Room::Unknown => false,
                }
            };
            if is_full {
                // Like any other `Busy`, a refusal needs a recent reply that shows a busy lock.
                match busy_at(context, crowd, spec, started, started) {
                    Ok(busy) => return Err(busy),
                    Err(missing) => missing.ask_and_wait(crowd, news).await,
                }
            } else {
                news.await;
            }
        }
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let Self { context, crowd, spec, arrival, limit, .. } = *self;
        let mut state = crowd.state();
        let unserved = limit.unserved(state.demand(), LeaveCause::Dropped);
        let weight = state.weight();
        let sender = state.remove_call(arrival, unserved, context.now());
        let was_last = state.is_empty();
        let has_surplus_delegate = state.has_surplus_delegate();
        // Dropping the sender can wake a task, so the crowd is unlocked first.
        drop(state);
        if sender.is_some() {
            context.note_unserved(UnservedCall { spec, unserved, weight, started: arrival.at });
            // If the delegates all left at the end of the crowd, other clients would measure that as a heavy load.
            if has_surplus_delegate {
                crowd.dismiss_delegate.notify_last();
            }
        }
        if was_last {
            crowd.wake_task.notify_one();
            // Other calls may be waiting for the server's decision about this one.
            crowd.news.notify_waiters();
        }
    }
}

/// Calls the `on_wait` callback once, with what a delegate has seen. Never returns.
async fn report_holder(crowd: &Crowd, progress: Option<&mut Progress<'_>>) {
    if let Some(progress) = progress {
        let sighting = loop {
            let news = crowd.news.notified();
            if let Some(sighting) = crowd.state().status().sighting.clone() {
                break sighting;
            }
            news.await;
        };
        progress.report(&sighting.busy);
    }
    pending::<()>().await;
}

/// Waits until the crowd knows that the lock was busy at the call's limit. The calls that need a reply for that share one.
async fn until_busy_at_limit(acquisition: &Acquisition<'_>, crowd: &Crowd) -> Busy {
    let Acquisition { context, spec, started, limit_at, .. } = *acquisition;
    loop {
        let news = crowd.news.notified();
        let missing = match busy_at(context, crowd, spec, started, limit_at) {
            Ok(busy) => return Busy { queue_full: busy.queue_full && !crowd.state().is_admitted(), ..busy },
            Err(missing) => missing,
        };
        // If no reply comes, the call reports its delegate's error. The call itself has sent nothing.
        let error = crowd.state().status().error.clone();
        if let Some(mut error) = error {
            error.may_have_run = false;
            let _ = acquisition.note_error(*error);
        }
        missing.ask_and_wait(crowd, news).await;
    }
}

/// Returns `busy`, or an error if the required replicas are missing. A recent probe serves the whole crowd.
async fn confirm_busy(acquisition: &mut Acquisition<'_>, crowd: &Crowd, busy: Busy) -> Result<Busy, Error> {
    let is_confirmed =
        crowd.state().status().acknowledged_at.is_some_and(|at| at + MAX_AGE_OF_BUSY >= acquisition.limit_at);
    if !is_confirmed && acquisition.needs_confirmation() {
        let sent = acquisition.context.now();
        Box::pin(acquisition.probe_replicas()).await?;
        crowd.state().note_acknowledged_probe(sent);
    }
    Ok(busy)
}

/// Returns the error for a call that `max_waiters` refuses. Fails if the client has been closed.
fn refuse(acquisition: &Acquisition<'_>, crowd: &Crowd, busy: Busy) -> Result<Error, Error> {
    let busy = Busy { queue_full: true, place: None, ..busy };
    let sighting = Sighting { busy, at: acquisition.context.now() };
    acquisition.context.table().waitlist.on_blocker(acquisition.owner, Some(sighting));
    acquisition.ensure_not_closed()?;
    let weight = crowd.state().weight();
    Ok(acquisition.queue_full_error(weight))
}

/// Makes a hold that has another call's label look like a grant, so that a claim stores the right label.
fn to_be_claimed(win: Win) -> Win {
    match win {
        Win::Acquired(FullLease { sent, token, remaining, .. }) => {
            Win::Granted(GrantedLease { token, remaining, source: GrantSource::Reply { sent } })
        }
        win => win,
    }
}

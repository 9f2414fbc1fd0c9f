//! Polls work while its holds last. A client that is closing does not release those holds during a poll.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::Poll;

use futures_util::FutureExt as _;

use super::held::Held;
use super::scope;
use crate::base::{HoldState, LostReason};
use crate::engine::{self, IfAbandoned};

/// Marks holds as in use until it is dropped. It must be dropped after the work, and before the guards.
#[must_use]
pub(crate) struct Executing {
    holds: Vec<Held>,
    /// What happens if this is dropped without a call to [`finish`](Self::finish).
    if_abandoned: Option<IfAbandoned>,
}

impl Executing {
    /// The caller must check that the holds are still held *after* this call, because the client may be closing.
    pub(crate) fn begin(holds: Vec<Held>, if_abandoned: Option<IfAbandoned>) -> Self {
        for held in &holds {
            held.record.usage().begin_work();
        }
        Self { holds, if_abandoned }
    }

    /// Records that the work has completed, or was dropped because of a loss.
    pub(crate) fn finish(mut self) {
        self.if_abandoned = None;
    }

    /// Records that the work was dropped because one of its holds was lost. The others then cancel their tokens too.
    pub(super) fn interrupt(mut self) {
        self.if_abandoned = Some(IfAbandoned::Release);
    }
}

impl Drop for Executing {
    fn drop(&mut self) {
        let mut abandoned = self.if_abandoned;
        if std::thread::panicking() {
            // A panic is reported anyway, and `run_spawned` would not have prevented it.
            abandoned = abandoned.map(|_| IfAbandoned::Release);
        } else if abandoned == Some(IfAbandoned::ReleaseAndWarn) && scope::has_lost_hold() {
            // The loss must stop this work. With `run_spawned`, it would continue without the enclosing hold.
            abandoned = Some(IfAbandoned::ReleaseLater);
        }
        for Held { driver, record, .. } in &self.holds {
            if let Some(effect) = abandoned {
                record.abandon_work(effect);
            }
            engine::end_work(&driver.context, record);
        }
    }
}

/// Polls `work` until it completes or the hold ends.
///
/// The caller pins `work`, so that it is not a part of this future. Each future that contains it counts towards the
/// compiler's recursion limit, which a few nested calls of `run` can reach.
pub(super) async fn while_held<W: Future>(
    mut work: Pin<&mut W>,
    state: impl Fn() -> HoldState,
    ended: impl Future,
) -> Result<W::Output, LostReason> {
    let mut ended = pin!(ended.fuse());
    poll_fn(|context| {
        // `ended` only registers the waker. The state is read from the clock, because timers can be late.
        let _ = ended.as_mut().poll(context);
        match state() {
            HoldState::Lost(reason) => Poll::Ready(Err(reason)),
            HoldState::Released => Poll::Ready(Err(LostReason::Released)),
            HoldState::Safe | HoldState::AtRisk { .. } => work.as_mut().poll(context).map(Ok),
        }
    })
    .await
}

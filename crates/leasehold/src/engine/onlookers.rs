//! Who looks on while a lock is held, and is told of its end or of its risks.

use std::sync::atomic::{Ordering, fence};

use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::record::Record;
use crate::base::clock::Moment;
use crate::base::outcome::{HoldState, LostReason};

#[derive(Debug)]
pub(super) struct Observers {
    ended: Notify,
    states: watch::Sender<HoldState>,
    cancel: CancellationToken,
}

impl Record {
    /// Tells everyone who watches. Called once, by whoever ended the hold.
    #[inline]
    pub(crate) fn tell(&self) {
        self.publish(Moment::default());
        if let Some(onlookers) = self.known_onlookers() {
            onlookers.ended.notify_waiters();
            if self.lost_reason().is_some() {
                onlookers.cancel.cancel();
            }
        }
    }

    /// Whoever asks for them looks at the hold afterwards, and whoever changes the hold looks for them
    /// afterwards: of two at once, one sees the other.
    fn onlookers(&self, now: Moment) -> &Observers {
        let make = || {
            let states = watch::Sender::new(self.state(now));
            Observers { ended: Notify::new(), states, cancel: CancellationToken::new() }
        };
        let onlookers = self.onlookers_or(make);
        fence(Ordering::SeqCst);
        onlookers
    }

    /// Ends when the hold is lost; never, if it is released first.
    pub(crate) async fn lost(&self) -> LostReason {
        let onlookers = self.onlookers(Moment::default());
        loop {
            // Registered before the look, so that a loss in between is not missed.
            let mut ended = std::pin::pin!(onlookers.ended.notified());
            ended.as_mut().enable();
            if let Some(reason) = self.lost_reason() {
                return reason;
            }
            ended.await;
        }
    }

    pub(crate) fn states(&self, now: Moment) -> watch::Receiver<HoldState> {
        let onlookers = self.onlookers(now);
        // It may have moved between the look and the watch's first day.
        self.publish(now);
        onlookers.states.subscribe()
    }

    pub(crate) fn cancellation_token(&self) -> CancellationToken {
        let cancel = &self.onlookers(Moment::default()).cancel;
        if self.lost_reason().is_some() {
            cancel.cancel();
        }
        cancel.clone()
    }

    /// The state is read under the watch's own lock: whoever publishes last publishes the latest.
    pub(super) fn publish(&self, now: Moment) {
        fence(Ordering::SeqCst);
        if let Some(onlookers) = self.known_onlookers() {
            onlookers.states.send_if_modified(|old| {
                let state = self.state(now);
                // A late word about a hold that has ended changes nothing.
                let known = *old == state || (old.is_at_risk() && state.is_at_risk());
                let news = !known && !old.is_lost() && *old != HoldState::Released;
                if news {
                    *old = state;
                }
                news
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::outcome::States;
    use crate::engine::record::tests::record;
    use crate::lease::Kind;

    #[tokio::test]
    async fn a_released_hold_is_never_lost() {
        let hold = record();
        assert!(hold.end());
        hold.tell();
        tokio::select! {
            biased;
            reason = hold.lost() => panic!("{reason}"),
            () = tokio::task::yield_now() => {}
        }
        assert!(!hold.cancellation_token().is_cancelled());
    }

    /// Whoever was busy when it ended, and comes when the hold is gone.
    #[tokio::test]
    async fn the_end_is_told_also_when_the_hold_is_gone() {
        let hold = record();
        let mut states = States::new(hold.states(Moment::default()));
        assert!(hold.latch(LostReason::Gone));
        hold.tell();
        drop(hold);
        assert!(states.has_changed());
        assert_eq!(states.changed().await, Some(HoldState::Lost(LostReason::Gone)));
        assert_eq!(states.changed().await, None);
    }

    #[test]
    fn watchers_hear_of_news_alone() {
        let hold = record();
        let mut states = hold.states(Moment::default());
        drop(hold.states(Moment::default()));
        assert!(!states.has_changed().unwrap());
        assert!(hold.at_risk(Kind::Renewed));
        hold.publish(Moment::from_micros(40));
        assert!(states.borrow_and_update().is_at_risk());
        drop(hold.states(Moment::from_micros(50)));
        assert!(!states.has_changed().unwrap(), "it is at risk as before");
    }
}

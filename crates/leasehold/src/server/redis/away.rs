//! How long there has been no connection.
//!
//! fred keeps what it is given until one stands, also when nobody waits for it any more: an outage of hours would fill
//! the memory. So it is given nothing when there has been none for as long as a call may take.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

#[derive(Debug, Default)]
pub(super) struct Away {
    since: Mutex<Option<Instant>>,
    /// fred's task has ended, of which its state says nothing.
    gone: AtomicBool,
    back: Notify,
}

impl Away {
    /// Whether there was none for so long. Found by the calls that want one.
    #[cold]
    pub(super) fn is_long(&self, now: Instant, at_least: Duration) -> bool {
        let mut since = self.since.lock().unwrap_or_else(PoisonError::into_inner);
        now.duration_since(*since.get_or_insert(now)) >= at_least
    }

    /// fred's task has ended, and is to be begun again.
    pub(super) fn begin(&self) {
        self.gone.store(true, Ordering::Release);
    }

    pub(super) fn is_gone(&self) -> bool {
        self.gone.load(Ordering::Acquire)
    }

    /// A new connection stands.
    pub(super) fn end(&self) {
        self.gone.store(false, Ordering::Release);
        *self.since.lock().unwrap_or_else(PoisonError::into_inner) = None;
        self.back.notify_waiters();
    }

    /// Returns when a call may be sent. False: not `within` this time.
    pub(super) async fn over(&self, may_send: impl Fn() -> bool, within: Duration) -> bool {
        // Before the look, so that an end in between is not missed.
        let back = self.back.notified();
        may_send() || tokio::time::timeout(within, back).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_that_has_ended_is_gone_until_a_connection_stands() {
        let away = Away::default();
        away.begin();
        assert!(away.is_gone());
        away.end();
        assert!(!away.is_gone());
    }

    #[tokio::test]
    async fn nothing_is_sent_into_a_long_outage_and_at_once_behind_it() {
        let away = Away::default();
        let now = Instant::now();
        assert!(!away.is_long(now, Duration::from_secs(1)), "a blink costs nothing");
        assert!(away.is_long(now + Duration::from_secs(1), Duration::from_secs(1)));
        assert!(!away.over(|| false, Duration::from_millis(20)).await);
        assert!(away.over(|| true, Duration::ZERO).await);
        let waits = away.over(|| false, Duration::from_secs(60));
        let (sent, ()) = tokio::join!(waits, async { away.end() });
        assert!(sent);
    }
}

//! Applies [`Lock::max_wait`] to a call that has several steps.

use std::pin::pin;
use std::time::Duration;

use super::lock::Lock;
use crate::backend::api::BackendError;
use crate::base::Moment;
use crate::engine::{self, MAX_AGE_OF_BUSY, Patience, TimeLimit};
use crate::types::{Error, ErrorKind};

/// The time limit of one call on a handle.
#[derive(Clone, Copy)]
pub(crate) struct Deadline<'a> {
    lock: &'a Lock,
    started: Moment,
}

impl<'a> Deadline<'a> {
    pub(crate) fn start(lock: &'a Lock) -> Self {
        Self { lock, started: lock.driver.context.now() }
    }

    /// Returns the remaining time, or `None` if there is no limit. The first pause of a new client does not count.
    pub(crate) fn left(self) -> Option<Duration> {
        let Lock { driver, spec, patience, .. } = self.lock;
        let limit = patience.max_wait()?;
        // The pause is read last, so that it covers all of `elapsed` if it is still running.
        let elapsed = driver.context.now().since(self.started);
        let pause = driver.context.first_pause_since(&spec.keys, self.started);
        Some(limit.saturating_sub(elapsed.saturating_sub(pause)))
    }

    pub(crate) fn has_passed(self) -> bool {
        self.left() == Some(Duration::ZERO)
    }

    /// Returns whether the call goes on to wait after its first request has ended with `error`.
    pub(crate) fn continues_after_first_try(self, error: &Error) -> bool {
        if error.kind() != ErrorKind::Busy {
            return error.is_temporary() && !self.has_passed();
        }
        // A call that was not polled for a while can read its first reply after the deadline. That reply does not show
        // that the lock was still busy at the deadline, so the call must ask again.
        let is_outdated = self.lock.patience.max_wait().is_some_and(|limit| limit > MAX_AGE_OF_BUSY);
        !self.has_passed() || is_outdated
    }

    /// Returns `lock` with the remaining time as its limit.
    pub(crate) fn apply(self, lock: &Lock) -> Lock {
        let patience = self.time_limit().map_or(self.lock.patience, Patience::Limited);
        Lock { patience, ..lock.clone() }
    }

    /// Returns the time until the grace period begins, or `None` if the call has none.
    fn time_limit(self) -> Option<Duration> {
        self.lock.patience.time_limit().and(self.left())
    }

    /// Runs `step`, or returns `None` if the deadline passes first.
    pub(crate) async fn cut_off<F: Future>(self, step: F) -> Option<F::Output> {
        match self.left() {
            Some(left) => tokio::time::timeout(left, step).await.ok(),
            None => Some(step.await),
        }
    }

    /// Runs `request`, whose reply gets a grace period after the deadline. With `no_wait`, it has only its timeouts.
    pub(crate) async fn reply<T>(self, request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let Lock { driver, spec, .. } = self.lock;
        let Some(left) = self.time_limit() else {
            return request.await;
        };
        let limit = TimeLimit::after(Some(left));
        limit.ensure_timer(&spec.keys)?;
        let reply = limit.run_with_grace(&driver.context, &spec.keys, pin!(request)).await;
        reply.unwrap_or_else(|| {
            let server = driver.context.backend.address_of(&spec.keys);
            if engine::is_call_unsent() {
                let has_restarted = driver.context.backend.status(&spec.keys).has_restarted;
                let cause = if has_restarted { BackendError::restarted } else { BackendError::overloaded };
                return Err(Error::from(cause(&server)).with_lock(self.lock.name()));
            }
            let message = format!("{server} did not reply before the time limit");
            Err(Error::new(ErrorKind::TimedOut, message).with_lock(self.lock.name()).with_may_have_run(true))
        })
    }
}

//! One server of a quorum: its connection and its health.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tracing::warn;

use crate::backend::api::{BackendError, BackendErrorKind, ServerTime, Voter};
use crate::base::clock::micros;
use crate::base::{Clock, Moment};

/// How long an unresponsive server is skipped, provided that the others can form a majority.
const SKIP_FOR: Duration = Duration::from_secs(5);

/// The most background releases in flight to one server. Without a limit, an overloaded client would add retries
/// for every timeout, and never catch up.
const MAX_RETRIES_IN_FLIGHT: usize = 32;

pub(super) struct Member {
    pub(super) address: String,
    pub(super) clock: Clock,
    /// Empty until the first connection succeeds.
    backend: OnceLock<Arc<dyn Voter>>,
    health: Mutex<Health>,
    /// The counts of the owners whose release is being retried in the background.
    pub(super) retrying: Mutex<HashSet<u64>>,
    retry_slots: Semaphore,
}

#[derive(Default)]
struct Health {
    skip_until: Moment,
    last_reply: Moment,
    /// Why the server was last skipped.
    last_error: Option<BackendError>,
    /// The last reading of the server's clock, when it was requested, and the round trip.
    clock: Option<(ServerTime, Moment, Duration)>,
}

impl Member {
    pub(super) fn new(address: &str, clock: Clock) -> Self {
        Self {
            address: address.to_owned(),
            clock,
            backend: OnceLock::new(),
            health: Mutex::default(),
            retrying: Mutex::default(),
            retry_slots: Semaphore::new(MAX_RETRIES_IN_FLIGHT),
        }
    }

    pub(super) fn backend(&self) -> Option<&Arc<dyn Voter>> {
        self.backend.get()
    }

    pub(super) fn note_connected(&self, backend: Arc<dyn Voter>) {
        self.note_result(None);
        let _ = self.backend.set(backend);
    }

    pub(super) fn note_connect_failure(&self, error: BackendError) {
        self.health.lock().last_error = Some(error);
    }

    /// Records the result of a request. A refused command counts as a reply.
    pub(super) fn note_result(&self, error: Option<&BackendError>) {
        let now = self.clock.now();
        let error = error.filter(|error| error.may_recover());
        if let Some(error) = error.filter(|_| !self.is_skipped(now)) {
            warn!(server = self.address, %error, "a server of the quorum is unavailable; skipping it for a while");
        }
        let mut health = self.health.lock();
        if let Some(error) = error {
            health.skip_until = now + SKIP_FOR;
            health.last_error = Some(error.clone());
        } else {
            health.skip_until = Moment::default();
            health.last_reply = now;
        }
    }

    pub(super) fn is_skipped(&self, now: Moment) -> bool {
        self.backend().is_none() || self.health.lock().skip_until > now
    }

    /// Returns the error to report for this server while it is skipped.
    pub(super) fn unavailable(&self) -> BackendError {
        let (message, detail) = match self.health.lock().last_error.clone() {
            Some(error) => (error.message, error.detail),
            None => (format!("there is no connection to {} yet", self.address), None),
        };
        BackendError::not_applied(BackendErrorKind::Unavailable, message).with_detail(detail)
    }

    /// Returns the time since the server's last reply.
    pub(super) fn silent_for(&self, now: Moment) -> Duration {
        now.since(self.health.lock().last_reply)
    }

    /// Records the server's time from the reply to a request sent at `sent`.
    pub(super) fn note_clock(&self, at: ServerTime, sent: Moment) {
        self.health.lock().clock = Some((at, sent, self.clock.now().since(sent)));
    }

    /// Estimates an upper bound for the server's clock when a request sent now arrives. Zero if it was never read.
    pub(super) fn clock_bound(&self, now: Moment) -> u64 {
        self.health.lock().clock.map_or(0, |(at, sent, round_trip)| {
            at.0.saturating_add(micros(now.since(sent) + 2 * round_trip + Duration::from_millis(1)))
        })
    }

    /// Runs a background release when fewer than [`MAX_RETRIES_IN_FLIGHT`] others are in flight.
    pub(super) async fn throttle<F: Future>(&self, request: F) -> F::Output {
        let _slot = self.retry_slots.acquire().await;
        request.await
    }
}

#[cfg(test)]
mod tests;

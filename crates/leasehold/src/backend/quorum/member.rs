//! One of the servers of a quorum: its connection, and how it has answered.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tracing::{debug, warn};

use crate::backend::api::{BackendError, ServerTime, Voter};
use crate::backend::{Connector, Endpoint};
use crate::base::clock::{self, Moment};

/// A server that did not answer is left alone for so long, as long as there are enough without it.
const REST: Duration = Duration::from_secs(5);

pub(super) struct Member {
    address: String,
    /// Empty until it was reached for the first time.
    server: OnceLock<Arc<dyn Voter>>,
    rests_until: AtomicU64,
    answered: AtomicU64,
    clock: Mutex<Option<Seen>>,
}

/// What its clock said, and how far away it is.
#[derive(Clone, Copy)]
struct Seen {
    at: ServerTime,
    asked: Moment,
    trip: Duration,
}

impl Member {
    pub(super) fn new(address: String) -> Self {
        Self {
            address,
            server: OnceLock::new(),
            rests_until: AtomicU64::new(0),
            answered: AtomicU64::new(0),
            clock: Mutex::new(None),
        }
    }

    /// Connects, retrying until it succeeds. `first_attempt` receives the outcome of the first attempt.
    pub(super) async fn connect(
        &self,
        endpoint: &Endpoint,
        connector: &Connector,
        first_attempt: oneshot::Sender<Result<(), BackendError>>,
    ) {
        let tuning = &connector.tuning;
        let mut first_attempt = Some(first_attempt);
        let mut delay = tuning.retry_delay.max(Duration::from_millis(10));
        loop {
            let outcome = connector.connect(endpoint).await.map(|server| {
                self.answered.store(clock::now().as_micros(), Ordering::Relaxed);
                let _first = self.server.set(server);
            });
            if let Some(first_attempt) = first_attempt.take() {
                let _ = first_attempt.send(outcome.clone());
            }
            let Err(fault) = outcome else { return };
            debug!(server = self.address, %fault, "a server of the quorum cannot be reached yet");
            delay = (delay * 2).min(tuning.retry_cap.max(delay));
            tokio::time::sleep(delay).await;
        }
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    pub(super) fn server(&self) -> Option<&dyn Voter> {
        self.server.get().map(|server| &**server)
    }

    pub(super) fn owned(&self) -> Option<Arc<dyn Voter>> {
        self.server.get().cloned()
    }

    pub(super) fn is_resting(&self, now: Moment) -> bool {
        self.server.get().is_none() || Moment::from_micros(self.rests_until.load(Ordering::Relaxed)) > now
    }

    /// How long ago it last answered.
    pub(super) fn silent_for(&self, now: Moment) -> Duration {
        now.since(Moment::from_micros(self.answered.load(Ordering::Relaxed)))
    }

    /// Takes in whether it answered at all: a refusal is an answer.
    pub(super) fn note(&self, fault: Option<&BackendError>) {
        let now = clock::now();
        match fault {
            Some(fault) if fault.is_temporary() => {
                if !self.is_resting(now) {
                    warn!(server = self.address, %fault, "a server of the quorum does not answer; it is left alone for a while");
                }
                self.rests_until.store((now + REST).as_micros(), Ordering::Relaxed);
            }
            _ => {
                self.answered.store(now.as_micros(), Ordering::Relaxed);
                self.rests_until.store(0, Ordering::Relaxed);
            }
        }
    }

    pub(super) fn note_clock(&self, at: ServerTime, asked: Moment) {
        let trip = clock::now().since(asked);
        *self.clock.lock().unwrap_or_else(PoisonError::into_inner) = Some(Seen { at, asked, trip });
    }

    /// What its clock will not have reached when a request that is sent now arrives; zero if it was never read.
    pub(super) fn clock_bound(&self, now: Moment) -> u64 {
        let seen = *self.clock.lock().unwrap_or_else(PoisonError::into_inner);
        seen.map_or(0, |Seen { at, asked, trip }| {
            let ahead = now.since(asked) + 2 * trip + Duration::from_millis(1);
            at.0.saturating_add(u64::try_from(ahead.as_micros()).unwrap_or(0))
        })
    }
}

//! Calls the user's credentials provider, and shares its results among all connections of a client.
//!
//! Each call runs on a thread of its own. On the background thread, a provider that blocks would stop all renewals.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use fred::types::config::Config;
use futures_util::future::LocalBoxFuture;
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::{debug, warn};

use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::base::{Background, Moment, Subscriber, clock, panic};
use crate::types::Credentials;

/// The shortest time for which credentials are reused.
const MIN_REUSE: Duration = Duration::from_secs(1);

/// How long a new connection waits for the provider if it could use earlier credentials instead.
const FALLBACK_AFTER: Duration = Duration::from_millis(500);

/// The time after which a call no longer prevents another one.
const HUNG_AFTER: Duration = Duration::from_secs(5);

/// The time after which a call is cancelled.
const CALL_LIMIT: Duration = Duration::from_secs(30);

/// The most calls in progress. A call that blocks its thread cannot be cancelled.
const MAX_CALLS: usize = 8;

/// The time between two calls grows by this much with each call that does not lead to a login, up to [`MIN_REUSE`].
const SPACING_STEP: Duration = Duration::from_millis(100);

type Callback = dyn Fn() -> LocalBoxFuture<'static, Result<Credentials, String>> + Send + Sync;

pub(crate) struct Provider {
    callback: Box<Callback>,
    /// Receivers are notified when a call ends.
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    /// The newest credentials, unless a server has refused them.
    latest: Option<Arc<Issued>>,
    /// The result of the call that ended last.
    outcome: Option<Result<Arc<Issued>>>,
    in_progress: usize,
    /// When the newest call started or will start.
    last_start: Moment,
    calls_since_login: u32,
}

/// The result of a successful call.
pub(super) struct Issued {
    pub(super) credentials: Credentials,
    pub(super) received_at: Moment,
    /// From this time on, the provider is called again.
    pub(super) stale_at: Moment,
    pub(super) expires_at: Moment,
}

impl Issued {
    /// The lifetime is counted from the start of the call, because the credentials may be that old.
    fn new(credentials: Credentials, started: Moment) -> Self {
        let now = clock::now();
        let lifetime = credentials.lifetime;
        let stale_at = (started + lifetime.unwrap_or_default() / 2).max(now + MIN_REUSE);
        let expires_at = lifetime.map_or(Moment::NEVER, |lifetime| started + lifetime);
        Self { credentials, received_at: now, stale_at, expires_at }
    }

    /// Returns `config` with these credentials.
    pub(super) fn apply(&self, config: Config) -> Config {
        let user = self.credentials.user();
        let password = self.credentials.password();
        let username = (!user.is_empty()).then(|| user.to_owned());
        Config { username, password: Some(password.to_owned()), ..config }
    }
}

impl Provider {
    pub(crate) fn new<E: Display>(
        provider: impl AsyncFn() -> Result<Credentials, E> + Send + Sync + 'static,
    ) -> Self {
        let provider = Arc::new(provider);
        let callback: Box<Callback> = Box::new(move || {
            let provider = Arc::clone(&provider);
            Box::pin(async move { provider().await.map_err(|error| format!("{error:#}")) })
        });
        Self { callback, state: watch::Sender::default() }
    }

    /// Returns the newest credentials that no server has refused, without calling the provider.
    pub(super) fn latest(&self) -> Option<Arc<Issued>> {
        self.state.borrow().latest.clone()
    }

    /// Like [`fresh`](Self::fresh), but falls back to stale credentials that have not expired.
    pub(super) async fn usable(self: &Arc<Self>, limit: Duration) -> Result<Arc<Issued>> {
        let fallback = || self.latest().filter(|issued| clock::now() < issued.expires_at);
        if fallback().is_some() {
            if let Ok(Ok(issued)) = timeout(FALLBACK_AFTER, self.fresh(limit)).await {
                return Ok(issued);
            } else if let Some(issued) = fallback() {
                return Ok(issued);
            }
        }
        self.fresh(limit).await
    }

    /// Returns credentials that are not stale. If there are none, starts or joins a call and waits for `limit`.
    pub(super) async fn fresh(self: &Arc<Self>, limit: Duration) -> Result<Arc<Issued>> {
        // Subscribing comes first, so that the end of a call cannot be missed.
        let mut state = self.state.subscribe();
        let now = clock::now();
        if let Some(issued) = self.latest().filter(|issued| now < issued.stale_at) {
            return Ok(issued);
        }
        let mut is_due = false;
        self.state.send_if_modified(|current| {
            is_due = !state.has_changed().unwrap_or(false) && current.reserve_call(now);
            false
        });
        let start = self.state.borrow().last_start;
        if is_due {
            self.spawn_call(start);
        }
        let ended = timeout(start.since(now) + limit, state.changed()).await.is_ok();
        let outcome = state.borrow().outcome.clone();
        outcome.filter(|_| ended).unwrap_or_else(|| Err(timed_out()))
    }

    /// Records the result of a login with `issued`.
    pub(super) fn note_login<T>(&self, issued: &Arc<Issued>, result: &Result<T>) {
        self.state.send_if_modified(|state| {
            match result {
                Ok(_) => state.calls_since_login = 0,
                Err(error) if error.kind == BackendErrorKind::Denied => {
                    state.latest.take_if(|latest| Arc::ptr_eq(latest, issued));
                }
                Err(_) => {}
            }
            false
        });
    }

    fn spawn_call(self: &Arc<Self>, start: Moment) {
        let provider = Arc::clone(self);
        let subscriber = Subscriber::current();
        let spawned = Background::start().and_then(|background| {
            std::thread::Builder::new().name("leasehold-login".to_owned()).spawn(move || {
                let _subscriber = subscriber.set_default();
                provider.finish_call(background.runtime().block_on(provider.call(start)));
            })
        });
        if let Err(error) = spawned {
            self.finish_call(Err(failed(&format!("cannot start its thread: {error}"))));
        }
    }

    async fn call(&self, start: Moment) -> Result<Arc<Issued>> {
        clock::sleep_until(start).await;
        match panic::contain_async("credentials provider", timeout(CALL_LIMIT, (self.callback)())).await {
            Some(Ok(Ok(credentials))) => Ok(Arc::new(Issued::new(credentials, start))),
            Some(Ok(Err(error))) => Err(failed(&error)),
            Some(Err(_)) => Err(timed_out()),
            None => Err(failed("it panicked")),
        }
    }

    fn finish_call(&self, outcome: Result<Arc<Issued>>) {
        let error = outcome.as_ref().err().cloned();
        let mut failed_before = false;
        self.state.send_modify(|state| {
            state.in_progress -= 1;
            if let Ok(issued) = &outcome {
                state.latest = Some(Arc::clone(issued));
            }
            failed_before = matches!(state.outcome.replace(outcome), Some(Err(_)));
        });
        match error {
            Some(error) if failed_before => debug!(%error, "still cannot get new credentials"),
            Some(error) => warn!(%error, "cannot get new credentials"),
            None => debug!("got new credentials"),
        }
    }
}

impl State {
    /// Schedules a call, unless the caller should wait for one that is in progress.
    fn reserve_call(&mut self, now: Moment) -> bool {
        let is_due =
            self.in_progress == 0 || (self.in_progress < MAX_CALLS && now >= self.last_start + HUNG_AFTER);
        if is_due {
            self.last_start =
                now.max(self.last_start + (SPACING_STEP * self.calls_since_login).min(MIN_REUSE));
            self.calls_since_login = self.calls_since_login.saturating_add(1);
            self.in_progress += 1;
        }
        is_due
    }
}

fn failed(cause: &str) -> BackendError {
    let message = format!("the credentials provider failed: {cause}");
    BackendError::not_applied(BackendErrorKind::Unavailable, message)
}

fn timed_out() -> BackendError {
    let message = "the credentials provider did not return in time; check the service that it calls";
    BackendError::not_applied(BackendErrorKind::TimedOut, message)
}

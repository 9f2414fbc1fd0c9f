//! Collects the evidence that a server is down, for a closing client that decides whether to wait for it.
//!
//! Silence on an open connection is no evidence, because the server may only be stalled or distant. A server is *down* while
//! its connection is closed, and new ones are refused, closed before a reply, or not answered by its host.

use std::convert::Infallible;
use std::future::pending;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::backend::api::{BackendErrorKind, Result};
use crate::base::{Clock, Moment};

pub(super) struct Downtime {
    state: Mutex<State>,
    /// Cancelled when the client begins to close.
    hurried: CancellationToken,
}

#[derive(Default)]
struct State {
    /// When the client began to connect, unless the server has shown a sign of life since.
    since: Option<Moment>,
    /// The number of running attempts during which the host has accepted a connection.
    handshakes: u32,
}

impl Downtime {
    pub(super) fn new(hurried: CancellationToken) -> Self {
        Self { state: Mutex::default(), hurried }
    }

    /// Returns since when the server has been down, provided that it has no open connection.
    pub(super) fn since(&self) -> Option<Moment> {
        let state = self.state.lock();
        state.since.filter(|_| state.handshakes == 0)
    }

    pub(super) fn begin_connecting(&self, now: Moment) {
        self.state.lock().since = Some(now);
    }

    pub(super) fn hurry(&self) {
        self.hurried.cancel();
    }

    pub(super) async fn until_hurried(&self) {
        self.hurried.cancelled().await;
    }

    /// Runs a connection attempt, and records what it shows about the server.
    ///
    /// fred does not report whether an attempt has reached the handshake. A closing client therefore also polls `host_accepts`,
    /// which opens a connection of its own.
    pub(super) async fn observe<T>(
        &self,
        clock: &Clock,
        attempt: impl Future<Output = Result<T>>,
        host_accepts: impl Future<Output = bool>,
    ) -> Result<T> {
        let mut handshake = None;
        let detect_handshake = async {
            self.until_hurried().await;
            handshake = host_accepts.await.then(|| Handshake::begin(self));
            pending::<Infallible>().await
        };
        let result = tokio::select! {
            biased;
            result = attempt => result,
            never = detect_handshake => match never {},
        };
        let is_down = result.as_ref().is_err_and(|error| match error.kind {
            // A server at its limit of connections replies before it closes a new one.
            BackendErrorKind::Unavailable => !error.is_reply,
            BackendErrorKind::TimedOut => handshake.is_none(),
            _ => false,
        });
        let mut state = self.state.lock();
        state.since = is_down.then(|| state.since.unwrap_or_else(|| clock.now()));
        drop(state);
        result
    }
}

struct Handshake<'a>(&'a Downtime);

impl<'a> Handshake<'a> {
    fn begin(downtime: &'a Downtime) -> Self {
        downtime.state.lock().handshakes += 1;
        Self(downtime)
    }
}

impl Drop for Handshake<'_> {
    fn drop(&mut self) {
        self.0.state.lock().handshakes -= 1;
    }
}

//! What the server value and its tasks have in common, and how a script is called.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use fred::bytes::Bytes;
use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::ClientLike as _;
use fred::types::{ClientState, Value};
use futures_util::future::BoxFuture;
use tokio::sync::{Notify, mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::away::Away;
use super::connection::{self, Identity};
use super::endpoint::Endpoint;
use super::fault;
use super::gather::Gather;
use super::push::{Signals, Standing};
use super::request::Sender;
use super::script::Script;
use super::silence::Silence;
use super::tracking::Ear;
use super::tuning::Tuning;
use crate::metrics;
use crate::server::{Fault, Why};

/// What the server value and its two tasks have in common.
pub(super) struct Shared {
    /// For commands. Stays the same through every new connection.
    pub(super) client: Client,
    pub(super) sender: Sender,
    pub(super) prefix: String,
    /// In `CLIENT LIST`.
    pub(super) name: String,
    pub(super) endpoint: Endpoint,
    pub(super) tuning: Tuning,
    /// Ends every task; calls answer [`Why::Closed`] from then on.
    pub(super) closed: CancellationToken,
    pub(super) silence: Silence,
    pub(super) away: Away,
    /// It lasted too long, or the server takes no writes: the address may lead to another one by now.
    pub(super) stuck: Notify,
    pub(super) signals: Signals,
    pub(super) standing: watch::Receiver<Standing>,
    pub(super) gather: Gather,
    /// Behind the command connection, or behind one before it. 0: not known.
    pub(super) process: AtomicU64,
    pub(super) ear: Ear,
    /// Names of holds that were renewed, for the task that has them watched.
    pub(super) renewed: mpsc::Sender<Vec<Value>>,
}

impl Shared {
    pub(super) fn address(&self) -> &str {
        &self.endpoint.address
    }

    /// Where it cannot be asked for, it may be the same as before.
    pub(super) fn note_process(&self, identity: Option<&Identity>) {
        if let Some(process) = identity.and_then(Identity::process) {
            self.process.store(process.0, Ordering::Release);
        }
    }

    #[inline]
    pub(super) fn is_connected(&self) -> bool {
        !self.away.is_gone() && self.client.state() == ClientState::Connected
    }

    /// Where nobody may subscribe, this client has to look.
    #[inline]
    pub(super) fn polls(&self) -> bool {
        matches!(*self.standing.borrow(), Standing::Refused)
    }

    /// Whether fred may be given a call: it has a connection, or has had none for a short time only.
    #[inline]
    pub(super) fn may_send(&self) -> bool {
        self.is_connected() || !self.away.is_long(Instant::now(), self.tuning.command_timeout)
    }

    /// Returns when it may.
    pub(super) async fn back(&self, within: Duration) -> Result<(), Fault> {
        if self.away.over(|| self.may_send(), within).await {
            return Ok(());
        }
        let why = if self.closed.is_cancelled() { Why::Closed } else { Why::Unavailable };
        Err(Fault { why, text: format!("no connection to {}", self.address()), may_have_run: false })
    }

    /// Sends one script call. `words`: number of keys, keys, arguments; asked for a second time only
    /// if the server does not know the script, which is certain not to have run then.
    pub(super) async fn call(
        &self,
        script: &'static Script,
        within: Duration,
        mut words: impl FnMut() -> Vec<Bytes> + Send,
    ) -> Result<Value, Fault> {
        if self.closed.is_cancelled() {
            return Err(Fault::closed());
        }
        let started = Instant::now();
        let mut refusal = None;
        if within == self.tuning.command_timeout && self.is_connected() {
            let sent =
                connection::send_as_configured(&self.client, "EVALSHA", led_by(script.sha.clone(), words()));
            match sent.await.and_then(connection::value) {
                Ok(value) => {
                    self.answered(script, started);
                    return Ok(value);
                }
                Err(error) => refusal = Some(error),
            }
        }
        self.go_on(script, started, within, &mut words, refusal).await
    }

    /// The rest of a call that has got this error, or all of one that cannot be sent as fred is configured.
    #[cold]
    fn go_on<'a>(
        &'a self,
        script: &'static Script,
        started: Instant,
        within: Duration,
        words: &'a mut (dyn FnMut() -> Vec<Bytes> + Send),
        refusal: Option<Error>,
    ) -> BoxFuture<'a, Result<Value, Fault>> {
        Box::pin(async move {
            let mut send = |command, script| {
                let words = led_by(script, words()).into_iter().map(Value::Bytes).collect();
                connection::send(&self.client, command, words, within.saturating_sub(started.elapsed()))
            };
            let mut answer = if let Some(error) = refusal {
                Err(error)
            } else {
                self.back(within).await?;
                send("EVALSHA", script.sha.clone()).await
            };
            if answer.as_ref().is_err_and(fault::is_noscript) {
                tracing::debug!(server = self.address(), script = script.name, "sent with its text");
                answer = send("EVAL", script.text.as_str().into()).await;
            }
            answer
                .inspect(|_| self.answered(script, started))
                .map_err(|error| self.failed(script, &error, started))
        })
    }

    #[inline]
    fn answered(&self, script: &Script, started: Instant) {
        report(script, started, true);
        self.silence.end();
    }

    /// What the error of a call means for the connection, and for its caller.
    #[cold]
    fn failed(&self, script: &Script, error: &Error, started: Instant) -> Fault {
        report(script, started, false);
        if *error.kind() != ErrorKind::Timeout {
            self.silence.end();
        } else if self.silence.note(started, Instant::now(), self.tuning.command_timeout) {
            self.stuck.notify_one();
        }
        let fault = fault::fault(error, &self.prefix);
        self.heed(&fault);
        if self.closed.is_cancelled() { Fault { why: Why::Closed, ..fault } } else { fault }
    }

    /// A primary that was demoted keeps its connections, and refuses for ever.
    pub(super) fn heed(&self, fault: &Fault) {
        if fault.is_demotion() {
            self.stuck.notify_one();
        }
    }
}

#[inline]
fn report(script: &Script, started: Instant, ok: bool) {
    metrics::script_call(script.name, ok);
    tracing::trace!(script = script.name, took = ?started.elapsed(), ok, "script");
}

/// A script's digest or text, and its words behind it.
fn led_by(script: Bytes, mut words: Vec<Bytes>) -> Vec<Bytes> {
    words.insert(0, script);
    words
}

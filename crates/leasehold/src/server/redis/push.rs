//! The push connection: one subscription, kept standing by one task, which is also the only one that
//! subscribes. fred's own keeper of subscriptions is not used: it shifts replies.

use std::future::{Future, pending};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use fred::clients::Client;
use fred::types::{Message, Value};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use super::Shared;
use super::connection::{self, DRAIN};
use super::subscription::{Live, Shut, confirm, open};
use super::{message, tracking};
use crate::lease::Process;
use crate::metrics;
use crate::server::{Fault, Push, Pushes, Why};

/// Why a connection ends that nobody needs.
const IDLE: &str = "nobody waits";

/// What the push task is asked for. Each holds one wish at most: many calls make one repair.
#[derive(Default)]
pub(super) struct Signals {
    /// When somebody last waited, or was about to; or until when a renewed hold needs it.
    needed: Mutex<Option<Instant>>,
    /// It was needed since the task last looked, and that counts as now: an acquisition reads no clock for it. The price is
    /// one more probe before an idle connection is closed, or one more try where it is refused.
    used: AtomicBool,
    /// Somebody wants to listen.
    pub(super) want: Notify,
    /// The server sees no subscriber of ours: build anew, beside the command connection of today.
    pub(super) repair: Notify,
    /// The command connection is new: confirm, then tell that messages may be lost.
    pub(super) recheck: Notify,
}

impl Signals {
    #[inline]
    pub(super) fn need(&self) {
        self.used.store(true, Ordering::Release);
    }

    pub(super) fn need_for(&self, span: Duration) {
        let mut needed = self.needed.lock().unwrap_or_else(PoisonError::into_inner);
        *needed = (*needed).max(Some(Instant::now() + span));
    }

    fn idle_for(&self) -> Duration {
        if self.used.swap(false, Ordering::AcqRel) {
            self.need_for(Duration::ZERO);
        }
        let needed = *self.needed.lock().unwrap_or_else(PoisonError::into_inner);
        needed.map_or(Duration::MAX, |at| at.elapsed())
    }
}

#[derive(Debug, Clone)]
pub(super) enum Standing {
    Down,
    Up,
    /// The last attempt failed; each attempt is a change that listeners see.
    Failed(Fault),
    /// The server lets this client subscribe to nothing, or it was told not to: whoever waits looks by itself.
    Refused,
}

/// Waits until the channel stands, or an attempt to open it has failed. Callers share the attempt.
pub(super) async fn listen(shared: &Shared, within: Duration) -> Result<(), Fault> {
    shared.signals.need();
    let mut standing = shared.standing.clone();
    if matches!(*standing.borrow_and_update(), Standing::Up | Standing::Refused) {
        return Ok(());
    }
    shared.signals.want.notify_one();
    let outcome = timeout(within, async {
        loop {
            if standing.changed().await.is_err() {
                return Err(Fault::closed());
            }
            match &*standing.borrow_and_update() {
                Standing::Up | Standing::Refused => return Ok(()),
                Standing::Failed(fault) => return Err(fault.clone()),
                Standing::Down => {}
            }
        }
    });
    outcome
        .await
        .unwrap_or_else(|_| Err(Fault::new(Why::TimedOut, "the push channel is not open yet", false)))
}

/// The push task: spawned by `connect`, ends when the server value is closed or dropped, and with it
/// the connection. Does nothing until somebody listens.
pub(super) struct Keeper {
    pub(super) shared: Arc<Shared>,
    pub(super) standing: watch::Sender<Standing>,
    pub(super) pushes: Pushes,
}

impl Keeper {
    pub(super) async fn run(self) {
        tokio::select! {
            () = self.shared.closed.cancelled() => {}
            () = self.keep() => {}
        }
    }

    async fn keep(&self) {
        if !self.shared.tuning.push {
            loop {
                self.shared.signals.recheck.notified().await;
                self.pushes.tell(Push::Missed);
            }
        }
        let mut live = self.first().await;
        loop {
            if matches!(self.standing.send_replace(Standing::Up), Standing::Refused) {
                tracing::info!(
                    server = self.shared.address(),
                    "the server lets this client subscribe by now"
                );
                // Whoever waits tells the server with its next look.
                self.pushes.tell(Push::Missed);
            }
            let why = self.attend(&mut live).await;
            self.standing.send_replace(Standing::Down);
            self.shared.ear.set(None);
            if why == IDLE {
                tracing::debug!(
                    server = self.shared.address(),
                    "nobody waits: the push connection is closed"
                );
                live.connection.close(DRAIN).await;
                live = self.first().await;
            } else {
                tracing::debug!(server = self.shared.address(), why, "the push connection is built anew");
                // The old one first: the server must not count it while the new one is on its way.
                drop(live);
                live = self.again().await;
                metrics::reconnected("pushes");
                // What was asked for meanwhile has just been done.
                tokio::select! {
                    biased;
                    () = self.shared.signals.repair.notified() => {}
                    () = std::future::ready(()) => {}
                }
            }
            // A client that was stopped for long has waiters, and has not been heard of for as long.
            self.pushes.tell(Push::Missed);
        }
    }

    /// The first connection: tried once for each wish, since whoever listens is told why it failed. Where it is
    /// refused nobody wishes for it any more, and it is tried now and then.
    async fn first(&self) -> Live {
        let (signals, tuning) = (&self.shared.signals, &self.shared.tuning);
        loop {
            tokio::select! {
                () = signals.want.notified() => {}
                () = signals.repair.notified() => {}
                () = signals.recheck.notified() => {
                    self.pushes.tell(Push::Missed);
                    continue;
                }
                () = sleep(tuning.ask_again), if self.shared.polls() => {
                    if signals.idle_for() > tuning.idle {
                        continue;
                    }
                }
            }
            match open(&self.shared).await {
                Ok(live) => return live,
                Err(shut) => self.failed(shut),
            }
        }
    }

    /// Every later one: somebody waits for pushes, so it is tried until it stands.
    async fn again(&self) -> Live {
        let tuning = &self.shared.tuning;
        let mut delay = tuning.retry_delay;
        loop {
            // Before the first attempt too: whoever asks for a repair at once again gets no storm.
            sleep(delay).await;
            delay = (delay * 2).min(tuning.retry_cap);
            match open(&self.shared).await {
                Ok(live) => return live,
                Err(shut) => self.failed(shut),
            }
            if self.shared.polls() {
                return self.first().await;
            }
        }
    }

    fn failed(&self, shut: Shut) {
        let (server, polls) = (self.shared.address(), self.shared.polls());
        match shut {
            Shut::Refused(fault) if !polls => {
                tracing::warn!(server, %fault, "no pub/sub for this client: it looks at waited locks at intervals");
                self.standing.send_replace(Standing::Refused);
                // Whoever waits already sleeps for longer than that.
                self.pushes.tell(Push::Missed);
            }
            Shut::Failed(fault) if !polls => {
                tracing::debug!(server, %fault, "no push connection");
                self.standing.send_replace(Standing::Failed(fault));
            }
            Shut::Refused(fault) | Shut::Failed(fault) => {
                tracing::debug!(server, %fault, "still no pub/sub for this client");
            }
        }
    }

    /// Hands on what arrives, until the connection has to be built anew; says why.
    async fn attend(&self, live: &mut Live) -> &'static str {
        let shared = &*self.shared;
        let every = shared.tuning.probe_every;
        let mut probe = interval_at(Instant::now() + every, every);
        probe.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // A probe beside the dispatch, not in it: a slow answer must not hold up grants.
        let mut probing: Option<Probe> = None;
        loop {
            tokio::select! {
                message = live.messages.recv() => match message {
                    Ok(message) => {
                        self.dispatch(&message, live.process);
                        continue;
                    }
                    Err(RecvError::Lagged(lost)) => {
                        tracing::debug!(server = shared.address(), lost, "pushes overran their buffer");
                        self.pushes.tell(Push::Missed);
                        continue;
                    }
                    Err(RecvError::Closed) => return "its stream ended",
                },
                changed = live.changes.recv() => {
                    self.pushes.tell(match changed {
                        Ok(changed) => tracking::changed(changed),
                        Err(RecvError::Lagged(_)) => Push::Changed(Vec::new()),
                        Err(RecvError::Closed) => return "its changes ended",
                    });
                    continue;
                }
                _ = &mut live.connection.task => return "it ended",
                () = shared.signals.repair.notified() => return "the server sees no subscriber",
                () = shared.signals.recheck.notified() => {}
                _ = probe.tick(), if probing.is_none() => {
                    if self.rest() {
                        return IDLE;
                    }
                    probing = Some(ping(&live.connection.client, shared.tuning.command_timeout));
                    continue;
                }
                answered = answer(&mut probing) => {
                    probing = None;
                    if answered {
                        continue;
                    }
                    return "it is silent";
                }
            }
            if confirm(shared, &live.connection.client).await.is_err() {
                return "it was not confirmed";
            }
            self.standing.send_replace(Standing::Up);
            self.pushes.tell(Push::Missed);
        }
    }

    /// Ends the listening if nobody has waited for long. Whoever is about to wait notes that first and
    /// looks at the standing then, so it either finds the channel shut, or keeps it open.
    fn rest(&self) -> bool {
        self.standing.send_if_modified(|standing| {
            let idle = self.shared.signals.idle_for() >= self.shared.tuning.idle;
            if idle {
                *standing = Standing::Down;
            }
            idle
        })
    }

    fn dispatch(&self, message: &Message, from: Option<Process>) {
        let shared = &*self.shared;
        let text = match &message.value {
            Value::String(text) => Some(&**text),
            Value::Bytes(bytes) => std::str::from_utf8(bytes).ok(),
            _ => None,
        };
        if let Some(push) = text.and_then(|text| message::push(text, shared.sender.client, from)) {
            tracing::trace!(?push, "push");
            self.pushes.tell(push);
        } else {
            // Whoever may publish to the channel can say anything.
            tracing::debug!(server = shared.address(), "a push that is not understood is dropped");
        }
    }
}

type Probe = Pin<Box<dyn Future<Output = bool> + Send>>;

fn ping(client: &Client, within: Duration) -> Probe {
    let client = client.clone();
    Box::pin(async move { connection::send(&client, "PING", Vec::new(), within).await.is_ok() })
}

async fn answer(probing: &mut Option<Probe>) -> bool {
    match probing {
        Some(probe) => probe.await,
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watched_hold_needs_the_connection_for_all_of_its_lease() {
        let signals = Signals::default();
        signals.need_for(Duration::from_secs(600));
        signals.need();
        // It gets its time by this look.
        signals.idle_for();
        std::thread::sleep(Duration::from_millis(1));
        assert_eq!(signals.idle_for(), Duration::ZERO);
    }
}

//! The push connection: one subscription, kept standing by one task, which is also the only one that
//! subscribes. fred's own keeper of subscriptions is not used: it shifts replies.

use std::future::{Future, pending};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use fred::clients::Client;
use fred::types::{Message, Value};
use futures_util::FutureExt as _;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use super::state::Shared;
use super::tracking;
use crate::backend::api::{BackendError, Push, PushHandler};
use crate::backend::redis::codec::message;
use crate::backend::redis::conn::connection::{self, DRAIN};
use crate::backend::redis::conn::links::Link;
use crate::backend::redis::node::subscription::{Live, Shut, confirm, open};
use crate::base::metrics;
use crate::lease::RunId;

/// Why a connection ends that nobody needs.
const IDLE: &str = "nobody waits";

/// The longest time that a waiter waits for the push connection to open before it starts to poll.
const OPEN_GRACE: Duration = Duration::from_millis(250);

/// Round trips that opening the push connection takes.
const OPEN_ROUND_TRIPS: u32 = 6;

/// What the push task is asked for. Each holds one wish at most: many calls make one repair.
#[derive(Default)]
pub(crate) struct Signals {
    /// When somebody last waited, or was about to; or until when a renewed hold needs it.
    needed: Mutex<Option<Instant>>,
    /// It was needed since the task last looked, and that counts as now: an acquisition reads no clock for it. The price is
    /// one more probe before an idle connection is closed, or one more try where it is refused.
    used: AtomicBool,
    /// A waiter has requested the subscription at least once.
    pub(crate) subscribed: AtomicBool,
    /// Somebody wants to listen.
    pub(crate) want: Notify,
    /// The server sees no subscriber of ours: build anew, beside the command connection of today.
    pub(crate) repair: Notify,
    /// The command connection is new: confirm, then tell that messages may be lost.
    pub(crate) recheck: Notify,
}

impl Signals {
    #[inline]
    pub(crate) fn need(&self) {
        self.used.store(true, Ordering::Release);
    }

    pub(crate) fn need_for(&self, span: Duration) {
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

/// The state of the push connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// It is closed, or an attempt to open it has just begun.
    Down,
    /// An attempt to open it is taking long. Waiters poll meanwhile.
    Opening,
    Up,
    /// It could not be opened. Waiters poll, and attempts continue with backoff.
    Unavailable,
    /// The server does not let this client subscribe, or push is disabled. Waiters poll.
    Refused,
}

impl Standing {
    pub(crate) fn polls(self) -> bool {
        matches!(self, Self::Opening | Self::Unavailable | Self::Refused)
    }
}

/// Requests the push connection and waits until its state satisfies `ready`. Concurrent callers share one attempt.
pub(crate) async fn listen(shared: &Shared, ready: impl Fn(&Standing) -> bool) -> Result<(), BackendError> {
    shared.signals.need();
    let mut standing = shared.standing.clone();
    let requested = |standing: &Standing| {
        if *standing == Standing::Down {
            shared.signals.want.notify_one();
        }
        ready(standing)
    };
    let is_ready = standing.wait_for(requested).await.is_ok();
    if is_ready && !shared.closed.is_cancelled() { Ok(()) } else { Err(BackendError::closed()) }
}

/// The push task: spawned by `connect`, ends when the server value is closed or dropped, and with it
/// the connection. Does nothing until somebody listens.
pub(crate) struct Keeper {
    pub(crate) shared: Arc<Shared>,
    pub(crate) standing: watch::Sender<Standing>,
    pub(crate) pushes: PushHandler,
}

impl Keeper {
    pub(crate) async fn run(self) {
        tokio::select! {
            () = self.shared.closed.cancelled() => {}
            () = self.keep() => {}
        }
    }

    async fn keep(&self) {
        if !self.shared.tuning.push {
            return self.forwarding_rechecks(pending()).await;
        }
        let server = self.shared.address();
        let mut live = self.open_on_demand().await;
        let mut reopened = false;
        loop {
            let before = self.standing.send_replace(Standing::Up);
            if before == Standing::Refused {
                tracing::info!(server, "the server lets this client subscribe by now");
            }
            // Waiters may have missed a message, or are still registered on the server as polling.
            if std::mem::replace(&mut reopened, true) || before.polls() {
                self.pushes.tell(Push::Missed);
            }
            let why = self.attend(&mut live).await;
            self.standing.send_replace(Standing::Down);
            self.shared.ear.set(None);
            if why == IDLE {
                tracing::debug!(server, "no waiters; closing the push connection");
                live.connection.close(DRAIN).await;
                live = self.open_on_demand().await;
            } else {
                tracing::debug!(server, why, "reopening the push connection");
                // Close the old one first, or the server would still count it as a subscriber.
                drop(live);
                // Also before the first attempt, so that repeated repairs cause no stream of connections.
                sleep(self.shared.retry_delay(0)).await;
                live = match self.open_while_needed().await {
                    Some(live) => live,
                    None => self.open_on_demand().await,
                };
                metrics::reconnected("pushes");
            }
        }
    }

    /// Waits until the connection is requested, and opens it.
    async fn open_on_demand(&self) -> Live {
        let signals = &self.shared.signals;
        loop {
            self.forwarding_rechecks(async {
                tokio::select! {
                    () = signals.want.notified() => {}
                    () = signals.repair.notified() => {}
                }
            })
            .await;
            if let Some(live) = self.open_while_needed().await {
                return live;
            }
        }
    }

    /// Tries to open the connection until it succeeds or nothing needs it any more.
    async fn open_while_needed(&self) -> Option<Live> {
        let Shared { signals, tuning, .. } = &*self.shared;
        let mut failures = 0;
        loop {
            let pause = match self.attempt().await {
                Ok(live) => {
                    // This attempt has served every request made so far.
                    let _ =
                        (signals.want.notified().now_or_never(), signals.repair.notified().now_or_never());
                    return Some(live);
                }
                Err(shut) => self.failed(shut, failures),
            };
            failures += 1;
            self.forwarding_rechecks(sleep(pause)).await;
            while self.standing() == Standing::Refused && signals.idle_for() >= tuning.idle {
                self.forwarding_rechecks(sleep(tuning.ask_again)).await;
            }
            if self.standing() != Standing::Refused && self.rest() {
                return None;
            }
        }
    }

    /// Makes one attempt, and lets waiters poll if it takes long.
    async fn attempt(&self) -> Result<Live, Shut> {
        let mut attempt = std::pin::pin!(open(&self.shared));
        if self.standing() == Standing::Down {
            if self.shared.links.round_trip() * OPEN_ROUND_TRIPS < OPEN_GRACE
                && let Ok(outcome) = timeout(OPEN_GRACE, &mut attempt).await
            {
                return outcome;
            }
            self.start_polling(Standing::Opening);
        }
        attempt.await
    }

    /// Records a failed attempt, and returns the pause before the next one.
    fn failed(&self, shut: Shut, earlier_failures: u32) -> Duration {
        let server = self.shared.address();
        match shut {
            Shut::Refused(fault) | Shut::Failed(fault) if self.standing() == Standing::Refused => {
                tracing::debug!(server, %fault, "still no pub/sub for this client");
            }
            Shut::Refused(fault) => {
                tracing::warn!(server, %fault, "no pub/sub for this client: it looks at waited locks at intervals");
                self.start_polling(Standing::Refused);
            }
            Shut::Failed(fault) => {
                if earlier_failures == 0 && self.shared.links.pick(Link::Background).is_some() {
                    tracing::warn!(server, %fault, "cannot open the push connection; waiters poll until it opens");
                } else {
                    tracing::debug!(server, %fault, "cannot open the push connection");
                }
                self.start_polling(Standing::Unavailable);
                return self.shared.retry_delay(earlier_failures + 1);
            }
        }
        self.shared.tuning.ask_again
    }

    fn standing(&self) -> Standing {
        *self.standing.borrow()
    }

    fn start_polling(&self, standing: Standing) {
        if !self.standing.send_replace(standing).polls() {
            // Existing waiters expect a message, and would sleep through their grant.
            self.pushes.tell(Push::Missed);
        }
    }

    /// Runs `work` while there is no push connection, and reports reconnects of a command connection meanwhile.
    async fn forwarding_rechecks(&self, work: impl Future<Output = ()>) {
        let mut work = std::pin::pin!(work);
        loop {
            tokio::select! {
                () = &mut work => return,
                () = self.shared.signals.recheck.notified() => self.pushes.tell(Push::Missed),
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
                    probing = Some(ping(&live.connection.client, shared.command_timeout()));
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

    fn dispatch(&self, message: &Message, from: Option<RunId>) {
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

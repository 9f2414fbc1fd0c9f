//! Follows the primary that a group of Sentinels reports.
//!
//! Each Sentinel is watched on its own, so one that is down delays nothing. [`view`] decides between their reports.

pub(super) mod status;
mod view;

use std::convert::Infallible;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{join, join_all};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use self::status::Status;
use self::view::{Report, Verdict, View};
use super::map::{Map, Routes};
use crate::backend::api::{BackendError, BackendErrorKind, Locks, Push, Result};
use crate::backend::redis::codec::ErrorDecoder;
use crate::backend::redis::codec::acl::{self, SENTINEL_RULE};
use crate::backend::redis::codec::cluster::{array, field};
use crate::backend::redis::conn::connection::to_bytes;
use crate::backend::redis::conn::{Address, Client, Connection};
use crate::base::{Backoff, Moment, Rng};

/// The time between questions while nothing fails.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// The time between questions to a Sentinel that does not name the current primary.
const UNSETTLED_INTERVAL: Duration = Duration::from_secs(1);

/// The time between questions while the primary is failing, in case the Sentinel's events cannot be received.
const FAILING_INTERVAL: Duration = Duration::from_millis(250);

/// The shortest time between questions to one Sentinel, and between attempts to connect to it.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// How long a report is ignored without a warning. After every failover, Sentinels disagree for up to two seconds.
const WARN_AFTER: Duration = Duration::from_secs(3);

/// The Sentinel that leads a failover announces the promotion first. Its own `+switch-master` comes a second after
/// those of the others. `+monitor` follows a change by hand.
const EVENTS: [&str; 3] = ["+promoted-slave", "+switch-master", "+monitor"];

/// The latest result of each Sentinel, which is `None` until it has one.
pub(super) type Reports = watch::Sender<Vec<Option<Result<()>>>>;

struct Group<'a> {
    routes: &'a Routes,
    reports: &'a Reports,
    view: Mutex<View>,
    /// The latest result of every Sentinel is an error.
    is_blind: AtomicBool,
    /// Makes every Sentinel be asked again.
    ask_again: watch::Sender<()>,
    rng: Rng,
}

/// One Sentinel, and what its task remembers across connections.
struct Watcher<'a> {
    index: usize,
    address: &'a Address,
    /// The connections that have failed since the last reply.
    failures: u32,
    /// The report that is not being followed, and when to warn about it.
    ignored: Option<(Report, Moment)>,
}

pub(super) async fn maintain(routes: &Routes, reports: &Reports) {
    let rng = routes.connector.rng.fork();
    let seeds = &routes.endpoint.route.seeds;
    let view = Mutex::new(View::new(seeds.len()));
    let group =
        Group { routes, reports, view, is_blind: false.into(), ask_again: watch::Sender::new(()), rng };
    let watchers = seeds.iter().enumerate().map(|(index, address)| Watcher {
        index,
        address,
        failures: 0,
        ignored: None,
    });
    let on_trouble = async {
        loop {
            routes.connector.trouble.notified().await;
            group.ask_again.send_replace(());
        }
    };
    join(join_all(watchers.map(|watcher| group.watch(watcher))), on_trouble).await;
}

impl Group<'_> {
    async fn watch(&self, mut sentinel: Watcher<'_>) {
        loop {
            let Err(error) = self.connect_and_ask(&mut sentinel).await;
            self.note_error(&sentinel, error);
            self.back_off(self.routes.connector.config.backoff, &mut sentinel.failures).await;
        }
    }

    /// Waits before the next attempt to connect.
    async fn back_off(&self, backoff: Backoff, failures: &mut u32) {
        let delay = MIN_INTERVAL + backoff.connect_delay(*failures, &self.rng);
        *failures = failures.saturating_add(1);
        sleep(delay).await;
    }

    async fn open(&self, sentinel: &Address) -> Result<(Connection, ErrorDecoder)> {
        self.routes.connector.open_discovery(&self.routes.endpoint.sentinel_at(sentinel)).await
    }

    /// The connection for events is opened second, so a Sentinel that is down gets one attempt at a time.
    async fn connect_and_ask(&self, sentinel: &mut Watcher<'_>) -> Result<Infallible> {
        let address = sentinel.address;
        let event = Notify::new();
        let (mut connection, errors) = self.open(address).await?;
        tokio::select! {
            biased;
            failed = self.ask_repeatedly(sentinel, &connection.client, &errors, &event) => failed,
            _ = &mut connection.task => Err(errors.disconnected()),
            never = self.listen(address, &event) => Ok(never),
        }
    }

    /// Notifies `event` when the Sentinel announces a change, or may have done so. Reconnects as needed.
    async fn listen(&self, sentinel: &Address, event: &Notify) -> Infallible {
        let config = &self.routes.connector.config;
        let limit = config.connect_timeout;
        let backoff = Backoff { cap: IDLE_INTERVAL * 2, ..config.backoff };
        let mut failures = 0;
        let mut has_warned = false;
        loop {
            if let Ok((mut connection, errors)) = self.open(sentinel).await {
                let client = &connection.client;
                let mut messages = connection.client.messages();
                let mut pings = pin!(async {
                    let ping = async || client.send("PING", Vec::new(), Some(limit)).await;
                    let _ = timeout(limit, client.subscribe(EVENTS.map(String::from).into())).await;
                    // A refused subscription arrives as the reply to the first ping.
                    if let Err(error) = ping().await {
                        let error = explain(sentinel, errors.command(&error));
                        if error.is_temporary() || std::mem::replace(&mut has_warned, true) {
                            debug!(%sentinel, %error, "cannot subscribe to the Sentinel's events");
                        } else {
                            warn!(%sentinel, %error, "cannot subscribe to the Sentinel's events; the client polls it instead, and may follow a failover seconds later");
                        }
                        return;
                    }
                    has_warned = false;
                    event.notify_one();
                    sleep(IDLE_INTERVAL).await;
                    while ping().await.is_ok() {
                        failures = 0;
                        sleep(IDLE_INTERVAL).await;
                    }
                });
                loop {
                    tokio::select! {
                        biased;
                        _ = messages.recv() => event.notify_one(),
                        () = &mut pings => break,
                        _ = &mut connection.task => break,
                    }
                }
            }
            self.back_off(backoff, &mut failures).await;
        }
    }

    async fn ask_repeatedly(
        &self,
        sentinel: &mut Watcher<'_>,
        client: &Client,
        errors: &ErrorDecoder,
        event: &Notify,
    ) -> Result<Infallible> {
        let mut ask_again = self.ask_again.subscribe();
        loop {
            let interval = match self.ask(sentinel.address, client, errors).await {
                Ok((report, status)) => {
                    self.routes.sentinels.update(|all| all.note_reply(sentinel.index, status));
                    let interval = self.consider(sentinel, report).await;
                    self.report(sentinel.index, Ok(()));
                    interval
                }
                // The name is unknown between `SENTINEL REMOVE` and `SENTINEL MONITOR`.
                Err(error) if error.kind == BackendErrorKind::Unsupported => {
                    self.note_error(sentinel, error);
                    UNSETTLED_INTERVAL
                }
                Err(error) => return Err(error),
            };
            sentinel.failures = 0;
            sleep(MIN_INTERVAL).await;
            let is_failing = self.routes.map.borrow().primaries().iter().any(|shard| shard.is_failing());
            tokio::select! {
                biased;
                () = event.notified() => {}
                _ = ask_again.changed() => {}
                () = sleep(if is_failing { FAILING_INTERVAL } else { interval }) => {}
            }
        }
    }

    async fn ask(
        &self,
        sentinel: &Address,
        client: &Client,
        errors: &ErrorDecoder,
    ) -> Result<(Report, Status)> {
        let service = self.routes.endpoint.route.service.as_deref().unwrap_or_default();
        let limit = self.routes.connector.config.connect_timeout;
        let unknown_name = || {
            let message =
                format!("the Sentinel {sentinel} monitors no primary named {service:?}; correct the name");
            BackendError::not_applied(BackendErrorKind::Unsupported, message)
        };
        let ask = async |question| match client
            .send("SENTINEL", to_bytes(&[question, service]), Some(limit))
            .await
        {
            Ok(reply) if reply.is_null() => Err(unknown_name()),
            Err(error) if error.details().contains("No such master") => Err(unknown_name()),
            Err(error) if error.details().contains("unknown command") => {
                let message =
                    format!("{sentinel} is not a Sentinel; use a Sentinel's port, or redis:// for a server");
                Err(BackendError::not_applied(BackendErrorKind::Unsupported, message))
            }
            reply => reply.map_err(|error| errors.command(&error)),
        };
        let asked_at = self.routes.connector.now();
        // The epoch is read first, so that the address is at least as new. During a failover, the leader's `MASTER`
        // reply has the new epoch with the old address.
        let state = ask("MASTER").await?;
        let number = |name| field(state.clone(), name)?.parse().ok();
        if let Some(millis) = number("down-after-milliseconds") {
            self.routes.detection.note_time(Duration::from_millis(millis));
        }
        let primary = array(ask("GET-MASTER-ADDR-BY-NAME").await?).and_then(|parts| {
            Some(Address::new(&parts.first()?.as_str()?, parts.get(1)?.as_str()?.parse().ok()?))
        });
        let report = number("config-epoch").zip(primary).map(|(epoch, primary)| Report { epoch, primary });
        let report = report.ok_or_else(|| BackendError::unexpected_reply("SENTINEL"))?;
        let status = Status::new(asked_at, &state, report.primary.clone());
        Ok((report, status))
    }

    /// Follows a report, or logs why not. Returns the time until the Sentinel is asked again.
    async fn consider(&self, sentinel: &mut Watcher<'_>, report: Report) -> Duration {
        let is_new = self.view.lock().record(sentinel.index, Some(&report));
        let verdict = self.view.lock().judge(sentinel.index, &report);
        if is_new && !matches!(verdict, Verdict::Current | Verdict::Follow) {
            // The verdict depends on the other reports, which can be seconds old.
            self.ask_again.send_replace(());
        }
        let current = self.routes.map.borrow().primaries().pop().map(|shard| shard.address.clone());
        let objection = match (verdict, &current) {
            (Verdict::Ignore(reason), _) => Some((reason, UNSETTLED_INTERVAL)),
            (Verdict::IfUnusable, Some(current)) if self.accepts_writes(current).await => Some((
                "its epoch is not higher, and the current primary still accepts writes",
                UNSETTLED_INTERVAL,
            )),
            (Verdict::IfNoWorse, Some(current))
                if !self.accepts_writes(&report.primary).await && self.accepts_writes(current).await =>
            {
                Some(("only the current primary accepts writes", IDLE_INTERVAL))
            }
            _ => None,
        };
        let Some((reason, interval)) = objection else {
            sentinel.ignored = None;
            let primary = self.routes.map.borrow().primaries().pop();
            // Other Sentinels may have replied while the servers were tested.
            let still_applies = primary.is_none_or(|primary| Some(&primary.address) == current.as_ref())
                && self.view.lock().judge(sentinel.index, &report) == verdict;
            if still_applies && verdict != Verdict::Current {
                self.follow(sentinel.address, &report);
            }
            return if still_applies { IDLE_INTERVAL } else { Duration::ZERO };
        };
        let now = self.routes.connector.now();
        sentinel.ignored.take_if(|(ignored, _)| *ignored != report);
        let (Report { epoch, primary }, warn_at) = sentinel.ignored.get_or_insert((report, now + WARN_AFTER));
        if now >= *warn_at {
            *warn_at = Moment::NEVER;
            let current = current.map(tracing::field::display);
            warn!(
                sentinel = %sentinel.address, reported = %primary, epoch = *epoch, current,
                "not following a Sentinel's report of another primary: {reason}"
            );
        }
        interval
    }

    /// Tests a server with a write that changes nothing. Unlike `ROLE`, this needs no further permission.
    async fn accepts_writes(&self, server: &Address) -> bool {
        let routes = self.routes;
        let connector = &self.routes.connector;
        let limit = connector.config.connect_timeout;
        let arguments = to_bytes(&[&format!("{}{}", connector.prefix, connector.client), ""]);
        let node = routes.shards.lock().get(server).and_then(|shard| shard.opened().cloned());
        let write = async {
            if let Some(node) = node.filter(|node| node.is_usable()) {
                return node.command("HDEL", arguments).await;
            }
            let (connection, errors) = connector.open_discovery(&routes.reach(server)?).await?;
            connection
                .client
                .send("HDEL", arguments, Some(limit))
                .await
                .map_err(|error| errors.command(&error))
        };
        matches!(timeout(limit, Box::pin(write)).await, Ok(Ok(_)))
    }

    fn follow(&self, sentinel: &Address, report: &Report) {
        let routes = self.routes;
        self.view.lock().follow(report);
        let old = routes.map.borrow().primaries().pop();
        let new = routes.shard(&report.primary);
        new.sentinel.get_or_init(|| sentinel.clone());
        routes.map.replace(Map::Single(new));
        if let Some(old) = old {
            info!(from = %old.address, to = %report.primary, epoch = report.epoch, "the Sentinels report a new primary");
            routes.retire(&old);
            self.ask_again.send_replace(());
        }
        routes.connector.pushes.notify(Push::Moved(Locks::new(|_| true)));
    }

    fn note_error(&self, sentinel: &Watcher<'_>, error: BackendError) {
        debug!(sentinel = %sentinel.address, %error, "cannot ask a Sentinel for the primary");
        self.view.lock().record(sentinel.index, None);
        self.routes.sentinels.update(|all| all.note_failure(sentinel.index));
        self.report(sentinel.index, Err(explain(sentinel.address, error)));
    }

    /// Records one Sentinel's result. If all have failed, that becomes the error of calls that have no primary.
    fn report(&self, index: usize, result: Result<()>) {
        self.reports.send_modify(|reports| reports[index] = Some(result));
        let errors: Option<Vec<_>> =
            self.reports.borrow().iter().map(|report| report.clone()?.err()).collect();
        // A refused login or a wrong name explains more than another Sentinel's outage.
        let error = errors.iter().flatten().min_by_key(|error| error.is_temporary());
        let was_blind = self.is_blind.swap(error.is_some(), Ordering::Relaxed);
        if let Some(error) = error {
            self.routes.note_failure(error);
            // Calls still work, so nothing else reveals this.
            if !was_blind && matches!(*self.routes.map.borrow(), Map::Single(_)) {
                warn!(%error, "no Sentinel reports a primary; until one does, the client cannot follow a failover");
            }
        }
    }
}

/// Points a login error to the Sentinels' own credentials.
fn explain(sentinel: &Address, error: BackendError) -> BackendError {
    if error.kind != BackendErrorKind::Denied {
        return error;
    }
    let cause = error.message.split("; ").next().unwrap_or_default();
    let cause = cause.replacen(&sentinel.to_string(), &format!("the Sentinel {sentinel}"), 1);
    let message = if cause.contains("NOPERM") {
        format!("{cause}; the user needs: {SENTINEL_RULE}{}", acl::role())
    } else {
        format!("{cause}; check `sentinelPassword` and `sentinelUsername`, and that user's permissions")
    };
    BackendError { message, ..error }
}

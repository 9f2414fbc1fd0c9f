//! A server that a test plays, one command after the other.

mod answers;
mod early;
mod invariants;
mod schedules;
mod seats;
mod subscribers;
mod table;
mod tries;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::task::JoinHandle;
use uuid::Uuid;

use super::{
    Driver, Record, Settings, Spec, TryOutcome, WaitOutcome, attempt, close, hand_off, reissue, release, wait,
};
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, Adopt, Backend, BackendError, BackendErrorKind, Call,
    Capabilities, Change, ChangeReply, Claim, Contention, Delivery, ExtendedOps, Found, Grant, Holder,
    LockSnapshot, Mode, Ownership, Push, PushHandler, RaiseToken, Release, ReleaseReply, Remaining, Renew,
    Reply, ServerTime, ShardStatus, SharedSnapshot, Subscribers, Target, Ticket, Timeout,
};
use crate::base::background::Background;
use crate::base::backoff::Backoff;
use crate::base::clock;
use crate::base::key::{Keys, Kind};
use crate::base::outcome::{LostReason, Outcome};
use crate::base::owner::OwnerId;
use crate::lease::RunId;
use crate::types::error::Error;

const LEASE: Duration = Duration::from_secs(30);
const SHORT: Duration = Duration::from_millis(300);

/// A command that was sent and is not answered.
#[derive(Debug)]
enum Sent {
    Acquire(OwnerId, Mode, oneshot::Sender<Result<Reply<AcquireReply>, BackendError>>),
    Claim(OwnerId, oneshot::Sender<Result<Reply<Ownership>, BackendError>>),
    Release(OwnerId, oneshot::Sender<Result<Reply<ReleaseReply>, BackendError>>),
    AcquireAll(oneshot::Sender<Result<Reply<AcquireAllReply>, BackendError>>),
    Change(oneshot::Sender<Result<Reply<ChangeReply>, BackendError>>),
    Adopt(oneshot::Sender<Result<Reply<Ownership>, BackendError>>),
    RaiseToken(OwnerId, oneshot::Sender<Result<Reply<Ownership>, BackendError>>),
    Listen(oneshot::Sender<Result<(), BackendError>>),
}

struct Fake {
    sent: mpsc::UnboundedSender<Sent>,
    /// So many of the next `take`s panic, or looks at whether it watches.
    bad: AtomicU32,
    /// So many of the next waits for a connection are in vain.
    away: AtomicU32,
    /// Scripts that renewed.
    renewals: AtomicU32,
    /// Passes that left a tombstone.
    tombstones: AtomicU32,
    polls: AtomicBool,
    subscribed: AtomicBool,
    /// How many it says it is.
    servers: AtomicUsize,
    /// Which process it says it is; 0: it does not.
    process: AtomicU64,
}

fn fault(why: BackendErrorKind) -> BackendError {
    BackendError { kind: why, text: "a fault of the test".to_owned(), may_have_run: true }
}

impl Fake {
    fn may_panic(&self) {
        let bad = self.bad.fetch_update(Ordering::AcqRel, Ordering::Acquire, |left| left.checked_sub(1));
        assert!(bad.is_err(), "a bad call");
    }

    fn ask<'a, T: Send + 'static>(
        &'a self,
        within: Duration,
        sent: impl FnOnce(oneshot::Sender<Result<T, BackendError>>) -> Sent + Send + 'a,
    ) -> Call<'a, T> {
        Box::pin(async move {
            let (answer, answered) = oneshot::channel();
            let _ = self.sent.send(sent(answer));
            match tokio::time::timeout(within, answered).await {
                Ok(Ok(answer)) => answer,
                Ok(Err(_)) => Err(fault(BackendErrorKind::Unavailable)),
                Err(_) => Err(fault(BackendErrorKind::TimedOut)),
            }
        })
    }
}

impl ExtendedOps for Fake {
    fn acquire_all<'a>(&'a self, _: AcquireAll<'a>, within: Duration) -> Call<'a, Reply<AcquireAllReply>> {
        self.ask(within, Sent::AcquireAll)
    }

    fn change<'a>(&'a self, _: Change<'a>, within: Duration) -> Call<'a, Reply<ChangeReply>> {
        self.ask(within, Sent::Change)
    }

    fn inspect_shared<'a>(&'a self, _: &'a Keys, _: Duration) -> Call<'a, SharedSnapshot> {
        Box::pin(std::future::ready(Err(fault(BackendErrorKind::Protocol))))
    }

    fn adopt<'a>(&'a self, _: Adopt<'a>, within: Duration) -> Call<'a, Reply<Ownership>> {
        self.ask(within, Sent::Adopt)
    }
}

impl Backend for Fake {
    fn acquire<'a>(&'a self, take: Acquire<'a>, within: Duration) -> Call<'a, Reply<AcquireReply>> {
        self.may_panic();
        let (owner, mode) = (take.owner, take.mode);
        self.ask(within, move |answer| Sent::Acquire(owner, mode, answer))
    }

    fn claim<'a>(&'a self, claim: Claim<'a>, limit: Timeout) -> Call<'a, Reply<Ownership>> {
        let owner = claim.owner;
        assert!(!claim.fixed, "all of these tests' holds are renewed");
        self.ask(limit.within + limit.grace, move |answer| Sent::Claim(owner, answer))
    }

    fn renew<'a>(&'a self, batch: &'a [Renew], _: Timeout) -> Call<'a, Vec<Result<Ownership, BackendError>>> {
        self.renewals.fetch_add(1, Ordering::AcqRel);
        let yes = |one: &Renew| Ok(Ownership::Yes { token: 7, remaining: one.lease });
        let has = |name| batch.iter().any(|one| one.keys.name() == name);
        let answer = if has("denied") {
            // As where a permission is taken away: the server looks at the keys, and runs nothing.
            Err(fault(BackendErrorKind::Denied))
        } else if has("cut") {
            Err(fault(BackendErrorKind::Unavailable))
        } else {
            Ok(batch.iter().map(yes).collect())
        };
        Box::pin(std::future::ready(answer))
    }

    fn release<'a>(&'a self, pass: Release<'a>, within: Duration) -> Call<'a, Reply<ReleaseReply>> {
        let Target::Own(owner) = pass.target else { panic!("never by force here") };
        self.tombstones.fetch_add(pass.tombstone.is_some().into(), Ordering::AcqRel);
        self.ask(within, move |answer| Sent::Release(owner, answer))
    }

    fn raise_token<'a>(&'a self, raise: RaiseToken<'a>, within: Duration) -> Call<'a, Reply<Ownership>> {
        let owner = raise.owner;
        self.ask(within, move |answer| Sent::RaiseToken(owner, answer))
    }

    fn inspect<'a>(&'a self, _: &'a Keys, _: Duration) -> Call<'a, LockSnapshot> {
        Box::pin(std::future::ready(Err(fault(BackendErrorKind::Protocol))))
    }

    fn ready<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
        self.away.fetch_update(Ordering::AcqRel, Ordering::Acquire, |left| left.checked_sub(1)).ok()?;
        Some(Box::pin(std::future::ready(Err(BackendError {
            may_have_run: false,
            ..fault(BackendErrorKind::Unavailable)
        }))))
    }

    fn subscribe<'a>(&'a self, _: &'a Keys, within: Duration) -> Option<Call<'a, ()>> {
        if self.subscribed.load(Ordering::Acquire) {
            return None;
        }
        Some(Box::pin(async move {
            self.ask(within, Sent::Listen).await?;
            self.subscribed.store(true, Ordering::Release);
            Ok(())
        }))
    }

    fn status(&self, _: &Keys) -> ShardStatus {
        ShardStatus {
            delivery: if self.polls.load(Ordering::Acquire) { Delivery::Polling } else { Delivery::Push },
            run_id: Some(self.process.load(Ordering::Acquire)).filter(|id| *id != 0).map(RunId),
            can_mix_hash_tags: true,
            ..ShardStatus::default()
        }
    }

    fn capabilities(&self) -> Capabilities {
        let several = self.servers.load(Ordering::Acquire) > 1;
        Capabilities { lost_holds_need_release: several, failed_attempts_end_owner: several }
    }

    fn extended(&self) -> Option<&dyn ExtendedOps> {
        (self.servers.load(Ordering::Acquire) == 1).then_some(self)
    }

    fn close(&self, _: Duration) -> futures_util::future::BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }

    fn address(&self) -> &'static str {
        "a test"
    }
}

/// The server's side of a client.
struct Play {
    driver: Arc<Driver>,
    fake: Arc<Fake>,
    sent: Mutex<mpsc::UnboundedReceiver<Sent>>,
    pushes: PushHandler,
}

impl Play {
    fn new(command_timeout: Duration) -> Self {
        let (sent, received) = mpsc::unbounded_channel();
        let pushes = PushHandler::default();
        let fake = Arc::new(Fake {
            sent,
            bad: AtomicU32::new(0),
            away: AtomicU32::new(0),
            renewals: AtomicU32::new(0),
            tombstones: AtomicU32::new(0),
            polls: AtomicBool::new(false),
            subscribed: AtomicBool::new(false),
            servers: AtomicUsize::new(1),
            process: AtomicU64::new(0),
        });
        let backoff = Backoff {
            first: Duration::from_millis(10),
            cap: Duration::from_millis(50),
            jitter: Duration::ZERO,
        };
        let settings = Settings { command_timeout, backoff, margin: Duration::from_millis(50) };
        let driver = Driver::start(
            fake.clone(),
            &pushes,
            Uuid::from_u128(9),
            settings,
            Background::on_current_runtime(),
        );
        Self { driver, fake, sent: Mutex::new(received), pushes }
    }

    /// The next command.
    async fn next(&self) -> Sent {
        let mut sent = self.sent.lock().await;
        let next = tokio::time::timeout(Duration::from_secs(5), sent.recv());
        next.await.expect("a command within 5 s").unwrap()
    }

    /// No command for a while.
    async fn silence(&self) {
        let mut sent = self.sent.lock().await;
        if let Ok(sent) = tokio::time::timeout(SHORT, sent.recv()).await {
            panic!("{sent:?}");
        }
    }

    fn waiter(&self, name: &str, lease: Duration) -> JoinHandle<Result<Arc<Record>, Error>> {
        let (driver, spec) = (self.driver.clone(), spec(name, lease));
        tokio::spawn(async move {
            match wait(&driver.context, &spec, None, None).await? {
                WaitOutcome::Held(record) => Ok(record),
                WaitOutcome::Busy(busy) => panic!("{busy}"),
            }
        })
    }

    /// A waiter whose first `take` was answered with this ticket; `open`: the push channel stands.
    async fn queued(
        &self,
        ticket: u64,
        remaining: Duration,
        open: bool,
    ) -> (OwnerId, JoinHandle<Result<Arc<Record>, Error>>) {
        let task = self.waiter("a", LEASE);
        if !open {
            self.no().await;
            let Sent::Listen(answer) = self.next().await else { panic!("no listen") };
            answer.send(Ok(())).unwrap();
        }
        let (owner, answer) = self.take().await;
        answer.send(Ok(in_line(ticket, remaining, Subscribers::Count(1)))).unwrap();
        (owner, task)
    }

    async fn take(&self) -> (OwnerId, oneshot::Sender<Result<Reply<AcquireReply>, BackendError>>) {
        match self.next().await {
            Sent::Acquire(owner, _, answer) => (owner, answer),
            other => panic!("{other:?}"),
        }
    }

    /// Answers a try: busy.
    async fn no(&self) {
        let Sent::Acquire(_, Mode::Try, answer) = self.next().await else { panic!("no try") };
        answer.send(Ok(reply(AcquireReply::Busy(seen(LEASE))))).unwrap();
    }

    async fn hold(&self, name: &str, lease: Duration) -> Arc<Record> {
        let (driver, spec) = (self.driver.clone(), spec(name, lease));
        let task = tokio::spawn(async move { attempt(&driver.context, &spec).await });
        let (_, answer) = self.take().await;
        let body = AcquireReply::Held { token: 7, remaining: lease, unclaimed: false };
        answer.send(Ok(reply(body))).unwrap();
        let Ok(TryOutcome::Held(record)) = task.await.unwrap() else { panic!("not held") };
        record
    }

    fn grant(&self, owner: OwnerId, token: u64, remaining: Duration) {
        let grant = Grant { lock: "a".to_owned(), kind: Kind::Lock, owner, token, remaining, stamp: None };
        self.pushes.tell(Push::Grants(vec![grant]));
    }
}

fn spec(name: &str, lease: Duration) -> Arc<Spec> {
    let keys = Keys::new("", name).unwrap();
    Arc::new(Spec::new(keys, lease, "t".to_owned()))
}

fn reply<T>(body: T) -> Reply<T> {
    Reply { at: ServerTime(1), grants: Vec::new(), more: false, body }
}

fn held() -> Reply<AcquireReply> {
    reply(AcquireReply::Held { token: 7, remaining: LEASE, unclaimed: false })
}

/// Somebody else has it.
fn seen(remaining: Duration) -> Contention {
    let owner = format!("{}:1", Uuid::from_u128(1));
    let holder =
        Holder::Ours { owner, token: 3, since: None, lease: None, who: "o".to_owned(), resting: false };
    Contention { remaining: Remaining::For(remaining), holder: Some(holder) }
}

fn in_line(ticket: u64, remaining: Duration, subscribers: Subscribers) -> Reply<AcquireReply> {
    let seen = seen(remaining);
    reply(AcquireReply::Queued { ticket: Ticket(ticket), place: 0, missing: false, subscribers, seen })
}

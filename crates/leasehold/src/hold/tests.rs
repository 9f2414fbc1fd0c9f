//! A server that a test plays, one command after the other.

mod answers;
mod early;
mod schedules;
mod seats;
mod seeded;
mod subscribers;
mod table;
mod tries;

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::task::JoinHandle;
use uuid::Uuid;

use super::{Core, Record, Settings, Spec, Tried, Waited, attempt, close, hand_off, reissue, release, wait};
use crate::background::Background;
use crate::backoff::Backoff;
use crate::clock;
use crate::error::Error;
use crate::key::{Keys, Kind};
use crate::lease::Process;
use crate::outcome::{LostReason, Outcome};
use crate::owner::OwnerId;
use crate::server::{
    Adopt, AllTaken, Call, Change, Changed, Claim, Contention, Fault, Found, Grant, Holder, Looked, Mine,
    Mode, Pass, Passed, Push, Pushes, Raise, Remaining, Renew, Reply, Server, ServerTime, Shares,
    Subscribers, Take, TakeAll, Taken, Target, Ticket, Timeout, Vote, Voted, Why,
};

const LEASE: Duration = Duration::from_secs(30);
const SHORT: Duration = Duration::from_millis(300);

/// A command that was sent and is not answered.
#[derive(Debug)]
enum Sent {
    Take(OwnerId, Mode, oneshot::Sender<Result<Reply<Taken>, Fault>>),
    Claim(OwnerId, oneshot::Sender<Result<Reply<Mine>, Fault>>),
    Pass(OwnerId, oneshot::Sender<Result<Reply<Passed>, Fault>>),
    TakeAll(oneshot::Sender<Result<Reply<AllTaken>, Fault>>),
    Change(oneshot::Sender<Result<Reply<Changed>, Fault>>),
    Adopt(oneshot::Sender<Result<Reply<Mine>, Fault>>),
    Raise(OwnerId, oneshot::Sender<Result<Reply<Mine>, Fault>>),
    Listen(oneshot::Sender<Result<(), Fault>>),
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
    /// How many it says it is.
    servers: AtomicUsize,
    /// Which process it says it is; 0: it does not.
    process: AtomicU64,
}

fn fault(why: Why) -> Fault {
    Fault { why, text: "a fault of the test".to_owned(), may_have_run: true }
}

impl Fake {
    fn may_panic(&self) {
        let bad = self.bad.fetch_update(Ordering::AcqRel, Ordering::Acquire, |left| left.checked_sub(1));
        assert!(bad.is_err(), "a bad call");
    }

    fn ask<'a, T: Send + 'static>(
        &'a self,
        within: Duration,
        sent: impl FnOnce(oneshot::Sender<Result<T, Fault>>) -> Sent + Send + 'a,
    ) -> Call<'a, T> {
        Box::pin(async move {
            let (answer, answered) = oneshot::channel();
            let _ = self.sent.send(sent(answer));
            match tokio::time::timeout(within, answered).await {
                Ok(Ok(answer)) => answer,
                Ok(Err(_)) => Err(fault(Why::Unavailable)),
                Err(_) => Err(fault(Why::TimedOut)),
            }
        })
    }
}

impl Server for Fake {
    fn take<'a>(&'a self, take: Take<'a>, within: Duration) -> Call<'a, Reply<Taken>> {
        self.may_panic();
        let (owner, mode) = (take.owner, take.mode);
        self.ask(within, move |answer| Sent::Take(owner, mode, answer))
    }

    fn vote<'a>(&'a self, _: &'a Vote, _: Duration) -> Call<'a, Reply<Voted>> {
        Box::pin(std::future::pending())
    }

    fn take_all<'a>(&'a self, _: TakeAll<'a>, within: Duration) -> Call<'a, Reply<AllTaken>> {
        self.ask(within, Sent::TakeAll)
    }

    fn change<'a>(&'a self, _: Change<'a>, within: Duration) -> Call<'a, Reply<Changed>> {
        self.ask(within, Sent::Change)
    }

    fn look_at_shares<'a>(&'a self, _: &'a Keys, _: Duration) -> Call<'a, Shares> {
        Box::pin(std::future::ready(Err(fault(Why::Protocol))))
    }

    fn claim<'a>(&'a self, claim: Claim<'a>, limit: Timeout) -> Call<'a, Reply<Mine>> {
        let owner = claim.owner;
        assert!(!claim.fixed, "all of these tests' holds are renewed");
        self.ask(limit.within + limit.grace, move |answer| Sent::Claim(owner, answer))
    }

    fn renew<'a>(&'a self, batch: &'a [Renew], _: Timeout) -> Call<'a, Vec<Result<Mine, Fault>>> {
        self.renewals.fetch_add(1, Ordering::AcqRel);
        let yes = |one: &Renew| Ok(Mine::Yes { token: 7, remaining: one.lease });
        let has = |name| batch.iter().any(|one| one.keys.name() == name);
        let answer = if has("denied") {
            // As where a permission is taken away: the server looks at the keys, and runs nothing.
            Err(fault(Why::Denied))
        } else if has("cut") {
            Err(fault(Why::Unavailable))
        } else {
            Ok(batch.iter().map(yes).collect())
        };
        Box::pin(std::future::ready(answer))
    }

    fn pass<'a>(&'a self, pass: Pass<'a>, within: Duration) -> Call<'a, Reply<Passed>> {
        let Target::Own(owner) = pass.target else { panic!("never by force here") };
        self.tombstones.fetch_add(pass.tombstone.is_some().into(), Ordering::AcqRel);
        self.ask(within, move |answer| Sent::Pass(owner, answer))
    }

    fn adopt<'a>(&'a self, _: Adopt<'a>, within: Duration) -> Call<'a, Reply<Mine>> {
        self.ask(within, Sent::Adopt)
    }

    fn raise<'a>(&'a self, raise: Raise<'a>, within: Duration) -> Call<'a, Reply<Mine>> {
        let owner = raise.owner;
        self.ask(within, move |answer| Sent::Raise(owner, answer))
    }

    fn look<'a>(&'a self, _: &'a Keys, _: Duration) -> Call<'a, Looked> {
        Box::pin(std::future::ready(Err(fault(Why::Protocol))))
    }

    fn listens(&self) -> bool {
        true
    }

    fn polls(&self) -> bool {
        self.polls.load(Ordering::Acquire)
    }

    fn watches(&self) -> bool {
        self.may_panic();
        false
    }

    fn listen(&self, within: Duration) -> Call<'_, ()> {
        self.ask(within, Sent::Listen)
    }

    fn back(&self, _: Duration) -> Option<Call<'_, ()>> {
        self.away.fetch_update(Ordering::AcqRel, Ordering::Acquire, |left| left.checked_sub(1)).ok()?;
        Some(Box::pin(std::future::ready(Err(Fault { may_have_run: false, ..fault(Why::Unavailable) }))))
    }

    fn repair(&self) {}

    fn close(&self, _: Duration) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(std::future::ready(()))
    }

    fn process(&self) -> Option<Process> {
        Some(self.process.load(Ordering::Acquire)).filter(|id| *id != 0).map(Process)
    }

    fn address(&self) -> &'static str {
        "a test"
    }

    fn servers(&self) -> usize {
        self.servers.load(Ordering::Acquire)
    }
}

/// The server's side of a client.
struct Play {
    core: Arc<Core>,
    fake: Arc<Fake>,
    sent: Mutex<mpsc::UnboundedReceiver<Sent>>,
    pushes: Pushes,
}

impl Play {
    fn new(command_timeout: Duration) -> Self {
        let (sent, received) = mpsc::unbounded_channel();
        let pushes = Pushes::default();
        let fake = Arc::new(Fake {
            sent,
            bad: AtomicU32::new(0),
            away: AtomicU32::new(0),
            renewals: AtomicU32::new(0),
            tombstones: AtomicU32::new(0),
            polls: AtomicBool::new(false),
            servers: AtomicUsize::new(1),
            process: AtomicU64::new(0),
        });
        let backoff = Backoff {
            first: Duration::from_millis(10),
            cap: Duration::from_millis(50),
            jitter: Duration::ZERO,
        };
        let settings = Settings { command_timeout, backoff, margin: Duration::from_millis(50) };
        let core = Core::start(
            fake.clone(),
            &pushes,
            Uuid::from_u128(9),
            settings,
            Background::on_current_runtime(),
        );
        Self { core, fake, sent: Mutex::new(received), pushes }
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
        let (core, spec) = (self.core.clone(), spec(name, lease));
        tokio::spawn(async move {
            match wait(&core.shared, &spec, None, None).await? {
                Waited::Held(record) => Ok(record),
                Waited::Busy(busy) => panic!("{busy}"),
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

    async fn take(&self) -> (OwnerId, oneshot::Sender<Result<Reply<Taken>, Fault>>) {
        match self.next().await {
            Sent::Take(owner, _, answer) => (owner, answer),
            other => panic!("{other:?}"),
        }
    }

    /// Answers a try: busy.
    async fn no(&self) {
        let Sent::Take(_, Mode::Try, answer) = self.next().await else { panic!("no try") };
        answer.send(Ok(reply(Taken::Busy(seen(LEASE))))).unwrap();
    }

    async fn hold(&self, name: &str, lease: Duration) -> Arc<Record> {
        let (core, spec) = (self.core.clone(), spec(name, lease));
        let task = tokio::spawn(async move { attempt(&core.shared, &spec).await });
        let (_, answer) = self.take().await;
        let body = Taken::Held { token: 7, remaining: lease, unclaimed: false };
        answer.send(Ok(reply(body))).unwrap();
        let Ok(Tried::Held(record)) = task.await.unwrap() else { panic!("not held") };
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

fn held() -> Reply<Taken> {
    reply(Taken::Held { token: 7, remaining: LEASE, unclaimed: false })
}

/// Somebody else has it.
fn seen(remaining: Duration) -> Contention {
    let owner = format!("{}:1", Uuid::from_u128(1));
    let holder =
        Holder::Ours { owner, token: 3, since: None, lease: None, who: "o".to_owned(), resting: false };
    Contention { remaining: Remaining::For(remaining), holder: Some(holder) }
}

fn in_line(ticket: u64, remaining: Duration, subscribers: Subscribers) -> Reply<Taken> {
    let seen = seen(remaining);
    reply(Taken::Queued { ticket: Ticket(ticket), place: 0, missing: false, subscribers, seen })
}

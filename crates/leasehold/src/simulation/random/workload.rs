//! Random calls of every primitive. Any call may be dropped, or left unpolled for a while, at any of its awaits.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::calls::Call;
use super::fenced::FencedWrites;
use super::plan::{Link, Plan, Severity};
use super::rush::Rush;
use super::slots::SlotLog;
use super::steps::{Ending, Origin, Steps, WorkStarts};
use super::stops::StopLog;
use super::work::{Caller, Primitive};
use crate::simulation::busy::BusyCheck;
use crate::simulation::history::{History, Operation, Share, tolerate};
use crate::simulation::ms;
use crate::simulation::world::{Process, World};
use crate::{AnyClient, CancellationToken, Client, ErrorKind, Guard, Held, Kind, Lock, Schedule, Slot};

/// The exclusive locks. In a cluster, the first two share a slot.
pub(super) const LOCKS: [&str; 3] = ["{a}1", "{a}2", "b"];

/// The locks under which slots run.
pub(super) const JOBS: [&str; 2] = ["once", "cron"];

/// The names that all workers share.
pub(super) const NAMES: [&str; 10] =
    [LOCKS[0], LOCKS[1], LOCKS[2], JOBS[0], JOBS[1], "rw", "permits", NUMBERS, "leader", "barrier"];

pub(super) const NUMBERS: &str = "numbers";

/// The election whose candidates run a loop.
const LOOP_LEADER: &str = "loop leader";

const PERMITS: u32 = 3;

/// What the workers of all processes share.
pub(super) struct Shared {
    pub(super) history: History,
    pub(super) stop: CancellationToken,
    pub(super) last_scheduled_run: Mutex<Duration>,
    pub(super) fenced: FencedWrites,
    world: World,
    plan: Plan,
    slots: SlotLog,
    stops: StopLog,
    barrier_arrivals: AtomicU64,
    barrier_passes: AtomicU64,
}

impl Shared {
    pub(super) fn new(world: &World, history: &History, plan: Plan) -> Self {
        Self {
            history: history.clone(),
            stop: CancellationToken::new(),
            last_scheduled_run: Mutex::default(),
            fenced: FencedWrites::new(world, plan),
            world: world.clone(),
            plan,
            slots: SlotLog::new(plan),
            stops: StopLog::new(plan),
            barrier_arrivals: AtomicU64::new(0),
            barrier_passes: AtomicU64::new(0),
        }
    }
}

pub(super) struct Worker {
    shared: Arc<Shared>,
    process: Process,
    link: Link,
    any: AnyClient,
    /// `None` for a quorum, which has only exclusive locks.
    client: Option<Client>,
    /// Notified when a worker of the process is about to start work.
    work_starts: Arc<WorkStarts>,
    /// Whether the current call has been left unpolled for a while.
    was_paused: Arc<AtomicBool>,
    rng: fastrand::Rng,
}

impl Worker {
    pub(super) fn new(
        shared: &Arc<Shared>,
        process: &Process,
        link: Link,
        any: &AnyClient,
        client: Option<&Client>,
        work_starts: &Arc<WorkStarts>,
    ) -> Self {
        let rng = shared.world.rng();
        Self {
            shared: shared.clone(),
            process: process.clone(),
            link,
            any: any.clone(),
            client: client.cloned(),
            work_starts: work_starts.clone(),
            was_paused: Arc::default(),
            rng,
        }
    }

    pub(super) async fn run(mut self) {
        let was_paused = self.was_paused.clone();
        while !self.shared.stop.is_cancelled() && !self.process.is_closing() {
            sleep(self.millis_up_to(800)).await;
            let polls = if self.rng.u8(..5) < 2 { self.rng.usize(1..12) } else { usize::MAX };
            let pause = self.rng.bool().then(|| self.millis_up_to(1_500));
            let mut call = Box::pin(self.call());
            let is_finished = poll_at_most(polls, call.as_mut()).await;
            // Without a pause, an unfinished call is dropped.
            if !is_finished && let Some(pause) = pause {
                sleep(pause).await;
                was_paused.store(true, Relaxed);
                call.await;
                was_paused.store(false, Relaxed);
            }
        }
    }

    /// Keeps a lock for long enough that its lease grows, or is capped by `max_hold`.
    pub(super) async fn run_long_holds(mut self) {
        let unlimited = self.any.lock("long").unwrap().max_wait(Duration::from_secs(5));
        let limited = unlimited.clone().max_hold(Duration::from_secs(40)).unwrap();
        while !self.shared.stop.is_cancelled() && !self.process.is_closing() {
            sleep(self.millis_up_to(800)).await;
            let lock = if self.rng.bool() { &limited } else { &unlimited };
            let mut operation = self.begin(lock.name(), Share::LOCK);
            let Some(guard) = tolerate(lock.acquire().await) else { continue };
            operation.acquired(&guard);
            operation.work_for(Duration::from_secs(10) + self.millis_up_to(20_000)).await;
            self.release(operation, guard).await;
        }
    }

    pub(super) async fn run_schedule(self) {
        let Some(client) = &self.client else { return };
        let slot = Slot::cron(Schedule::new("*/5 * * * * *", "UTC").unwrap()).attempts(2).unwrap();
        let scheduler = client.lock(JOBS[1]).unwrap().scheduler(slot).unwrap();
        let this = &self;
        let shared = &self.shared;
        let work = |held: Held, _| async move {
            shared.slots.note_attempt(&held);
            shared.slots.check_none_is_unfinished();
            *shared.last_scheduled_run.lock() = shared.world.now();
            let operation = this.begin_within_loop(&held);
            let steps = this.steps(Origin::Scheduler);
            let has_seen_closing = steps.run(&held, &operation).await == Ending::SawClosing;
            if has_seen_closing {
                shared.slots.note_hand_over(&held);
            }
            // A run that has seen the request is handed over whatever it returns.
            if shared.world.rng().u8(..4) == 0 {
                return Err("no mail");
            }
            Ok(())
        };
        let starts_late = self.process.is_closing();
        if let Err(error) = scheduler.until(shared.stop.clone()).run(work).await {
            assert!(error.kind() == ErrorKind::Closed && starts_late, "{error:?}");
        }
    }

    /// Leads for as long as the process lives. Its work ends at a request, if it checks for one.
    pub(super) async fn run_election(self) {
        let Some(client) = &self.client else { return };
        let election = client.election(LOOP_LEADER).unwrap();
        let this = &self;
        let work = |held: Held| async move {
            let operation = this.begin_within_loop(&held);
            let steps = this.steps(Origin::Leader);
            while steps.run(&held, &operation).await == Ending::Finished {
                operation.work_for(ms(1_500)).await;
                this.work_starts.notify(Origin::Leader);
            }
            Ok::<_, String>(())
        };
        // The loop returns when its work does, which can also be after a loss.
        while !self.process.is_closing()
            && let Some(result) =
                self.shared.stop.run_until_cancelled(Box::pin(election.run("new", work))).await
        {
            // A loop that has never reached the server reports its first error.
            tolerate(result);
            sleep(ms(100)).await;
        }
    }

    /// Records that the work of a loop starts. It relies on its hold until it ends, also while the client closes.
    fn begin_within_loop(&self, held: &Held) -> Operation {
        let mut operation = self.shared.history.begin_for_loop(&self.process, held);
        operation.begin_work();
        operation
    }

    /// Chooses the work of one call.
    fn steps(&self, origin: Origin) -> Steps {
        self.work_starts.notify(origin);
        Steps::new(&self.shared.world, &self.shared.history, &self.process, &self.any, origin)
    }

    /// Returns `None` if a call failed or found its primitive busy.
    async fn call(&mut self) -> Option<()> {
        match (Call::next(self.shared.plan.favourite, &mut self.rng), self.client.clone()) {
            (Call::Observe, _) => self.observe().await,
            (Call::ReadOrWrite, Some(client)) => self.read_or_write(&client).await,
            (Call::Permits, Some(client)) => self.take_permits(&client).await,
            (Call::MultiLock, Some(client)) => self.take_several(&client).await,
            (Call::Lead, Some(client)) => self.lead(&client).await,
            (Call::Slot, Some(client)) => self.run_slot(&client).await,
            (Call::Latch, Some(client)) => self.count_down(&client).await,
            (Call::Barrier, Some(client)) => self.meet(&client).await,
            (Call::HandOff, Some(client)) => self.hand_off(&client).await,
            (Call::Burst, _) => self.burst().await,
            (Call::Rush, _) => self.rush().await,
            (Call::Number, Some(client)) => self.take_number(&client).await,
            (Call::AskToStop, _) => self.ask_to_stop().await,
            (Call::BesideUnpolledFuture, Some(client)) => self.call_beside_unpolled_call(&client).await,
            (Call::Work, _) => self.run_work().await,
            _ => self.take_lock().await,
        }
    }

    fn millis_up_to(&mut self, limit: u64) -> Duration {
        Duration::from_millis(self.rng.u64(1..=limit))
    }

    /// Returns the time limit of a wait: none, a short one, or no wait at all.
    fn wait_limit(&mut self) -> Duration {
        let limited = self.millis_up_to(2_000);
        self.rng.choice([Duration::MAX, Duration::MAX, limited, Duration::ZERO]).unwrap()
    }

    fn any_lock(&mut self) -> Lock {
        self.any.lock(self.rng.choice(LOCKS).unwrap()).unwrap()
    }

    fn begin(&self, lock: &str, share: Share) -> Operation {
        self.shared.history.begin(&self.process, lock, share)
    }

    fn busy_check(&self, lock: &str, share: Share, limit: Duration) -> BusyCheck {
        self.shared.history.busy_check(&self.any, &[lock], share, limit)
    }

    /// Keeps a hold for a moment, or sometimes through several renewals.
    async fn work(&mut self, operation: &mut Operation, held: &Held) {
        operation.acquired(held);
        let longest = if self.rng.u8(..10) == 0 { 2_500 } else { 150 };
        let duration = self.millis_up_to(longest);
        let write = async {
            if let Some(client) = self.client.as_ref().filter(|_| LOCKS.contains(&held.lock())) {
                self.shared.fenced.claim_and_write(client, &self.process, &held.token()).await;
            }
        };
        tokio::join!(biased; operation.work_for(duration), write);
        self.shared.stops.check(held).await;
    }

    async fn release(&mut self, operation: Operation, guard: Guard) -> Option<()> {
        drop(operation);
        if self.rng.bool() { tolerate(guard.release().await).map(drop) } else { Some(()) }
    }

    async fn take_lock(&mut self) -> Option<()> {
        let lock = self.any_lock();
        let limit = self.wait_limit();
        let check = self.busy_check(lock.name(), Share::LOCK, limit);
        let lock = match self.rng.u8(..8) {
            0 => lock.confirm_first(),
            1 => lock.min_hold(Duration::from_millis(300)).unwrap(),
            2 => lock.max_waiters(2).unwrap(),
            3 => return tolerate(check.run(lock.max_wait(limit).wait_until_free()).await),
            _ => lock,
        };
        let mut operation = self.begin(lock.name(), Share::LOCK);
        let lock = if limit == Duration::MAX { lock } else { lock.max_wait(limit) };
        let guard = tolerate(check.run(lock.acquire()).await)?;
        self.work(&mut operation, &guard).await;
        if self.rng.u8(..8) == 0 {
            tolerate(guard.confirm().await);
            operation.is_held();
        }
        self.release(operation, guard).await
    }

    async fn run_work(&mut self) -> Option<()> {
        let limit = self.wait_limit();
        let (primitive, share) = match (self.rng.u8(..4), &self.client) {
            (0, Some(client)) => {
                (Primitive::RwLock(client.rw_lock("rw").unwrap().max_wait(limit)), Share::WRITER)
            }
            (1, Some(client)) => (
                Primitive::Semaphore(client.semaphore("permits", PERMITS).unwrap().max_wait(limit)),
                Share(self.rng.u32(1..=PERMITS).into(), PERMITS.into()),
            ),
            _ => (Primitive::Lock(self.any_lock().max_wait(limit)), Share::LOCK),
        };
        let check = self.busy_check(primitive.name(), share, limit);
        let caller = Caller {
            world: self.shared.world.clone(),
            history: self.shared.history.clone(),
            process: self.process.clone(),
            primitive,
            client: self.any.clone(),
            further_lock: self.any.lock("further").unwrap(),
            work_starts: self.work_starts.clone(),
        };
        caller.call(share, check).await
    }

    /// The semaphore has permits for all callers, so only a fault, a slow link or the unpolled call could make the last
    /// call fail.
    async fn call_beside_unpolled_call(&mut self, client: &Client) -> Option<()> {
        let semaphore = client.semaphore("spacious", 100).unwrap();
        drop(tolerate(semaphore.acquire().await)?);
        let mut unpolled = pin!(semaphore.acquire());
        if poll_at_most(self.rng.usize(1..3), unpolled.as_mut()).await {
            return Some(());
        }
        let result = semaphore.max_wait(ms(200)).acquire().await;
        let Err(error) = result else { return Some(()) };
        let may_fail =
            self.shared.plan.severity != Severity::None || self.process.is_closing() || self.link.is_slow();
        // If the last call was paused itself, its lease can end before it asks the replicas to acknowledge the hold.
        let may_have_expired = self.was_paused.load(Relaxed) && error.kind() == ErrorKind::Unavailable;
        assert!(may_fail || may_have_expired, "{error:?}");
        Some(())
    }

    /// Acquires so many locks at once that the client batches its calls.
    async fn burst(&mut self) -> Option<()> {
        let this = &*self;
        let take = |n| async move {
            let lock = this.any.lock(&format!("{{a}}burst{n}")).unwrap();
            let mut operation = this.begin(lock.name(), Share::LOCK);
            let check = this.busy_check(lock.name(), Share::LOCK, Duration::ZERO);
            let guard = tolerate(check.run(lock.no_wait().acquire()).await)?;
            operation.acquired(&guard);
            operation.work_for(Duration::from_millis(5)).await;
            drop(operation);
            tolerate(guard.release().await)
        };
        futures_util::future::join_all((0..12).map(take)).await;
        Some(())
    }

    async fn rush(&mut self) -> Option<()> {
        let Shared { world, history, plan, .. } = &*self.shared;
        let rush =
            Rush { world, history, process: &self.process, any: &self.any, max_latency: plan.max_latency };
        rush.run(self.client.as_ref()).await;
        Some(())
    }

    async fn read_or_write(&mut self, client: &Client) -> Option<()> {
        let lock = client.rw_lock("rw").unwrap();
        let limit = self.wait_limit();
        let writes = self.rng.u8(..3) == 0;
        let share = if writes { Share::WRITER } else { Share::READER };
        let mut operation = self.begin("rw", share);
        let check = self.busy_check("rw", share, limit);
        let lock = lock.max_wait(limit);
        let attempt = if writes { check.run(lock.write()).await } else { check.run(lock.read()).await };
        let guard = tolerate(attempt)?;
        self.work(&mut operation, &guard).await;
        if writes {
            operation.change_share(Share::READER);
            tolerate(guard.downgrade().await);
        } else if self.rng.bool() && tolerate(guard.try_upgrade().await) == Some(Ok(())) {
            operation.change_share(Share::WRITER);
        }
        sleep(self.millis_up_to(100)).await;
        operation.is_held();
        self.release(operation, guard).await
    }

    async fn take_permits(&mut self, client: &Client) -> Option<()> {
        let count = self.rng.u32(1..=PERMITS);
        let limit = self.wait_limit();
        let share = Share(count.into(), PERMITS.into());
        let mut operation = self.begin("permits", share);
        let semaphore = client.semaphore("permits", PERMITS).unwrap().max_wait(limit);
        let attempt = self.busy_check("permits", share, limit).run(semaphore.acquire_many(count)).await;
        let guard = tolerate(attempt)?;
        self.work(&mut operation, &guard).await;
        self.release(operation, guard).await
    }

    /// The callers disagree about the size, as during a deployment.
    async fn take_number(&mut self, client: &Client) -> Option<()> {
        let size = self.rng.u32(1..=PERMITS);
        let limit = self.wait_limit();
        let mut operation = self.begin(NUMBERS, Share(1, PERMITS.into()));
        let permits = client.numbered_permits(NUMBERS, size).unwrap().max_wait(limit);
        let check = self.busy_check(NUMBERS, Share(1, size.into()), limit);
        let permit = tolerate(check.run(permits.acquire()).await)?;
        assert!(permit.number() < size, "{permit:?} is not below {size}");
        operation.acquired(&permit);
        let mut exclusive = operation.for_number(&permit);
        self.work(&mut exclusive, &permit).await;
        operation.is_held();
        drop(exclusive);
        self.release(operation, permit.into_guard()).await
    }

    async fn ask_to_stop(&mut self) -> Option<()> {
        let name =
            if self.client.is_some() { self.rng.choice(NAMES) } else { self.rng.choice(LOCKS) }.unwrap();
        let seen = if self.rng.bool() {
            tolerate(self.any.inspect(name).await)?
        } else {
            tolerate(self.any.list(Some(name)).next().await?)?
        };
        let hold = self.rng.choice(seen.holds())?;
        let reason = hold.holder().owner();
        let outcome = match (seen.kind(), &self.client) {
            (Some(Kind::RwLock), Some(client)) => {
                client.rw_lock(name).unwrap().request_stop(hold, reason).await
            }
            (Some(Kind::Semaphore), Some(client)) => {
                client.semaphore(name, 1).unwrap().request_stop(hold, reason).await
            }
            (Some(Kind::NumberedPermits), Some(client)) => {
                client.numbered_permits(name, 1).unwrap().request_stop(hold, reason).await
            }
            _ => self.any.lock(name).unwrap().request_stop(&seen.as_lock()?, reason).await,
        };
        self.shared.stops.note_request(hold, tolerate(outcome)?);
        Some(())
    }

    async fn take_several(&mut self, client: &Client) -> Option<()> {
        let names = if self.rng.bool() { &LOCKS[..2] } else { &LOCKS[1..] };
        let all = client.all(names).unwrap();
        let mut operations: Vec<_> = all.names().map(|name| self.begin(name, Share::LOCK)).collect();
        let limit = self.wait_limit();
        let check = self.shared.history.busy_check(&self.any, names, Share::LOCK, limit);
        let guard = tolerate(check.run(all.max_wait(limit).acquire()).await)?;
        operations.iter_mut().zip(guard.holds()).for_each(|(operation, held)| operation.acquired(held));
        for operation in &operations {
            operation.work_for(self.millis_up_to(80)).await;
        }
        drop(operations);
        tolerate(guard.release().await).map(drop)
    }

    async fn hand_off(&mut self, client: &Client) -> Option<()> {
        let lock = self.any_lock().confirm_first();
        let mut operation = self.begin(lock.name(), Share::LOCK);
        let guard = tolerate(lock.acquire().await)?;
        self.work(&mut operation, &guard).await;
        drop(operation);
        let hand_off = guard.hand_off().ok()?;
        self.shared.stops.note_hand_off(&guard);
        let mut operation = self.begin(lock.name(), Share::LOCK);
        let guard = tolerate(client.adopt(&hand_off).await)?;
        self.work(&mut operation, &guard).await;
        self.release(operation, guard).await
    }

    async fn lead(&mut self, client: &Client) -> Option<()> {
        let election = client.election("leader").unwrap();
        let mut operation = self.begin("leader", Share::LOCK);
        let limit = self.wait_limit();
        let check = self.busy_check("leader", Share::LOCK, limit);
        let mut leadership = tolerate(check.run(election.max_wait(limit).campaign("new")).await)?;
        self.work(&mut operation, &leadership).await;
        let term = leadership.term().to_string();
        tolerate(leadership.set_value(&term).await);
        if let Some(leader) = tolerate(election.leader().await).flatten() {
            assert!(
                leader.value() == "new"
                    || leader.value() == leader.term().to_string()
                    || !self.shared.plan.keeps_data(),
                "{leader:?}"
            );
        }
        drop(operation);
        tolerate(leadership.resign().await).map(drop)
    }

    async fn run_slot(&mut self, client: &Client) -> Option<()> {
        // Some callers are late for an earlier slot.
        let lag = self.rng.u64(..8).saturating_sub(5);
        let name = format!("slot{}", (self.shared.world.now().as_secs() / 4).saturating_sub(lag));
        let fails = self.rng.u8(..3) == 0;
        let is_impatient = self.rng.u8(..4) == 0;
        let this = &*self;
        let shared = &self.shared;
        let slot = Slot::named(&name, Duration::from_hours(7 * 24)).unwrap().attempts(3).unwrap();
        let lock = client.lock(JOBS[0]).unwrap();
        let mut operation = self.begin(JOBS[0], Share::LOCK);
        let work = |held: Held| async move {
            shared.slots.note_attempt(&held);
            operation.acquired(&held);
            operation.begin_work();
            this.steps(Origin::Once).run(&held, &operation).await;
            if fails {
                return Err(());
            }
            shared.slots.note_success(&held);
            Ok(())
        };
        let (lock, limit) =
            if is_impatient { (lock.no_wait(), Duration::ZERO) } else { (lock, Duration::MAX) };
        let check = self.busy_check(JOBS[0], Share::LOCK, limit);
        let once = tolerate(check.run(Box::pin(lock.once(&slot, work))).await)?;
        shared.slots.note_result(&name, &once);
        Some(())
    }

    async fn count_down(&mut self, client: &Client) -> Option<()> {
        const LIFE: Duration = Duration::from_secs(60);
        let latch = client.latch(&format!("latch{}", self.rng.u64(..))).unwrap().opens_after(LIFE).unwrap();
        let shared = &self.shared;
        let counted = &AtomicU64::new(0);
        let expires = shared.world.now() + LIFE;
        tolerate(latch.try_close(2).await)?.ok()?;
        let wait = async {
            let result = latch.wait().await;
            let is_lost = result.as_ref().is_err_and(|error| error.kind() == ErrorKind::Lost);
            assert!(!is_lost || !shared.plan.keeps_every_write(), "{} was reported as lost", latch.name());
            tolerate(result)?;
            let may_open = !shared.plan.keeps_every_write() || shared.world.now() >= expires;
            assert!(counted.load(Relaxed) >= 2 || may_open, "{} opened too early", latch.name());
            Some(())
        };
        let count = async {
            loop {
                sleep(Duration::from_millis(50)).await;
                counted.fetch_add(1, Relaxed);
                if tolerate(latch.count_down().await) == Some(0) {
                    break;
                }
            }
        };
        tokio::join!(biased; wait, count).0
    }

    async fn meet(&mut self, client: &Client) -> Option<()> {
        self.shared.barrier_arrivals.fetch_add(1, Relaxed);
        tolerate(client.barrier("barrier", 2).unwrap().wait_timeout(self.millis_up_to(3_000)).await)?.ok()?;
        let passes = self.shared.barrier_passes.fetch_add(1, Relaxed) + 1;
        assert!(
            passes <= self.shared.barrier_arrivals.load(Relaxed) / 2 * 2
                || !self.shared.plan.keeps_every_write(),
            "a party passed the barrier alone"
        );
        Some(())
    }

    async fn observe(&mut self) -> Option<()> {
        let lock = self.any_lock();
        tolerate(lock.inspect().await);
        drop(self.any.health().await);
        let mut watch = lock.watch();
        let read = async {
            while let Some(seen) = watch.next().await {
                tolerate(seen);
            }
        };
        timeout(self.millis_up_to(2_000), read).await.ok()
    }
}

/// Polls `future` at most `polls` times, and returns whether it has finished.
async fn poll_at_most<F: Future>(mut polls: usize, mut future: Pin<&mut F>) -> bool {
    poll_fn(|context| {
        polls -= 1;
        let is_finished = future.as_mut().poll(context).is_ready();
        if is_finished || polls == 0 { Poll::Ready(is_finished) } else { Poll::Pending }
    })
    .await
}

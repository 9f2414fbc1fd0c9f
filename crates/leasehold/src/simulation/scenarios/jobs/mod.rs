//! Schedule loops through deployments and faults. The servers' clocks start at midnight UTC.

mod alerts;
mod hand_overs;
mod loops;
mod lost_replies;
mod periods;
mod repeats;
mod standbys;
mod unfinished;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;

use super::scene::Scene;
use crate::simulation::ms;
use crate::simulation::world::{Layout, Process};
use crate::{Client, Error, JobStatus, Lock, Schedule, Scheduler, Slot, SlotAttempt};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

fn cron(expression: &str, attempts: u32) -> Slot {
    Slot::cron(Schedule::new(expression, "UTC").unwrap()).attempts(attempts).unwrap()
}

/// Decides how long an attempt works, and whether it then succeeds.
type Work = fn(&SlotAttempt) -> (Duration, bool);

const QUICK: Work = |_| (SECOND, true);

/// The instances of one job, and an operator's client.
struct Fleet {
    scene: Scene,
    operator: Lock,
    started: Arc<Mutex<Vec<SlotAttempt>>>,
    succeeded: Arc<Mutex<Vec<SlotAttempt>>>,
}

impl Fleet {
    fn run(test: impl AsyncFn(Self)) {
        Self::run_on(Layout::Standalone, test);
    }

    fn run_on(layout: Layout, test: impl AsyncFn(Self)) {
        Scene::run(layout, async |scene| {
            let operator =
                scene.peer("operator", scene.deployment.builder()).await.client().lock("job").unwrap();
            test(Self { scene, operator, started: Arc::default(), succeeded: Arc::default() }).await;
        });
    }

    fn instance(&self, slot: &Slot, work: Work) -> Process {
        self.instance_with(slot, work, |lock| lock)
    }

    /// Starts a process that runs the loop. The test fails if the loop ends.
    fn instance_with(&self, slot: &Slot, work: Work, configure: fn(Lock) -> Lock) -> Process {
        let peer = self.scene.lazy_peer("instance", self.scene.deployment.builder());
        let scheduler = configure(peer.client().lock("job").unwrap()).scheduler(slot.clone()).unwrap();
        let running = self.run_loop(scheduler, work);
        peer.process.spawn(async move { panic!("the loop has ended: {:?}", running.await) });
        peer.process
    }

    /// Returns the loop of one instance. Its work returns an error at a request to stop.
    fn run_loop(&self, scheduler: Scheduler, work: Work) -> impl Future<Output = Result<(), Error>> + use<> {
        let started = self.started.clone();
        let succeeded = self.succeeded.clone();
        scheduler.run(move |held, attempt| {
            started.lock().push(attempt.clone());
            let (duration, succeeds) = work(&attempt);
            let succeeded = succeeded.clone();
            async move {
                if tokio::time::timeout(duration, held.stop_requested()).await.is_ok() || !succeeds {
                    return Err("no mail");
                }
                succeeded.lock().push(attempt);
                Ok(())
            }
        })
    }

    /// Sleeps until half a minute past `minute`, and reads the job's state.
    async fn at(&self, minute: u32) -> JobStatus {
        sleep((MINUTE * minute + MINUTE / 2).saturating_sub(self.scene.world.now())).await;
        self.operator.job_status().await.unwrap().unwrap()
    }

    /// Returns the time of day of each attempt's slot, and its number.
    fn attempts(&self) -> String {
        let describe = |attempt: &SlotAttempt| format!("{}#{}", &attempt.slot()[11..16], attempt.number());
        self.started.lock().iter().map(describe).collect::<Vec<_>>().join(" ")
    }

    async fn refuse_logins(&self, duration: Duration) {
        let world = &self.scene.world;
        world.network().machines[0].refuses_logins = true;
        world.network().close_connections(0);
        sleep(duration).await;
        world.network().machines[0].refuses_logins = false;
    }
}

/// The limit of closing. A run is asked to stop after half of it.
const LIMIT: Duration = Duration::from_secs(20);

const LONG: Work = |_| (MINUTE * 10, true);

/// Returns a slot with one attempt, at 00:01.
fn nightly() -> Slot {
    cron("1 0 * * *", 1)
}

/// An instance whose loop may end.
struct Instance {
    process: Process,
    client: Client,
}

impl Instance {
    fn start(fleet: &Fleet, work: Work) -> Self {
        Self::start_with(fleet, nightly(), work)
    }

    fn start_with(fleet: &Fleet, slot: Slot, work: Work) -> Self {
        let peer = fleet.scene.lazy_peer("instance", fleet.scene.deployment.builder());
        let running = fleet.run_loop(peer.client().lock("job").unwrap().scheduler(slot).unwrap(), work);
        peer.process.spawn(async move { running.await.unwrap() });
        Self { client: peer.client().clone(), process: peer.process }
    }

    /// Closes the client, and waits for a few round trips.
    async fn close(&self) {
        self.client.close_within(LIMIT).await;
        sleep(ms(50)).await;
    }
}

/// Returns `true` if the job has no problem, and has had none.
fn is_quiet(job: &JobStatus) -> bool {
    job.lost_runs() == 0 && !is_alarming(job)
}

fn is_alarming(job: &JobStatus) -> bool {
    job.is_overdue() || (job.is_failed() && !job.is_retry_due()) || job.conflicting_schedule().is_some()
}

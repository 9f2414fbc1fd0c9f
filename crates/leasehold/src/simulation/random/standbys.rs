//! Interrupts the runs of one job at random, and requires each unfinished run to start again soon after its lock is free.
//!
//! The faults of the general workload can affect any client at any time, so it cannot require that. Here, one standby is always
//! healthy.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use crate::base::test_size;
use crate::simulation::ms;
use crate::simulation::world::{Deployment, Failover, Layout, Process, World};
use crate::{Client, Held, Schedule, Slot, SlotAttempt};

const SECOND: Duration = Duration::from_secs(1);

/// The limit of closing. A run is asked to stop after half of it.
const LIMIT: Duration = Duration::from_secs(20);

/// How soon after its lock is free a run must start again. That allows for a reconnection over the longest distance.
const TAKEOVER_TIME: Duration = Duration::from_secs(5);

const ROUNDS: usize = 8;

#[derive(Clone)]
struct Instance {
    process: Process,
    client: Client,
}

/// A start of the work, which ends only at a request to stop.
#[derive(Clone)]
struct Run {
    attempt: SlotAttempt,
    process: String,
}

struct Service {
    world: World,
    deployment: Deployment,
    attempts: u32,
    instances: Vec<Instance>,
    started: usize,
    runs: Arc<Mutex<Vec<Run>>>,
}

impl Service {
    fn start_instance(&mut self) -> Instance {
        self.started += 1;
        let process = Process::start(&self.world, &format!("c{}", self.started), 1.0);
        let distance = self.world.rng().choice([0, 0, 10, 20, 100]).unwrap();
        self.world.network().distances.push((process.host, ms(distance)));
        let client = self.deployment.builder().connect_lazy_in(process.environment(true)).unwrap();
        let slot = Slot::cron(Schedule::new("* * * * *", "UTC").unwrap()).attempts(self.attempts).unwrap();
        let (runs, name) = (self.runs.clone(), process.name.clone());
        let running = client.lock("job").unwrap().scheduler(slot).unwrap().run(move |held: Held, attempt| {
            runs.lock().push(Run { attempt, process: name.clone() });
            async move {
                held.stop_requested().await;
                Ok::<_, String>(())
            }
        });
        process.spawn(async move { running.await.unwrap() });
        Instance { process, client }
    }

    /// Replaces the instance that has the run, while other standbys are frozen.
    async fn replace_running_instance(&mut self) {
        let mut rng = self.world.rng();
        let run = self.runs.lock().last().unwrap().clone();
        let index = self.instances.iter().position(|instance| instance.process.name == run.process).unwrap();
        let old = self.instances.remove(index);
        let frozen: Vec<_> = (0..rng.choice([0, 0, 3]).unwrap()).map(|_| self.start_instance()).collect();
        sleep(SECOND * 3).await;
        // Often, the only standby is one that has lost the race for this run.
        if self.instances.is_empty() {
            for _ in 0..rng.usize(1..=3) {
                let instance = self.start_instance();
                self.instances.push(instance);
            }
        }
        tokio::select! {
            biased;
            _ = join_all(frozen.iter().map(|standby| standby.process.pause_for(Duration::MAX))), if !frozen.is_empty() => {}
            () = self.interrupt(&old, &run.attempt) => {}
        }
        frozen.iter().chain([&old]).for_each(|instance| instance.process.kill());
    }

    async fn interrupt(&mut self, old: &Instance, run: &SlotAttempt) {
        let mut rng = self.world.rng();
        sleep(ms(rng.u64(..10_000))).await;
        let count = self.runs.lock().len();
        let crashes = run.number() < self.attempts && rng.bool();
        if crashes {
            old.process.kill();
            sleep(SECOND).await;
            let expiry = self.world.network().latest_expiry("job").unwrap();
            sleep(expiry.saturating_sub(self.world.now())).await;
        } else {
            tokio::join!(biased; old.client.close_within(LIMIT), self.disturb_hand_over());
        }
        let restarted = async {
            while self.runs.lock().len() == count {
                sleep(ms(100)).await;
            }
        };
        assert!(timeout(TAKEOVER_TIME, restarted).await.is_ok(), "no standby has taken {run:?}");
        let next = self.runs.lock()[count].attempt.clone();
        assert_eq!((next.slot(), next.number()), (run.slot(), run.number() + u32::from(crashes)));
    }

    /// Lets the server stall or fail over at the time when closing asks the run to stop, or does nothing.
    async fn disturb_hand_over(&mut self) {
        let mut rng = self.world.rng();
        sleep((LIMIT / 2).saturating_sub(ms(rng.u64(..500)))).await;
        match rng.u8(..3) {
            0 if self.deployment.layout.has_replicas() => self.deployment.fail_over(0, Failover::Crash).await,
            0 => {
                self.world.network().machines[0].is_frozen = true;
                sleep(ms(rng.u64(3_000..4_500))).await;
                self.world.network().machines[0].is_frozen = false;
            }
            _ => {}
        }
    }
}

#[test]
fn an_unfinished_run_starts_again_within_seconds_while_a_standby_lives() {
    for seed in 0..test_size::choose(2, 4, 80) {
        World::run(seed, async |world| {
            let layout = if seed % 2 == 0 { Layout::Standalone } else { Layout::Sentinel };
            let mut deployment = Deployment::start(&world, layout);
            deployment.set_detection(SECOND * 3);
            let attempts = if seed % 4 < 2 { 1 } else { 3 };
            let mut service = Service {
                world,
                deployment,
                attempts,
                instances: Vec::new(),
                started: 0,
                runs: Arc::default(),
            };
            service.instances = vec![service.start_instance()];
            sleep(SECOND * 65).await;
            for _ in 0..ROUNDS {
                service.replace_running_instance().await;
            }
        });
    }
}

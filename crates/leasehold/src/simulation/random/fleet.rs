//! The processes that run the workload.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use leasehold_testkit::Event;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::plan::{Link, Plan, Waiting};
use super::protection::Protection;
use super::steps::{Origin, WorkStarts};
use super::workload::{JOBS, Shared, Worker};
use crate::simulation::history::{History, tolerate};
use crate::simulation::ms;
use crate::simulation::world::{Deployment, Layout, Process, World};
use crate::{Ack, AnyClient, Client, ClientBuilder, ErrorKind, QuorumClient};

const PROCESSES: usize = 3;
const WORKERS_PER_PROCESS: usize = 3;

/// How long a deployment waits for work to start, so that it can close a client during that work. The scheduled job runs
/// once in this time.
const WAIT_FOR_WORK: Duration = Duration::from_secs(5);

/// How long a process lives after closing its client. Work that has outlasted the limit continues meanwhile.
const EXIT_DELAY: Duration = Duration::from_secs(1);

/// Within this time, an idle client connects, and measures the round trip with a ping.
const SETTLING_TIME: Duration = Duration::from_secs(65);

pub(super) struct Member {
    pub(super) process: Process,
    pub(super) client: AnyClient,
    /// `None` for a quorum, which has no fence.
    pub(super) single: Option<Client>,
    pub(super) link: Link,
    pub(super) polls: bool,
    tasks: Vec<JoinHandle<()>>,
    work_starts: Arc<WorkStarts>,
}

pub(super) struct Fleet {
    pub(super) plan: Plan,
    pub(super) members: Vec<Member>,
    world: World,
    pub(super) shared: Arc<Shared>,
    pub(super) protection: Protection,
    builders: (ClientBuilder, ClientBuilder<QuorumClient>),
    /// The number of processes that have been started.
    started: usize,
    /// The tasks that close the clients of former members.
    shutdowns: Vec<JoinHandle<()>>,
}

impl Fleet {
    pub(super) async fn start(world: &World, plan: Plan, deployment: &Deployment, history: &History) -> Self {
        let builder = deployment.builder();
        let builder = if plan.has_default_lease() { builder } else { builder.lease(plan.lease) };
        let builder = match plan.waiting {
            Waiting::Off => builder.acknowledge(Ack::none()),
            Waiting::Fixed => builder.acknowledge(Ack::replicas(1)),
            Waiting::Counted => builder,
        };
        let quorum =
            deployment.quorum_builder().lease(plan.lease).settle(plan.lease).wait_for_server(Duration::MAX);
        let shared = Arc::new(Shared::new(world, history, plan));
        let mut fleet = Self {
            plan,
            members: Vec::new(),
            world: world.clone(),
            shared,
            protection: Protection::new(world),
            builders: (builder, quorum),
            started: 0,
            shutdowns: Vec::new(),
        };
        for _ in 0..PROCESSES {
            fleet.add().await;
        }
        fleet
    }

    async fn add(&mut self) {
        self.add_member(|rng| rng.u8(..8) == 0).await;
    }

    async fn add_member(&mut self, polls: fn(&mut fastrand::Rng) -> bool) {
        let mut rng = self.world.rng();
        self.started += 1;
        // The guarantees allow the clock's rate to differ by less than a tenth.
        let process = Process::start(
            &self.world,
            &format!("c{}", self.started),
            rng.choice([0.91, 1.0, 1.09]).unwrap(),
        );
        let link = self.plan.link(&mut rng);
        if link.is_slow() {
            self.shared.history.note(Event::Note { text: format!("{} has {link:?}", process.name) });
            self.set_link(&process, link);
        }
        let environment = process.environment(rng.bool());
        let polls = polls(&mut rng);
        let (client, single) = if let Layout::Quorum(_) = self.plan.layout {
            (self.builders.1.clone().connect_in(environment).await.unwrap().into(), None)
        } else {
            let builder =
                if polls { self.builders.0.clone().without_push() } else { self.builders.0.clone() };
            let client = builder.connect_lazy_in(environment).unwrap();
            self.protection.add(&process, &client);
            (AnyClient::from(client.clone()), Some(client))
        };
        let work_starts = Arc::default();
        let worker = || Worker::new(&self.shared, &process, link, &client, single.as_ref(), &work_starts);
        let mut tasks: Vec<_> = (0..WORKERS_PER_PROCESS).map(|_| process.spawn(worker().run())).collect();
        tasks.push(process.spawn(worker().run_schedule()));
        tasks.push(process.spawn(worker().run_election()));
        if self.plan.has_default_lease() {
            tasks.push(process.spawn(worker().run_long_holds()));
        }
        self.members.push(Member { process, client, single, link, polls, tasks, work_starts });
    }

    fn set_link(&self, process: &Process, link: Link) {
        let mut network = self.world.network();
        network.distances.retain(|(host, _)| *host != process.host);
        network.distances.push((process.host, link.distance));
        network.delay_handshakes(process.host, link.handshake_delay);
    }

    /// Runs `check` while no member has a slow link.
    pub(super) async fn without_slow_links(&self, check: impl Future<Output = ()>) {
        self.members.iter().for_each(|member| self.set_link(&member.process, Link::default()));
        self.measure_round_trips().await;
        check.await;
        self.members.iter().for_each(|member| self.set_link(&member.process, member.link));
        self.measure_round_trips().await;
    }

    /// Waits until the clients with a slow link have adapted to a change of it.
    async fn measure_round_trips(&self) {
        if self.members.iter().any(|member| member.link.is_slow()) {
            sleep(SETTLING_TIME).await;
        }
    }

    /// Adds a member that receives push messages, if all others poll. The workload must have finished.
    pub(super) async fn ensure_one_receives_push(&mut self) {
        if self.members.iter().all(|member| member.polls) {
            self.add_member(|_| false).await;
            sleep(SETTLING_TIME).await;
        }
    }

    /// Kills a process, and starts another.
    pub(super) async fn replace(&mut self, index: usize) {
        let member = self.members.remove(index);
        member.process.kill();
        self.shared.history.note(Event::Died { process: member.process.name.clone() });
        drop(member);
        self.add().await;
    }

    /// Starts a process, and lets another close its client and exit, as in a rolling deployment. That is the first one to
    /// start work of a random kind.
    pub(super) async fn close_and_replace(&mut self) {
        let mut rng = self.world.rng();
        let origin =
            if let Layout::Quorum(_) = self.plan.layout { Origin::Guard } else { Origin::random(&mut rng) };
        let starts = select_all(self.members.iter().map(|member| Box::pin(member.work_starts.next(origin))));
        let first = timeout(WAIT_FOR_WORK, starts).await.map(|((), index, _)| index);
        let Member { process, client, .. } =
            self.members.remove(first.unwrap_or_else(|_| rng.usize(..self.members.len())));
        // With a medium limit, the phases of closing begin during the work.
        let limit = match rng.u8(..8) {
            0 => Duration::ZERO,
            1 => ms(30),
            2 => Duration::from_secs(10),
            _ => ms(rng.u64(200..600)),
        };
        let history = self.shared.history.clone();
        let world = self.world.clone();
        self.shutdowns.push(process.clone().spawn(async move {
            sleep(ms(rng.u64(..40))).await;
            process.note_closing(world.now() + limit * 4 / 5);
            history.note(Event::Closing { process: process.name.clone() });
            client.close_within(limit).await;
            sleep(EXIT_DELAY).await;
            process.kill();
            history.note(Event::Died { process: process.name.clone() });
        }));
        self.add().await;
    }

    /// Lets a member pause the scheduled job for up to two occurrences. Half of the pauses are ended early.
    pub(super) fn pause_job(&self) {
        let mut rng = self.world.rng();
        let Member { process, single, .. } = &self.members[rng.usize(..self.members.len())];
        let Some(client) = single else { return };
        let job = client.lock(JOBS[1]).unwrap();
        let duration = ms(rng.u64(1_000..10_000));
        self.shared
            .history
            .note(Event::Note { text: format!("{} pauses the job for {duration:?}", process.name) });
        process.spawn(async move {
            let paused = job.pause_job("maintenance", Some(duration)).await;
            // The job may have no record yet, or the server may have lost it.
            if paused.as_ref().is_err_and(|error| error.kind() == ErrorKind::Invalid) {
                return;
            }
            if tolerate(paused).is_some() && rng.bool() {
                sleep(duration.mul_f64(rng.f64())).await;
                tolerate(job.resume_job().await);
            }
        });
    }

    /// Waits until the processes that close their clients have exited.
    pub(super) async fn finish_shutdowns(&mut self) {
        for shutdown in self.shutdowns.drain(..) {
            shutdown.await.unwrap();
        }
    }

    /// Waits until the scheduled job has started after `since`.
    pub(super) async fn check_schedule(&self, since: Duration) {
        while !matches!(self.plan.layout, Layout::Quorum(_)) && *self.shared.last_scheduled_run.lock() < since
        {
            assert!(
                self.world.now() < since + self.plan.progress_limit(),
                "the scheduled job no longer runs"
            );
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// Lets each task finish its current call.
    pub(super) async fn finish_work(&mut self) {
        self.shared.stop.cancel();
        for task in self.members.iter_mut().flat_map(|member| &mut member.tasks) {
            task.await.unwrap();
        }
        // Spawned work outlives its caller, and may still be acquiring a lock.
        for member in &self.members {
            let calls = member.client.lock("any").unwrap().driver.context.calls.clone();
            while !calls.is_empty() {
                sleep(ms(50)).await;
            }
        }
    }
}

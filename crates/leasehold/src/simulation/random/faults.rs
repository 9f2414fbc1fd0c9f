//! Injects random faults into the clients, the network and the servers at the same time.

use std::time::Duration;

use leasehold_testkit::Event;
use tokio::time::sleep;

use super::fleet::Fleet;
use super::plan::{Plan, Severity, Waiting};
use super::protection::Protection;
use super::surge;
use super::workload::NAMES;
use crate::simulation::history::History;
use crate::simulation::world::{
    Deployment, Failover, Host, Layout, OldConnections, Process, PushFault, RequestFault, World,
};

#[derive(Debug, Clone, Copy)]
enum ServerFault {
    Freeze,
    Partition,
    Restart,
    SlowRestart,
    FlushScripts,
    CostlyHandshakes,
    Full,
    StepClockBack,
    ReplicaDies,
    ReplicaFreezes,
    ReplicaLags,
    WaitFails,
    Failover(Failover),
    Reshard,
    ClusterDown,
    RestartEmpty,
    FlushAll,
    DeleteKey,
    StepClockForward,
}

impl ServerFault {
    /// Returns `true` if the fault keeps mutual exclusion only during the periods that [`Protection`] knows.
    fn needs_protection(self, plan: Plan) -> bool {
        matches!(self, Self::Failover(how) if how.loses_writes())
            && plan.waiting == Waiting::Counted
            && plan.keeps_data()
    }

    /// Returns `true` if the fault can remove a key before the deadline of its holder.
    fn loses_data(self, plan: Plan, clocks_differ: bool) -> bool {
        match self {
            // A key can move to a server whose clock is ahead, and expire there early.
            Self::Reshard | Self::Failover(_) if clocks_differ => true,
            Self::Failover(how) if how.loses_writes() => match plan.waiting {
                Waiting::Off => true,
                Waiting::Fixed => false,
                // Only a plan that keeps the data waits until the clients are protected.
                Waiting::Counted => !plan.keeps_data(),
            },
            _ => {
                matches!(self, Self::RestartEmpty | Self::FlushAll | Self::DeleteKey | Self::StepClockForward)
            }
        }
    }
}

/// Injects faults for about `duration`. None is active when this returns.
pub(super) async fn inject(
    world: &World,
    history: &History,
    fleet: &mut Fleet,
    deployment: &mut Deployment,
    duration: Duration,
) {
    let end = world.now() + duration;
    let new = || Injector { world, history, plan: fleet.plan, rng: world.rng(), end };
    let clients = new();
    let servers = new();
    let protection = fleet.protection.clone();
    tokio::join!(biased; clients.against_clients(fleet), servers.against_servers(deployment, &protection));
}

struct Injector<'a> {
    world: &'a World,
    history: &'a History,
    plan: Plan,
    rng: fastrand::Rng,
    end: Duration,
}

impl Injector<'_> {
    /// Waits for the next fault, and returns its duration: mostly short, and up to three leases or 20 s.
    async fn next(&mut self) -> Option<Duration> {
        sleep(Duration::from_millis(self.rng.u64(..4_000))).await;
        let longest = (self.plan.lease * 3).min(Duration::from_secs(20));
        (self.world.now() < self.end).then(|| longest.mul_f64(self.rng.f64() * self.rng.f64()))
    }

    async fn against_clients(mut self, fleet: &mut Fleet) {
        while let Some(duration) = self.next().await {
            // Closing is no fault. It continues in the background, so that it meets the faults that follow.
            if self.rng.u8(..4) == 0 {
                fleet.close_and_replace().await;
            }
            // The same applies to an operator's pause.
            if self.rng.u8(..6) == 0 {
                fleet.pause_job();
            }
            let world = self.world;
            let index = self.rng.usize(..fleet.members.len());
            let process = fleet.members[index].process.clone();
            let note = |fault: &str| {
                self.history
                    .note(Event::Note { text: format!("{fault} for {} and {duration:.3?}", process.name) });
            };
            let connections = world.network().connections_of(process.host);
            let connection = self.rng.choice(connections.iter().copied());
            match self.rng.u8(..13) {
                0 => {
                    note("pause");
                    process.pause_for(duration).await;
                }
                1 => {
                    note("kill");
                    fleet.replace(index).await;
                }
                2 => {
                    note("power failure, which leaves the connections open");
                    for id in connections {
                        world.network().make_half_open(id);
                    }
                    fleet.replace(index).await;
                }
                3 => {
                    note("partition from all servers");
                    self.partition(process.host, None, duration).await;
                }
                4 => {
                    note("partition from one server");
                    let server = self.rng.usize(..world.network().machines.len());
                    self.partition(process.host, Some(Host::Server(server)), duration).await;
                }
                5 => {
                    note("reset connection");
                    connection.inspect(|id| world.network().reset(*id));
                }
                6 => {
                    note("half-open connection");
                    connection.inspect(|id| world.network().make_half_open(*id));
                }
                7 => {
                    note("slow network");
                    world.network().latency = 1..=self.rng.u64(20..600);
                    sleep(duration).await;
                    world.network().latency = 1..=self.plan.max_latency;
                }
                8 => {
                    note("more calls than the servers can answer");
                    surge::run(world, self.history, &fleet.members[index]).await;
                }
                9 => {
                    note("blocked runtime");
                    process.block_runtime_for(duration).await;
                }
                10 => {
                    note("all connections reset, and slow handshakes");
                    world
                        .network()
                        .delay_handshakes(process.host, Duration::from_millis(self.rng.u64(..4_000)));
                    world.network().reset_all(process.host);
                    sleep(duration).await;
                    world.network().delay_handshakes(process.host, fleet.members[index].link.handshake_delay);
                }
                _ => {
                    note("lost, delayed and repeated messages");
                    self.spoil_messages(&process, duration.max(Duration::from_secs(3))).await;
                }
            }
        }
    }

    /// Delays or drops the packets between two hosts.
    async fn partition(&mut self, host: Host, from: Option<Host>, duration: Duration) {
        let partition = (host, from);
        let loss =
            self.rng.choice([None, Some(OldConnections::Resume), Some(OldConnections::StayDead)]).flatten();
        if let Some(old) = loss {
            self.history
                .note(Event::Note { text: format!("the partition drops packets; old connections: {old:?}") });
            self.world.network().drop_packets(partition, old);
            sleep(duration).await;
            self.world.network().stop_dropping(partition);
        } else {
            self.world.network().partitions.push(partition);
            sleep(duration).await;
            self.world.network().partitions.retain(|other| *other != partition);
        }
    }

    async fn spoil_messages(&mut self, process: &Process, duration: Duration) {
        let mut requests = self.rng.fork();
        let mut pushes = self.rng.fork();
        let delay = |rng: &mut fastrand::Rng| Duration::from_millis(rng.u64(..3_000));
        self.world.network().on_request(process.host, move |name| match requests.u8(..25) {
            0 => Some(RequestFault::Lost),
            1 => Some(RequestFault::ReplyLost),
            2 | 3 => Some(RequestFault::Delayed(delay(&mut requests))),
            4 if name.starts_with(b"EVAL") => Some(RequestFault::Repeated(delay(&mut requests))),
            5 if name.starts_with(b"EVAL") => Some(RequestFault::ResetAndDelayed(delay(&mut requests))),
            6 => Some(RequestFault::ScriptsFlushed),
            _ => None,
        });
        self.world.network().on_push(process.host, move || match pushes.u8(..8) {
            0 => Some(PushFault::Lost),
            1 => Some(PushFault::Duplicated),
            2 => Some(PushFault::Delayed(delay(&mut pushes))),
            3 => Some(PushFault::Overtaken(delay(&mut pushes))),
            _ => None,
        });
        sleep(duration).await;
        self.world.network().on_request(process.host, |_| None);
        self.world.network().on_push(process.host, || None);
    }

    /// Returns the faults that the plan allows. One that is listed twice is twice as likely.
    fn server_faults(&self) -> Vec<ServerFault> {
        use self::Failover::{ByHand, Crash, CrashWithLag, Forced, Isolation, Minority, Planned};
        use ServerFault::*;
        let Plan { layout, severity, waiting, .. } = self.plan;
        let has_replicas = layout.has_replicas();
        let loses_data = !self.plan.keeps_data();
        let is_general = severity != Severity::Replication;
        let may_lose_writes = has_replicas && (waiting != Waiting::Off || loses_data);
        // The other primaries confirm an isolated one until they replace it, so default clients stop waiting for its replica.
        let may_isolate = layout != Layout::Cluster || waiting != Waiting::Counted || loses_data;
        let groups: [(bool, &[ServerFault]); 12] = [
            (is_general, &[Freeze, Partition, Restart, SlowRestart, FlushScripts, CostlyHandshakes, Full]),
            // A lost counter restarts from the clock, so together the two faults make tokens fall.
            (layout == Layout::Standalone && !loses_data, &[StepClockBack]),
            (has_replicas, &[ReplicaDies, ReplicaFreezes, ReplicaLags, WaitFails, Failover(Planned)]),
            (layout == Layout::Sentinel && is_general, &[Failover(ByHand)]),
            (may_lose_writes, &[Failover(Crash), Failover(CrashWithLag)]),
            (may_lose_writes && may_isolate, &[Failover(Isolation)]),
            (may_lose_writes && layout != Layout::OneAddress, &[Failover(Minority), Failover(Minority)]),
            (may_lose_writes && layout == Layout::Sentinel, &[Failover(Forced)]),
            (layout == Layout::Cluster && is_general, &[Reshard, Reshard, Reshard, ClusterDown]),
            (loses_data || matches!(layout, Layout::Quorum(_)), &[RestartEmpty, FlushAll]),
            (loses_data, &[DeleteKey, DeleteKey]),
            (severity == Severity::ClockSteps, &[StepClockBack, StepClockForward]),
        ];
        groups
            .into_iter()
            .filter(|(is_allowed, _)| *is_allowed)
            .flat_map(|(_, faults)| faults)
            .copied()
            .collect()
    }

    async fn against_servers(mut self, deployment: &mut Deployment, protection: &Protection) {
        use ServerFault::*;
        if self.plan.layout != Layout::OneAddress {
            // Default clients ask for a confirmation after 2 s, which can be before or after the promotion.
            deployment.set_detection(Duration::from_secs(self.rng.u64(1..=4)));
        }
        // A later failover may be skipped, because it needs a replica that the clients still count.
        let mut needs_failover = self.plan.severity == Severity::Replication;
        while self.plan.severity != Severity::Clients
            && let Some(duration) = self.next().await
        {
            let mut faults = self.server_faults();
            if std::mem::take(&mut needs_failover) {
                faults.retain(|fault| matches!(fault, Failover(how) if how.loses_writes()));
            }
            let fault = self.rng.choice(faults).unwrap();
            let machine = self.rng.usize(deployment.machines());
            let name = self.rng.choice(NAMES).unwrap();
            let shard = deployment.shard_of(name);
            if fault.needs_protection(self.plan)
                && !protection.wait(deployment.replica_of(shard), name, self.end).await
            {
                return;
            }
            self.history.note(Event::Note {
                text: format!("{fault:?} for machine {machine}, {name} and {duration:.3?}"),
            });
            let world = self.world;
            let millis = i64::try_from(duration.as_millis()).unwrap();
            let clocks_differ = world.network().machines.iter().any(|machine| machine.clock_offset != 0);
            if fault.loses_data(self.plan, clocks_differ) {
                self.history.note_data_loss();
            }
            match fault {
                Freeze => {
                    // A quorum tolerates the failure of any minority.
                    let count = if let Layout::Quorum(servers) = self.plan.layout { servers / 2 } else { 1 };
                    let frozen = deployment.machines().cycle().skip(machine).take(count);
                    during(duration, |is_active| {
                        frozen
                            .clone()
                            .for_each(|machine| world.network().machines[machine].is_frozen = is_active);
                    })
                    .await;
                }
                Partition => self.partition(Host::Server(machine), None, duration).await,
                Restart => deployment.restart(machine, duration, true).await,
                SlowRestart => {
                    deployment.restart(machine, Duration::ZERO, true).await;
                    during(duration, |is_loading| {
                        _ = world.network().with_server(machine, |server| server.set_loading(is_loading));
                    })
                    .await;
                }
                RestartEmpty => deployment.restart(machine, duration, false).await,
                FlushScripts => world.network().admin(machine, &["SCRIPT", "FLUSH"]),
                FlushAll => world.network().admin(machine, &["FLUSHALL"]),
                DeleteKey => {
                    self.history.note(Event::Removed { lock: name.to_owned() });
                    for primary in deployment.primaries() {
                        world.network().admin(primary, &["DEL", name]);
                    }
                }
                CostlyHandshakes => {
                    world.network().machines[machine].handshake_cost = Duration::from_millis(200);
                    deployment.restart(machine, Duration::ZERO, true).await;
                    sleep(duration).await;
                    world.network().machines[machine].handshake_cost = Duration::ZERO;
                }
                Full => {
                    during(duration, |is_full| {
                        _ = world.network().with_server(machine, |server| server.set_full(is_full));
                    })
                    .await;
                }
                // Tokens keep rising only if the clock is set back by less than a minute in total.
                StepClockBack => world.network().machines[machine].clock_offset -= millis.min(3_000),
                StepClockForward => world.network().machines[machine].clock_offset += millis,
                ReplicaDies | ReplicaFreezes | ReplicaLags => {
                    self.against_replica(deployment, shard, fault).await;
                }
                WaitFails => self.fail_wait(deployment.primaries()[shard], duration).await,
                Failover(how) => deployment.fail_over(shard, how).await,
                Reshard => deployment.reshard(name, millis.unsigned_abs() / 4).await,
                ClusterDown => {
                    during(duration, |is_down| {
                        deployment.change_view(machine, |view| view.is_down = is_down);
                    })
                    .await;
                }
            }
        }
    }

    /// Answers `WAIT` with an error that is no refusal of the command, after the writes before it have run.
    async fn fail_wait(&mut self, primary: usize, duration: Duration) {
        let errors =
            ["ERR upstream failure", "BUSY Redis is busy running a script", "LOADING Redis is loading"];
        let failure = ("WAIT", self.rng.choice(errors).unwrap());
        during(duration, |is_failing| {
            let failure = is_failing.then_some(failure);
            _ = self.world.network().with_server(primary, |server| server.set_failure(failure));
        })
        .await;
    }

    /// The durations do not depend on the lease, because the limits at which a client stops waiting do not.
    async fn against_replica(&mut self, deployment: &mut Deployment, shard: usize, fault: ServerFault) {
        let replica = deployment.replica_of(shard);
        let duration = Duration::from_millis(self.rng.u64(..6_000));
        let world = self.world;
        match fault {
            ServerFault::ReplicaDies => deployment.restart(replica, duration, self.rng.bool()).await,
            ServerFault::ReplicaFreezes => {
                during(duration, |is_frozen| world.network().machines[replica].is_frozen = is_frozen).await;
            }
            _ => {
                world.network().machines[replica].replication_delay =
                    Duration::from_millis(self.rng.u64(..1_500));
                sleep(duration * 3).await;
                world.network().machines[replica].replication_delay = Duration::ZERO;
            }
        }
    }
}

/// Switches a fault on, and after `duration` off again.
async fn during(duration: Duration, switch: impl Fn(bool)) {
    switch(true);
    sleep(duration).await;
    switch(false);
}

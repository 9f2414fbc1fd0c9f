//! The servers of one deployment, and the changes that an operator, a Sentinel or the cluster makes to them.

mod failover;

use std::collections::BTreeMap;
use std::time::Duration;

use leasehold_model::{Change, ClusterView, Mode, Monitored, SlotRange};
use leasehold_testkit::slot_of;
use tokio::time::sleep;

pub(in crate::simulation) use self::failover::Failover;
use super::World;
use crate::{Client, ClientBuilder, QuorumClient};

const SLOTS: u16 = 16_384;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::simulation) enum Layout {
    Standalone,
    /// A primary and a replica, of which the primary always has the clients' address.
    OneAddress,
    /// A primary, a replica and three Sentinels.
    Sentinel,
    /// Three primaries with a replica each.
    Cluster,
    /// This many independent servers.
    Quorum(usize),
}

impl Layout {
    pub(in crate::simulation) fn has_replicas(self) -> bool {
        matches!(self, Self::OneAddress | Self::Sentinel | Self::Cluster)
    }
}

#[derive(Clone, Copy)]
struct Shard {
    primary: usize,
    replica: Option<usize>,
}

pub(in crate::simulation) struct Deployment {
    pub(in crate::simulation) layout: Layout,
    world: World,
    rng: fastrand::Rng,
    shards: Vec<Shard>,
    sentinels: Vec<usize>,
    epoch: u64,
    /// The time in which the Sentinels or the cluster notice that a primary has failed.
    detection: Duration,
    /// The first slot of each range, and its shard.
    slots: BTreeMap<u16, usize>,
}

impl Deployment {
    pub(in crate::simulation) fn start(world: &World, layout: Layout) -> Self {
        let (shards, sentinels) = match layout {
            Layout::Standalone | Layout::OneAddress => (1, 0),
            Layout::Sentinel => (1, 3),
            Layout::Cluster => (3, 0),
            Layout::Quorum(servers) => (servers, 0),
        };
        let add = |name: String| world.network().add_machine(name + ":6379");
        let shard = |n| Shard {
            primary: add(format!("redis-{n}a")),
            replica: layout.has_replicas().then(|| add(format!("redis-{n}b"))),
        };
        let deployment = Self {
            layout,
            world: world.clone(),
            rng: world.rng(),
            shards: (0..shards).map(shard).collect(),
            sentinels: (0..sentinels).map(|n| add(format!("sentinel-{n}"))).collect(),
            epoch: 0,
            detection: Duration::from_secs(1),
            slots: [(0, 0), (SLOTS / 3, 1), (SLOTS / 3 * 2, 2)].into(),
        };
        for machine in deployment.machines() {
            let mode = deployment.mode_of(machine);
            world.network().boot(machine, mode);
        }
        for Shard { primary, replica } in &deployment.shards {
            replica.inspect(|replica| world.network().attach(*replica, *primary));
        }
        deployment
    }

    pub(in crate::simulation) fn machines(&self) -> std::ops::Range<usize> {
        0..self.world.network().machines.len()
    }

    pub(in crate::simulation) fn primaries(&self) -> Vec<usize> {
        self.shards.iter().map(|shard| shard.primary).collect()
    }

    pub(in crate::simulation) fn replica_of(&self, shard: usize) -> usize {
        self.shards[shard].replica.expect("there is no replica")
    }

    pub(in crate::simulation) fn sentinels(&self) -> &[usize] {
        &self.sentinels
    }

    /// Returns the records, queues and waiters of `names` that a primary has.
    pub(in crate::simulation) fn leftovers(&self, names: &[impl AsRef<str>]) -> Vec<String> {
        let mut leftovers = Vec::new();
        for primary in self.primaries() {
            let entries =
                self.world.network().with_server(primary, |server| server.entries().clone()).unwrap();
            for name in names.iter().map(AsRef::as_ref) {
                let queue = format!("{{{name}}}:queue");
                let waiters = format!("{{{name}}}:waiters");
                let has_waiters = entries
                    .get(waiters.as_bytes())
                    .is_some_and(|waiters| waiters.fields().any(|field| field.starts_with(b"w:")));
                leftovers.extend(
                    [name.to_owned(), queue].into_iter().filter(|key| entries.contains_key(key.as_bytes())),
                );
                leftovers.extend(has_waiters.then_some(waiters));
            }
        }
        leftovers
    }

    /// Returns the shard that stores a key. For a quorum it is the first.
    pub(in crate::simulation) fn shard_of(&self, key: &str) -> usize {
        if self.layout == Layout::Cluster { self.owner(slot_of(key)) } else { 0 }
    }

    fn owner(&self, slot: u16) -> usize {
        *self.slots.range(..=slot).next_back().unwrap().1
    }

    fn address(&self, machine: usize) -> String {
        self.world.network().machines[machine].address.clone()
    }

    pub(in crate::simulation) fn builder(&self) -> ClientBuilder {
        let list = |machines: &[usize]| {
            machines.iter().map(|machine| self.address(*machine)).collect::<Vec<_>>().join(",")
        };
        Client::builder(&match self.layout {
            Layout::Sentinel => {
                format!("redis-sentinel://{}?sentinelServiceName=main", list(&self.sentinels))
            }
            Layout::Cluster => format!("redis-cluster://{}", list(&[0, 2, 4])),
            Layout::Standalone | Layout::OneAddress | Layout::Quorum(_) => "redis://redis-0a:6379".to_owned(),
        })
    }

    pub(in crate::simulation) fn quorum_builder(&self) -> ClientBuilder<QuorumClient> {
        QuorumClient::builder(self.machines().map(|machine| format!("redis://{}", self.address(machine))))
    }

    /// Returns what a server that is up to date knows about the deployment.
    fn mode_of(&self, machine: usize) -> Mode {
        if self.sentinels.contains(&machine) {
            let primary = self.address(self.shards[0].primary);
            let down_after = self.detection.as_millis().try_into().unwrap();
            return Mode::Sentinel(Some(Monitored {
                name: "main".to_owned(),
                primary,
                epoch: self.epoch,
                down_after,
                replicas: 1,
                ..Monitored::default()
            }));
        } else if self.layout != Layout::Cluster {
            return Mode::Standalone;
        }
        let ends = self.slots.keys().skip(1).copied().chain([SLOTS]);
        let range = |((start, shard), end): ((&u16, &usize), u16)| {
            let Shard { primary, replica } = self.shards[*shard];
            let nodes = std::iter::once(primary).chain(replica).map(|node| self.address(node)).collect();
            SlotRange { slots: *start..=end - 1, nodes }
        };
        let ranges = self.slots.iter().zip(ends).map(range).collect();
        Mode::Cluster(ClusterView { myself: self.address(machine), ranges, ..ClusterView::default() })
    }

    /// Brings one server up to date. A Sentinel announces that with `event`.
    fn inform(&self, machine: usize, event: &str) {
        let mode = self.mode_of(machine);
        self.world.network().with_server(machine, |server| {
            server.set_mode(mode);
            server.publish(event, "main");
        });
    }

    /// Brings the servers up to date one after another, as gossip does.
    async fn inform_gradually(&mut self, except: &[usize], event: &str) {
        let mut machines: Vec<_> = self.machines().filter(|machine| !except.contains(machine)).collect();
        self.rng.shuffle(&mut machines);
        for machine in machines {
            self.pause_up_to(300).await;
            self.inform(machine, event);
        }
    }

    async fn pause_up_to(&mut self, millis: u64) {
        sleep(Duration::from_millis(self.rng.u64(..=millis))).await;
    }

    pub(in crate::simulation) fn change_view(&self, machine: usize, change: impl FnOnce(&mut ClusterView)) {
        self.world.network().with_server(machine, |server| {
            if let Mode::Cluster(mut view) = server.mode().clone() {
                change(&mut view);
                server.set_mode(Mode::Cluster(view));
            }
        });
    }

    /// Restarts a server in the same role.
    pub(in crate::simulation) async fn restart(
        &mut self,
        machine: usize,
        downtime: Duration,
        keeps_data: bool,
    ) {
        let data = self.world.network().kill(machine);
        sleep(downtime).await;
        self.start_again(machine, data.filter(|_| keeps_data));
    }

    /// Starts a server that was killed, in its former role and with `data`.
    pub(in crate::simulation) fn start_again(&self, machine: usize, data: Option<Change>) {
        let mode = self.mode_of(machine);
        let mut network = self.world.network();
        network.boot(machine, mode);
        network.with_server(machine, leasehold_model::Server::reset_uptime);
        if let Some(data) = data {
            network.with_server(machine, |server| server.apply(data));
        }
        let own =
            self.shards.iter().filter(|shard| shard.primary == machine || shard.replica == Some(machine));
        for (primary, replica) in own.filter_map(|shard| Some((shard.primary, shard.replica?))) {
            network.set_primary(replica, Some(primary));
        }
    }

    /// Moves the slot of `key` to the next shard, key by key, as `redis-cli --cluster reshard` does.
    pub(in crate::simulation) async fn reshard(&mut self, key: &str, max_pause: u64) {
        let slot = slot_of(key);
        let from = self.owner(slot);
        let to = (self.owner(slot) + 1) % self.shards.len();
        let source = self.shards[from].primary;
        let target = self.shards[to].primary;
        let address = self.address(target);
        self.change_view(target, |view| view.importing.push(slot));
        self.change_view(source, |view| drop(view.migrating.insert(slot, address)));
        loop {
            self.pause_up_to(max_pause).await;
            let mut network = self.world.network();
            let in_slot = |key: &&Vec<u8>| slot_of(key) == slot;
            let keys = network.with_server(source, |server| {
                server.entries().keys().filter(in_slot).cloned().collect::<Vec<_>>()
            });
            let Some(key) = self.rng.choice(keys.unwrap()) else { break };
            let entry = network.with_server(source, |server| server.put(&key, None)).unwrap();
            network.with_server(target, |server| server.put(&key, entry));
        }
        if slot + 1 < SLOTS {
            self.slots.insert(slot + 1, self.owner(slot + 1));
        }
        self.slots.insert(slot, to);
        self.inform(target, "");
        self.inform_gradually(&[target], "").await;
    }
}

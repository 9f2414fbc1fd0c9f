//! The ways in which a replica replaces its primary.

use std::time::Duration;

use leasehold_model::Mode;
use tokio::time::sleep;

use super::{Deployment, Layout, Shard};
use crate::simulation::ms;
use crate::simulation::world::Host;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::simulation) enum Failover {
    /// The replica catches up first, so nothing is lost. The old primary closes its connections.
    Planned,
    /// As planned, but with `REPLICAOF` and `SENTINEL MONITOR`: connections stay open, and the epoch falls to zero.
    ByHand,
    /// The primary is killed, and returns as an empty replica.
    Crash,
    /// As a crash, while the replica is 300 ms behind.
    CrashWithLag,
    /// The primary is cut off from all other servers, and keeps serving its clients for a while after the promotion.
    Isolation,
    /// As an isolation, but some clients and one Sentinel are on the primary's side, and the others cannot reach it.
    Minority,
    /// `SENTINEL FAILOVER`: one Sentinel promotes the replica, and the old primary accepts writes for ten more seconds.
    Forced,
}

impl Failover {
    /// Returns `true` if the new primary can lack writes that it has not acknowledged.
    pub(in crate::simulation) fn loses_writes(self) -> bool {
        !matches!(self, Self::Planned | Self::ByHand)
    }
}

impl Deployment {
    /// Sets the time from the failure of a primary to the promotion of its replica. The default is a second.
    pub(in crate::simulation) fn set_detection(&mut self, detection: Duration) {
        self.detection = detection;
        self.machines().for_each(|machine| self.inform(machine, ""));
    }

    /// Makes a Sentinel report a failover in progress, until it learns of the new primary.
    pub(in crate::simulation) fn start_leading(&self, sentinel: usize) {
        self.world.network().with_server(sentinel, |server| {
            if let Mode::Sentinel(Some(mut monitored)) = server.mode().clone() {
                monitored.is_failing_over = true;
                server.set_mode(Mode::Sentinel(Some(monitored)));
            }
        });
    }

    /// Replaces the primary of a shard with its replica, and makes it that server's replica.
    pub(in crate::simulation) async fn fail_over(&mut self, shard: usize, how: Failover) {
        let old = self.shards[shard].primary;
        let new = self.replica_of(shard);
        // The leader of a forced failover, or the Sentinel in the minority. It is the last to name the new primary.
        let sentinel = self.rng.choice(self.sentinels.clone());
        let last = sentinel.filter(|_| matches!(how, Failover::Minority | Failover::Forced));
        self.wait_until_replicated().await;
        self.lose_primary(old, new, last, how).await;

        self.shards[shard] = Shard { primary: new, replica: Some(old) };
        self.epoch = if how == Failover::ByHand { 0 } else { self.epoch + 1 };
        self.world.network().set_primary(new, None);
        if self.layout == Layout::OneAddress {
            self.swap_addresses(old, new);
        }
        let event = if how == Failover::ByHand { "+monitor" } else { "+switch-master" };
        self.inform(new, event);
        match how {
            Failover::Planned | Failover::ByHand => self.demote(old, new, how == Failover::Planned),
            // The leader must first see the promotion in the replica's `INFO`.
            Failover::Forced => sleep(ms(800)).await,
            _ => {}
        }
        let informed_later: Vec<_> = [old, new].into_iter().chain(last).collect();
        self.inform_gradually(&informed_later, event).await;

        match how {
            Failover::Planned | Failover::ByHand => {}
            Failover::Crash | Failover::CrashWithLag => self.restart(old, Duration::ZERO, false).await,
            Failover::Isolation | Failover::Minority => {
                self.end_partition(old).await;
                last.inspect(|sentinel| self.inform(*sentinel, event));
                self.demote(old, new, true);
            }
            Failover::Forced => {
                last.inspect(|leader| self.inform(*leader, event));
                sleep(Duration::from_secs(9)).await;
                self.demote(old, new, true);
            }
        }
    }

    /// Kills the primary of a shard behind one address, and promotes its replica at once. Changes in transit are lost.
    pub(in crate::simulation) fn crash_and_promote(&mut self, shard: usize) {
        let old = self.shards[shard].primary;
        let new = self.replica_of(shard);
        self.world.network().kill(old);
        self.world.network().set_primary(new, None);
        self.shards[shard] = Shard { primary: new, replica: Some(old) };
        self.swap_addresses(old, new);
    }

    /// Plays a failover up to the promotion of `new`.
    async fn lose_primary(&mut self, old: usize, new: usize, sentinel: Option<usize>, how: Failover) {
        match how {
            Failover::Planned | Failover::ByHand => {
                let mut network = self.world.network();
                let data = network.with_server(old, |server| server.snapshot()).unwrap();
                network.with_server(new, |server| server.apply(data));
                return;
            }
            Failover::Forced => {
                self.start_leading(sentinel.expect("there is no Sentinel"));
                return sleep(ms(300)).await;
            }
            Failover::Crash => drop(self.world.network().kill(old)),
            Failover::CrashWithLag => {
                // The changes in transit are lost at the promotion.
                self.world.network().machines[new].replication_delay = self.detection * 2;
                sleep(ms(300)).await;
                self.world.network().kill(old);
                self.world.network().machines[new].replication_delay = Duration::ZERO;
            }
            Failover::Isolation => {
                let others = self.machines().filter(|other| *other != old);
                let partitions = others.map(|other| (Host::Server(old), Some(Host::Server(other))));
                self.world.network().partitions.extend(partitions);
            }
            Failover::Minority => {
                let mut network = self.world.network();
                let clients = network.client_hosts().filter(|_| self.rng.bool());
                network.island = sentinel.into_iter().chain([old]).map(Host::Server).chain(clients).collect();
            }
        }
        sleep(self.detection).await;
    }

    /// Lets the old primary serve its clients for a while, and then reconnects it.
    async fn end_partition(&mut self, old: usize) {
        if self.layout == Layout::OneAddress {
            // Nothing tells the clients of the failover, so the writes must stop within 2 s of the partition.
            self.pause_up_to(800).await;
        } else {
            self.pause_up_to(3_000).await;
            self.change_view(old, |view| view.is_down = true);
            self.pause_up_to(3_000).await;
        }
        let mut network = self.world.network();
        network.partitions.retain(|(host, _)| *host != Host::Server(old));
        network.island.clear();
    }

    /// Promotes the replica of a cluster's shard, and gives it the old primary's address. No connection is closed.
    pub(in crate::simulation) async fn replace_primary(&mut self, shard: usize) {
        let old = self.shards[shard].primary;
        let new = self.replica_of(shard);
        self.wait_until_replicated().await;
        self.swap_addresses(old, new);
        self.shards[shard] = Shard { primary: new, replica: Some(old) };
        self.world.network().set_primary(new, None);
        self.world.network().set_primary(old, Some(new));
        self.machines().for_each(|machine| self.inform(machine, ""));
    }

    fn swap_addresses(&self, old: usize, new: usize) {
        for (machine, address) in [(old, self.address(new)), (new, self.address(old))] {
            self.world.network().machines[machine].address = address;
        }
    }

    /// A Sentinel closes the connections of a server that it reconfigures.
    fn demote(&self, old: usize, new: usize, is_by_sentinel: bool) {
        self.inform(old, "");
        self.world.network().set_primary(old, Some(new));
        if is_by_sentinel && self.layout == Layout::Sentinel {
            self.world.network().close_connections(old);
        }
    }

    /// Waits until each replica has had a moment without lag.
    async fn wait_until_replicated(&self) {
        for replica in self.shards.iter().filter_map(|shard| shard.replica) {
            while !self.world.network().is_replicated(replica) {
                sleep(ms(1)).await;
            }
        }
    }
}

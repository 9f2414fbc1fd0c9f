//! Starts, kills and inspects servers, and connects replicas to their primaries.

use std::time::Duration;

use leasehold_model::{Change, Mode, Output, Server};

use super::{Host, Inbound, Lane, MAX_LAG, Network, Packet};
use crate::simulation::world::machine::{ADMIN, Machine};

impl Network {
    /// Adds a machine whose server is down, and returns its index.
    pub(in crate::simulation) fn add_machine(&mut self, address: String) -> usize {
        self.machines.push(Machine::new(address, self.machines.len()));
        self.machines.len() - 1
    }

    /// Starts an empty server.
    pub(in crate::simulation) fn boot(&mut self, index: usize, mode: Mode) {
        self.machines[index].boot(self.rng.u128(1 << 127..), mode);
    }

    /// Kills a server, which closes its connections. Returns its data.
    pub(in crate::simulation) fn kill(&mut self, index: usize) -> Option<Change> {
        self.set_primary(index, None);
        self.close_connections(index);
        self.machines[index].server.take().map(|server| server.snapshot())
    }

    pub(in crate::simulation) fn close_connections(&mut self, index: usize) {
        self.with_server(index, |server| {
            for client in server.clients().filter(|client| *client != ADMIN).collect::<Vec<_>>() {
                server.disconnect(client);
            }
        });
    }

    /// Runs a command, and ignores its reply.
    pub(in crate::simulation) fn admin(&mut self, index: usize, command: &[&str]) {
        self.deliver(Packet::Admin(index, command.iter().map(|word| word.as_bytes().to_vec()).collect()));
    }

    /// Accesses a server, unless it is down, and sends whatever it then has to send.
    pub(in crate::simulation) fn with_server<T>(
        &mut self,
        index: usize,
        access: impl FnOnce(&mut Server) -> T,
    ) -> Option<T> {
        let now = self.now();
        let machine = &mut self.machines[index];
        let time = machine.read_clock(now);
        let server = machine.server.as_mut()?;
        server.set_time(time);
        let result = access(server);
        if machine.primary.is_none() {
            self.occupancy.sample(server, now, time);
        }
        let output = server.take_output();
        let changes = server.take_changes();
        for (id, output) in output {
            self.reply(
                id,
                if let Output::Frame(frame) = output { Inbound::Frame(frame) } else { Inbound::Closed },
            );
        }
        for replica in 0..self.machines.len() {
            let is_replica = self.machines[replica].primary == Some(index);
            for change in changes.iter().filter(|_| is_replica) {
                self.replicate(replica, change.clone());
            }
        }
        Some(result)
    }

    /// Makes a server a replica, which receives a snapshot, or a primary. Changes that are in transit to it are lost.
    pub(in crate::simulation) fn set_primary(&mut self, index: usize, primary: Option<usize>) {
        // A primary does not notice that a replica has left from behind a partition.
        if self.machines[index]
            .primary
            .is_some_and(|old| !self.is_cut(Host::Server(index), Host::Server(old)))
        {
            self.acknowledge(index, None);
        }
        self.lanes.retain(|lane, _| ![Lane::ToReplica(index), Lane::FromReplica(index)].contains(lane));
        self.with_server(index, |server| server.set_replica(primary.is_some()));
        let snapshot = primary.and_then(|primary| self.with_server(primary, |server| server.snapshot()));
        self.machines[index].primary = primary;
        self.machines[index].lagged_at = self.now();
        if let Some(snapshot) = snapshot {
            self.replicate(index, snapshot);
        }
    }

    /// Makes a server a replica that its primary lists at once.
    pub(in crate::simulation) fn attach(&mut self, replica: usize, primary: usize) {
        self.set_primary(replica, Some(primary));
        self.acknowledge(replica, Some(1));
    }

    fn replicate(&mut self, replica: usize, change: Change) {
        let delay = self.machines[replica].replication_delay;
        self.send(Lane::ToReplica(replica), delay, Packet::Change(replica, change, self.now()));
    }

    /// Returns the latest time at which a server expires `key`, or zero if none has it. Returns `None` while a server
    /// is down, because its data may have the key.
    pub(in crate::simulation) fn latest_expiry(&self, key: &str) -> Option<Duration> {
        self.machines
            .iter()
            .try_fold(Duration::ZERO, |latest, machine| Some(latest.max(machine.expiry(key)?)))
    }

    /// Returns `true` if no change is on its way to a replica.
    pub(in crate::simulation) fn is_replicated(&self, replica: usize) -> bool {
        !self.lanes.contains_key(&Lane::ToReplica(replica))
    }

    /// Returns for how long a replica has been connected, and has acknowledged each change within [`MAX_LAG`].
    pub(in crate::simulation) fn kept_up_for(&self, replica: usize) -> Duration {
        let now = self.now();
        let is_late = |lane| match self.lanes.get(&lane).map(|queue| &queue[0].1) {
            Some(Packet::Change(.., sent) | Packet::Acknowledge(.., sent)) => now > *sent + MAX_LAG,
            _ => false,
        };
        let Machine { primary, lagged_at, .. } = &self.machines[replica];
        if primary.is_none() || is_late(Lane::ToReplica(replica)) || is_late(Lane::FromReplica(replica)) {
            return Duration::ZERO;
        }
        now.saturating_sub(*lagged_at)
    }

    pub(super) fn acknowledge(&mut self, replica: usize, offset: Option<u64>) {
        let Machine { primary, address, .. } = &self.machines[replica];
        if let (Some(primary), address) = (*primary, address.clone()) {
            self.with_server(primary, |server| server.acknowledge(&address, offset));
        }
    }
}

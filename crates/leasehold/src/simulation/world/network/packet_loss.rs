//! A partition that drops packets, which TCP repeats after doubling delays.

use std::time::Duration;

use leasehold_model::ClientId;

use super::{Host, Lane, Network, Packet, Partition, separates};
use crate::simulation::ms;

/// The delay before the first packet of a connection is first repeated, so it is sent again after 1, 3 and 7 s.
const FIRST_CONNECT_DELAY: Duration = ms(1_000);

/// The same for all other packets.
const FIRST_DELAY: Duration = ms(200);

const MAX_DELAY: Duration = ms(120_000);

/// What becomes of the clients' connections that are open when packets start to be dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::simulation) enum OldConnections {
    Resume,
    /// They never work again, as after a firewall has lost its state.
    StayDead,
}

impl Network {
    /// Drops the packets between the hosts of `partition`, until [`Self::stop_dropping`] is called for it.
    pub(in crate::simulation) fn drop_packets(&mut self, partition: Partition, old: OldConnections) {
        self.lossy_partitions.push(partition);
        for socket in self.sockets.values_mut().filter(|_| old == OldConnections::StayDead) {
            socket.is_half_open |=
                separates(&[partition], Host::Client(socket.client), Host::Server(socket.server));
        }
    }

    pub(in crate::simulation) fn stop_dropping(&mut self, partition: Partition) {
        self.lossy_partitions.retain(|other| *other != partition);
    }

    /// If the first packet of `lane` is dropped now, schedules its repetition and returns `true`.
    pub(super) fn drop_first(&mut self, lane: Lane) -> bool {
        let last_delay = self.repeat_delays.remove(&lane);
        if !self.ends(lane).is_some_and(|(from, to)| separates(&self.lossy_partitions, from, to)) {
            return false;
        }
        let now = self.now();
        let (arrival, packet) = &mut self.lanes.get_mut(&lane).unwrap()[0];
        let first_delay =
            if matches!(packet, Packet::Connect(_)) { FIRST_CONNECT_DELAY } else { FIRST_DELAY };
        let delay = last_delay.map_or(first_delay, |delay| MAX_DELAY.min(delay * 2));
        *arrival = now + delay;
        self.repeat_delays.insert(lane, delay);
        true
    }

    /// Returns `true` if every attempt to open this connection has been dropped, so that the server does not know of it.
    pub(super) fn is_repeating_connect(&self, id: ClientId) -> bool {
        let lane = Lane::ToServer(id);
        let first = self.lanes.get(&lane).map(|queue| &queue[0].1);
        self.repeat_delays.contains_key(&lane) && matches!(first, Some(Packet::Connect(_)))
    }
}

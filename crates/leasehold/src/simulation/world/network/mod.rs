//! Carries packets between the clients and the servers, and from primaries to their replicas.
//!
//! As with TCP, each direction of a connection keeps its order. One kind of partition delays packets until it ends, and
//! the other [drops them](packet_loss).

mod clients;
mod describe;
mod names;
mod packet_loss;
mod pings;
mod servers;

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use leasehold_model::{Bytes, Change, ClientId, Reply};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, timeout_at};
use tracing::debug;

use self::describe::{describe, describe_inbound};
pub(super) use self::names::Name;
pub(in crate::simulation) use self::packet_loss::OldConnections;
use super::executions::Executions;
use super::interception::{PushFault, PushHook, RequestFault, RequestHook};
use super::machine::{ADMIN, Machine};
use super::occupancy::Occupancy;

/// A replica keeps up if it acknowledges each change within this time.
const MAX_LAG: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::simulation) enum Host {
    Client(usize),
    Server(usize),
}

/// A pair of hosts that cannot reach each other. `None` stands for every other host.
type Partition = (Host, Option<Host>);

fn separates(partitions: &[Partition], from: Host, to: Host) -> bool {
    partitions.iter().any(|&(one, other)| {
        (one == from && other.is_none_or(|other| other == to))
            || (one == to && other.is_none_or(|other| other == from))
    })
}

/// An ordered sequence of packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    ToServer(ClientId),
    ToClient(ClientId),
    ToReplica(usize),
    FromReplica(usize),
    /// One packet that waits for no other.
    Single(u64),
}

enum Packet {
    Connect(ClientId),
    Request(ClientId, Vec<Bytes>, Option<RequestFault>),
    /// The connection is open, or the server has sent this on it.
    Inbound(ClientId, Inbound),
    Close(ClientId),
    Admin(usize, Vec<Bytes>),
    /// A change for a replica, and the time at which its primary sent it.
    Change(usize, Change, Duration),
    /// The offset of that change, and the same time.
    Acknowledge(usize, u64, Duration),
}

/// What a client reads from a connection.
#[derive(Debug, Clone)]
pub(in crate::simulation) enum Inbound {
    Accepted,
    Refused,
    Frame(Reply),
    Closed,
}

struct Socket {
    client: usize,
    server: usize,
    /// `None` once the client has closed the connection.
    inbox: Option<mpsc::UnboundedSender<Inbound>>,
    /// All packets are dropped, and neither end receives a reset.
    is_half_open: bool,
}

#[derive(Default)]
struct ClientHost {
    name: String,
    /// How much longer than other packets the first one of a connection takes.
    handshake_delay: Duration,
    on_request: Option<RequestHook>,
    on_push: Option<PushHook>,
}

pub(in crate::simulation) struct Network {
    /// The time that a packet takes, in milliseconds. It must be at least 1, so that time passes in every exchange.
    pub(in crate::simulation) latency: RangeInclusive<u64>,
    /// Clients whose packets take longer by this time, in each direction.
    pub(in crate::simulation) distances: Vec<(Host, Duration)>,
    /// The partitions that deliver all packets as soon as they end.
    pub(in crate::simulation) partitions: Vec<Partition>,
    /// Hosts that reach only each other. As with `partitions`, the other packets are delayed.
    pub(in crate::simulation) island: Vec<Host>,
    /// The partitions that drop packets.
    lossy_partitions: Vec<Partition>,
    /// The latest delay of each lane whose first packet has been dropped.
    repeat_delays: BTreeMap<Lane, Duration>,
    pub(in crate::simulation) machines: Vec<Machine>,
    pub(in crate::simulation) names: BTreeMap<String, Name>,
    /// The number of connections that clients have begun to open.
    pub(in crate::simulation) attempts: usize,
    /// The number of further connections, on which they send nothing.
    pub(in crate::simulation) probes: usize,
    pub(in crate::simulation) occupancy: Occupancy,
    pub(in crate::simulation) executions: Executions,
    clients: Vec<ClientHost>,
    sockets: BTreeMap<ClientId, Socket>,
    /// The packets in transit, each with its earliest arrival. No queue is empty.
    lanes: BTreeMap<Lane, VecDeque<(Duration, Packet)>>,
    next_id: u64,
    /// A hash of the time and lane of every delivery.
    digest: sha1_smol::Sha1,
    rng: fastrand::Rng,
    started: Instant,
    changed: Arc<Notify>,
}

impl Network {
    pub(super) fn new(rng: fastrand::Rng) -> Self {
        Self {
            latency: 1..=1,
            distances: Vec::new(),
            partitions: Vec::new(),
            island: Vec::new(),
            lossy_partitions: Vec::new(),
            repeat_delays: BTreeMap::new(),
            machines: Vec::new(),
            names: BTreeMap::new(),
            attempts: 0,
            probes: 0,
            occupancy: Occupancy::default(),
            executions: Executions::default(),
            clients: Vec::new(),
            sockets: BTreeMap::new(),
            lanes: BTreeMap::new(),
            next_id: ADMIN.unsigned_abs(),
            digest: sha1_smol::Sha1::new(),
            rng,
            started: Instant::now(),
            changed: Arc::default(),
        }
    }

    /// Delivers packets as they become due. Never returns.
    pub(super) async fn run(network: Arc<Mutex<Self>>) {
        let changed = network.lock().changed.clone();
        loop {
            let next = network.lock().deliver_due();
            match next {
                Some(next) => drop(timeout_at(next, changed.notified()).await),
                None => changed.notified().await,
            }
        }
    }

    pub(super) fn wake(&self) {
        self.changed.notify_one();
    }

    pub(in crate::simulation) fn digest(&self) -> sha1_smol::Sha1 {
        self.digest.clone()
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    fn new_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    fn send(&mut self, lane: Lane, extra_delay: Duration, packet: Packet) {
        let at = self.now() + Duration::from_millis(self.rng.u64(self.latency.clone())) + extra_delay;
        self.lanes.entry(lane).or_default().push_back((at, packet));
    }

    fn send_alone(&mut self, delay: Duration, packet: Packet) {
        let lane = Lane::Single(self.new_id());
        self.send(lane, delay, packet);
    }

    /// Returns the sender and the receiver of a lane. A single packet has none, and neither has a former replica's lane.
    fn ends(&self, lane: Lane) -> Option<(Host, Host)> {
        Some(match lane {
            Lane::ToServer(id) => {
                (Host::Client(self.sockets[&id].client), Host::Server(self.sockets[&id].server))
            }
            Lane::ToClient(id) => {
                (Host::Server(self.sockets[&id].server), Host::Client(self.sockets[&id].client))
            }
            Lane::ToReplica(replica) => {
                (Host::Server(self.machines[replica].primary?), Host::Server(replica))
            }
            Lane::FromReplica(replica) => {
                (Host::Server(replica), Host::Server(self.machines[replica].primary?))
            }
            Lane::Single(_) => return None,
        })
    }

    /// Returns `true` if a partition of either kind lies between two hosts.
    fn is_cut(&self, from: Host, to: Host) -> bool {
        self.holds_back(from, to) || separates(&self.lossy_partitions, from, to)
    }

    fn holds_back(&self, from: Host, to: Host) -> bool {
        separates(&self.partitions, from, to) || self.island.contains(&from) != self.island.contains(&to)
    }

    fn distance(&self, from: Host, to: Host) -> Duration {
        let distance = self.distances.iter().find(|(host, _)| [from, to].contains(host));
        distance.map_or(Duration::ZERO, |(_, distance)| *distance)
    }

    /// Returns when the first packet of a lane can arrive, or `None` while something blocks it.
    fn arrival(&self, lane: Lane, earliest: Duration) -> Option<Duration> {
        if let Lane::Single(_) = lane {
            return Some(earliest);
        }
        let (from, to) = self.ends(lane)?;
        let earliest = earliest + self.distance(from, to);
        match to {
            _ if self.holds_back(from, to) => None,
            Host::Server(index) if self.machines[index].is_frozen => None,
            Host::Server(index) => Some(earliest.max(self.machines[index].busy_until)),
            Host::Client(_) => Some(earliest),
        }
    }

    /// Delivers every packet that is due, the oldest first. Returns when there is more to do.
    fn deliver_due(&mut self) -> Option<Instant> {
        let now = self.now();
        for index in 0..self.machines.len() {
            self.follow_pings(index);
            if self.machines[index].next_deadline().is_some_and(|deadline| deadline <= now) {
                self.with_server(index, |_| ());
            }
        }
        loop {
            let heads = self.lanes.iter().map(|(lane, queue)| (*lane, queue[0].0));
            let next = heads.filter_map(|(lane, sent)| Some((self.arrival(lane, sent)?, sent, lane))).min();
            let Some((_, _, lane)) = next.filter(|(at, ..)| *at <= now) else {
                let deadlines = self.machines.iter().filter_map(Machine::next_deadline);
                return self.started.checked_add(deadlines.chain(next.map(|(at, ..)| at)).min()?);
            };
            if self.drop_first(lane) {
                continue;
            }
            let mut queue = self.lanes.remove(&lane).unwrap();
            let (_, packet) = queue.pop_front().unwrap();
            self.lanes.extend((!queue.is_empty()).then_some((lane, queue)));
            self.digest.update(format!("{now:?}{lane:?}").as_bytes());
            self.deliver(packet);
        }
    }

    fn deliver(&mut self, packet: Packet) {
        match packet {
            Packet::Connect(id) => {
                let index = self.sockets[&id].server;
                let now = self.now();
                let is_up = self.with_server(index, |server| server.connect(id)).is_some();
                // The cost applies even if the client has given up.
                let machine = &mut self.machines[index];
                machine.busy_until = now + if is_up { machine.handshake_cost } else { Duration::ZERO };
                self.reply(id, if is_up { Inbound::Accepted } else { Inbound::Refused });
            }
            Packet::Request(id, command, fault) => self.run_request(id, command, fault),
            Packet::Inbound(id, inbound) => {
                let socket = self.sockets.get(&id).filter(|socket| !socket.is_half_open);
                if let Some(Socket { inbox: Some(inbox), client, .. }) = socket {
                    debug!("{} <- #{id} {}", self.clients[*client].name, describe_inbound(&inbound));
                    drop(inbox.send(inbound));
                }
            }
            Packet::Close(id) => {
                let Some(socket) = self.sockets.remove(&id) else { return };
                self.lanes.retain(|lane, _| ![Lane::ToServer(id), Lane::ToClient(id)].contains(lane));
                self.with_server(socket.server, |server| server.disconnect(id));
            }
            Packet::Admin(index, command) => _ = self.execute(index, ADMIN, command),
            Packet::Change(replica, change, sent) => {
                let offset = change.offset;
                if self.with_server(replica, |server| server.apply(change)).is_some() {
                    self.send(
                        Lane::FromReplica(replica),
                        Duration::ZERO,
                        Packet::Acknowledge(replica, offset, sent),
                    );
                }
            }
            Packet::Acknowledge(replica, offset, sent) => {
                if self.now() > sent + MAX_LAG {
                    self.machines[replica].lagged_at = self.now();
                }
                self.acknowledge(replica, Some(offset));
            }
        }
    }

    fn run_request(&mut self, id: ClientId, command: Vec<Bytes>, fault: Option<RequestFault>) {
        let Socket { client, server: index, is_half_open, .. } = self.sockets[&id];
        if is_half_open {
            return;
        }
        debug!(
            "{} #{id} -> {} {}",
            self.clients[client].name,
            self.machines[index].address,
            describe(&command)
        );
        match fault {
            Some(RequestFault::Lost) => return self.reset(id),
            Some(RequestFault::ResetAndDelayed(delay)) => {
                self.send_alone(delay, Packet::Admin(index, command));
                return self.reset(id);
            }
            // No client can keep a proxy from repeating a write.
            Some(RequestFault::Repeated(delay)) if !Executions::is_counted(&command) => {
                self.send_alone(delay, Packet::Admin(index, command.clone()));
            }
            Some(RequestFault::ScriptsFlushed) => self.admin(index, &["SCRIPT", "FLUSH"]),
            _ => {}
        }
        // The model has no users.
        if command[0] == b"AUTH" && self.machines[index].server.is_some() {
            let reply = if self.machines[index].refuses_logins {
                Reply::Error("WRONGPASS invalid username-password pair or user is disabled.".into())
            } else {
                Reply::Simple("OK".into())
            };
            return self.reply(id, Inbound::Frame(reply));
        }
        if command[0] == b"SENTINEL" {
            self.report_pings(index);
        }
        let now = self.now();
        self.machines[index].spend_time_on(&command, now);
        let is_known = self.execute(index, id, command);
        if fault == Some(RequestFault::ReplyLost) {
            self.reset(id);
        } else if !is_known {
            self.reply(id, Inbound::Closed);
        }
    }

    /// Gives a request to a server. Returns `false` if the server is down, or does not know the connection.
    fn execute(&mut self, index: usize, id: ClientId, command: Vec<Bytes>) -> bool {
        let result = self.with_server(index, |server| {
            let is_known = server.clients().any(|open| open == id);
            (is_known, Executions::run(server, id, command))
        });
        let Some((is_known, counted_write)) = result else { return false };
        if let Some(write) = counted_write {
            self.executions.record(write);
        }
        is_known
    }

    fn reply(&mut self, id: ClientId, inbound: Inbound) {
        let Some(client) = self.sockets.get(&id).map(|socket| socket.client) else { return };
        let is_push = matches!(&inbound, Inbound::Frame(Reply::Array(parts))
            if matches!(&parts[..], [Reply::Bulk(kind), _, _] if kind == b"message" || kind == b"smessage"));
        let fault = self.clients[client].on_push.as_mut().filter(|_| is_push).and_then(|hook| hook());
        let mut delay = Duration::ZERO;
        match fault {
            Some(PushFault::Lost) => return,
            Some(PushFault::Overtaken(delay)) => return self.send_alone(delay, Packet::Inbound(id, inbound)),
            Some(PushFault::Duplicated) => {
                self.send(Lane::ToClient(id), delay, Packet::Inbound(id, inbound.clone()));
            }
            Some(PushFault::Delayed(extra)) => delay = extra,
            None => {}
        }
        self.send(Lane::ToClient(id), delay, Packet::Inbound(id, inbound));
    }
}

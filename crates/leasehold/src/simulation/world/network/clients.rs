//! What clients do with their connections, and the faults that affect one client.

use std::time::Duration;

use leasehold_model::{Bytes, ClientId};
use tokio::sync::mpsc;

use super::{ClientHost, Host, Inbound, Lane, Network, Packet, Socket};
use crate::backend::transport::Answer;
use crate::simulation::world::{PushFault, RequestFault};

/// The time after which a server closes a connection whose packets have stopped without notice.
const KEEP_ALIVE: Duration = Duration::from_secs(60);

impl Network {
    pub(in crate::simulation) fn add_client(&mut self, name: &str) -> Host {
        self.clients.push(ClientHost { name: name.to_owned(), ..ClientHost::default() });
        Host::Client(self.clients.len() - 1)
    }

    pub(in crate::simulation) fn client_hosts(&self) -> impl Iterator<Item = Host> + use<> {
        (0..self.clients.len()).map(Host::Client)
    }

    fn client(&mut self, host: Host) -> &mut ClientHost {
        let Host::Client(index) = host else { panic!("{host:?} is not a client") };
        &mut self.clients[index]
    }

    pub(super) fn machine_at(&self, address: &str) -> usize {
        let named = self.machines.iter().position(|machine| machine.address == address);
        named.or_else(|| Self::machine_with_ip(address)).expect("a known address")
    }

    /// Opens a connection that sends nothing. Returns the answer and its delay, or `None` during a partition.
    ///
    /// The machine answers even if its server is busy or frozen, and the server spends no time on a handshake.
    pub(in crate::simulation) fn probe(&mut self, host: Host, address: &str) -> Option<(Answer, Duration)> {
        self.probes += 1;
        let index = self.machine_at(address);
        let server = Host::Server(index);
        if self.is_cut(host, server) {
            return None;
        }
        let answer = if self.machines[index].server.is_some() { Answer::Accepted } else { Answer::Refused };
        let one_way = Duration::from_millis(*self.latency.end()) + self.distance(host, server);
        Some((answer, one_way * 2 + self.client(host).handshake_delay))
    }

    /// Begins to open a connection.
    pub(in crate::simulation) fn open(
        &mut self,
        host: Host,
        address: &str,
    ) -> (ClientId, mpsc::UnboundedReceiver<Inbound>) {
        let Host::Client(client) = host else { panic!("{host:?} is not a client") };
        let server = self.machine_at(address);
        let id = self.new_id().cast_signed();
        let (inbox, inbound) = mpsc::unbounded_channel();
        self.attempts += 1;
        self.sockets.insert(id, Socket { client, server, inbox: Some(inbox), is_half_open: false });
        self.send(Lane::ToServer(id), self.clients[client].handshake_delay, Packet::Connect(id));
        self.wake();
        (id, inbound)
    }

    pub(in crate::simulation) fn write(&mut self, id: ClientId, command: Vec<Bytes>) {
        let Socket { client, server, .. } = self.sockets[&id];
        let fault = self.clients[client].on_request.as_mut().and_then(|hook| hook(&command[0]));
        let delay = if let Some(RequestFault::Delayed(delay)) = fault { delay } else { Duration::ZERO };
        let delay = delay + self.machines[server].request_delay;
        self.send(Lane::ToServer(id), delay, Packet::Request(id, command, fault));
        self.wake();
    }

    /// Closes the client's end. Requests that are in transit still arrive.
    pub(in crate::simulation) fn close(&mut self, id: ClientId) {
        if self.is_repeating_connect(id) {
            return self.deliver(Packet::Close(id));
        }
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        socket.inbox = None;
        let delay = if socket.is_half_open { KEEP_ALIVE } else { Duration::ZERO };
        self.send(Lane::ToServer(id), delay, Packet::Close(id));
        self.wake();
    }

    /// Returns the connections that a client has not closed.
    pub(in crate::simulation) fn connections_of(&self, host: Host) -> Vec<ClientId> {
        let own = self
            .sockets
            .iter()
            .filter(|(_, socket)| Host::Client(socket.client) == host && socket.inbox.is_some());
        own.map(|(id, _)| *id).collect()
    }

    pub(in crate::simulation) fn on_request(
        &mut self,
        host: Host,
        hook: impl FnMut(&[u8]) -> Option<RequestFault> + Send + 'static,
    ) {
        self.client(host).on_request = Some(Box::new(hook));
    }

    pub(in crate::simulation) fn on_push(
        &mut self,
        host: Host,
        hook: impl FnMut() -> Option<PushFault> + Send + 'static,
    ) {
        self.client(host).on_push = Some(Box::new(hook));
    }

    /// Makes a client's new connections take longer to open, without making a server busy.
    pub(in crate::simulation) fn delay_handshakes(&mut self, host: Host, delay: Duration) {
        self.client(host).handshake_delay = delay;
    }

    /// Resets all connections of a client.
    pub(in crate::simulation) fn reset_all(&mut self, host: Host) {
        for id in self.connections_of(host) {
            self.reset(id);
        }
    }

    /// Resets a connection. The replies in transit are lost, and so are the requests.
    pub(in crate::simulation) fn reset(&mut self, id: ClientId) {
        self.with_server(self.sockets[&id].server, |server| server.disconnect(id));
        self.lanes.remove(&Lane::ToClient(id));
        self.reply(id, Inbound::Closed);
    }

    /// Drops all further packets of a connection without resetting it, as a load balancer can.
    pub(in crate::simulation) fn make_half_open(&mut self, id: ClientId) {
        self.sockets.get_mut(&id).unwrap().is_half_open = true;
    }
}

//! The handle through which a test controls a relay.

use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::conn::{Conn, Direction, Link};
use super::registry::Registry;
use super::serve::{Command, run};
use crate::detour::{Detour, Entrance};
use crate::server::Server;

/// A TCP relay that can pause, delay and close connections. Dropping it closes its port and connections.
///
/// The relay has its own thread, so it keeps running if the test blocks its runtime or has none. Pausing, cutting and
/// refusing connections take effect before the method returns.
pub struct Relay {
    address: SocketAddr,
    detour: Detour,
    registry: Arc<Registry>,
    /// One thread for each port.
    threads: Vec<(UnboundedSender<Command>, JoinHandle<()>)>,
}

impl Relay {
    /// Starts a relay that forwards to `server`.
    ///
    /// # Panics
    /// If its thread cannot be started.
    #[must_use]
    pub fn to(server: &Server) -> Self {
        Self::start(Detour::to(server))
    }

    /// Starts a relay that forwards to the `host:port` in `target`.
    ///
    /// # Panics
    /// If its thread cannot be started.
    #[must_use]
    pub fn to_address(target: &str) -> Self {
        Self::start(Detour::to_address(target))
    }

    fn start((detour, entrances): (Detour, Vec<Entrance>)) -> Self {
        let address = entrances[0].address;
        let registry =
            Arc::new(Registry::new(entrances.iter().map(|entrance| entrance.target.clone()).collect()));
        let spawn = |(port, Entrance { listener, address, reserved, .. })| {
            let registry = Arc::clone(&registry);
            let (commands, receiver) = unbounded_channel();
            let thread = std::thread::Builder::new().name("relay".into());
            let thread = thread.spawn(move || {
                // Nothing listens on the port while the relay refuses connections.
                let _reserved = reserved;
                run(&registry, port, listener, address, receiver);
            });
            (commands, thread.unwrap_or_else(|error| panic!("cannot start the relay's thread: {error}")))
        };
        let threads = entrances.into_iter().enumerate().map(spawn).collect();
        Self { address, detour, registry, threads }
    }

    /// Like [`Server::url`], but connects through this relay.
    #[must_use]
    pub fn url(&self) -> String {
        self.detour.url().to_owned()
    }

    /// Returns what a client needs to connect through this relay in any [`TestTopology`](crate::TestTopology).
    #[must_use]
    pub const fn detour(&self) -> &Detour {
        &self.detour
    }

    /// Returns the relay's `host:port`.
    #[must_use]
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// Returns the relay's port.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.address.port()
    }

    /// Closes all open connections. The relay still accepts new ones.
    pub fn cut(&self) {
        for conn in self.conns() {
            conn.cut();
        }
    }

    /// Forwards new connections to `server`, like a DNS or virtual IP change. Open connections are not affected.
    pub fn redirect_to(&self, server: &Server) {
        server.address().clone_into(&mut self.registry.lock().targets[0]);
    }

    /// Stops forwarding in `direction`, on open and future connections.
    ///
    /// Buffered bytes are delivered when forwarding resumes, unless their connection is cut first. With
    /// [`Direction::Both`] the relay acts as a black hole: it accepts connections and never replies.
    pub fn pause(&self, direction: Direction) {
        self.update_links(|link| link.set_paused(direction, true));
    }

    /// Resumes forwarding in both directions on all connections.
    pub fn resume(&self) {
        self.update_links(|link| link.set_paused(Direction::Both, false));
    }

    /// Adds latency in `direction`, on open and future connections. Order and throughput are unchanged. With
    /// [`Direction::Both`] the round trip grows by twice the delay.
    pub fn delay(&self, direction: Direction, delay: Duration) {
        self.update_links(|link| link.set_delay(direction, delay));
    }

    fn update_links(&self, update: impl Fn(&mut Link)) {
        let mut state = self.registry.lock();
        update(&mut state.initial_link);
        for conn in &state.conns {
            conn.update_link(&update);
        }
    }

    /// Refuses new connections. Open connections are not affected.
    pub fn refuse(&self) {
        self.execute(Command::Refuse);
    }

    /// Accepts new connections again.
    pub fn accept(&self) {
        self.execute(Command::Accept);
    }

    /// Sends a command to the relay's threads and waits until it has been executed.
    fn execute(&self, command: impl Fn(mpsc::Sender<()>) -> Command) {
        let (done_tx, done_rx) = mpsc::channel();
        for (commands, _) in &self.threads {
            // Sending fails only if the thread has panicked, and then its message has been printed.
            let _ = commands.send(command(done_tx.clone()));
        }
        drop(done_tx);
        let _ = done_rx.recv();
    }

    /// Frees the records of closed connections, so that a long test does not grow. [`accepted`](Self::accepted) and
    /// [`conn`](Self::conn) no longer count them.
    pub fn forget_closed(&self) {
        self.registry.lock().conns.retain(Conn::is_open);
    }

    /// Returns the number of connections accepted so far, including closed ones.
    #[must_use]
    pub fn accepted(&self) -> usize {
        self.registry.lock().conns.len()
    }

    /// Returns the open connections, in the order in which they were accepted.
    #[must_use]
    pub fn conns(&self) -> Vec<Conn> {
        self.registry.lock().conns.iter().filter(|conn| conn.is_open()).cloned().collect()
    }

    /// Returns the `nth` accepted connection, counted from 0. It may be closed. In a cluster, only the connections
    /// to the node that stores the lock `a` count.
    ///
    /// # Panics
    /// If there is no such connection.
    #[must_use]
    pub fn conn(&self, nth: usize) -> Conn {
        let conns: Vec<_> =
            self.registry.lock().conns.iter().filter(|conn| conn.port == 0).cloned().collect();
        conns
            .get(nth)
            .unwrap_or_else(|| panic!("no connection {nth}; only {} were accepted", conns.len()))
            .clone()
    }
}

impl fmt::Debug for Relay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "relay at {}", self.address)
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        for (commands, thread) in self.threads.drain(..) {
            let _ = commands.send(Command::Stop);
            let _ = thread.join();
        }
    }
}

//! Forwards one connection through a relay.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// A direction of traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the client to the server: commands.
    ToServer,
    /// From the server to the client: replies and messages.
    ToClient,
    /// Both ways.
    Both,
}

/// The simulated network conditions of one connection.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Link {
    to_server_paused: bool,
    to_client_paused: bool,
    closed: bool,
    to_server_delay: Duration,
    to_client_delay: Duration,
}

impl Link {
    pub(super) fn set_delay(&mut self, direction: Direction, delay: Duration) {
        if direction != Direction::ToClient {
            self.to_server_delay = delay;
        }
        if direction != Direction::ToServer {
            self.to_client_delay = delay;
        }
    }

    fn delay(self, direction: Direction) -> Duration {
        if direction == Direction::ToServer { self.to_server_delay } else { self.to_client_delay }
    }

    pub(super) fn set_paused(&mut self, direction: Direction, paused: bool) {
        if direction != Direction::ToClient {
            self.to_server_paused = paused;
        }
        if direction != Direction::ToServer {
            self.to_client_paused = paused;
        }
    }

    fn is_paused(self, direction: Direction) -> bool {
        match direction {
            Direction::ToServer => self.to_server_paused,
            Direction::ToClient => self.to_client_paused,
            Direction::Both => self.to_server_paused && self.to_client_paused,
        }
    }
}

/// A handle to a connection that a relay accepted. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Conn {
    /// The index of the relay's port that accepted it. A relay to a cluster has several.
    pub(super) port: usize,
    number: usize,
    server_side: Arc<OnceLock<SocketAddr>>,
    link: Arc<watch::Sender<Link>>,
    round_trips: Arc<AtomicU64>,
    awaits_reply: Arc<AtomicBool>,
}

impl Conn {
    pub(super) fn new(port: usize, number: usize, link: Link) -> Self {
        Self {
            port,
            number,
            server_side: Arc::default(),
            link: Arc::new(watch::Sender::new(link)),
            round_trips: Arc::default(),
            awaits_reply: Arc::default(),
        }
    }

    /// Returns the connection's index, counted from 0 in the order of acceptance. Each cluster node has its own count.
    #[must_use]
    pub const fn number(&self) -> usize {
        self.number
    }

    /// Returns the relay's address as the server sees it (`addr` in `CLIENT LIST`), or `None` until it has connected.
    #[must_use]
    pub fn upstream_addr(&self) -> Option<SocketAddr> {
        self.server_side.get().copied()
    }

    /// Returns `true` until the connection is closed.
    #[must_use]
    pub fn is_open(&self) -> bool {
        !self.link.borrow().closed
    }

    /// Returns the number of round trips that the client has started. Pipelined requests count as one.
    #[must_use]
    pub fn round_trips(&self) -> u64 {
        self.round_trips.load(Ordering::Relaxed)
    }

    /// Delays the bytes of this connection. See [`Relay::delay`](crate::Relay::delay).
    pub fn delay(&self, direction: Direction, delay: Duration) {
        self.update_link(|link| link.set_delay(direction, delay));
    }

    /// Closes the connection.
    pub fn cut(&self) {
        self.link.send_modify(|link| link.closed = true);
    }

    /// Stops forwarding in `direction`. Buffered bytes are delivered when forwarding resumes.
    pub fn pause(&self, direction: Direction) {
        self.set_paused(direction, true);
    }

    /// Resumes forwarding in both directions.
    pub fn resume(&self) {
        self.set_paused(Direction::Both, false);
    }

    fn set_paused(&self, direction: Direction, paused: bool) {
        self.update_link(|link| link.set_paused(direction, paused));
    }

    pub(super) fn update_link(&self, update: impl FnOnce(&mut Link)) {
        self.link.send_modify(update);
    }
}

/// Connects to the server and forwards bytes until both sides have closed or the connection is cut.
pub(super) async fn forward(conn: &Conn, client: TcpStream, target: &str) {
    // The client sees an error as a closed connection.
    let _ = try_forward(conn, client, target).await;
    conn.cut();
}

async fn try_forward(conn: &Conn, client: TcpStream, target: &str) -> io::Result<()> {
    let mut cut = conn.link.subscribe();
    let server = tokio::select! {
        server = TcpStream::connect(target) => server?,
        _ = cut.wait_for(|link| link.closed) => return Ok(()),
    };
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let _ = conn.server_side.set(server.local_addr()?);
    let (client_reads, client_writes) = client.into_split();
    let (server_reads, server_writes) = server.into_split();
    let requests = pump(conn, Direction::ToServer, client_reads, server_writes);
    let replies = pump(conn, Direction::ToClient, server_reads, client_writes);
    tokio::select! {
        // When one side closes, forward its EOF and keep forwarding the other direction.
        ended = async { tokio::try_join!(requests, replies) } => ended.map(|_| ()),
        _ = cut.wait_for(|link| link.closed) => Ok(()),
    }
}

async fn pump(
    conn: &Conn,
    direction: Direction,
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    let mut link = conn.link.subscribe();
    let mut bytes = vec![0; 16 * 1024];
    // Chunks that were read, and when each is due. An empty chunk is the end of the stream.
    let mut in_transit: VecDeque<(Instant, Vec<u8>)> = VecDeque::new();
    loop {
        wait_until_resumed(&mut link, direction).await;
        let due = in_transit.front().map(|(due, _)| *due);
        if due.is_none_or(|due| due > Instant::now()) {
            let ended = in_transit.back().is_some_and(|(_, chunk)| chunk.is_empty());
            tokio::select! {
                count = from.read(&mut bytes), if !ended => {
                    let count = count?;
                    let delay = conn.link.borrow().delay(direction);
                    in_transit.push_back((Instant::now() + delay, bytes[..count].to_vec()));
                    if direction == Direction::ToServer && !conn.awaits_reply.swap(true, Ordering::Relaxed) {
                        conn.round_trips.fetch_add(1, Ordering::Relaxed);
                    }
                }
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
                _ = link.wait_for(|link| link.is_paused(direction)) => {}
            }
            continue;
        }
        let chunk = in_transit.pop_front().map(|(_, chunk)| chunk).unwrap_or_default();
        if chunk.is_empty() {
            return to.shutdown().await;
        }
        if direction == Direction::ToClient {
            conn.awaits_reply.store(false, Ordering::Relaxed);
        }
        to.write_all(&chunk).await?;
    }
}

/// Never completes after a cut, so that nothing is forwarded before the connection's task ends.
async fn wait_until_resumed(link: &mut watch::Receiver<Link>, direction: Direction) {
    // This cannot fail, because the `Conn` keeps the sender alive.
    let _ = link.wait_for(|link| !link.closed && !link.is_paused(direction)).await;
}

//! One connection through a relay, and the gate that its bytes pass.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// Which bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the client to the server: commands.
    ToServer,
    /// From the server to the client: replies and messages.
    ToClient,
    /// Both ways.
    Both,
}

/// What may pass.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Gate {
    to_server_held: bool,
    to_client_held: bool,
    closed: bool,
    /// Bytes a second.
    pub(super) pace: Option<NonZeroU32>,
    to_server_delay: Duration,
    to_client_delay: Duration,
}

impl Gate {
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

    pub(super) fn turn(&mut self, direction: Direction, held: bool) {
        if direction != Direction::ToClient {
            self.to_server_held = held;
        }
        if direction != Direction::ToServer {
            self.to_client_held = held;
        }
    }

    fn holds(self, direction: Direction) -> bool {
        match direction {
            Direction::ToServer => self.to_server_held,
            Direction::ToClient => self.to_client_held,
            Direction::Both => self.to_server_held && self.to_client_held,
        }
    }
}

/// One connection that a relay accepted; a handle, cheap to clone.
#[derive(Clone, Debug)]
pub struct Conn {
    number: usize,
    client: Option<SocketAddr>,
    server_side: Arc<OnceLock<SocketAddr>>,
    gate: Arc<watch::Sender<Gate>>,
    to_server: Arc<AtomicU64>,
    to_client: Arc<AtomicU64>,
    round_trips: Arc<AtomicU64>,
    awaits_reply: Arc<AtomicBool>,
}

impl Conn {
    pub(super) fn new(number: usize, client: Option<SocketAddr>, gate: Gate) -> Self {
        Self {
            number,
            client,
            server_side: Arc::default(),
            gate: Arc::new(watch::Sender::new(gate)),
            to_server: Arc::default(),
            to_client: Arc::default(),
            round_trips: Arc::default(),
            awaits_reply: Arc::default(),
        }
    }

    /// Its place in the order in which connections were accepted, from 0.
    #[must_use]
    pub const fn number(&self) -> usize {
        self.number
    }

    /// The client's end, as the relay sees it.
    #[must_use]
    pub const fn client(&self) -> Option<SocketAddr> {
        self.client
    }

    /// The relay's end, as the server sees it: the `addr` of `CLIENT LIST`. None until it is connected.
    #[must_use]
    pub fn server_side(&self) -> Option<SocketAddr> {
        self.server_side.get().copied()
    }

    /// Whether it still stands.
    #[must_use]
    pub fn is_open(&self) -> bool {
        !self.gate.borrow().closed
    }

    /// Bytes that went on to the server.
    #[must_use]
    pub fn to_server(&self) -> u64 {
        self.to_server.load(Ordering::Relaxed)
    }

    /// Bytes that went on to the client.
    #[must_use]
    pub fn to_client(&self) -> u64 {
        self.to_client.load(Ordering::Relaxed)
    }

    /// How often the client has sent something after a reply, or for the first time. Pipelined requests count once.
    #[must_use]
    pub fn round_trips(&self) -> u64 {
        self.round_trips.load(Ordering::Relaxed)
    }

    /// Delays the bytes of this connection. See [`Relay::delay`](crate::Relay::delay).
    pub fn delay(&self, direction: Direction, delay: Duration) {
        self.change(|gate| gate.set_delay(direction, delay));
    }

    /// Closes it, now.
    pub fn cut(&self) {
        self.gate.send_modify(|gate| gate.closed = true);
    }

    /// Stops passing bytes in that direction.
    pub fn hold(&self, direction: Direction) {
        self.turn(direction, true);
    }

    /// Passes bytes again, in both directions.
    pub fn let_go(&self) {
        self.turn(Direction::Both, false);
    }

    fn turn(&self, direction: Direction, held: bool) {
        self.change(|gate| gate.turn(direction, held));
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Gate)) {
        self.gate.send_modify(change);
    }
}

/// Connects to the server and passes bytes until one side ends or the connection is cut.
pub(super) async fn carry(conn: &Conn, client: TcpStream, target: &str) {
    // A failing connection ends like a closed one: for the client it is the same.
    let _over = carry_on(conn, client, target).await;
    conn.cut();
}

async fn carry_on(conn: &Conn, client: TcpStream, target: &str) -> io::Result<()> {
    let mut cut = conn.gate.subscribe();
    let server = tokio::select! {
        server = TcpStream::connect(target) => server?,
        _ = cut.wait_for(|gate| gate.closed) => return Ok(()),
    };
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    // Set once, here.
    let _first = conn.server_side.set(server.local_addr()?);
    let (client_reads, client_writes) = client.into_split();
    let (server_reads, server_writes) = server.into_split();
    let up = pump(conn, Direction::ToServer, &conn.to_server, client_reads, server_writes);
    let down = pump(conn, Direction::ToClient, &conn.to_client, server_reads, client_writes);
    tokio::select! {
        // One side's end is passed on, and what the other still says is let through.
        ended = async { tokio::try_join!(up, down) } => ended.map(|_| ()),
        _ = cut.wait_for(|gate| gate.closed) => Ok(()),
    }
}

async fn pump(
    conn: &Conn,
    direction: Direction,
    passed: &AtomicU64,
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    let mut gate = conn.gate.subscribe();
    let mut bytes = vec![0; 16 * 1024];
    // Chunks that were read, and when each is due. An empty chunk is the end of the stream.
    let mut in_transit: VecDeque<(Instant, Vec<u8>)> = VecDeque::new();
    loop {
        opened(&mut gate, direction).await;
        let due = in_transit.front().map(|(due, _)| *due);
        if due.is_none_or(|due| due > Instant::now()) {
            let ended = in_transit.back().is_some_and(|(_, chunk)| chunk.is_empty());
            tokio::select! {
                count = from.read(&mut bytes), if !ended => {
                    let (count, delay) = (count?, conn.gate.borrow().delay(direction));
                    in_transit.push_back((Instant::now() + delay, bytes[..count].to_vec()));
                    if direction == Direction::ToServer && !conn.awaits_reply.swap(true, Ordering::Relaxed) {
                        conn.round_trips.fetch_add(1, Ordering::Relaxed);
                    }
                }
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
                _ = gate.wait_for(|gate| gate.holds(direction)) => {}
            }
            continue;
        }
        let chunk = in_transit.pop_front().map(|(_, chunk)| chunk).unwrap_or_default();
        let count = chunk.len();
        if count == 0 {
            return to.shutdown().await;
        }
        if direction == Direction::ToClient {
            conn.awaits_reply.store(false, Ordering::Relaxed);
        }
        let pace = gate.borrow().pace;
        // A tenth of a second's worth at a time: slow, and not in lumps.
        let most =
            pace.map_or(count, |pace| usize::try_from(pace.get() / 10).map_or(count, |most| most.max(1)));
        for part in chunk.chunks(most) {
            to.write_all(part).await?;
            passed.fetch_add(u64::try_from(part.len()).unwrap_or(0), Ordering::Relaxed);
            if let (Some(pace), Ok(length)) = (pace, u32::try_from(part.len())) {
                tokio::time::sleep(Duration::from_secs(1) * length / pace.get()).await;
            }
        }
    }
}

async fn opened(gate: &mut watch::Receiver<Gate>, direction: Direction) {
    // Fails only when the sender is gone, and `conn` holds it.
    let _open = gate.wait_for(|gate| !gate.holds(direction)).await;
}

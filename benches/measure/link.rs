//! A TCP relay that gives a server on loopback the round-trip time of a network.
//!
//! The test kit's relay delays by whole milliseconds, and the kernel's `netem` needs root and a module.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use leasehold_testkit::Server;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

use super::failure::Failure;
use super::machine::until_idle;
use super::stats::median;
use crate::peers::Timer;

/// About how long each delay is tried.
const CALIBRATION_STEP: Duration = Duration::from_millis(250);

/// Bytes that are in transit, the time when they were received, and their destination.
type Chunk = (Vec<u8>, Instant, Arc<TcpStream>);

/// Runs on its own thread until it is dropped.
pub(crate) struct DelayedLink {
    /// The server's URL through this link, for a user with all permissions.
    pub(crate) url: String,
    /// The median time of a `PING`, in seconds.
    pub(crate) round_trip: f64,
    _stop: oneshot::Sender<()>,
}

impl DelayedLink {
    /// Starts a link, and adjusts its delay until a `PING` takes about `round_trip`.
    pub(crate) async fn to(server: &Server, round_trip: Duration) -> Result<Self, Failure> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?.to_string();
        let target = server.address().to_owned();
        let delay = Arc::new(AtomicU64::new(0));
        let (stop, stopped) = oneshot::channel();
        let relay = relay(listener, target, delay.clone(), stopped);
        thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(relay)
        });

        let mut connection = server.login(&address).await?;
        let mut one_way = round_trip.as_secs_f64() / 3.0;
        let mut measured = 0.0;
        // Half steps, because one measurement is noisy. The last ones only measure.
        let mut last = Vec::new();
        for step in 0..12 {
            if (1..8).contains(&step) {
                one_way = (one_way + (round_trip.as_secs_f64() - measured) / 4.0).max(0.0);
                last.clear();
            }
            delay.store(u64::try_from(Duration::from_secs_f64(one_way).as_nanos())?, Ordering::Relaxed);
            until_idle().await;
            for _ in 0..CALIBRATION_STEP.as_micros().div_ceil(round_trip.as_micros()) {
                let sent = Instant::now();
                connection.call(&["PING"]).await;
                last.push(sent.elapsed().as_secs_f64());
            }
            measured = median(&last);
        }
        Ok(Self {
            url: server.admin_url().replace(server.address(), &address),
            round_trip: measured,
            _stop: stop,
        })
    }
}

async fn relay(
    listener: std::net::TcpListener,
    target: String,
    delay: Arc<AtomicU64>,
    stopped: oneshot::Receiver<()>,
) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    let (sender, chunks) = mpsc::unbounded_channel();
    let accept = async {
        loop {
            tokio::spawn(connect(listener.accept().await?.0, target.clone(), sender.clone()));
        }
    };
    tokio::select! {
        result = accept => result,
        result = deliver(chunks, &delay) => result,
        _ = stopped => Ok(()),
    }
}

/// Relays one connection until either side closes it.
async fn connect(client: TcpStream, target: String, chunks: mpsc::UnboundedSender<Chunk>) -> io::Result<()> {
    let client = Arc::new(client);
    let server = Arc::new(TcpStream::connect(target).await?);
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    tokio::select! {
        result = receive(&client, &server, &chunks) => result,
        result = receive(&server, &client, &chunks) => result,
    }
}

async fn receive(
    from: &TcpStream,
    to: &Arc<TcpStream>,
    chunks: &mpsc::UnboundedSender<Chunk>,
) -> io::Result<()> {
    let mut buffer = vec![0; 64 * 1_024];
    loop {
        from.readable().await?;
        match from.try_read(&mut buffer) {
            Ok(0) => return Ok(()),
            Ok(length) => drop(chunks.send((buffer[..length].to_vec(), Instant::now(), to.clone()))),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
}

/// Writes each chunk when it is due. All have the same delay, so one queue and one timer serve every connection.
async fn deliver(mut chunks: mpsc::UnboundedReceiver<Chunk>, delay: &AtomicU64) -> io::Result<()> {
    let mut timer = Timer::new()?;
    while let Some((bytes, received, to)) = chunks.recv().await {
        timer
            .sleep(Duration::from_nanos(delay.load(Ordering::Relaxed)).saturating_sub(received.elapsed()))
            .await?;
        let mut rest = &bytes[..];
        while !rest.is_empty() && to.writable().await.is_ok() {
            match to.try_write(rest) {
                Ok(length) => rest = &rest[length..],
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(_) => break,
            }
        }
    }
    Ok(())
}

//! A TCP relay that gives a server on loopback the round-trip time of a network.
//!
//! The test kit's relay delays by whole milliseconds, and the kernel's `netem` needs root and a module.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, thread};

use leasehold_testkit::Server;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

use super::failure::Failure;
use crate::peers::Timer;

/// Bytes that are in transit, the time when they were received, and their destination.
type Chunk = (Vec<u8>, Instant, Arc<TcpStream>);

/// Runs on its own thread until it is dropped.
pub(crate) struct DelayedLink {
    /// The server's URL through this link, for a user with all permissions.
    pub(crate) url: String,
    _stop: oneshot::Sender<()>,
}

impl DelayedLink {
    /// Starts a link, which delays the bytes in each direction by half of `round_trip`.
    pub(crate) fn to(server: &Server, round_trip: Duration) -> Result<Self, Failure> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?.to_string();
        let target = server.address().to_owned();
        let (stop, stopped) = oneshot::channel();
        let relay = relay(listener, target, round_trip / 2, stopped);
        thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(relay)
        });
        Ok(Self { url: server.admin_url().replace(server.address(), &address), _stop: stop })
    }
}

async fn relay(
    listener: std::net::TcpListener,
    target: String,
    delay: Duration,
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
        result = deliver(chunks, delay) => result,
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
async fn deliver(mut chunks: mpsc::UnboundedReceiver<Chunk>, delay: Duration) -> io::Result<()> {
    let mut timer = Timer::new()?;
    while let Some((bytes, received, to)) = chunks.recv().await {
        timer.sleep(delay.saturating_sub(received.elapsed())).await?;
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

//! Finds free ports on the loopback interface.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::{Mutex, PoisonError};

/// A TCP port that no test process chooses until this value is dropped, even while nothing listens on it. Otherwise the
/// client of a killed server could reach the server of another test.
pub(crate) struct ReservedPort {
    pub(crate) number: u16,
    /// The UDP ports with the same numbers. They serve as locks between processes.
    locks: Vec<UdpSocket>,
}

impl ReservedPort {
    /// Reserves a random free port below the ephemeral range.
    pub(crate) fn any() -> Self {
        loop {
            let number = fastrand::u16(12_000..32_000);
            if let Some(lock) = lock_if_free(number) {
                return Self { number, locks: vec![lock] };
            }
        }
    }

    /// Also reserves the port 10,000 higher, which a cluster node uses for the cluster bus.
    pub(crate) fn for_cluster() -> Self {
        loop {
            let mut port = Self::any();
            if port.number < 22_000
                && let Some(lock) = lock_if_free(port.number + 10_000)
            {
                port.locks.push(lock);
                return port;
            }
        }
    }
}

/// Binds a non-blocking listener to a free port. Any runtime can adopt it.
pub(crate) fn listen() -> (TcpListener, SocketAddr, ReservedPort) {
    loop {
        let port = ReservedPort::any();
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port.number));
        if let Ok(listener) = TcpListener::bind(address)
            && listener.set_nonblocking(true).is_ok()
        {
            return (listener, address, port);
        }
    }
}

/// Returns a port that was free when checked. Another process may take it first, so callers must be ready to retry.
///
/// The port is below the ephemeral range of Linux and macOS. Outgoing connections therefore cannot occupy it while a
/// server restarts or a relay refuses connections.
#[must_use]
pub fn free_port() -> u16 {
    ReservedPort::any().number
}

/// Binds the UDP port with this number, if no test has reserved the TCP port and nothing listens on it.
fn lock_if_free(port: u16) -> Option<UdpSocket> {
    let address = (Ipv4Addr::LOCALHOST, port);
    let lock = is_new(port).then(|| UdpSocket::bind(address))?.ok()?;
    TcpListener::bind(address).is_ok().then_some(lock)
}

/// Returns `false` if this process has recently chosen `port`. The caller of [`free_port`] may still need it.
fn is_new(port: u16) -> bool {
    static CHOSEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    let mut chosen = CHOSEN.lock().unwrap_or_else(PoisonError::into_inner);
    if chosen.len() >= 10_000 {
        chosen.clear();
    }
    chosen.insert(port)
}

//! Probes a host's addresses, to find out which of them drop packets.
//!
//! The probes are plain TCP connections, so a server that is merely slow gets no second handshake.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use fred::types::config::Server;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::lookup;
use super::transport::Answer;

/// How long an attempt runs before the addresses are probed, and how much later than the first one an address may
/// respond.
const PATIENCE: Duration = Duration::from_millis(250);

/// Implements [`Dialer::probe`](super::transport::Dialer::probe). If the host has several addresses, it counts as refusing
/// only once none of them is silent.
pub(super) async fn probe(server: &Server, limit: Duration) -> Option<Answer> {
    // The lookup has no limit. It cannot be cancelled, so lookups would pile up while the resolver is unreachable.
    let mut probes = probe_each(&lookup::addresses(server).await.ok()?);
    let answer = async {
        let mut refusal = None;
        while let Some(result) = probes.next().await {
            match result {
                Ok(_) => return Some(Answer::Accepted),
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                    refusal = Some(Answer::Refused);
                }
                // Errors such as "no route to host" do not come from the host.
                Err(_) => {}
            }
        }
        refusal
    };
    timeout(limit, answer).await.ok()?
}

/// Runs beside a connection attempt that may take `limit`. If one of a host's `addresses` is silent and another accepts
/// connections, returns the latter.
///
/// The attempt tries the addresses in turn, and may spend all its time on one.
pub(super) async fn avoid_silent(addresses: &[SocketAddr], limit: Duration) -> Option<SocketAddr> {
    if addresses.len() < 2 {
        return None;
    }
    let patience = PATIENCE.min(limit / 4);
    sleep(patience).await;
    let mut probes = probe_each(addresses);
    let reachable = loop {
        if let Ok(address) = probes.next().await? {
            break address;
        }
    };
    timeout(patience, probes.count()).await.err()?;
    tracing::debug!(%reachable, "an address of the host does not respond; trying another");
    Some(reachable)
}

/// Returns a probe of each address. They start when the set is polled.
fn probe_each(
    addresses: &[SocketAddr],
) -> FuturesUnordered<impl Future<Output = io::Result<SocketAddr>> + use<>> {
    addresses
        .iter()
        .map(|&address| async move { TcpStream::connect(address).await.map(|_| address) })
        .collect()
}

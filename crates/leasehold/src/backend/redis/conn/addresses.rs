//! Probes a host's addresses, to find out which of them drop packets.
//!
//! The probes are plain TCP connections, so a server that is merely slow gets no second handshake.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use fred::types::config::{Config, Server, ServerConfig};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};

use super::transport::Answer;

/// How long an attempt runs before the addresses are probed, and how much later than the first one an address may
/// respond.
const PATIENCE: Duration = Duration::from_millis(250);

/// Implements [`Dialer::probe`](super::transport::Dialer::probe). If the host has several addresses, it counts as refusing
/// only once none of them is silent.
pub(super) async fn probe(server: &Server, limit: Duration) -> Option<Answer> {
    // The lookup has no limit. It cannot be cancelled, so lookups would pile up while the resolver is unreachable.
    let mut probes = probe_each(server).await.ok()?;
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

/// Runs beside a connection attempt that may take `limit`. If one address of the host is silent and another accepts
/// connections, returns the configuration for the latter.
///
/// fred tries a host's addresses in turn, and waits for each without a limit.
pub(super) async fn avoid_silent(config: &Config, limit: Duration) -> Option<Config> {
    let ServerConfig::Centralized { server } = &config.server else { return None };
    // Without the feature, a user's fred client may still use TLS, but its server name cannot be set.
    if server.host.parse::<IpAddr>().is_ok()
        || (config.uses_tls() && !cfg!(any(feature = "tls-aws-lc", feature = "tls-ring")))
    {
        return None;
    }
    let patience = PATIENCE.min(limit / 4);
    sleep(patience).await;
    let mut probes = probe_each(server).await.ok()?;
    if probes.len() < 2 {
        return None;
    }
    let reachable = loop {
        if let Ok(address) = probes.next().await? {
            break address;
        }
    };
    timeout(patience, probes.count()).await.err()?;
    tracing::debug!(host = &*server.host, %reachable, "an address of the host does not respond; trying another");
    let mut server = server.clone();
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    server.tls_server_name.get_or_insert(server.host.clone());
    server.host = reachable.ip().to_string().into();
    Some(Config { server: ServerConfig::Centralized { server }, ..config.clone() })
}

/// Looks up the host, and returns a probe of each address. They start when the set is polled.
async fn probe_each(
    server: &Server,
) -> io::Result<FuturesUnordered<impl Future<Output = io::Result<SocketAddr>>>> {
    let addresses = lookup_host((&*server.host, server.port)).await?;
    Ok(addresses.map(|address| async move { TcpStream::connect(address).await.map(|_| address) }).collect())
}

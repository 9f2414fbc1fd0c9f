//! Looks up a server's host name, and directs a connection to one of its addresses.
//!
//! fred does not report which address it has connected to, so it is given one address at a time.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};

use fred::types::config::{Config, Server, ServerConfig};
use tokio::sync::oneshot;

/// Returns the server of `config` if it has a host name, rather than an IP address or a Unix socket.
pub(super) fn named_server(config: &Config) -> Option<&Server> {
    let ServerConfig::Centralized { server } = &config.server else { return None };
    server.host.parse::<IpAddr>().is_err().then_some(server)
}

/// Implements [`Dialer::look_up`](super::transport::Dialer::look_up) with the system's resolver.
///
/// The lookup has its own thread. In tokio's blocking pool, it would delay the shutdown of the runtime, and panic if no
/// thread can be started.
pub(super) async fn addresses(server: &Server) -> io::Result<Vec<SocketAddr>> {
    let name = (server.host.to_string(), server.port);
    let (sender, answer) = oneshot::channel();
    let look_up = move || drop(sender.send(name.to_socket_addrs().map(Vec::from_iter)));
    std::thread::Builder::new().name("leasehold-dns".to_owned()).spawn(look_up)?;
    answer.await.map_err(io::Error::other)?
}

/// Returns `config` with `address` in place of the host name. TLS still verifies the name.
pub(super) fn pin(config: &Config, address: SocketAddr) -> Config {
    let mut config = config.clone();
    // Without the feature, a user's fred client may still use TLS, but its server name cannot be set.
    let can_pin = !config.uses_tls() || cfg!(any(feature = "tls-aws-lc", feature = "tls-ring"));
    if can_pin && let ServerConfig::Centralized { server } = &mut config.server {
        #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
        server.tls_server_name.get_or_insert(server.host.clone());
        server.host = match address {
            SocketAddr::V6(link_local) if link_local.scope_id() != 0 => {
                format!("{}%{}", link_local.ip(), link_local.scope_id()).into()
            }
            _ => address.ip().to_string().into(),
        };
    }
    config
}

//! The ports through which a relay or proxy receives a client's connections.

use std::collections::HashMap;
use std::net::{SocketAddr, TcpListener};

use crate::port::{ReservedPort, listen};
use crate::server::Server;

/// How a client connects through a [`Relay`](crate::Relay) or [`Proxy`](crate::Proxy).
///
/// For a standalone server, the URL is enough. Sentinels and cluster nodes announce the servers' own addresses, so the
/// client must also pass those through [`map_address`](Self::map_address).
#[derive(Clone, Debug)]
pub struct Detour {
    url: String,
    addresses: HashMap<String, String>,
}

/// A listening port, and the `host:port` to which its connections are forwarded.
pub(crate) struct Entrance {
    pub(crate) listener: TcpListener,
    pub(crate) address: SocketAddr,
    pub(crate) target: String,
    pub(crate) reserved: ReservedPort,
}

impl Entrance {
    fn to(target: &str) -> Self {
        let (listener, address, reserved) = listen();
        Self { listener, address, target: target.to_owned(), reserved }
    }
}

impl Detour {
    /// Opens one port for each of the server's nodes, starting with its home node, and one for a cluster's seed.
    pub(crate) fn to(server: &Server) -> (Self, Vec<Entrance>) {
        let deployment = &server.deployment;
        let mut nodes: Vec<_> = server.nodes().map(Server::address).collect();
        nodes.swap(0, deployment.fix_home());
        let mut entrances: Vec<_> = nodes.into_iter().map(Entrance::to).collect();
        let mut addresses = HashMap::new();
        if deployment.url.is_some() || !deployment.peers.is_empty() {
            addresses.extend(entrances.iter().map(|port| (port.target.clone(), port.address.to_string())));
        }
        if !deployment.peers.is_empty() {
            entrances.push(Entrance::to(server.address()));
        }
        let seed = entrances[entrances.len() - 1].address.to_string();
        (
            Self { url: deployment.url.clone().unwrap_or_else(|| server.url_through(&seed)), addresses },
            entrances,
        )
    }

    pub(crate) fn to_address(target: &str) -> (Self, Vec<Entrance>) {
        let entrance = Entrance::to(target);
        (Self { url: format!("redis://{}", entrance.address), addresses: HashMap::new() }, vec![entrance])
    }

    /// Returns the URL for the client.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the `host:port` that the client must use instead of an announced one.
    #[must_use]
    pub fn map_address(&self, announced: &str) -> String {
        self.addresses.get(announced).map_or(announced, String::as_str).to_owned()
    }
}

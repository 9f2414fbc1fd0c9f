//! A primary with one replica in each kind of deployment, with relays that delay or cut its links.

use std::collections::HashMap;
use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Cluster, Direction, Relay, Replicated, Sentinel, Server, eventually};

use crate::support::{TIMEOUT, builder};

/// How long a failure takes to detect. A shorter time would mistake the stalls of a busy machine for failures.
const DETECTION: Duration = Duration::from_secs(3);

/// Returns a lock name that belongs to the first primary of a cluster.
pub(super) fn name(stem: &str) -> String {
    format!("{{b}}{stem}")
}

enum Servers {
    Sentinel(Sentinel),
    Cluster(Cluster),
    OneAddress(Replicated),
}

pub(super) struct Deployment {
    servers: Servers,
    url: String,
    /// The relay through which the replica reaches the primary. A Sentinel group has its own.
    link: Option<Relay>,
    /// The clients' relay to each server, starting with the primary.
    relays: Vec<Relay>,
    /// The clients' `map_address`, unless they connect directly.
    addresses: Option<HashMap<String, String>>,
}

impl Deployment {
    /// Starts three Sentinels. Clients reach each server at another address than the announced one.
    pub(super) async fn sentinel() -> Option<Self> {
        let group = Sentinel::builder().down_after(DETECTION).relayed().start().await?;
        let relays: Vec<_> = group.nodes().iter().chain(group.sentinels()).map(Relay::to).collect();
        let addresses = address_map(group.relay().unwrap(), group.nodes(), &relays);
        let sentinels: Vec<_> = relays[group.nodes().len()..].iter().map(Relay::address).collect();
        let url = group.url_through(&sentinels.join(","));
        Some(Self { servers: Servers::Sentinel(group), url, link: None, relays, addresses: Some(addresses) })
    }

    /// Starts three primaries. Clients reach each node at another address than the announced one.
    pub(super) async fn cluster() -> Option<Self> {
        let cluster = Cluster::builder().replicas(1).node_timeout(DETECTION).start().await?;
        let primary = &cluster.nodes()[0];
        let link = Relay::to(primary);
        configure(primary, "cluster-announce-port", &link.port().to_string()).await;
        wait_until_announced(&cluster, &format!("{}@", link.address()), 1).await;
        cluster.wait_until_settled().await;
        let relays: Vec<_> = cluster.nodes().iter().map(Relay::to).collect();
        let addresses = Some(address_map(&link, cluster.nodes(), &relays));
        let url = relays[1].url();
        Some(Self { servers: Servers::Cluster(cluster), url, link: Some(link), relays, addresses })
    }

    /// Starts a primary behind an address that moves to the replica in a failover.
    pub(super) async fn one_address() -> Option<Self> {
        let servers = Replicated::start(1).await?;
        let link = Relay::to(servers.primary());
        let follow = ["REPLICAOF", "127.0.0.1", &link.port().to_string()];
        assert_eq!(servers.replicas()[0].admin().await.call(&follow).await.error(), None);
        servers.wait_until_settled().await;
        let relay = Relay::to(servers.primary());
        let url = relay.url();
        let servers = Servers::OneAddress(servers);
        Some(Self { servers, url, link: Some(link), relays: vec![relay], addresses: None })
    }

    /// Starts three Sentinels that announce host names. It has no relays.
    pub(super) async fn sentinel_with_host_names() -> Option<Self> {
        if Server::start().await.lacks("announced host names", (6, 2)) {
            return None;
        }
        let group = Sentinel::builder().down_after(DETECTION).host_names().start().await?;
        Some(Self::without_relays(group.url(), Servers::Sentinel(group)))
    }

    /// Starts three primaries that announce host names. It has no relays.
    pub(super) async fn cluster_with_host_names() -> Option<Self> {
        let cluster = Cluster::builder().replicas(1).node_timeout(DETECTION).start().await?;
        if cluster.nodes()[0].lacks("announced host names", (7, 0)) {
            return None;
        }
        for node in cluster.nodes() {
            configure(node, "cluster-announce-hostname", "localhost").await;
            configure(node, "cluster-preferred-endpoint-type", "hostname").await;
        }
        wait_until_announced(&cluster, ",localhost", cluster.nodes().len()).await;
        Some(Self::without_relays(cluster.seeds_url(), Servers::Cluster(cluster)))
    }

    const fn without_relays(url: String, servers: Servers) -> Self {
        Self { servers, url, link: None, relays: Vec::new(), addresses: None }
    }

    /// Connects a client with the default options.
    pub(super) async fn client(&self) -> Client {
        let mut client = builder(&self.url, self.primary().prefix());
        if let Some(addresses) = self.addresses.clone() {
            client = client.map_address(move |announced| addresses[announced].clone());
        }
        client.connect().await.unwrap()
    }

    /// Returns the server that started as the primary.
    pub(super) fn primary(&self) -> &Server {
        match &self.servers {
            Servers::Sentinel(group) => &group.nodes()[0],
            Servers::Cluster(cluster) => &cluster.nodes()[0],
            Servers::OneAddress(servers) => servers.primary(),
        }
    }

    /// Returns the server that started as its replica.
    pub(super) fn replica(&self) -> &Server {
        match &self.servers {
            Servers::Sentinel(group) => &group.nodes()[1],
            Servers::Cluster(cluster) => &cluster.nodes()[3],
            Servers::OneAddress(servers) => &servers.replicas()[0],
        }
    }

    /// Returns the relay through which the replica and the Sentinels reach the primary.
    pub(super) fn link(&self) -> &Relay {
        match &self.servers {
            Servers::Sentinel(group) => group.relay().unwrap(),
            Servers::Cluster(_) | Servers::OneAddress(_) => self.link.as_ref().unwrap(),
        }
    }

    /// Cuts off the primary and the clients from all other servers.
    ///
    /// A cluster's bus stays connected, so the primary keeps accepting writes. In a real partition, it does so until the
    /// node timeout.
    pub(super) fn partition(&self) {
        for relay in self.relays[1..].iter().chain([self.link()]) {
            relay.pause(Direction::Both);
        }
    }

    /// Kills the primary, and waits until the replica has replaced it.
    pub(super) async fn replace_primary(&self) {
        let old = self.primary();
        old.kill().await;
        let new = match &self.servers {
            Servers::Sentinel(group) => group.wait_until_replaced(old).await,
            Servers::Cluster(cluster) => cluster.wait_until_replaced(old, &name("")).await,
            Servers::OneAddress(_) => {
                self.replica().promote().await;
                self.relays[0].redirect_to(self.replica());
                self.replica()
            }
        };
        assert_eq!(new, self.replica());
    }
}

/// Maps each node's announced address to its relay. The first node is announced at the address of `link`.
fn address_map(link: &Relay, nodes: &[Server], relays: &[Relay]) -> HashMap<String, String> {
    let others = nodes[1..].iter().map(|node| node.address().to_owned());
    std::iter::once(link.address()).chain(others).zip(relays.iter().map(Relay::address)).collect()
}

async fn configure(node: &Server, setting: &str, value: &str) {
    assert_eq!(node.admin().await.call(&["CONFIG", "SET", setting, value]).await.error(), None);
}

/// Waits until `text` occurs `count` times in every node's `CLUSTER NODES`.
async fn wait_until_announced(cluster: &Cluster, text: &str, count: usize) {
    for node in cluster.nodes() {
        let mut admin = node.admin().await;
        eventually("the node knows the new addresses", TIMEOUT, async || {
            admin.call(&["CLUSTER", "NODES"]).await.text().matches(text).count() == count
        })
        .await;
    }
}

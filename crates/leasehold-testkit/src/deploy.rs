//! Starts a [`Server`] as the deployment that `LEASEHOLD_TEST_TOPOLOGY` selects.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;

use crate::builder::Builder;
use crate::error::Error;
use crate::proxy::{Proxy, Restriction};
use crate::server::Server;
use crate::slot::slot_of;
use crate::topology::{Cluster, Sentinel};

/// A failure detection time that no test reaches. A stopped server then stays the primary, as a standalone one does.
const NEVER: Duration = Duration::from_hours(24);

/// The lock names that most tests use. A cluster stores them on its home node.
const HOME_NAMES: [&str; 2] = ["a", "warm"];

/// The largest number of clusters that are started ahead of time, because each takes two seconds.
const SPARE_CLUSTERS: usize = 6;

/// What [`Server::start`] and [`Builder::start`] start. `LEASEHOLD_TEST_TOPOLOGY` selects it by its lower-case name.
///
/// This lets one suite run on every topology. A server with TLS or a Unix socket is always standalone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestTopology {
    /// One server. This is the default.
    Standalone,
    /// A primary and three Sentinels. [`Server::url`] is the Sentinel URL, and the other methods act on the primary.
    Sentinel,
    /// Three primaries. [`Server::url`] is the plain URL of one that does not store the lock `a`. Killing, pausing and
    /// restarting act on all three, and [`Server::admin`] reaches all three.
    Cluster,
    /// One server behind a proxy with [`Restriction::OneSlot`]. [`Server::admin`] bypasses the proxy.
    Proxy,
    /// No server. Clients use an in-memory store, which the test provides as a [`Simulator`](crate::Simulator).
    /// Whatever needs a real server, such as [`Server::url`] or a relay, panics.
    Memory,
}

impl TestTopology {
    /// Returns the topology of this test process.
    ///
    /// # Panics
    /// If the variable has an unknown value.
    #[must_use]
    pub fn selected() -> Self {
        match std::env::var("LEASEHOLD_TEST_TOPOLOGY").unwrap_or_default().as_str() {
            "" | "standalone" => Self::Standalone,
            "sentinel" => Self::Sentinel,
            "cluster" => Self::Cluster,
            "proxy" => Self::Proxy,
            "memory" => Self::Memory,
            other => panic!(
                "LEASEHOLD_TEST_TOPOLOGY={other} is invalid; use standalone, sentinel, cluster, proxy or memory"
            ),
        }
    }
}

pub(crate) async fn start(builder: Builder) -> Result<Server, Error> {
    let config = &builder.0;
    let topology = match TestTopology::selected() {
        TestTopology::Memory => TestTopology::Memory,
        _ if config.unix || config.tls.is_some() => TestTopology::Standalone,
        selected => selected,
    };
    let server = match topology {
        TestTopology::Standalone => return Server::launch(config).await,
        TestTopology::Memory => Some(Server::simulated(config)),
        TestTopology::Proxy => {
            let mut server = Server::launch(config).await?;
            let proxy = Proxy::restricted(&server, &[Restriction::OneSlot]);
            server.deployment.address = Some(proxy.address());
            server.deployment.helpers = Some(Box::new(proxy));
            Some(server)
        }
        TestTopology::Sentinel => Box::pin(start_sentinels(builder)).await,
        TestTopology::Cluster => {
            let may_move = !config.dedicated;
            let is_default = config.directives.is_empty()
                && [&config.acl_rule, &config.prefix, &config.password].iter().all(|option| option.is_none())
                && config.source.is_none()
                && config.clock.is_none();
            let server =
                if is_default { spare_cluster().await } else { Box::pin(start_cluster(builder)).await };
            server.inspect(|server| server.deployment.may_move.store(may_move, Ordering::SeqCst))
        }
    };
    server.ok_or_else(|| Error::new(format!("cannot start the topology {topology:?}")))
}

async fn start_sentinels(builder: Builder) -> Option<Server> {
    let mut group = Sentinel::builder().nodes(builder).replicas(0).down_after(NEVER).start().await?;
    let never = NEVER.as_millis().to_string();
    for sentinel in group.sentinels() {
        // Keeps their periodic commands out of the primary's counts. Redis 6 does not have this command.
        let periods =
            ["SENTINEL", "DEBUG", "PUBLISH-PERIOD", &never, "PING-PERIOD", &never, "INFO-PERIOD", &never];
        sentinel.admin().await.call(&periods).await;
    }
    let url = group.url();
    let mut server = group.nodes.pop()?;
    server.deployment.url = Some(url);
    server.deployment.helpers = Some(Box::new(group));
    Some(server)
}

async fn start_cluster(builder: Builder) -> Option<Server> {
    let cluster = Cluster::builder().nodes(builder).node_timeout(NEVER).start().await?;
    let home = cluster.primary_of(&format!("{}{}", cluster.prefix(), HOME_NAMES[0])).await;
    let home = cluster.nodes.iter().position(|node| node == home)?;
    let mut peers = cluster.nodes;
    // The seed comes first, and the home node second.
    peers.rotate_left((home + 2) % 3);
    let mut server = peers.remove(0);
    server.deployment.peers = peers;
    server.move_home(1).await;
    Some(server)
}

/// Returns a cluster with the default configuration, and starts others in the background.
///
/// The number of spares grows with each call, so a process that runs only one test starts none.
async fn spare_cluster() -> Option<Server> {
    static SPARES: Mutex<VecDeque<oneshot::Receiver<Option<Server>>>> = Mutex::new(VecDeque::new());
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let wanted = CALLS.fetch_add(1, Ordering::Relaxed).min(SPARE_CLUSTERS);
    let oldest = {
        let mut spares = SPARES.lock().unwrap_or_else(PoisonError::into_inner);
        while spares.len() <= wanted {
            let (sender, receiver) = oneshot::channel();
            // The test's runtime may end before the cluster is ready.
            std::thread::spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
                let cluster =
                    runtime.ok().and_then(|runtime| runtime.block_on(start_cluster(Server::builder())));
                drop(sender.send(cluster));
            });
            spares.push_back(receiver);
        }
        spares.pop_front()?
    };
    oldest.await.ok()?
}

impl Server {
    /// In a cluster, moves the slots of the most common lock names to another node, so that a client that has just
    /// connected gets a `MOVED` redirection.
    ///
    /// This happens at most once, and only while the cluster is empty. It never happens to a dedicated server, where
    /// tests count commands, or once a relay or proxy has been started.
    pub async fn outdate_slot_maps(&self) {
        if self.deployment.may_move.swap(false, Ordering::SeqCst)
            && self.admin().await.call(&["DBSIZE"]).await.int() == 0
        {
            self.move_home(2).await;
        }
    }

    /// Assigns the empty slots of [`HOME_NAMES`] to the node at `index`.
    async fn move_home(&self, index: usize) {
        let mut nodes = self.admin().await.into_nodes();
        let source = nodes[0].call(&["CLUSTER", "MYID"]).await.text();
        nodes.swap(0, index);
        let target = nodes[0].call(&["CLUSTER", "MYID"]).await.text();
        for name in HOME_NAMES {
            let slot = slot_of(format!("{}{name}", self.prefix())).to_string();
            // This makes the target raise its epoch when it takes the slot. It fails if the target is already the owner.
            nodes[0].call(&["CLUSTER", "SETSLOT", &slot, "IMPORTING", &source]).await;
            for node in &mut nodes {
                assert_eq!(node.call(&["CLUSTER", "SETSLOT", &slot, "NODE", &target]).await.error(), None);
            }
        }
        self.deployment.home.store(index, Ordering::SeqCst);
    }
}

//! The primaries that the client knows, and the locks that each of them stores.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::detection::Detection;
use super::sentinel::status::Sentinels;
use crate::backend::api::{BackendError, BackendErrorKind, Locks, Push, PushHandler, Result};
use crate::backend::redis::codec::cluster;
use crate::backend::redis::codec::error::USE_LISTED_NAME;
use crate::backend::redis::conn::{Address, Endpoint};
use crate::backend::redis::node::backend::RedisNode;
use crate::backend::redis::node::connector::Connector;
use crate::base::{Keys, Moment, Observable, panic};
use crate::types::Topology;

/// The user's function that turns an announced `host:port` into one that this process can reach.
pub(crate) type MapAddress = Arc<dyn Fn(&str) -> String + Send + Sync>;

/// One primary.
pub(super) struct Shard {
    /// The address that the cluster or the Sentinels announce.
    pub(super) address: Address,
    pub(super) endpoint: Result<Endpoint>,
    /// The Sentinel whose report the client has followed.
    pub(super) sentinel: OnceLock<Address>,
    /// The node ID in the latest slot map of a cluster.
    pub(super) id: Mutex<Option<String>>,
    /// The number of replicas in the latest slot map that has listed this primary.
    pub(super) replicas: Mutex<Option<u32>>,
    node: OnceLock<Result<Arc<RedisNode>>>,
}

impl Shard {
    pub(super) fn new(address: Address, endpoint: Result<Endpoint>) -> Arc<Self> {
        Arc::new(Self {
            address,
            endpoint,
            sentinel: OnceLock::new(),
            id: Mutex::default(),
            replicas: Mutex::default(),
            node: OnceLock::new(),
        })
    }

    /// Returns the node, if it has been opened.
    pub(super) fn opened(&self) -> Option<&Arc<RedisNode>> {
        self.node.get()?.as_ref().ok()
    }

    /// Returns `true` if the node has been opened, and cannot take requests now.
    pub(super) fn is_failing(&self) -> bool {
        self.opened().is_some_and(|node| !node.is_usable())
    }
}

/// The [witness](super::witness) of one shard's node.
pub(super) struct ShardWitness {
    pub(super) routes: Weak<Routes>,
    pub(super) shard: Weak<Shard>,
}

pub(super) enum Map {
    /// No primary has been found yet. Contains the error of the last attempt.
    Unknown(Option<BackendError>),
    /// One primary stores every lock.
    Single(Arc<Shard>),
    /// The owner of each cluster slot.
    Slots(Vec<Option<Arc<Shard>>>),
}

impl Map {
    pub(super) fn owner(&self, keys: &Keys) -> Option<&Arc<Shard>> {
        self.owner_of_key(keys.name().as_bytes())
    }

    pub(super) fn owner_of_key(&self, key: &[u8]) -> Option<&Arc<Shard>> {
        match self {
            Self::Unknown(_) => None,
            Self::Single(shard) => Some(shard),
            Self::Slots(owners) => owners[cluster::slot_of_key(key)].as_ref(),
        }
    }

    /// Returns each primary once, in address order.
    pub(super) fn primaries(&self) -> Vec<Arc<Shard>> {
        let mut primaries: Vec<_> = match self {
            Self::Unknown(_) => Vec::new(),
            Self::Single(shard) => vec![shard],
            Self::Slots(owners) => owners.iter().flatten().collect(),
        };
        primaries.dedup_by(|a, b| Arc::ptr_eq(a, b));
        primaries.sort_by_key(|shard| &shard.address);
        primaries.dedup_by(|a, b| Arc::ptr_eq(a, b));
        primaries.into_iter().cloned().collect()
    }
}

/// The state that a router shares with its task.
pub(super) struct Routes {
    pub(super) connector: Connector,
    /// The user's endpoint. Every node gets its login and TLS settings.
    pub(super) endpoint: Endpoint,
    /// The engine reads this while it has its table locked, so no push may be sent while it is borrowed.
    pub(super) map: Observable<Map>,
    /// The primaries in the map, and the targets of migrations.
    pub(super) shards: Mutex<BTreeMap<Address, Arc<Shard>>>,
    pub(super) cluster: Mutex<ClusterState>,
    pub(super) sentinels: Observable<Sentinels>,
    pub(super) detection: Detection,
    pub(super) closed: CancellationToken,
    map_address: Option<MapAddress>,
}

#[derive(Default)]
pub(super) struct ClusterState {
    /// Every primary and replica in the last slot map.
    pub(super) members: Vec<Address>,
    /// The slots that have changed their owner since the engine was last notified.
    pub(super) moved: Vec<usize>,
    /// Selects the member that a reload asks first.
    pub(super) first_member: usize,
    /// Until then, a reload prefers the members that need no new connection.
    pub(super) next_connect: Moment,
}

impl Routes {
    pub(super) fn new(connector: Connector, endpoint: Endpoint, map_address: Option<MapAddress>) -> Self {
        Self {
            sentinels: Observable::new(Sentinels::new(endpoint.route.seeds.len())),
            connector,
            endpoint,
            map: Observable::new(Map::Unknown(None)),
            shards: Mutex::default(),
            cluster: Mutex::default(),
            detection: Detection::default(),
            closed: CancellationToken::new(),
            map_address,
        }
    }

    /// Returns the primary that stores a key, and waits for at most `limit` if that is not known yet.
    pub(super) async fn owner(&self, key: &[u8], limit: Duration) -> Result<Arc<Shard>> {
        if let Some(shard) = self.map.borrow().owner_of_key(key) {
            return Ok(shard.clone());
        }
        self.connector.trouble.notify_one();
        let is_decided = |map: &Map| match map {
            Map::Unknown(error) => error.as_ref().is_some_and(|error| !error.is_temporary()),
            map => map.owner_of_key(key).is_some(),
        };
        let decided = self.map.wait_for(is_decided);
        let waited = Box::pin(self.closed.run_until_cancelled(timeout(limit, decided))).await;
        waited.map(drop).ok_or_else(BackendError::closed)?;
        let map = self.map.borrow();
        let servers = self.endpoint.route.describe_seeds();
        let message = match (&*map, map.owner_of_key(key)) {
            (_, Some(shard)) => return Ok(shard.clone()),
            (Map::Unknown(Some(error)), _) => return Err(error.clone()),
            (Map::Unknown(None), _) => format!("there is no connection to {servers} yet"),
            _ => format!(
                "no primary of the cluster at {servers} serves slot {}; assign it",
                cluster::slot_of_key(key)
            ),
        };
        Err(BackendError::not_applied(BackendErrorKind::Unavailable, message))
    }

    /// Returns `true` unless the user has set a topology that rules out a cluster.
    pub(super) fn follows_redirections(&self) -> bool {
        matches!(self.connector.config.topology, Topology::Auto | Topology::Cluster)
    }

    /// Records why no primary was found, unless one is known.
    pub(super) fn note_failure(&self, error: &BackendError) {
        self.map.update(|map| {
            if let Map::Unknown(last) = map {
                *last = Some(error.clone().without_effect());
            }
        });
    }

    /// Returns the shard at an announced address.
    pub(super) fn shard(&self, address: &Address) -> Arc<Shard> {
        if let Some(shard) = self.shards.lock().get(address) {
            return shard.clone();
        }
        // The user's function runs without the lock.
        let shard = Shard::new(address.clone(), self.reach(address));
        self.shards.lock().entry(address.clone()).or_insert(shard).clone()
    }

    /// Returns the endpoint for an announced address.
    pub(super) fn reach(&self, announced: &Address) -> Result<Endpoint> {
        let Some(map_address) = &self.map_address else { return Ok(self.endpoint.at(announced)) };
        let mapped = panic::contain("map_address", || map_address(&announced.to_string()));
        let address = mapped.as_deref().and_then(Address::parse).filter(|address| !address.host.is_empty());
        address.map(|address| self.endpoint.at(&address)).ok_or_else(|| {
            let message = format!("`map_address` did not return host:port for {announced}");
            BackendError::not_applied(BackendErrorKind::Unsupported, message)
        })
    }

    /// Adds who announced a shard's address and the remedy, if the error is that the client has never reached it.
    pub(super) fn name_announcer(&self, shard: &Shard, error: BackendError) -> BackendError {
        const FAILOVER: &str = "if that server has failed, try again after the failover";
        if let (Some(sentinel), Some((cause, _))) =
            (shard.sentinel.get(), error.message.split_once(USE_LISTED_NAME))
        {
            let message = format!(
                "{cause}the Sentinel {sentinel} announces {}: set `resolve-hostnames yes` and `announce-hostnames yes` \
                 on the Sentinels, and use the certificates' names in SENTINEL MONITOR and replica-announce-ip",
                shard.address
            );
            return BackendError { message, ..error };
        }
        let is_unreachable = ["cannot connect to", "there is no connection to"]
            .iter()
            .any(|start| error.message.starts_with(start));
        let was_reached = || shard.opened().is_some_and(|node| node.detected_topology() != Topology::Auto);
        if !is_unreachable || was_reached() {
            return error;
        }
        let route = &self.endpoint.route;
        let announced = &shard.address;
        let (announcer, settings) = match shard.sentinel.get() {
            Some(sentinel) => {
                (format!("the Sentinel {sentinel}"), "SENTINEL MONITOR and replica-announce-ip")
            }
            None if matches!(*self.map.borrow(), Map::Slots(_)) && !route.seeds.contains(announced) => (
                format!("the cluster at {}", route.describe_seeds()),
                "cluster-announce-ip and cluster-announce-port",
            ),
            None => return error,
        };
        // The error's own advice is about the URL, which does not contain this address.
        let cause = error.message.split("; ").next().unwrap_or_default();
        let message = if shard.endpoint.as_ref().is_ok_and(|used| used.address() != announced.to_string()) {
            format!(
                "{cause}; {FAILOVER}; {announcer} announces {announced}, and `map_address` returned this address for it"
            )
        } else {
            format!(
                "{cause}; {FAILOVER}; {announcer} announces this address: if that server is running, announce a \
                 reachable one with {settings}, or translate it with `ClientBuilder::map_address`"
            )
        };
        BackendError { message, ..error }
    }

    /// Returns a shard's node, which starts to connect the first time.
    pub(super) fn node(self: &Arc<Self>, shard: &Arc<Shard>) -> Result<Arc<RedisNode>> {
        if self.closed.is_cancelled() {
            return Err(BackendError::closed());
        }
        let open = || {
            let witness =
                Arc::new(ShardWitness { routes: Arc::downgrade(self), shard: Arc::downgrade(shard) });
            let mut connector =
                Connector { pushes: self.pushes_of(shard), witness, ..self.connector.clone() };
            connector.config.is_cluster = matches!(*self.map.borrow(), Map::Slots(_));
            connector.connect_lazy(shard.endpoint.as_ref().map_err(Clone::clone)?)
        };
        shard.node.get_or_init(open).clone()
    }

    /// Returns the handler for one node, which limits a report of missed messages or of a restart to that node's locks.
    fn pushes_of(self: &Arc<Self>, shard: &Arc<Shard>) -> PushHandler {
        let routes = Arc::downgrade(self);
        let shard = Arc::downgrade(shard);
        let handler = PushHandler::default();
        let engine = self.connector.pushes.clone();
        let own = Locks::new(move |keys| stores(&routes, &shard, keys));
        handler.set(move |push| match push {
            Push::Missed => engine.notify(Push::MissedFor(own.clone())),
            Push::Moved(_) => engine.notify(Push::Moved(own.clone())),
            push => engine.notify(push),
        });
        handler
    }

    /// Closes the node of a server that is no longer a primary. Its calls fail, and are retried on the new one.
    pub(super) fn retire(&self, shard: &Shard) {
        tracing::debug!(server = %shard.address, "leaving a server that stores no locks");
        self.shards.lock().remove(&shard.address);
        if let Some(node) = shard.opened() {
            node.abort();
        }
    }
}

fn stores(routes: &Weak<Routes>, shard: &Weak<Shard>, keys: &Keys) -> bool {
    let Some(routes) = routes.upgrade() else { return false };
    routes.map.borrow().owner(keys).is_some_and(|owner| std::ptr::eq(Arc::as_ptr(owner), shard.as_ptr()))
}

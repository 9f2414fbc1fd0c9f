//! Creates a router, finds the first primaries, and starts the task that keeps them current.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::backend::Router;
use super::map::{Map, MapAddress, Routes, Shard};
use super::{cluster, sentinel, slow_failover};
use crate::backend::api::{BackendError, Result};
use crate::backend::redis::conn::{Address, Endpoint};
use crate::backend::redis::node::connector::Connector;
use crate::types::Topology;

/// How long `connect` waits for the other Sentinels after the first has replied, because that one may be outdated.
const SENTINEL_GRACE: Duration = Duration::from_millis(250);

const MAX_WAITING_FENCED_CALLS: usize = 10_000;

impl Router {
    /// Connects, and fails if the first attempt does.
    pub(crate) async fn connect(
        connector: &Connector,
        endpoint: &Endpoint,
        map_address: Option<MapAddress>,
    ) -> Result<Self> {
        let (router, reports) = Self::new(connector, endpoint, map_address)?;
        let routes = &router.routes;
        let topology = routes.connector.config.topology;
        if topology == Topology::Sentinel {
            router.spawn(reports.clone(), false);
            let mut reports = reports.subscribe();
            routes.map.wait_for(|map| !matches!(map, Map::Unknown(None))).await;
            drop(timeout(SENTINEL_GRACE, reports.wait_for(|all| all.iter().all(Option::is_some))).await);
        } else if topology == Topology::Cluster {
            cluster::reload(routes, false).await?;
        }
        let first = router.shards()?.swap_remove(0);
        if topology != Topology::Cluster {
            routes.node(&first)?.connected().await.map_err(|error| routes.name_announcer(&first, error))?;
        }
        if topology == Topology::Auto && cluster::is_cluster(routes) {
            cluster::reload(routes, false).await?;
        }
        if topology != Topology::Sentinel {
            router.spawn(reports, false);
        }
        if connector.config.ack.fixed().is_some() {
            router.verify_ack().await?;
        }
        Ok(router)
    }

    /// Returns at once, and keeps trying to connect in the background.
    pub(crate) fn connect_lazy(
        connector: &Connector,
        endpoint: &Endpoint,
        map_address: Option<MapAddress>,
    ) -> Result<Self> {
        let (router, reports) = Self::new(connector, endpoint, map_address)?;
        router.spawn(reports, true);
        Ok(router)
    }

    fn new(
        connector: &Connector,
        endpoint: &Endpoint,
        map_address: Option<MapAddress>,
    ) -> Result<(Self, sentinel::Reports)> {
        let mut connector = connector.clone();
        let route = &endpoint.route;
        connector.config.topology = route.topology();
        connector.config.is_routed = true;
        let routes = Arc::new(Routes::new(connector, endpoint.clone(), map_address));
        // Dropping it, also on an error or a cancellation, stops the tasks.
        let router = Self {
            routes: routes.clone(),
            address: endpoint.describe(),
            has_watched: false.into(),
            waiting_fenced_calls: Semaphore::new(MAX_WAITING_FENCED_CALLS),
        };
        if !matches!(route.topology(), Topology::Sentinel | Topology::Cluster) {
            let address = route.seeds.first().cloned().unwrap_or_else(|| Address::new(endpoint.address(), 0));
            let seed = Shard::new(address.clone(), Ok(endpoint.clone()));
            routes.shards.lock().insert(address, seed.clone());
            routes.map.replace(Map::Single(seed.clone()));
            routes.node(&seed)?;
        }
        Ok((router, sentinel::Reports::new(vec![None; route.seeds.len()])))
    }

    fn spawn(&self, reports: sentinel::Reports, is_lazy: bool) {
        let routes = self.routes.clone();
        self.routes.connector.background.spawn(async move {
            let maintain = async {
                if routes.connector.config.topology == Topology::Sentinel {
                    return Box::pin(sentinel::maintain(&routes, &reports)).await;
                }
                if is_lazy {
                    let seed = routes.map.borrow().primaries().pop();
                    if let Some(node) = seed.as_ref().and_then(|seed| seed.opened()) {
                        node.ever_connected().await;
                    }
                    routes.connector.trouble.notify_one();
                }
                Box::pin(cluster::maintain(&routes)).await;
            };
            routes
                .closed
                .run_until_cancelled(join(maintain, Box::pin(slow_failover::warn_if_slow(&routes))))
                .await;
        });
    }

    /// Checks on the first primary that replies that replicas can be waited for.
    async fn verify_ack(&self) -> Result<()> {
        let mut result = Ok(());
        for shard in self.shards()? {
            result = self.routes.node(&shard)?.verify_ack().await;
            result = result.map_err(|error| self.routes.name_announcer(&shard, error));
            if !result.as_ref().is_err_and(BackendError::is_temporary) {
                break;
            }
        }
        result
    }

    /// Returns the primaries in the map, of which there is at least one.
    fn shards(&self) -> Result<Vec<Arc<Shard>>> {
        let map = self.routes.map.borrow();
        match (&*map, map.primaries()) {
            (Map::Unknown(Some(error)), _) => Err(error.clone()),
            (_, shards) if shards.is_empty() => Err(BackendError::timed_out(&self.address).without_effect()),
            (_, shards) => Ok(shards),
        }
    }

    pub(crate) async fn primaries(&self) -> Result<Vec<Endpoint>> {
        self.current_shards().await?.iter().map(|shard| shard.endpoint.clone()).collect()
    }

    /// Returns the current primaries. For a cluster, the map is reloaded first.
    pub(super) async fn current_shards(&self) -> Result<Vec<Arc<Shard>>> {
        let routes = &self.routes;
        if routes.closed.is_cancelled() {
            return Err(BackendError::closed());
        }
        // A lazy client may not know yet what it is connected to.
        let known = routes.map.wait_for(|map| !matches!(map, Map::Unknown(None)));
        drop(timeout(routes.connector.config.connect_timeout, known).await);
        if routes.connector.config.topology == Topology::Auto && !cluster::is_cluster(routes) {
            routes.node(&self.shards()?.swap_remove(0))?.connected().await?;
        }
        if cluster::is_cluster(routes) {
            cluster::reload(routes, true).await?;
        }
        self.shards()
    }

    pub(crate) fn topology(&self) -> Topology {
        match self.routes.connector.config.topology {
            Topology::Auto if cluster::is_cluster(&self.routes) => Topology::Cluster,
            Topology::Auto => {
                let seed = self.routes.map.borrow().primaries().pop();
                seed.and_then(|seed| Some(seed.opened()?.detected_topology())).unwrap_or_default()
            }
            configured => configured,
        }
    }
}

//! Turns a builder into a client: selects the backend, connects it and starts the engine.

use std::sync::Arc;

use tracing::{debug, warn};

use super::builder::{ClientBuilder, Options};
use super::fence::Numbering;
use super::handles::{Defaults, Handles};
use super::quorum::QuorumClient;
use super::single::Client;
use crate::backend::api::{Backend, BackendError};
use crate::backend::{Connector, Endpoint, Environment, NodeConfig, Quorum, Route, Router};
#[cfg(feature = "memory")]
use crate::backend::{MEMORY_ADDRESS, Memory, MemoryConnection};
use crate::base::{Background, Moment};
use crate::engine::{Driver, Settings, ensure_runtime};
use crate::types::{Ack, AckPolicy, Error, ErrorKind, Phase, Topology};

impl ClientBuilder {
    /// Connects to the server. Must be called within a tokio runtime.
    ///
    /// The client opens one connection on that runtime and one on the background thread, and works as long as
    /// either is open. It can be used from any runtime, also after this one has shut down.
    ///
    /// Blocking clients, and lazy clients created outside a runtime, have only one command connection. If the server
    /// refuses the background connection, the client logs a warning, keeps trying, and renews over the other one. Until
    /// then, renewals depend on this runtime.
    ///
    /// # Reconnection
    ///
    /// The client pings command connections every 30 s and replaces one that stops replying.
    ///
    /// After a restart of the server, each client first opens one connection, which is enough to work.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the URL or an option is invalid. It also fails if the
    /// server cannot be reached, does not reply in time, or refuses the login.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn connect(self) -> Result<Client, Error> {
        #[cfg(feature = "memory")]
        if let Some(store) = self.memory.clone() {
            let (connector, connection) = self.join(store)?;
            let started = connector.now();
            let address = MEMORY_ADDRESS;
            let connected = self
                .retrying(&connector, || std::future::ready(connection.check()))
                .await
                .map(|()| connection);
            let numbering = self.numbering();
            let locks = self.start(connector, connected.map(|to| to as _), address, started)?;
            return Ok(Client::new(locks, None, numbering));
        }
        ensure_runtime()?;
        self.connect_in(Environment::around(start_background()?)).await
    }

    /// Connects to a server from the given environment.
    pub(crate) async fn connect_in(mut self, environment: Environment) -> Result<Client, Error> {
        let endpoint = self.take_endpoint()?;
        let connector = self.connector(environment);
        let started = connector.now();
        let connected = self
            .retrying(&connector, || Router::connect(&connector, &endpoint, self.map_address.clone()))
            .await;
        self.start_routed(connector, connected, &endpoint, started)
    }

    /// Creates the client without waiting for the server, and connects in the background. Needs no runtime, so it
    /// can initialize a `static`.
    ///
    /// Until the server is reached, calls behave as in an outage: [`acquire`](crate::Lock::acquire) keeps waiting,
    /// and with [`no_wait`](crate::Lock::no_wait) it fails after three command timeouts. A refused login or an
    /// unsupported server is reported by each call.
    ///
    /// ```no_run
    /// use std::sync::LazyLock;
    ///
    /// static LOCKS: LazyLock<leasehold::Client> = LazyLock::new(|| {
    ///     leasehold::Client::builder("redis://127.0.0.1").connect_lazy().expect("a valid URL")
    /// });
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) names the option that is out of bounds.
    pub fn connect_lazy(self) -> Result<Client, Error> {
        #[cfg(feature = "memory")]
        if let Some(store) = self.memory.clone() {
            let (connector, connection) = self.join(store)?;
            let started = connector.now();
            let numbering = self.numbering();
            let locks = self.start(connector, Ok(connection), MEMORY_ADDRESS, started)?;
            return Ok(Client::new(locks, None, numbering));
        }
        self.connect_lazy_in(Environment::around(start_background()?))
    }

    /// Creates a client that connects in the background from the given environment.
    pub(crate) fn connect_lazy_in(mut self, environment: Environment) -> Result<Client, Error> {
        let endpoint = self.take_endpoint()?;
        let connector = self.connector(environment);
        let started = connector.now();
        let connected = Router::connect_lazy(&connector, &endpoint, self.map_address.clone());
        self.start_routed(connector, connected, &endpoint, started)
    }

    /// Validates all options and adds a client to an in-memory store.
    #[cfg(feature = "memory")]
    fn join(&self, store: Memory) -> Result<(Connector, Arc<MemoryConnection>), Error> {
        self.validate().map_err(Error::invalid)?;
        AckPolicy::new(self.ack, self.options.defaults.lease).map_err(Error::invalid)?;
        let connector =
            self.connector(Environment::around(Background::following_caller().map_err(no_thread)?));
        let Connector { client, pushes, background, .. } = &connector;
        let plain_tokens = self.options.keep_counters.is_none();
        let connection =
            MemoryConnection::new(store, *client, pushes.clone(), background.clock(), plain_tokens);
        Ok((connector, Arc::new(connection)))
    }

    /// Validates all options and returns the deployment.
    fn take_endpoint(&mut self) -> Result<Endpoint, Error> {
        let endpoint = self.take_endpoints()?.remove(0);
        endpoint.route.check().map_err(Error::invalid)?;
        let from_url =
            endpoint.route.replicas.map(|count| if count == 0 { Ack::none() } else { Ack::replicas(count) });
        let policy = AckPolicy::new(self.ack.or(from_url), self.options.defaults.lease);
        self.options.node.ack = policy.map_err(Error::invalid)?;
        Ok(endpoint)
    }

    fn start_routed(
        self,
        connector: Connector,
        connected: Result<Router, BackendError>,
        endpoint: &Endpoint,
        started: Moment,
    ) -> Result<Client, Error> {
        let router = connected.map(Arc::new);
        let numbering = self.numbering();
        let locks =
            self.start(connector, router.clone().map(|router| router as _), &endpoint.describe(), started)?;
        Ok(Client::new(locks, Some(router?), numbering))
    }

    fn numbering(&self) -> Numbering {
        Numbering { keep_counters: self.options.keep_counters, redisson: self.options.node.redisson }
    }
}

impl ClientBuilder<QuorumClient> {
    /// Connects to the servers. Must be called within a tokio runtime. A minority may be unreachable, and is retried
    /// in the background.
    #[doc = behaves_like!("QuorumClient::connect")]
    pub async fn connect(self) -> Result<QuorumClient, Error> {
        ensure_runtime()?;
        self.connect_in(Environment::around(start_background()?)).await
    }

    /// Connects to the servers from the given environment.
    pub(crate) async fn connect_in(mut self, environment: Environment) -> Result<QuorumClient, Error> {
        let endpoints = self.take_endpoints()?;
        let is_routed = |route: &Route| {
            route.topology() != Topology::Auto
                || route.replicas.is_some_and(|count| count > 0)
                || route.check().is_err()
        };
        if self.ack.is_some_and(|ack| !ack.is_off)
            || self.map_address.is_some()
            || endpoints.iter().any(|server| is_routed(&server.route))
        {
            let message =
                "a quorum needs one standalone server per URL; remove the topology and replica settings";
            return Err(Error::invalid(message));
        }
        if self.options.node.redisson {
            return Err(Error::invalid(
                "a quorum cannot share tokens with Redisson; remove the `redisson` option",
            ));
        }
        let mut addresses: Vec<&str> = endpoints.iter().map(Endpoint::address).collect();
        addresses.sort_unstable();
        let servers = addresses.len();
        if let Some([duplicate, _]) = addresses.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(Error::invalid(format!(
                "{duplicate} is listed twice; a quorum needs distinct servers"
            )));
        } else if !(3..=64).contains(&servers) {
            return Err(Error::invalid(format!("a quorum needs 3 to 64 servers, but has {servers}")));
        } else if servers.is_multiple_of(2) {
            let fewer = servers - 1;
            warn!(servers, "{servers} servers tolerate no more failures than {fewer}; use an odd number");
        }
        let address = addresses.join(", ");
        let connector = self.connector(environment);
        let started = connector.now();
        let Options { settle, defaults: Defaults { lease, .. }, .. } = self.options;
        let settle = if settle.is_zero() { settle } else { settle.max(lease) };
        let connected =
            self.retrying(&connector, || Quorum::connect(endpoints.clone(), &connector, settle)).await;
        self.start(connector, connected, &address, started).map(QuorumClient::new)
    }
}

impl<C> ClientBuilder<C> {
    /// Validates all options and returns the servers.
    fn take_endpoints(&mut self) -> Result<Vec<Endpoint>, Error> {
        self.validate().map_err(Error::invalid)?;
        let endpoints =
            std::mem::take(&mut self.options.endpoints).into_iter().collect::<Result<Vec<_>, _>>();
        endpoints.map_err(|error| Error::invalid(error.to_string()))
    }

    fn connector(&self, environment: Environment) -> Connector {
        let Options { defaults, node, keep_counters, .. } = &self.options;
        let label = defaults.label.clone();
        let fence_ttl = keep_counters.unwrap_or_default();
        Connector::new(NodeConfig { fence_ttl, label, ..node.clone() }, &defaults.prefix, environment)
    }

    /// Repeats `attempt` for as long as [`wait_for_server`](Self::wait_for_server) allows.
    async fn retrying<T, F: Future<Output = Result<T, BackendError>>>(
        &self,
        connector: &Connector,
        attempt: impl Fn() -> F,
    ) -> Result<T, BackendError> {
        let end = connector.now() + self.options.wait_for_server;
        let mut redial = connector.redial();
        loop {
            let started = tokio::time::Instant::now();
            match attempt().await {
                Err(error) if error.is_temporary() && connector.now() < end => {
                    debug!(%error, "waiting for the server");
                    tokio::time::sleep(redial.failed(&error, started).min(end.since(connector.now()))).await;
                }
                outcome => return outcome,
            }
        }
    }

    fn start(
        self,
        connector: Connector,
        connected: Result<Arc<dyn Backend>, BackendError>,
        address: &str,
        started: Moment,
    ) -> Result<Handles, Error> {
        let backend = connected.map_err(|error| {
            Error::from(error).at(Phase::Connect, address, connector.now().since(started))
        })?;
        let Options {
            defaults, node: NodeConfig { command_timeout, backoff, .. }, margin, is_reentrant, ..
        } = self.options;
        let Connector { pushes, client, background, .. } = connector;
        let settings = Settings { command_timeout, backoff, margin, is_reentrant };
        Ok(Handles {
            driver: Driver::start(backend, &pushes, client, settings, background),
            defaults: Arc::new(defaults),
        })
    }
}

pub(crate) fn start_background() -> Result<Background, Error> {
    Background::start().map_err(no_thread)
}

fn no_thread(cause: std::io::Error) -> Error {
    let message = format!("cannot start the background thread: {cause}");
    Error::new(ErrorKind::Unavailable, message).with_detail(Some(cause.into()))
}

//! The address and credentials of a server, taken from a URL or from the user's fred client.
//!
//! That client's connection is not shared, because its traffic and retry settings would interfere with renewals.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use fred::clients::Client;
use fred::interfaces::ClientLike;
use fred::types::config::{Config, Server, ServerConfig};

use super::endpoint_error::EndpointError;
use super::provider::Provider;
use super::route::{Address, Route};
use super::{lookup, parse_url};
use crate::types::Topology;

/// One server and how to log in to it. The `Debug` output omits the password.
#[derive(Clone)]
pub(crate) struct Endpoint {
    config: Config,
    address: String,
    /// Takes precedence over the credentials in `config`.
    pub(super) provider: Option<Arc<Provider>>,
    /// The topology, and every address that the URL lists.
    pub(crate) route: Route,
    /// Set for a TLS URL. Takes precedence over `config.tls`, which only a user's fred client sets.
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    tls: Option<super::tls::Settings>,
}

impl Endpoint {
    pub(crate) fn from_url(url: &str) -> Result<Self, EndpointError> {
        // fred's parser is not used. It drops parameters, panics if two crypto providers are linked, and fails if
        // one system certificate is unreadable.
        let parsed = parse_url::parse(url)?;
        if parsed.tls && !cfg!(any(feature = "tls-aws-lc", feature = "tls-ring")) {
            return Err(EndpointError::NeedsFeature { what: "TLS", feature: "`tls` (ring) or `tls-aws-lc`" });
        }
        let endpoint = Self::new(parsed.config, parsed.route);
        #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
        let endpoint = Self { tls: parsed.tls.then(Default::default), ..endpoint };
        Ok(endpoint)
    }

    /// Copies the server, credentials and TLS settings of `client`. Its connection is not shared, because its
    /// traffic could delay renewals.
    pub(crate) fn from_client(client: &Client) -> Self {
        let mut config = client.client_config();
        let mut route = Route::default();
        // fred ignores a user name without a password.
        config.username = config.username.filter(|_| config.password.is_some());
        let hosts = config.server.hosts();
        if !config.server.is_unix_socket() {
            route.seeds = hosts.iter().map(|server| Address::new(&server.host, server.port)).collect();
        }
        if let ServerConfig::Sentinel { service_name, .. } = &config.server {
            route.topology = Topology::Sentinel;
            route.service = Some(service_name.clone());
            // fred sends the primary's login to the Sentinels too.
            route.sentinel_user.clone_from(&config.username);
            route.sentinel_password.clone_from(&config.password);
        } else if config.server.is_clustered() {
            route.topology = Topology::Cluster;
        }
        if let (Some(server), Topology::Sentinel | Topology::Cluster) = (hosts.first(), route.topology) {
            config.server = ServerConfig::Centralized { server: server.clone() };
        }
        Self::new(config, route)
    }

    /// Returns the endpoint of another server of the same deployment, with the same login and TLS settings.
    pub(crate) fn at(&self, address: &Address) -> Self {
        let route = Route { seeds: vec![address.clone()], ..Route::default() };
        let mut endpoint = Self { address: address.to_string(), route, ..self.clone() };
        #[cfg_attr(
            not(any(feature = "tls-aws-lc", feature = "tls-ring")),
            expect(unused_mut, reason = "only TLS changes it")
        )]
        let mut server = Server::new(&*address.host, address.port);
        // The nodes of a cluster may share a certificate for the seed's name, or each have their own.
        #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
        if self.route.topology() != Topology::Sentinel && !self.route.seeds.contains(address) {
            let is_ip = |host: &str| host.parse::<std::net::IpAddr>().is_ok();
            if let Some(seed) = self.route.seeds.iter().find(|seed| !is_ip(&seed.host)) {
                // Only a host name can be sent to the server, which may need it to select a certificate.
                let (sent, other) = if is_ip(&address.host) { (seed, address) } else { (address, seed) };
                server.tls_server_name = Some(sent.host.as_str().into());
                endpoint.tls = self.tls.as_ref().map(|tls| tls.also_accepting(&other.host));
            }
        }
        endpoint.config.server = ServerConfig::Centralized { server };
        endpoint
    }

    /// Returns the endpoint of a Sentinel, which gets only the login that is meant for Sentinels.
    pub(crate) fn sentinel_at(&self, address: &Address) -> Self {
        let Route { sentinel_user, sentinel_password, .. } = self.route.clone();
        let mut endpoint = self.at(address).with_credentials(sentinel_user, String::new());
        endpoint.config.password = sentinel_password;
        endpoint
    }

    /// Adds the addresses in `url` to the seeds.
    pub(crate) fn with_seed(mut self, url: &str) -> Result<Self, EndpointError> {
        let parse_url::Parsed { config, tls, route } = parse_url::parse(url)?;
        let agrees = |seed: &Option<String>, own: &Option<String>| seed.is_none() || seed == own;
        let is_consistent = agrees(&config.username, &self.config.username)
            && agrees(&config.password, &self.config.password)
            && agrees(&route.service, &self.route.service)
            && agrees(&route.sentinel_user, &self.route.sentinel_user)
            && agrees(&route.sentinel_password, &self.route.sentinel_password)
            && (config.database.is_none() || config.database == self.config.database)
            && (route.replicas.is_none() || route.replicas == self.route.replicas)
            && (route.topology == Topology::Auto || route.topology == self.route.topology)
            && (!tls || self.uses_tls());
        if !is_consistent || route.seeds.is_empty() || self.route.seeds.is_empty() {
            let message = "a seed must be a TCP address with the same login and settings as the first URL";
            return Err(EndpointError::Inconsistent(message));
        }
        let new: Vec<_> = route.seeds.into_iter().filter(|seed| !self.route.seeds.contains(seed)).collect();
        self.route.seeds.extend(new);
        Ok(self)
    }

    /// Returns every address that the user gave.
    pub(crate) fn describe(&self) -> String {
        if self.route.seeds.len() > 1 { self.route.describe_seeds() } else { self.address.clone() }
    }

    /// Returns the configuration for a fred client of the whole deployment.
    pub(crate) fn deployment_config(&self) -> Result<Config, EndpointError> {
        let mut config = self.config()?;
        let hosts = self.route.seeds.iter().map(|seed| (seed.host.clone(), seed.port)).collect();
        match (self.route.topology(), &self.route.service) {
            (Topology::Cluster, _) if config.database.is_some_and(|database| database != 0) => {
                return Err(EndpointError::Inconsistent(
                    "fred's cluster mode ignores the URL's database and always uses database 0; remove the database \
                     from the URL",
                ));
            }
            (Topology::Cluster, _) => config.server = ServerConfig::new_clustered(hosts),
            (Topology::Sentinel, Some(service)) => config.server = ServerConfig::new_sentinel(hosts, service),
            _ => {}
        }
        Ok(config)
    }

    /// Returns the host and port, or the socket's path.
    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Returns the host and port, or `None` for a Unix socket.
    pub(crate) fn tcp_server(&self) -> Option<&Server> {
        if let ServerConfig::Centralized { server } = &self.config.server { Some(server) } else { None }
    }

    /// Returns the host and port, or `None` for an IP address or a Unix socket.
    pub(crate) fn named_server(&self) -> Option<&Server> {
        lookup::named_server(&self.config)
    }

    /// Returns `true` for a Unix socket or a loopback address. `resolved` is the address that a host name has led to.
    pub(crate) fn is_local(&self, resolved: Option<SocketAddr>) -> bool {
        let Some(server) = self.tcp_server() else { return true };
        let ip = resolved.map(|address| address.ip()).or_else(|| server.host.parse().ok());
        // A connection to 0.0.0.0, which Docker shows for a published port, also goes to the loopback interface.
        ip.is_some_and(|ip| ip.to_canonical().is_loopback() || ip.is_unspecified())
    }

    /// Returns the endpoint at one address of the host name.
    pub(crate) fn pinned(&self, address: SocketAddr) -> Self {
        Self { config: lookup::pin(&self.config, address), ..self.clone() }
    }

    pub(crate) fn database(&self) -> u8 {
        self.config.database.unwrap_or(0)
    }

    pub(crate) fn uses_tls(&self) -> bool {
        #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
        if self.tls.is_some() {
            return true;
        }
        self.config.uses_tls()
    }

    /// Overrides the credentials of the URL, and removes the provider.
    pub(crate) fn with_credentials(mut self, username: Option<String>, password: String) -> Self {
        self.config.username = username;
        self.config.password = Some(password);
        self.provider = None;
        self
    }

    /// Overrides the credentials with those that `provider` returns.
    pub(crate) fn with_provider(mut self, provider: Arc<Provider>) -> Self {
        self.config.username = None;
        self.config.password = None;
        self.provider = Some(provider);
        self
    }

    /// Trusts exactly these authorities (PEM) instead of those of the system.
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    pub(crate) fn with_ca(mut self, pem: &[u8]) -> Result<Self, EndpointError> {
        self.tls_settings()?.set_authorities(pem)?;
        Ok(self)
    }

    /// Presents this certificate chain and private key (PEM) to the server.
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    pub(crate) fn with_client_certificate(mut self, chain: &[u8], key: &[u8]) -> Result<Self, EndpointError> {
        self.tls_settings()?.set_identity(chain, key)?;
        Ok(self)
    }

    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    fn tls_settings(&mut self) -> Result<&mut super::tls::Settings, EndpointError> {
        if !self.uses_tls() {
            let message = "certificates were given, but the URL does not use TLS; start it with rediss://";
            return Err(EndpointError::Tls(message.to_owned()));
        }
        Ok(self.tls.get_or_insert_default())
    }

    /// Returns the configuration for fred, with the latest credentials of the provider.
    #[cfg_attr(
        not(any(feature = "tls-aws-lc", feature = "tls-ring")),
        expect(clippy::unnecessary_wraps, reason = "fails only with TLS")
    )]
    pub(crate) fn config(&self) -> Result<Config, EndpointError> {
        let mut config = match self.provider.as_ref().and_then(|provider| provider.latest()) {
            Some(issued) => issued.apply(self.config.clone()),
            None => self.config.clone(),
        };
        // Without a password, fred would skip `AUTH` and run as `default`. A `nopass` user accepts an empty one.
        if config.username.as_ref().is_some_and(|user| user != "default") {
            config.password.get_or_insert_default();
        }
        #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
        if let Some(tls) = &self.tls {
            return Ok(Config { tls: Some(tls.config()?), ..config });
        }
        Ok(config)
    }

    fn new(mut config: Config, route: Route) -> Self {
        if let ServerConfig::Centralized { server } = &mut config.server {
            // fred would pass the brackets of an IPv6 address to the resolver.
            let bare = server.host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
            if let Some(bare) = bare {
                server.host = bare.into();
            }
        }
        let address = match &config.server {
            ServerConfig::Centralized { server } if server.host.contains(':') => {
                format!("[{}]:{}", server.host, server.port)
            }
            ServerConfig::Centralized { server } => format!("{}:{}", server.host, server.port),
            other => other.hosts().first().map_or_else(String::new, |server| server.host.to_string()),
        };
        Self {
            config,
            address,
            provider: None,
            route,
            #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
            tls: None,
        }
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("address", &self.address).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;

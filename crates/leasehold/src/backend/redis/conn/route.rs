//! What a URL says about finding the primary.

use std::fmt;

use crate::types::Topology;

/// A host and a TCP port. An IPv6 host has no brackets.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl Address {
    pub(crate) fn new(host: &str, port: u16) -> Self {
        Self { host: host.trim_start_matches('[').trim_end_matches(']').to_owned(), port }
    }

    /// Parses `host:port`. The host may be empty, and a cluster writes an IPv6 host without brackets.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        Some(Self::new(host, port.parse().ok()?))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// The settings for finding the primary. They contain a password, so there is no `Debug`.
#[derive(Clone, Default)]
pub(crate) struct Route {
    pub(crate) topology: Topology,
    /// The servers in the URL: cluster nodes, Sentinels, or one server. Empty for a Unix socket.
    pub(crate) seeds: Vec<Address>,
    /// The name under which the Sentinels monitor the primary.
    pub(crate) service: Option<String>,
    pub(crate) sentinel_user: Option<String>,
    pub(crate) sentinel_password: Option<String>,
    /// The number of replicas that must acknowledge a hold. Zero turns acknowledgement off.
    pub(crate) replicas: Option<u32>,
}

impl Route {
    /// Returns the topology. Several seeds imply a cluster.
    pub(crate) fn topology(&self) -> Topology {
        if self.topology == Topology::Auto && self.seeds.len() > 1 {
            Topology::Cluster
        } else {
            self.topology
        }
    }

    /// Returns why the settings contradict each other.
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        let has_login = self.sentinel_user.is_some() || self.sentinel_password.is_some();
        match self.topology() {
            Topology::Sentinel | Topology::Cluster if self.seeds.is_empty() => {
                Err("a cluster or Sentinel cannot be reached through a Unix socket; use its TCP address")
            }
            Topology::Sentinel if self.service.as_ref().is_none_or(String::is_empty) => {
                Err("the name of the primary is missing; add ?sentinelServiceName=NAME to the Sentinel URL")
            }
            Topology::Sentinel if has_login && self.sentinel_password.is_none() => {
                Err("a Sentinel user was given without a password; add `sentinelPassword`")
            }
            Topology::Sentinel => Ok(()),
            _ if has_login || self.service.is_some() => Err(
                "Sentinel settings were given for another topology; begin the URL with redis-sentinel://, or \
                     rediss-sentinel:// for TLS",
            ),
            Topology::Standalone | Topology::Proxy if self.seeds.len() > 1 => {
                Err("a standalone server or proxy has one address, but several were given")
            }
            _ => Ok(()),
        }
    }

    /// Returns the seeds as a list for messages.
    pub(crate) fn describe_seeds(&self) -> String {
        self.seeds.iter().map(Address::to_string).collect::<Vec<_>>().join(", ")
    }
}

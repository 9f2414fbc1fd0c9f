//! The URL parser and TLS setup, for connections that this library does not open itself.

use std::collections::BTreeSet;

use crate::backend::{Endpoint, EndpointError};
use crate::types::{Error, Topology};

/// A server's address, database, credentials and TLS settings, parsed from a URL.
///
/// [`Client::builder`](crate::Client::builder) parses its URL in the same way. Use this type to validate a URL
/// without connecting, or to open a [`fred`] connection of your own to the database that holds the locks. fred's
/// own parser ignores `?db=` and `?ssl=`.
///
/// Errors and the `Debug` output never contain a password or a private key.
///
/// # URL syntax
///
/// | Form | Meaning |
/// |---|---|
/// | `redis://[user:password@]host[:port][/database]` | TCP. The default port is 6379. |
/// | `redis-cluster://[user:password@]host[:port],…` | A cluster. `redis://` with any of its nodes works too. |
/// | `redis-sentinel://[user:password@]host[:port],…[/database]?sentinelServiceName=name` | Sentinels. The default port is 26379, and the login is for the primary. |
/// | `rediss://…`, `rediss-cluster://…`, `rediss-sentinel://…` | TLS (feature `tls`, `tls-ring` or `tls-aws-lc`) |
/// | `host:port` | Short for `redis://host:port` |
/// | `redis+unix://[user:password@localhost]/path`, `unix://…` | Unix socket (feature `unix-sockets`) |
/// | `/path` | Unix socket. The path is literal: no percent-decoding and no parameters. |
///
/// `valkey` can replace `redis` in every scheme, and `+` can replace `-`. Percent-encode `/`, `?`, `#` and `%` in a user name, password or
/// socket path. The scheme can be in any letter case. White space, a byte order mark and a pair of quotes around the URL
/// are ignored. A user without a password logs in with an empty one, which a `nopass` user accepts.
///
/// | Parameter | Meaning |
/// |---|---|
/// | `db=N` | The database, 0 to 255 |
/// | `ssl=true`, `tls=true` | TLS, like `rediss://`. The value can be `true`, `yes`, `1`, `false`, `no` or `0`. |
/// | `topology=…` | `auto`, `standalone`, `sentinel`, `cluster` or `proxy`; see [`Topology`] |
/// | `replicas=N` | The number of replicas that must [acknowledge](crate::ClientBuilder::acknowledge) a hold. `0` turns that off. |
/// | `node=host:port` | Another cluster node or Sentinel. It can be repeated. |
/// | `sentinelServiceName=…`, `sentinelMasterId=…`, `#name` | The name under which the Sentinels monitor the primary |
/// | `sentinelUsername=…`, `sentinelPassword=…` | The login for the Sentinels. Also percent-encode `&`. |
/// | `ssl_cert_reqs=required`, `ssl_check_hostname=true` | No effect: TLS always verifies the server. |
/// | `user=…`, `pass=…` | The login for a Unix socket. Also percent-encode `&` and `+`. |
/// | `protocol=2`, `3`, `resp2` or `resp3` | No effect: the protocol is always RESP2. |
///
/// These spellings of other clients work too. Letter case, `_` and `-` do not matter in a parameter's name.
///
/// | Spelling | Meaning |
/// |---|---|
/// | `redis+ssl://`, `redis+tls://` | `rediss://` |
/// | `redis-socket://`, `socket://`, `unix:/path` | `redis+unix://` |
/// | `database=N`, `defaultDatabase=N`, `virtual_host=N` | `db=N` |
/// | `redis+sentinel://host/name[/database]` | The name of the primary. A number alone is a database. |
/// | `service_name=…`, `sentinel_master_name=…` | `sentinelServiceName=…` |
/// | `master_name=…` | `sentinelServiceName=…`. It also makes a `redis://` URL a Sentinel URL, if that has no login. |
/// | `addr=host:port` | `node=host:port` |
/// | `verifyPeer=FULL`, `skip_verify=false` | No effect |
/// | Timeouts, retries, pools, keep-alives, health checks, `client_name`, `family`, `decode_responses` | Ignored, with an `info` event |
///
/// Nothing else is ignored. Any other parameter or value, any other `#fragment`, and parts that contradict each other
/// (`/2?db=1`, `rediss://…?ssl=false`) are errors.
///
/// # Examples
///
/// ```
/// use leasehold::ConnectionInfo;
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let config = ConnectionInfo::from_url("redis://redis.internal?db=1")?.to_fred_config()?;
/// assert_eq!(config.database, Some(1));
///
/// // One configuration for your own commands and for the locks.
/// let redis = fred::types::Builder::from_config(config).build()?;
/// let locks = leasehold::Client::builder_from_fred(&redis);
///
/// let error = ConnectionInfo::from_url("redis://redis.internal?namespace=app").unwrap_err();
/// assert!(error.to_string().contains("`namespace` is not supported"));
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct ConnectionInfo(pub(super) Endpoint);

impl ConnectionInfo {
    /// Parses a URL. Does not connect.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the URL is malformed, specifies something that is not
    /// supported, or needs a feature that is turned off.
    pub fn from_url(url: &str) -> Result<Self, Error> {
        Endpoint::from_url(url).map(Self).map_err(invalid)
    }

    /// Returns the host and port, or the socket's path. If the URL lists several servers, this is the first.
    #[must_use]
    pub fn address(&self) -> &str {
        self.0.address()
    }

    /// Returns the topology that the URL specifies.
    #[doc(hidden)]
    #[must_use]
    pub fn topology(&self) -> Topology {
        self.0.route.topology()
    }

    /// Returns the number of replicas that must acknowledge a hold, if the URL specifies it. Zero turns that off.
    #[doc(hidden)]
    #[must_use]
    pub fn replicas(&self) -> Option<u32> {
        self.0.route.replicas
    }

    /// Returns the user name and the password for the Sentinels, each if the URL specifies it.
    #[doc(hidden)]
    #[must_use]
    pub fn sentinel_credentials(&self) -> (Option<&str>, Option<&str>) {
        (self.0.route.sentinel_user.as_deref(), self.0.route.sentinel_password.as_deref())
    }

    /// Trusts the certificate authorities in `pem` instead of those of the system. `pem` may also hold the
    /// server's own self-signed certificate; see [`ClientBuilder::authorities`](crate::ClientBuilder::authorities).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the URL does not use TLS, or if `pem` is malformed or
    /// holds no certificate.
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    #[cfg_attr(docsrs, doc(cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))))]
    pub fn with_authorities(self, pem: &[u8]) -> Result<Self, Error> {
        self.0.with_ca(pem).map(Self).map_err(invalid)
    }

    /// Presents a client certificate to the server. Both the certificate `chain` and its unencrypted private `key`
    /// are PEM.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the URL does not use TLS, if either argument is
    /// malformed, or if the key does not match the certificate.
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    #[cfg_attr(docsrs, doc(cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))))]
    pub fn with_client_certificate(self, chain: &[u8], key: &[u8]) -> Result<Self, Error> {
        self.0.with_client_certificate(chain, key).map(Self).map_err(invalid)
    }

    /// Returns a fred configuration for this server, with TLS set up if the URL asks for it. For a cluster or
    /// Sentinel URL it uses fred's cluster or Sentinel mode, and omits the Sentinels' own login. Without
    /// its `sentinel-auth` feature, fred sends the primary's login to the Sentinels instead.
    ///
    /// Prefer this to fred's own URL parser, which ignores the parameters `db` and `ssl`.
    ///
    /// Do not log the result: fred's `Debug` output includes the password.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the URL uses TLS, no authorities were given, and the
    /// system has none. Also if the URL names a cluster and a database other than 0, because fred would silently use
    /// database 0 instead.
    pub fn to_fred_config(&self) -> Result<fred::types::config::Config, Error> {
        self.0.deployment_config().map_err(invalid)
    }

    /// Returns a fred configuration for the one server at [`address`](Self::address), whatever the topology.
    ///
    /// Unlike [`to_fred_config`](Self::to_fred_config), it never uses fred's cluster or Sentinel mode. The connection
    /// therefore selects the URL's database on a cluster node too, but follows no redirection or failover.
    ///
    /// Do not log the result: fred's `Debug` output includes the password.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the URL uses TLS, no authorities were given, and the
    /// system has none.
    #[doc(hidden)]
    pub fn to_fred_node_config(&self) -> Result<fred::types::config::Config, Error> {
        self.0.config().map_err(invalid)
    }

    /// Returns the hosts or the socket, the Sentinel service and the database. Unlike a fred configuration, they need no
    /// certificates.
    #[doc(hidden)]
    #[must_use]
    pub fn __location(&self) -> (BTreeSet<String>, Option<&str>, u8) {
        let route = &self.0.route;
        let hosts = match &route.seeds[..] {
            [] => BTreeSet::from([self.address().to_owned()]),
            seeds => seeds.iter().map(|seed| seed.to_string().to_ascii_lowercase()).collect(),
        };
        (hosts, route.service.as_deref(), self.0.database())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "passed to `map_err`")]
fn invalid(error: EndpointError) -> Error {
    Error::invalid(error.to_string())
}

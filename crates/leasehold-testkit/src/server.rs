//! A running test server. Its constructors are in `start.rs`.

use std::any::Any;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use std::{fmt, io};

use tokio::sync::Mutex;

use crate::admin::Admin;
use crate::aof::AofPosition;
use crate::config::Config;
use crate::error::Error;
use crate::notice::skip_optional;
use crate::simulator::{Simulator, Slot, needs_redis};
use crate::source::{self, Endpoint, Instance};
use crate::user::{User, Users};
use crate::wait::eventually;

/// A running server. It stops when this value is dropped, or when the test process exits or is killed.
///
/// If `LEASEHOLD_TEST_ADDRESS` is set, [`Server::start`] returns that shared server, with a separate user and key prefix
/// for each test. A test that restarts, pauses or kills the server, or counts its commands, needs a dedicated one.
pub struct Server {
    endpoint: Endpoint,
    ca_certificate: Option<String>,
    version: String,
    source: &'static str,
    instance: Mutex<Instance>,
    running: AtomicBool,
    pub(crate) deployment: Deployment,
    /// Set if the test needs TLS and the server was built without it.
    #[cfg(feature = "tls")]
    _tls_terminator: Option<crate::tls::Terminator>,
}

/// What a [`TestTopology`](crate::TestTopology) adds to a server. It is empty for a standalone one.
#[derive(Default)]
pub(crate) struct Deployment {
    /// The Sentinel URL.
    pub(crate) url: Option<String>,
    /// The address of the proxy.
    pub(crate) address: Option<String>,
    /// Keeps the Sentinels or the proxy running.
    pub(crate) helpers: Option<Box<dyn Any + Send + Sync>>,
    /// Replaces the server on the memory topology.
    pub(crate) simulator: Option<Slot>,
    /// The other primaries of the cluster.
    pub(crate) peers: Vec<Server>,
    /// The index in [`Server::nodes`] of the *home node*, which stores the lock `a`.
    pub(crate) home: AtomicUsize,
    /// Whether another node may still become the home node.
    pub(crate) may_move: AtomicBool,
}

impl Deployment {
    /// Returns the index of the home node, which no longer changes afterwards.
    pub(crate) fn fix_home(&self) -> usize {
        self.may_move.store(false, Ordering::SeqCst);
        self.home.load(Ordering::SeqCst)
    }
}

impl Server {
    pub(crate) async fn launch(config: &Config) -> Result<Self, Error> {
        let source = source::select(config).await?;
        let (instance, endpoint) = match source.start(config).await {
            Err(error) if config.tls.is_some() && is_tls_unsupported(&error) => {
                source.start(&Config { tls: None, ..config.clone() }).await?
            }
            result => result?,
        };
        #[cfg(feature = "tls")]
        let (endpoint, tls_terminator) = match (&config.tls, &endpoint.tls_address) {
            (Some(certificates), None) => {
                let terminator = crate::tls::Terminator::start(&endpoint.address, certificates)?;
                (
                    Endpoint { tls_address: Some(terminator.address().to_owned()), ..endpoint },
                    Some(terminator),
                )
            }
            _ => (endpoint, None),
        };
        let mut server = Self {
            endpoint,
            ca_certificate: config.tls.as_ref().map(|tls| tls.ca.clone()),
            version: String::new(),
            source: source.name(),
            instance: Mutex::new(instance),
            running: AtomicBool::new(true),
            deployment: Deployment::default(),
            #[cfg(feature = "tls")]
            _tls_terminator: tls_terminator,
        };
        let info = server.admin().await.call(&["INFO", "server"]).await.text();
        let field = |name: &str| info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        server.version = match (field("valkey_version"), field("redis_version")) {
            (Some(valkey), _) => format!("valkey {valkey}"),
            (None, redis) => format!("redis {}", redis.unwrap_or("unknown")),
        };
        source.announce(&server.version);
        Ok(server)
    }

    pub(crate) fn simulated(config: &Config) -> Self {
        if config.unix || config.tls.is_some() || config.acl_rule.is_some() || !config.directives.is_empty() {
            needs_redis("server settings");
        }
        let slot = Slot::default();
        let user = User::with_random_password("nobody");
        Self {
            endpoint: Endpoint {
                address: String::new(),
                tls_address: None,
                socket: None,
                prefix: config.prefix.as_deref().unwrap_or("t:").to_owned(),
                users: Users { restricted: user.clone(), admin: user },
            },
            ca_certificate: None,
            version: "memory".to_owned(),
            source: "memory",
            instance: Mutex::new(Instance::Simulated(slot.clone())),
            running: AtomicBool::new(true),
            deployment: Deployment { simulator: Some(slot), ..Deployment::default() },
            #[cfg(feature = "tls")]
            _tls_terminator: None,
        }
    }

    /// Returns the simulator that replaces this server on the memory topology. The first call creates it.
    #[must_use]
    pub fn simulator<S: Simulator + Default>(&self) -> Option<&S> {
        let slot = self.deployment.simulator.as_ref()?;
        let simulator: &dyn Any = &**slot.0.get_or_init(|| Box::new(S::default()));
        simulator.downcast_ref()
    }

    /// Returns the URL for the client under test. It logs in as the restricted user.
    #[must_use]
    pub fn url(&self) -> String {
        match &self.endpoint.socket {
            Some(path) => format!("redis+unix://{}localhost{path}", self.users().restricted.url_userinfo()),
            None => self.deployment.url.clone().unwrap_or_else(|| self.url_through(self.address())),
        }
    }

    /// Like [`url`](Self::url), but connects to `address`, which is a proxy for this server.
    #[must_use]
    pub fn url_through(&self, address: &str) -> String {
        let scheme = if self.ca_certificate.is_some() { "rediss" } else { "redis" };
        format!("{scheme}://{}{address}", self.users().restricted.url_userinfo())
    }

    /// Returns a URL without TLS that logs in as the admin user.
    ///
    /// Prefer [`url`](Self::url), which also tests that the documented ACL rule is sufficient.
    #[must_use]
    pub fn admin_url(&self) -> String {
        format!("redis://{}{}", self.users().admin.url_userinfo(), self.plain_address())
    }

    /// Returns the name of the restricted user.
    #[must_use]
    pub fn user(&self) -> &str {
        let name = &self.users().restricted.name;
        if name.is_empty() { "default" } else { name }
    }

    /// Returns the name and password of the restricted user.
    #[must_use]
    pub fn credentials(&self) -> (&str, &str) {
        (self.user(), &self.users().restricted.password)
    }

    /// Returns `false` while the server is killed or paused.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.running.load(Ordering::SeqCst)
    }

    /// Returns this server, followed by the other primaries if it stands for a whole cluster.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.deployment.peers)
    }

    pub(crate) fn users(&self) -> &Users {
        &self.endpoint.users
    }

    /// Returns the prefix of the keys that the restricted user may access.
    #[must_use]
    pub fn prefix(&self) -> &str {
        &self.endpoint.prefix
    }

    /// Returns the PEM certificate of the CA that signed the server's certificate, or `None` without TLS.
    #[must_use]
    pub fn ca_certificate(&self) -> Option<&str> {
        self.ca_certificate.as_deref()
    }

    /// Returns the `host:port` that the client under test connects to.
    #[must_use]
    pub fn address(&self) -> &str {
        self.deployment
            .address
            .as_deref()
            .or(self.endpoint.tls_address.as_deref())
            .unwrap_or(self.plain_address())
    }

    /// Returns the `host:port` for connections without TLS.
    pub(crate) fn plain_address(&self) -> &str {
        if self.deployment.simulator.is_some() {
            needs_redis("a network address");
        }
        &self.endpoint.address
    }

    /// Returns the port that the client under test connects to.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.address().rsplit_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or(0)
    }

    /// Returns the product and version, such as `redis 7.0.15` or `valkey 9.0.0`.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Returns the major and minor version, such as `(7, 0)`. Valkey continues the numbers of Redis from 7.2.
    #[must_use]
    pub fn version_number(&self) -> (u32, u32) {
        crate::version::parse(&self.version, " ").unwrap_or((7, 0))
    }

    /// Returns `true`, and prints a notice, if the server predates the version that introduced `feature`. The test
    /// then skips what needs that feature.
    #[must_use]
    pub fn lacks(&self, feature: &str, since: (u32, u32)) -> bool {
        let lacks = self.version_number() < since;
        if lacks {
            skip_optional(&format!("{} lacks {feature}", self.version));
        }
        lacks
    }

    /// Adapts an ACL rule for Redis 7.0 to this server's version, and replaces `<prefix>` in it.
    #[must_use]
    pub fn adapt_acl(&self, rule: &str) -> String {
        crate::version::adapt_rule(rule, self.version_number()).replace("<prefix>", self.prefix())
    }

    /// Returns the name of the server's [source](crate::source): `address`, `binary`, `container` or `package`.
    #[must_use]
    pub const fn source(&self) -> &'static str {
        self.source
    }

    /// Returns `true` if the server runs in a container, and then prints a notice that a test is skipped.
    ///
    /// Tests cannot access a container's files, and the container cannot connect to other test servers. Simulated power
    /// failures and replicas therefore do not work there.
    #[must_use]
    pub fn skip_in_container(&self) -> bool {
        let in_container = self.source == "container";
        if in_container {
            skip_optional("a test does not work with a server in a container");
        }
        in_container
    }

    /// Opens a connection as the admin user, who has all permissions.
    ///
    /// # Panics
    /// If the server does not respond.
    pub async fn admin(&self) -> Admin {
        if let Some(slot) = &self.deployment.simulator {
            return Admin::simulated(slot.clone());
        }
        let mut admin = self.node_admin().await;
        for peer in &self.deployment.peers {
            admin.add_peer(peer.node_admin().await);
        }
        admin
    }

    async fn node_admin(&self) -> Admin {
        let address = self.plain_address();
        let admin = &self.users().admin;
        let result = Admin::connect(address, &admin.name, &admin.password).await;
        result.unwrap_or_else(|error| panic!("cannot open an admin connection to {address}: {error}"))
    }

    /// Opens a connection as the restricted user. `address` is that of the server, a relay or a proxy.
    ///
    /// # Errors
    /// If connecting or logging in fails.
    pub async fn login(&self, address: &str) -> io::Result<Admin> {
        let user = &self.users().restricted;
        Admin::connect(address, &user.name, &user.password).await
    }

    /// Kills the server if it is running, and starts it again on the same port. It restarts empty, unless it was
    /// configured with `.arg("appendonly", "yes")`.
    ///
    /// # Panics
    /// If the server is shared or does not restart.
    pub async fn restart(&self) {
        self.kill().await;
        for node in self.nodes() {
            or_panic("restart", node.instance.lock().await.start(&node.endpoint).await);
        }
        if !self.deployment.peers.is_empty() {
            let mut admin = self.admin().await;
            eventually("the cluster is up", Duration::from_secs(60), async || {
                !admin.call(&["CLUSTER", "INFO"]).await.text().contains("cluster_state:fail")
            })
            .await;
        }
        self.running.store(true, Ordering::SeqCst);
    }

    /// Returns the current end of the append-only file, for [`lose_power`](Self::lose_power).
    ///
    /// # Panics
    /// If the server is not a local process that was configured with `.arg("appendonly", "yes")`.
    pub async fn aof_position(&self) -> AofPosition {
        or_panic("read the append-only file of", self.instance.lock().await.aof_position())
    }

    /// Simulates a power failure: kills the server, truncates its append-only file to `position` and restarts it.
    ///
    /// # Panics
    /// If the server does not restart.
    pub async fn lose_power(&self, position: &AofPosition) {
        let mut instance = self.instance.lock().await;
        or_panic("kill", instance.kill().await);
        or_panic("truncate the append-only file of", position.truncate());
        or_panic("restart", instance.start(&self.endpoint).await);
        self.running.store(true, Ordering::SeqCst);
    }

    /// Promotes this replica to a primary. It no longer receives writes from its old primary.
    ///
    /// # Panics
    /// If the server rejects the command.
    pub async fn promote(&self) {
        let reply = self.admin().await.call(&["REPLICAOF", "NO", "ONE"]).await;
        assert_eq!(reply.error(), None, "cannot promote the server");
    }

    /// Disconnects this replica from its primary until [`restore_replication`](Self::restore_replication). It keeps
    /// running, and can be promoted without the writes that it has missed.
    pub async fn cut_replication(&self) {
        let mut admin = self.admin().await;
        admin.call(&["CONFIG", "SET", "masterauth", "wrong"]).await;
        admin.call(&["CLIENT", "KILL", "TYPE", "master"]).await;
    }

    /// Lets this replica reconnect to its primary, which it tries once a second.
    pub async fn restore_replication(&self) {
        self.admin().await.call(&["CONFIG", "SET", "masterauth", &self.users().admin.password]).await;
    }

    /// Closes this replica's TCP port and reconnects it, so that its primary lists it with `port=0`, like a replica that
    /// has only a Unix socket. It accepts no new connections afterwards.
    ///
    /// # Panics
    /// If the server rejects the setting.
    pub async fn close_port(&self) {
        let mut admin = self.admin().await;
        assert_eq!(admin.call(&["CONFIG", "SET", "port", "0"]).await.error(), None, "cannot close the port");
        admin.call(&["CLIENT", "KILL", "TYPE", "master"]).await;
    }

    /// Suspends the server. Its connections stay open, but it does not reply.
    ///
    /// # Panics
    /// If the server is shared or not running.
    pub async fn pause(&self) {
        self.running.store(false, Ordering::SeqCst);
        for node in self.nodes() {
            or_panic("pause", node.instance.lock().await.pause().await);
        }
    }

    /// Resumes a paused server.
    ///
    /// # Panics
    /// If the server is shared or not running.
    pub async fn resume(&self) {
        for node in self.nodes() {
            or_panic("resume", node.instance.lock().await.resume().await);
        }
        self.running.store(true, Ordering::SeqCst);
    }

    /// Kills the server. Its port then refuses connections.
    ///
    /// # Panics
    /// If the server is shared.
    pub async fn kill(&self) {
        self.running.store(false, Ordering::SeqCst);
        for node in self.nodes() {
            or_panic("kill", node.instance.lock().await.kill().await);
        }
    }
}

/// Servers are equal if they have the same address.
impl PartialEq for Server {
    fn eq(&self, other: &Self) -> bool {
        self.address() == other.address()
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.deployment.simulator.is_some() {
            return f.write_str(&self.version);
        }
        write!(f, "{} at {}", self.version, self.address())
    }
}

fn or_panic<T>(action: &str, result: Result<T, Error>) -> T {
    result.unwrap_or_else(|error| panic!("cannot {action} the server: {error}"))
}

fn is_tls_unsupported(error: &Error) -> bool {
    let message = error.to_string();
    // Redis rejects the directive as unknown. Valkey accepts it and then fails to load its TLS support.
    message.contains("tls-port") || message.contains("Failed finding TLS support")
}

//! The builder of both clients, and its general options.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use super::handles::Defaults;
use super::quorum::QuorumClient;
use super::single::Client;
use crate::backend::{Endpoint, EndpointError, MapAddress, NodeConfig, Route};
use crate::base::Backoff;
use crate::types::failover::HeldBy;
use crate::types::{Ack, limits};

/// Configures a [`Client`] or a [`QuorumClient`]. Created by [`Client::builder`] or [`QuorumClient::builder`].
///
/// `connect` validates all options before it sends anything. See [`ConnectionInfo`](crate::ConnectionInfo) for the URL
/// syntax.
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// let client = leasehold::Client::builder("redis://127.0.0.1")
///     .prefix("app:")
///     .lease(std::time::Duration::from_secs(10))
///     .connect()
///     .await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
#[must_use = "options do nothing until `connect`"]
pub struct ClientBuilder<C = Client> {
    pub(super) options: Options,
    pub(super) ack: Option<Ack>,
    pub(super) map_address: Option<MapAddress>,
    /// The in-memory store that replaces the endpoints.
    #[cfg(feature = "memory")]
    pub(super) memory: Option<crate::backend::Memory>,
    client: PhantomData<fn() -> C>,
}

#[derive(Debug, Clone)]
pub(super) struct Options {
    pub(super) endpoints: Vec<Result<Endpoint, EndpointError>>,
    pub(super) defaults: Defaults,
    pub(super) node: NodeConfig,
    pub(super) margin: Duration,
    pub(super) is_reentrant: bool,
    pub(super) wait_for_server: Duration,
    /// `None` selects plain tokens, whose counters never expire.
    pub(super) keep_counters: Option<Duration>,
    /// Only used by a quorum.
    pub(super) settle: Duration,
}

impl ClientBuilder {
    pub(crate) fn from_url(url: &str) -> Self {
        Self::new(vec![Endpoint::from_url(url)])
    }

    pub(crate) fn from_fred(client: &fred::clients::Client) -> Self {
        Self::new(vec![Ok(Endpoint::from_client(client))])
    }

    #[cfg(feature = "memory")]
    pub(super) fn from_memory(store: crate::backend::Memory) -> Self {
        Self { memory: Some(store), ..Self::new(Vec::new()) }
    }
}

impl<C> ClientBuilder<C> {
    fn new(endpoints: Vec<Result<Endpoint, EndpointError>>) -> Self {
        let options = Options {
            endpoints,
            defaults: Defaults {
                prefix: String::new(),
                label: String::new(),
                lease: limits::LEASE,
                lease_may_grow: true,
            },
            node: NodeConfig {
                slow_connect_timeout: Some(Duration::from_secs(10)),
                command_timeout: Duration::from_secs(1),
                adaptive: true,
                ..NodeConfig::default()
            },
            margin: Duration::from_millis(50),
            is_reentrant: false,
            wait_for_server: Duration::ZERO,
            keep_counters: Some(limits::KEEP_COUNTERS),
            settle: limits::LEASE,
        };
        Self {
            options,
            ack: None,
            map_address: None,
            #[cfg(feature = "memory")]
            memory: None,
            client: PhantomData,
        }
    }

    /// Keeps the options and changes the type of client.
    #[cfg(feature = "blocking")]
    pub(crate) fn cast<D>(self) -> ClientBuilder<D> {
        ClientBuilder {
            options: self.options,
            ack: self.ack,
            map_address: self.map_address,
            #[cfg(feature = "memory")]
            memory: self.memory,
            client: PhantomData,
        }
    }

    /// Sets the prefix of every key and of the push channel. Default: none.
    ///
    /// A lock's name is a Redis key, so it must differ from the keys of your data. A prefix
    /// such as `lock:` keeps the locks apart from your data. It counts towards the limit of 4,096 bytes for a name.
    ///
    /// # ACL
    ///
    /// For the prefix `app:`, an ACL needs the patterns `~app:* ~{app:* &app:push:*`. A
    /// [`Denied`](crate::ErrorKind::Denied) error prints all the rules for your prefix and server version.
    /// `docs/reference/acl.md` lists them, and shows how to adapt them by hand.
    pub fn prefix(mut self, prefix: &str) -> Self {
        prefix.clone_into(&mut self.options.defaults.prefix);
        self
    }

    /// Sets the lease of this client's locks. 200 ms to 24 h.
    ///
    /// The default is 30 s. On a server with replicas, it grows to 60 s once a hold has lasted 10 s, so that the hold
    /// survives a failover. It also grows when an [attempt](crate::Lock::once) starts, unless the job is due again within two
    /// minutes, or its slot is named and has unlimited attempts.
    ///
    /// A lease that you set never grows. "Leases and failovers" in the manual has the other exceptions.
    pub fn lease(mut self, lease: Duration) -> Self {
        self.options.defaults.lease = lease;
        self.options.defaults.lease_may_grow = false;
        self
    }

    /// Sets the label that appears with this client's holds and in `CLIENT LIST`. At most 32 bytes. Default: none.
    pub fn label(mut self, label: &str) -> Self {
        label.clone_into(&mut self.options.defaults.label);
        self
    }

    /// Sets the user and password, overriding those in the URL. An empty `user` selects the server's default user.
    pub fn credentials(self, user: &str, password: &str) -> Self {
        let user = (!user.is_empty()).then(|| user.to_owned());
        self.map_endpoints(|endpoint| Ok(endpoint.with_credentials(user.clone(), password.to_owned())))
    }

    /// Trusts the certificate authorities in `pem` instead of those of the system.
    ///
    /// `pem` may also hold the server's own self-signed certificate. The server must then present exactly that
    /// certificate, within its validity period. It must list the server's host name unless it has no subject
    /// alternative names.
    #[cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))]
    #[cfg_attr(docsrs, doc(cfg(any(feature = "tls-aws-lc", feature = "tls-ring"))))]
    pub fn authorities(self, pem: &[u8]) -> Self {
        self.map_endpoints(|endpoint| endpoint.with_ca(pem))
    }

    /// Makes the client's locks reentrant: work runs in the [scope](crate::Held::scope) of its own locks, so a nested call
    /// re-enters the hold instead of waiting for it. Default: off, and [`redisson`](Self::redisson) does not turn it on.
    ///
    /// This applies to `run` and `run_spawned` of locks, guards, read-write locks and multi-locks, and to the work of `once`,
    /// schedulers and leaders. A call is nested if that work polls it, or passes it to `run_spawned`. Any other call waits
    /// as usual, even in the same task or thread.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let builder = leasehold::memory::Store::new().builder();
    /// let client = builder.reentrant().connect().await?;
    /// let lock = client.lock("lock:stock")?;
    /// let reserve_stock = async || lock.run(async |_| println!("reserving stock")).await?.into_output();
    /// lock.run(async |_| reserve_stock().await).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// - **The outer work must leave the data alone while a nested call is running,** because that call does not exclude the
    ///   outer work's own code.
    /// - **Await a nested [`run_spawned`](crate::Lock::run_spawned) to its end.** If a timeout or `try_join!` drops the call,
    ///   its work runs beside the outer work, and their writes can overlap.
    /// - **A nested `acquire` re-enters at once,** so do not run it beside another nested call. Concurrent calls of `run` exclude
    ///   each other.
    /// - **Commit your SQL transaction before a nested call.** Otherwise that call can wait forever for a row that you have
    ///   locked, or time out waiting for a connection from the pool.
    /// - **A guard from `acquire` needs [`guard.run`](crate::Guard::run) or [`guard.scope`](crate::Held::scope).** The client
    ///   cannot tell which code runs under a guard, because one task or thread can serve many callers. `guard.timeout` opens
    ///   no scope.
    /// - Do not drive an executor, a parallel iterator or another caller's future inside the work, because their calls would
    ///   re-enter too.
    /// - Of a nested call's options, only `max_wait` applies, and a nested `no_wait` succeeds. A nested `wait_until_free`,
    ///   `campaign`, or `write` under a reader fails with [`Invalid`](crate::ErrorKind::Invalid).
    /// - Permits are not reentrant. A nested call of a semaphore or of numbered permits takes another one, unless you open a
    ///   scope.
    /// - The spawned work of another lock keeps the outer lock until it ends, and can re-enter it. Losing the outer lock does
    ///   not drop that work, unless you open a scope. Its calls for that lock then fail with [`Lost`](crate::ErrorKind::Lost).
    #[doc(alias("reentrancy", "recursive"))]
    pub fn reentrant(mut self) -> Self {
        self.options.is_reentrant = true;
        self
    }

    /// Makes `connect` keep trying for this long while the server cannot be reached or is still loading, for a
    /// service that may start before its server. An attempt that has begun is finished. A refused login fails at
    /// once. [`Duration::MAX`] waits forever. Default: zero, which makes one attempt.
    pub fn wait_for_server(mut self, limit: Duration) -> Self {
        self.options.wait_for_server = limit;
        self
    }

    /// Limits one connection attempt, which takes five round trips, or seven with TLS. 10 ms to 60 s.
    ///
    /// By default an attempt may take 10 s, and up to two more start in parallel, at least 2 s apart. While attempts
    /// time out, the delay between them grows by up to 10 s, so that an overloaded server can recover.
    ///
    /// If a reconnection has taken this long and the host does not answer at all, the client probes it with a plain TCP
    /// connection every 0.7 s. It starts another attempt as soon as the host answers.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.options.node.connect_timeout = timeout;
        self.options.node.slow_connect_timeout = None;
        self
    }

    /// Limits the wait for the reply to one command. 10 ms to 60 s. A late reply to a renewal still counts while
    /// the hold lasts.
    ///
    /// Default: 1 s (300 ms for a quorum) plus twice the measured round trip. A value set here is used unchanged.
    pub fn command_timeout(mut self, timeout: Duration) -> Self {
        self.options.node.command_timeout = timeout;
        self.options.node.adaptive = false;
        self
    }

    /// Sets the backoff for commands and connections: `delay` doubles with each retry up to `cap`, with up to
    /// `jitter` added. Zero is allowed. Default: 20 ms, 1 s, 20 ms.
    pub fn retry(mut self, delay: Duration, cap: Duration, jitter: Duration) -> Self {
        self.options.node.backoff = Backoff { first: delay, cap, jitter };
        self
    }

    /// Sets how much earlier a hold counts as lost, to give the work time to stop. At most 10 s. Default: 50 ms.
    ///
    /// The margin grows if timers run late, and never exceeds a tenth of the lease. Another tenth is always subtracted
    /// for clock drift.
    pub fn margin(mut self, margin: Duration) -> Self {
        self.options.margin = margin;
        self
    }

    /// Sets how long a lock's fence counter is kept after the server's clock has passed its last token.
    ///
    /// Once the counter has expired, the next token is the server's clock. Tokens therefore keep rising as
    /// long as that clock is never set back by more than `keep`, including by a failover to a replica whose
    /// clock is behind. `keep` does not have to cover the lease. Each name costs the server about 170 bytes
    /// for this long.
    ///
    /// 1 min to 10 years. Has no effect with [`plain_tokens`](Self::plain_tokens). Default: 1 min.
    pub fn keep_counters(mut self, keep: Duration) -> Self {
        self.options.keep_counters = self.options.keep_counters.map(|_| keep);
        self
    }

    /// Numbers each lock's tokens 1, 2, 3 and so on, for stores that need small numbers.
    ///
    /// The counters never expire. If the server loses one, it restarts at 1, and stores reject its tokens until
    /// [`claim_or_repair`](leasehold_fencing::claim_or_repair) raises it. All clients of a lock should use the same
    /// setting. By default a token is the server's clock in microseconds, or the last token plus one if that is larger.
    pub fn plain_tokens(mut self) -> Self {
        self.options.keep_counters = None;
        self
    }

    /// Shares each lock's token sequence with Redisson's `RFencedLock`, and wakes the waiters of its `RFairLock`.
    ///
    /// Locks exclude Redisson's, and wake the waiters of its `RLock`, without this option. All leasehold clients of a
    /// lock must use the same setting.
    ///
    /// Tokens then come from Redisson's counter, `redisson_lock_token:{name}`, which never expires. An ACL user also
    /// needs `~redisson_lock_token:* ~redisson_lock_queue:* ~redisson_lock_alive:* ~redisson_lock_timeout:*
    /// &redisson_lock__channel:* +lindex`. Calls are not batched, and a quorum client refuses the option.
    ///
    /// In a cluster, the option cannot be used with a name that has braces but no hash tag, because the counter is in
    /// another slot.
    ///
    /// # Performance
    ///
    /// The libraries have no common queue. A release that wakes Redisson leaves the lock free for 50 ms, so that Java
    /// gets a turn. After an unlock in Java, leasehold's first waiter races with Java's threads. If it keeps losing, it
    /// sends requests without a pause for 100 ms in every 300 ms.
    ///
    /// The manual's page "Sharing locks with Redisson" says which waiters a release wakes, and lists the other limits.
    pub fn redisson(mut self) -> Self {
        self.options.node.redisson = true;
        self
    }

    /// Makes the warning about a slow failover advise the lease of the `leasehold` command.
    #[doc(hidden)]
    pub fn __for_command(mut self) -> Self {
        self.options.node.held_by = HeldBy::Command;
        self
    }

    /// Disables pub/sub, for proxies and servers that lack it.
    ///
    /// A client whose subscription is refused, or is not visible to scripts, logs a warning, falls back to this mode,
    /// and tries again every five minutes. Set this option for a proxy that disconnects instead of refusing.
    ///
    /// Waiters are served in the same order, but later: the client polls each lock every 1.3 to 1.7 s with the default
    /// lease, and down to every 50 ms with short leases. A deleted lock is only noticed at its next renewal.
    pub fn without_push(mut self) -> Self {
        self.options.node.push = false;
        self
    }

    pub(super) fn map_route(self, change: impl Fn(&mut Route)) -> Self {
        self.map_endpoints(|mut endpoint| {
            change(&mut endpoint.route);
            Ok(endpoint)
        })
    }

    pub(super) fn map_endpoints(
        mut self,
        change: impl Fn(Endpoint) -> Result<Endpoint, EndpointError>,
    ) -> Self {
        let endpoints = std::mem::take(&mut self.options.endpoints);
        self.options.endpoints = endpoints.into_iter().map(|endpoint| endpoint.and_then(&change)).collect();
        self
    }

    pub(super) fn validate(&self) -> Result<(), String> {
        let Options { defaults, node, margin, keep_counters, .. } = &self.options;
        let Backoff { first, cap, jitter } = node.backoff;
        limits::check("the lease", defaults.lease, limits::LEASES)?;
        limits::check("the safety margin", *margin, limits::MARGINS)?;
        limits::check("connect_timeout", node.connect_timeout, limits::TIMEOUTS)?;
        limits::check("command_timeout", node.command_timeout, limits::TIMEOUTS)?;
        if first > cap {
            return Err(format!("the retry delay {first:?} is above its cap {cap:?}"));
        }
        limits::check("the retry cap", cap, limits::RETRY_DELAYS)?;
        limits::check("the retry jitter", jitter, limits::RETRY_DELAYS)?;
        keep_counters
            .map_or(Ok(()), |keep| limits::check("keep_counters", keep, limits::COUNTER_LIFETIMES))?;
        limits::check_prefix(&defaults.prefix)?;
        limits::check_label(&defaults.label)
    }
}

impl ClientBuilder<QuorumClient> {
    pub(crate) fn from_urls<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> Self {
        let endpoints = urls.into_iter().map(|url| Endpoint::from_url(url.as_ref())).collect();
        // Shorter than for one server, because a silent server delays every vote that has no majority without it.
        let mut builder = Self::new(endpoints);
        builder.options.node.command_timeout = Duration::from_millis(300);
        builder
    }

    /// Sets how long a server that is new, restarted or empty has no vote, so that the holds it has forgotten can expire.
    ///
    /// It must cover the longest lease of any client. Zero is safe only for servers that have never been used.
    /// Default: 30 s, or the [lease](Self::lease) if that is longer.
    pub fn settle(mut self, settle: Duration) -> Self {
        self.options.settle = settle;
        self
    }
}

impl<C> fmt::Debug for ClientBuilder<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ClientBuilder").field(&self.options).finish()
    }
}

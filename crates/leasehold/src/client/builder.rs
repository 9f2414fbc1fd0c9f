//! The options of a client.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tracing::{debug, warn};
use uuid::Uuid;

use crate::backend::api::{Backend, BackendError, PushHandler};
use crate::backend::{BadEndpoint, Connector, Endpoint, NodeConfig, Quorum};
use crate::base::background::Background;
use crate::base::backoff::{Backoff, Rng};
use crate::base::clock::{self, Moment};
use crate::base::holder_info;
use crate::client::quorum::QuorumClient;
use crate::client::single::{Client, Defaults};
use crate::engine::{Driver, Settings};
use crate::types::error::{Error, Phase};
use crate::types::limits;

/// Options of a [`Client`], from [`Client::builder`]; or of a [`QuorumClient`], from [`QuorumClient::builder`]. All are
/// checked by `connect`, before anything is sent.
///
/// A URL is `redis://[user:password@]host[:port][/database]`, `rediss://…` for TLS (feature `tls`), or
/// `redis+unix:///path` for a Unix socket (feature `unix-sockets`). The parameters `db` and `ssl` are honoured;
/// unsupported or contradictory parameters are errors. See [`ConnectionInfo`](crate::ConnectionInfo) for the
/// full syntax.
#[must_use = "options do nothing until `connect`"]
pub struct ClientBuilder<C = Client> {
    options: Options,
    client: PhantomData<fn() -> C>,
}

#[derive(Debug)]
struct Options {
    endpoints: Vec<Result<Endpoint, BadEndpoint>>,
    prefix: String,
    label: String,
    lease: Duration,
    margin: Duration,
    /// `None`: the default, which allows for a slow link.
    connect_timeout: Option<Duration>,
    command_timeout: Duration,
    /// The command timeout is the default, which grows with the round trip.
    adaptive: bool,
    wait_for_server: Duration,
    retry: Backoff,
    /// `None`: plain numbering.
    keep_counters: Option<Duration>,
    push: bool,
    /// Of a quorum: how long a server without data has no vote.
    settle: Duration,
}

impl ClientBuilder {
    pub(crate) fn from_url(url: &str) -> Self {
        Self::new(vec![Endpoint::from_url(url)])
    }

    pub(crate) fn from_fred(client: &fred::clients::Client) -> Self {
        Self::new(vec![Endpoint::from_client(client)])
    }

    /// Connects. Must be called within a tokio runtime.
    ///
    /// The client opens one connection on that runtime and one on the background thread, and works as long as
    /// either is open. It can be used from any runtime, also after this one has shut down.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) names the option that is out of bounds;
    /// nothing was sent. Otherwise the server cannot be reached, does not answer in time, or refuses
    /// the login.
    ///
    /// # Cancel safety
    ///
    /// Safe: a dropped future leaves nothing behind.
    pub async fn connect(mut self) -> Result<Client, Error> {
        let endpoint = self.checked()?.remove(0);
        let (connector, began) = (self.connector()?, clock::now());
        let connected = self.retrying(|| connector.connect(&endpoint)).await;
        self.start(connector, connected.map(|node| node as _), endpoint.address(), began)
    }

    /// Creates the client without waiting for the server, and connects in the background. Needs no runtime, so it
    /// can initialize a `static`.
    ///
    /// Until the server is reached, calls behave as in an outage: [`acquire`](crate::Lock::acquire) keeps waiting,
    /// and [`try_acquire`](crate::Lock::try_acquire) fails after three command timeouts. A refused login or an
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
    pub fn connect_lazy(mut self) -> Result<Client, Error> {
        let endpoint = self.checked()?.remove(0);
        let connector = self.connector()?;
        let server = connector.connect_lazy(&endpoint);
        self.start(connector, server.map(|node| node as _), endpoint.address(), clock::now())
    }
}

impl ClientBuilder<QuorumClient> {
    pub(crate) fn of_many<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> Self {
        let endpoints = urls.into_iter().map(|url| Endpoint::from_url(url.as_ref())).collect();
        // A server that does not answer holds up every ballot that has no majority without it.
        let mut builder = Self::new(endpoints);
        builder.options.command_timeout = Duration::from_millis(300);
        builder
    }

    /// How long a server that is new, was restarted or has lost its data counts as a no: what it may have forgotten
    /// must be over by then. At least the longest lease of any client. Zero, once, for servers that have never been
    /// used: nothing can be held there. Default: 30 s, or the [lease](Self::lease) if that is longer.
    pub fn settle(mut self, settle: Duration) -> Self {
        self.options.settle = settle;
        self
    }

    /// Connects to the servers. A minority of them can be out of reach: they are tried again in the background. Must
    /// be called within a tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for fewer than three servers, one that comes twice, or an
    /// option that is out of bounds; nothing was sent. Otherwise a majority cannot be reached, does not answer in
    /// time, or refuses the login: the message counts them.
    ///
    /// # Cancel safety
    ///
    /// Safe: a dropped future leaves nothing behind.
    pub async fn connect(mut self) -> Result<QuorumClient, Error> {
        let endpoints = self.checked()?;
        let mut addresses: Vec<&str> = endpoints.iter().map(Endpoint::address).collect();
        addresses.sort_unstable();
        if let Some([twice, _]) = addresses.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(Error::invalid(format!("{twice} comes twice: it has one vote")));
        } else if !(3..=64).contains(&addresses.len()) {
            let text = "a quorum needs 3 to 64 servers; with fewer, the loss of one ends everything";
            return Err(Error::invalid(text));
        } else if addresses.len().is_multiple_of(2) {
            warn!(
                servers = addresses.len(),
                "an even number of servers bears the loss of no more than one fewer does"
            );
        }
        let address = addresses.join(", ");
        let (connector, began) = (self.connector()?, clock::now());
        let settle = if self.options.settle.is_zero() {
            self.options.settle
        } else {
            self.options.settle.max(self.options.lease)
        };
        let connected = self.retrying(|| Quorum::connect(endpoints.clone(), &connector, settle)).await;
        self.start(connector, connected, &address, began).map(QuorumClient::new)
    }
}

impl<C> ClientBuilder<C> {
    fn new(endpoints: Vec<Result<Endpoint, BadEndpoint>>) -> Self {
        let options = Options {
            endpoints,
            prefix: String::new(),
            label: String::new(),
            lease: limits::LEASE,
            margin: Duration::from_millis(50),
            connect_timeout: None,
            command_timeout: Duration::from_secs(1),
            adaptive: true,
            wait_for_server: Duration::ZERO,
            retry: Backoff {
                first: Duration::from_millis(20),
                cap: Duration::from_secs(1),
                jitter: Duration::from_millis(20),
            },
            keep_counters: Some(limits::KEEP_COUNTERS),
            push: true,
            settle: limits::LEASE,
        };
        Self { options, client: PhantomData }
    }

    /// The same options for another type of client.
    #[cfg(feature = "blocking")]
    pub(crate) fn cast<D>(self) -> ClientBuilder<D> {
        ClientBuilder { options: self.options, client: PhantomData }
    }

    /// User and password, instead of those of the URL. An empty user is the server's default user.
    pub fn credentials(self, user: &str, password: &str) -> Self {
        let user = (!user.is_empty()).then(|| user.to_owned());
        self.each(|endpoint| Ok(endpoint.with_credentials(user.clone(), password.to_owned())))
    }

    /// Trusts these authorities (PEM) instead of those of the system.
    #[cfg(feature = "tls")]
    #[cfg_attr(docsrs, doc(cfg(feature = "tls")))]
    pub fn authorities(self, pem: &[u8]) -> Self {
        self.each(|endpoint| endpoint.with_ca(pem))
    }

    /// What every key and the push channel begin with. An ACL needs two key patterns and a channel:
    /// `~app:* ~{app:* &app:push:*`. Default: none.
    pub fn prefix(mut self, prefix: &str) -> Self {
        prefix.clone_into(&mut self.options.prefix);
        self
    }

    /// A few words for others to see beside this client's holds, and in `CLIENT LIST`. At most 32
    /// bytes. Default: none.
    pub fn label(mut self, label: &str) -> Self {
        label.clone_into(&mut self.options.label);
        self
    }

    /// The lease of locks that are not told another. 200 ms to 24 h. Default: 30 s.
    pub fn lease(mut self, lease: Duration) -> Self {
        self.options.lease = lease;
        self
    }

    /// What is taken off every deadline at least, for work that needs a moment to stop; more when
    /// timers are seen to run late, and never more than a tenth of the lease. A tenth is taken off
    /// besides, for clocks that run at different rates. At most 10 s. Default: 50 ms.
    pub fn margin(mut self, margin: Duration) -> Self {
        self.options.margin = margin;
        self
    }

    /// The limit for one attempt to connect, which takes five round trips, or seven with TLS. 10 ms to 60 s.
    ///
    /// By default an attempt may take 10 s, and another one starts beside it every 2 s.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.options.connect_timeout = Some(timeout);
        self
    }

    /// Makes `connect` keep trying for this long while the server cannot be reached or is still loading, for a
    /// service that may start before its server. An attempt that has begun is finished. A refused login fails at
    /// once. [`Duration::MAX`] waits forever. Default: zero, which makes one attempt.
    pub fn wait_for_server(mut self, limit: Duration) -> Self {
        self.options.wait_for_server = limit;
        self
    }

    /// The limit for the reply to one command. 10 ms to 60 s. Renewals are not bound by it: a late reply to one
    /// still counts while the hold lasts.
    ///
    /// Default: 1 s (300 ms for a quorum) plus twice the measured round trip. A value set here is used as it is.
    pub fn command_timeout(mut self, timeout: Duration) -> Self {
        (self.options.command_timeout, self.options.adaptive) = (timeout, false);
        self
    }

    /// The delay before the first retry, of a command or a connection; doubled for each further one
    /// up to `cap`; with up to `jitter` added. Zero is allowed. Default: 20 ms, 1 s, 20 ms.
    pub fn retry(mut self, delay: Duration, cap: Duration, jitter: Duration) -> Self {
        self.options.retry = Backoff { first: delay, cap, jitter };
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

    /// Tokens are 1, 2, 3 … for each lock, for stores that keep small numbers. Their counters never expire,
    /// and a counter that is lost begins again: the stores then refuse its tokens until it is raised (see
    /// `claim_repairing` in `leasehold-fencing`). All clients of a lock should agree. Default: the server's
    /// clock in microseconds, or one more than the last token if that is larger.
    pub fn plain_tokens(mut self) -> Self {
        self.options.keep_counters = None;
        self
    }

    /// Subscribes to nothing: for proxies and servers without pub/sub. Whoever waits is served in the same order,
    /// and later: its client looks at the lock at intervals, one for all its waiters there, of 1.3 to 1.7 s with
    /// the default lease and down to 50 ms with short ones. A hold that somebody deletes is told so at its next
    /// renewal, and not at once. A client whose subscription is refused does so by
    /// itself, after a warning.
    pub fn without_push(mut self) -> Self {
        self.options.push = false;
        self
    }

    fn each(mut self, change: impl Fn(Endpoint) -> Result<Endpoint, BadEndpoint>) -> Self {
        let endpoints = std::mem::take(&mut self.options.endpoints);
        self.options.endpoints = endpoints.into_iter().map(|endpoint| endpoint.and_then(&change)).collect();
        self
    }

    /// The addresses, if every option is within bounds.
    fn checked(&mut self) -> Result<Vec<Endpoint>, Error> {
        self.check().map_err(Error::invalid)?;
        let endpoints =
            std::mem::take(&mut self.options.endpoints).into_iter().collect::<Result<Vec<_>, _>>();
        endpoints.map_err(|bad| Error::invalid(bad.to_string()))
    }

    fn connector(&self) -> Result<Connector, Error> {
        let background = Background::start().map_err(|error| Error::no_thread(&error))?;
        // The blocking API runs in the context of the background thread, which has a connection already.
        let foreground =
            Handle::try_current().ok().filter(|current| current.id() != background.runtime().id());
        Ok(Connector {
            tuning: self.tuning(),
            client: Uuid::new_v4(),
            prefix: self.options.prefix.clone(),
            pushes: PushHandler::default(),
            background,
            foreground,
        })
    }

    /// Repeats `attempt` for as long as [`wait_for_server`](Self::wait_for_server) allows.
    async fn retrying<T, F: Future<Output = Result<T, BackendError>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> Result<T, BackendError> {
        let end = clock::now() + self.options.wait_for_server;
        let chance = Rng::new(Uuid::new_v4().as_u64_pair().1);
        let mut retry = 0_u32;
        loop {
            match attempt().await {
                Err(fault) if fault.is_temporary() && clock::now() < end => {
                    debug!(%fault, "waiting for the server");
                    let delay = self.options.retry.delay(retry, &chance).max(Duration::from_millis(1));
                    tokio::time::sleep(delay.min(end.since(clock::now()))).await;
                    retry = retry.saturating_add(1);
                }
                outcome => return outcome,
            }
        }
    }

    fn tuning(&self) -> NodeConfig {
        NodeConfig {
            connect_timeout: self.options.connect_timeout.unwrap_or(Duration::from_secs(2)),
            slow_connect_timeout: self.options.connect_timeout.is_none().then_some(Duration::from_secs(10)),
            command_timeout: self.options.command_timeout,
            adaptive: self.options.adaptive,
            retry_delay: self.options.retry.first,
            retry_cap: self.options.retry.cap,
            retry_jitter: self.options.retry.jitter,
            label: (!self.options.label.is_empty()).then(|| self.options.label.clone()),
            fence_ttl: self.options.keep_counters.unwrap_or(Duration::ZERO),
            push: self.options.push,
            ..NodeConfig::default()
        }
    }

    fn start(
        self,
        connector: Connector,
        connected: Result<Arc<dyn Backend>, BackendError>,
        address: &str,
        began: Moment,
    ) -> Result<Client, Error> {
        let server = connected
            .map_err(|fault| Error::from(fault).at(Phase::Connect, address, clock::now().since(began)))?;
        let settings = Settings {
            command_timeout: self.options.command_timeout,
            backoff: self.options.retry,
            margin: self.options.margin,
        };
        let driver =
            Driver::start(server, &connector.pushes, connector.client, settings, connector.background);
        Ok(Client::new(
            driver,
            Defaults { prefix: self.options.prefix, label: self.options.label, lease: self.options.lease },
        ))
    }

    fn check(&self) -> Result<(), String> {
        limits::check_lease(self.options.lease)?;
        limits::check_margin(self.options.margin)?;
        self.options
            .connect_timeout
            .map_or(Ok(()), |timeout| limits::check_timeout("connect time-out", timeout))?;
        limits::check_timeout("command time-out", self.options.command_timeout)?;
        limits::check_retry(self.options.retry.first, self.options.retry.cap, self.options.retry.jitter)?;
        self.options.keep_counters.map_or(Ok(()), limits::check_keep)?;
        holder_info::check_label(&self.options.label)
    }
}

impl<C> fmt::Debug for ClientBuilder<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ClientBuilder").field(&self.options).finish()
    }
}

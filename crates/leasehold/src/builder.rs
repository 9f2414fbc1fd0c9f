//! The options of a client.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use tracing::warn;
use uuid::Uuid;

use crate::backoff::Backoff;
use crate::client::{Client, Defaults};
use crate::clock::{self, Moment};
use crate::error::{Error, Phase};
use crate::hold::{Core, Settings};
use crate::quorum::QuorumClient;
use crate::server::{self, BadEndpoint, Endpoint, Fault, Pushes, Quorum, Server, Tuning};
use crate::{options, who};

/// Options of a [`Client`], from [`Client::builder`]; or of a [`QuorumClient`], from [`QuorumClient::builder`]. All are
/// checked by `connect`, before anything is sent.
///
/// A URL is `redis://[user:password@]host[:port][/database]`, or `valkey://` with the same meaning;
/// `rediss://` and `valkeys://` with TLS (feature `tls`); `redis+unix:///path` or a bare path for a
/// Unix socket (feature `unix-sockets`). Cluster and Sentinel URLs are refused: not supported yet.
#[must_use = "options do nothing until `connect`"]
pub struct ClientBuilder<C = Client> {
    endpoints: Vec<Result<Endpoint, BadEndpoint>>,
    prefix: String,
    label: String,
    lease: Duration,
    margin: Duration,
    connect_timeout: Duration,
    command_timeout: Duration,
    retry: Backoff,
    /// `None`: plain numbering.
    keep_counters: Option<Duration>,
    push: bool,
    /// Of a quorum: how long a server without data has no vote.
    settle: Duration,
    client: PhantomData<fn() -> C>,
}

impl ClientBuilder {
    pub(crate) fn from_url(url: &str) -> Self {
        Self::new(vec![Endpoint::from_url(url)])
    }

    pub(crate) fn from_fred(client: &fred::clients::Client) -> Self {
        Self::new(vec![Endpoint::from_client(client)])
    }

    /// Connects. Must be called within a tokio runtime, which then runs the client's tasks.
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
        let id = Uuid::new_v4();
        let began = clock::now();
        let address = endpoint.address().to_owned();
        let pushes = Pushes::default();
        let connected = server::connect(endpoint, self.tuning(), id, &self.prefix, pushes.clone()).await;
        self.start(id, connected, &pushes, &address, began)
    }
}

impl ClientBuilder<QuorumClient> {
    pub(crate) fn of_many<U: AsRef<str>>(urls: impl IntoIterator<Item = U>) -> Self {
        let endpoints = urls.into_iter().map(|url| Endpoint::from_url(url.as_ref())).collect();
        // A server that does not answer holds up every ballot that has no majority without it.
        Self::new(endpoints).command_timeout(Duration::from_millis(300))
    }

    /// How long a server that is new, was restarted or has lost its data counts as a no: what it may have forgotten
    /// must be over by then. At least the longest lease of any client. Zero, once, for servers that have never been
    /// used: nothing can be held there. Default: 30 s, or the [lease](Self::lease) if that is longer.
    pub fn settle(mut self, settle: Duration) -> Self {
        self.settle = settle;
        self
    }

    /// Connects to the servers. A minority of them can be out of reach: they are tried again in the background. Must
    /// be called within a tokio runtime, which then runs the client's tasks.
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
        let id = Uuid::new_v4();
        let began = clock::now();
        let settle = if self.settle.is_zero() { self.settle } else { self.settle.max(self.lease) };
        let pushes = Pushes::default();
        let connected = Quorum::connect(endpoints, &self.tuning(), id, &self.prefix, settle, &pushes).await;
        self.start(id, connected, &pushes, &address, began).map(QuorumClient::new)
    }
}

impl<C> ClientBuilder<C> {
    fn new(endpoints: Vec<Result<Endpoint, BadEndpoint>>) -> Self {
        Self {
            endpoints,
            prefix: String::new(),
            label: String::new(),
            lease: options::LEASE,
            margin: Duration::from_millis(50),
            connect_timeout: Duration::from_secs(2),
            command_timeout: Duration::from_secs(1),
            retry: Backoff {
                first: Duration::from_millis(20),
                cap: Duration::from_secs(1),
                jitter: Duration::from_millis(20),
            },
            keep_counters: Some(options::KEEP_COUNTERS),
            push: true,
            settle: options::LEASE,
            client: PhantomData,
        }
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
        prefix.clone_into(&mut self.prefix);
        self
    }

    /// A few words for others to see beside this client's holds, and in `CLIENT LIST`. At most 32
    /// bytes. Default: none.
    pub fn label(mut self, label: &str) -> Self {
        label.clone_into(&mut self.label);
        self
    }

    /// The lease of locks that are not told another. 200 ms to 24 h. Default: 30 s.
    pub fn lease(mut self, lease: Duration) -> Self {
        self.lease = lease;
        self
    }

    /// What is taken off every deadline at least, for work that needs a moment to stop; more when
    /// timers are seen to run late, and never more than a tenth of the lease. A tenth is taken off
    /// besides, for clocks that run at different rates. At most 10 s. Default: 50 ms.
    pub fn margin(mut self, margin: Duration) -> Self {
        self.margin = margin;
        self
    }

    /// For one attempt to connect, which takes up to eight ways to the server and back. 10 ms to 60 s. Default: 2 s.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout;
        self
    }

    /// For the reply to one command. Renewals wait for a tenth of their lease at most. 10 ms to 60 s.
    /// Default: 1 s.
    pub fn command_timeout(mut self, timeout: Duration) -> Self {
        self.command_timeout = timeout;
        self
    }

    /// The delay before the first retry, of a command or a connection; doubled for each further one
    /// up to `cap`; with up to `jitter` added. Zero is allowed. Default: 20 ms, 1 s, 20 ms.
    pub fn retry(mut self, delay: Duration, cap: Duration, jitter: Duration) -> Self {
        self.retry = Backoff { first: delay, cap, jitter };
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
        self.keep_counters = self.keep_counters.map(|_| keep);
        self
    }

    /// Tokens are 1, 2, 3 … for each lock, for stores that keep small numbers. Their counters never expire,
    /// and a counter that is lost begins again: the stores then refuse its tokens until it is raised (see
    /// `claim_repairing` in `leasehold-fencing`). All clients of a lock should agree. Default: the server's
    /// clock in microseconds, or one more than the last token if that is larger.
    pub fn plain_tokens(mut self) -> Self {
        self.keep_counters = None;
        self
    }

    /// Subscribes to nothing: for proxies and servers without pub/sub. Whoever waits is served in the same order,
    /// and later: its client looks at the lock at intervals, one for all its waiters there, of 1.3 to 1.7 s with
    /// the default lease and down to 50 ms with short ones. A hold that somebody deletes is told so at its next
    /// renewal, and not at once. A client whose subscription is refused does so by
    /// itself, after a warning.
    pub fn without_push(mut self) -> Self {
        self.push = false;
        self
    }

    fn each(mut self, change: impl Fn(Endpoint) -> Result<Endpoint, BadEndpoint>) -> Self {
        let endpoints = std::mem::take(&mut self.endpoints);
        self.endpoints = endpoints.into_iter().map(|endpoint| endpoint.and_then(&change)).collect();
        self
    }

    /// The addresses, if every option is within bounds.
    fn checked(&mut self) -> Result<Vec<Endpoint>, Error> {
        self.check().map_err(Error::invalid)?;
        let endpoints = std::mem::take(&mut self.endpoints).into_iter().collect::<Result<Vec<_>, _>>();
        endpoints.map_err(|bad| Error::invalid(bad.to_string()))
    }

    fn tuning(&self) -> Tuning {
        Tuning {
            connect_timeout: self.connect_timeout,
            command_timeout: self.command_timeout,
            retry_delay: self.retry.first,
            retry_cap: self.retry.cap,
            retry_jitter: self.retry.jitter,
            label: (!self.label.is_empty()).then(|| self.label.clone()),
            fence_ttl: self.keep_counters.unwrap_or(Duration::ZERO),
            push: self.push,
            ..Tuning::default()
        }
    }

    fn start(
        self,
        id: Uuid,
        connected: Result<Arc<dyn Server>, Fault>,
        pushes: &Pushes,
        address: &str,
        began: Moment,
    ) -> Result<Client, Error> {
        let server = connected
            .map_err(|fault| Error::from(fault).at(Phase::Connect, address, clock::now().since(began)))?;
        let settings =
            Settings { command_timeout: self.command_timeout, backoff: self.retry, margin: self.margin };
        let core = Core::start(server, pushes, id, settings);
        Ok(Client::new(core, Defaults { prefix: self.prefix, label: self.label, lease: self.lease }))
    }

    fn check(&self) -> Result<(), String> {
        options::check_lease(self.lease)?;
        options::check_margin(self.margin)?;
        options::check_timeout("connect time-out", self.connect_timeout)?;
        options::check_timeout("command time-out", self.command_timeout)?;
        options::check_retry(self.retry.first, self.retry.cap, self.retry.jitter)?;
        self.keep_counters.map_or(Ok(()), options::check_keep)?;
        who::check_label(&self.label)
    }
}

impl<C> fmt::Debug for ClientBuilder<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientBuilder")
            .field("endpoints", &self.endpoints)
            .field("prefix", &self.prefix)
            .field("label", &self.label)
            .field("lease", &self.lease)
            .field("margin", &self.margin)
            .field("connect_timeout", &self.connect_timeout)
            .field("command_timeout", &self.command_timeout)
            .field("retry", &self.retry)
            .field("keep_counters", &self.keep_counters)
            .field("push", &self.push)
            .finish_non_exhaustive()
    }
}

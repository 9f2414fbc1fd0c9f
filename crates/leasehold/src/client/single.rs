//! The client of a server, a cluster or a group of Sentinels.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use leasehold_fencing::{Issuer, RedisFence};

use crate::backend::Router;
use crate::base::Kind;
use crate::client::builder::ClientBuilder;
use crate::client::connection_info::ConnectionInfo;
use crate::client::fence::{FenceTransport, Numbering};
use crate::client::handles::Handles;
use crate::client::listing::{self, Listing};
use crate::client::scan::{self, Scan};
use crate::engine;
use crate::guard::Guard;
use crate::job_records::JobStatus;
use crate::primitives::{AllLocks, Barrier, Election, Latch, Lock, NumberedPermits, RwLock, Semaphore};
use crate::types::{Error, HandOff, Health, Inspection, Topology};

/// A client of a Redis or Valkey server, cluster or Sentinel group. Cheap to clone; all clones share connections and
/// tasks.
///
/// Renewals, deadlines and cleanup run on a background thread that all clients of the process share, so a hold does
/// not depend on the caller's runtime. A client can be used from any tokio runtime, and can outlive the one that
/// connected it.
///
/// When the last clone, lock and guard is dropped, pending releases are sent in the background and the connections
/// are closed. To wait for that, call [`close_within`](Self::close_within).
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// let client = leasehold::Client::connect("redis://127.0.0.1").await?;
/// let guard = client.lock("lock:daily-report")?.acquire().await?;
/// # Ok(()) }
/// ```
#[doc(alias("RedissonClient", "LockManager"))]
#[derive(Clone)]
pub struct Client {
    pub(super) handles: Handles,
    /// `None` for an in-memory client.
    router: Option<Arc<Router>>,
    numbering: Numbering,
}

/// # Connecting, locking and closing
///
/// Most programs need only these methods.
impl Client {
    pub(super) fn new(handles: Handles, router: Option<Arc<Router>>, numbering: Numbering) -> Self {
        Self { handles, router, numbering }
    }

    #[cfg(feature = "memory")]
    pub(super) fn id(&self) -> uuid::Uuid {
        self.handles.driver.context.client_id
    }

    /// Connects with the default options. See [`ConnectionInfo`](crate::ConnectionInfo) for the URL syntax.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the URL is malformed or unsupported. It also fails if the
    /// server cannot be reached, does not reply in time, or refuses the login.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn connect(url: &str) -> Result<Self, Error> {
        Self::builder(url).connect().await
    }

    /// Returns a builder for a client of the server at `url`.
    pub fn builder(url: &str) -> ClientBuilder {
        ClientBuilder::from_url(url)
    }

    /// Returns a builder that copies the address, login, database and TLS settings of a fred client.
    ///
    /// The new client opens its own connections, so neither delays the other, and `client` need not be connected.
    /// It may be a cluster or Sentinel client. Sentinels get the same login as the primary, unless you set
    /// [`sentinel_credentials`](ClientBuilder::sentinel_credentials).
    ///
    /// The locks are stored in the configured database even in a cluster, where fred itself ignores that setting and
    /// uses database 0. Leave it unset if `client` must reach the keys of the locks.
    ///
    /// **Without a TLS feature, fred's `Config::from_url` treats `rediss://` as `redis://`.** The configuration keeps no trace
    /// of the scheme, so both clients then send the password unencrypted. Enable the feature `tls`, or pass the URL to
    /// [`builder`](Self::builder), which refuses it without that feature.
    ///
    /// The TLS settings are used unchanged. If the server has only TLS 1.2, `tls-session-caching no` and
    /// `tls-auth-clients yes` or `optional`, set rustls's `Tls12Resumption::SessionIdOnly` in them. The server otherwise
    /// refuses every connection after the first.
    pub fn builder_from_fred(client: &fred::clients::Client) -> ClientBuilder {
        ClientBuilder::from_fred(client)
    }

    /// Returns a handle to the lock `name`, with the prefix prepended. Sends nothing.
    ///
    /// **A lock's name is a Redis key, so do not give it the name of your data.** If work writes the hash `product:7` under
    /// the lock `product:7`, the release and later acquisitions fail with [`Foreign`](crate::ErrorKind::Foreign). The data
    /// is kept, unless the lease expires or a field is named like one of the lock's, such as `owner`.
    /// Put a prefix in the name, as in
    /// `lock:product:7`, or set one for all names with [`ClientBuilder::prefix`].
    ///
    /// The key differs from the name only if the name could be a key of another lock, such as `order:{42}:queue`.
    ///
    /// Braces mark a Redis hash tag, as in `lock:order:{42}`. In a cluster, locks with the same tag share a shard.
    /// If a SQL database or an object store checks the lock's tokens, keep the name and its prefix within 1,024 bytes.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the name is empty or exceeds 4,096 bytes with its prefix.
    #[doc(alias("getLock"))]
    pub fn lock(&self, name: &str) -> Result<Lock, Error> {
        self.handles.named(name, Kind::Lock)
    }

    /// Stops all work, releases its locks and disconnects, taking at most `within`. This closes every clone.
    ///
    /// On `SIGTERM`, first stop accepting work, then call this with the rest of the grace period. It
    /// [asks work to stop](crate::Held::stop_requested), and keeps renewing while it waits for that work. Work that takes too
    /// long loses its hold with [`LostReason::Closed`](crate::LostReason::Closed), which drops async work at its next await.
    ///
    /// | The hold belongs to | It is asked to stop | It is lost |
    /// |---|---|---|
    /// | [`run`](Lock::run), [`once`](Lock::once) or [`Election::run`] | At once | At 4/5 of `within` |
    /// | A leader, or a blocking `run` or `once`, that has never checked for a request | Never | At once |
    /// | A scheduler's run | At 1/2 of `within` | At 4/5 of `within` |
    /// | [`run_spawned`](Lock::run_spawned) | At 1/2 of `within` | At the limit |
    /// | A guard outside work, also with [`Held::timeout`](crate::Held::timeout) | Never | At once |
    ///
    /// A check in a nested call counts for a leader or blocking work until that call returns.
    ///
    /// Work that finishes without having seen the request succeeds. Otherwise its result is
    /// [`ErrorKind::Closed`](crate::ErrorKind::Closed), and a scheduler hands its run over to another instance. The loops of
    /// elections and schedulers return `Ok(())`.
    ///
    /// # Using the client meanwhile
    ///
    /// Outside work, acquisitions and waits fail at once with `Closed`. Work can acquire and wait until 4/5 of `within`, and
    /// its fenced writes continue, so it can save a checkpoint. Its nested calls are asked and lost together with it, and so is a
    /// `run_spawned` in its scope. The guards that it acquires last as long, but are not asked. A task or thread that it starts counts as a part of it only inside
    /// [`Held::scope`](crate::Held::scope).
    ///
    /// # Releases
    ///
    /// A lock is never released while its work is executing or it has a guard, and the client renews it until then.
    /// **Release your own guards before this call,** or it waits for them until the limit.
    ///
    /// The release after [dropped work](Lock::run) is not delayed into the last 2 s, or the last fifth of `within`
    /// if that is shorter.
    ///
    /// At the limit, the locks of unfinished work are left to expire. A guard without work still releases its lock when it is
    /// dropped. The client keeps its connections until then, but at most until that lease ends.
    ///
    /// The client stops waiting for a server that has had no connection for 2 s, because new ones have failed or gone unanswered.
    /// Its locks then stay taken until their leases expire. The client keeps waiting in these cases:
    ///
    /// - The server is only silent, or the client knows of a replica. Releases are then retried until the limit.
    /// - A scheduled or spawned run has yet to be asked to stop.
    /// - The result of a job is not recorded. That request is retried until 4/5 of `within`.
    ///
    /// The client does not wait for a silent server in order to remove a waiter from its queue. If that waiter's unanswered request
    /// later finds the lock free, the lock stays taken for a lease.
    ///
    /// Only the task that polls a future can drop its work. If you keep such a future and no longer poll it, as after
    /// `select!` on `&mut future`, drop it before this call. Do not call this from work under a lock, because it would
    /// wait for that work. If calls overlap, the earlier of their times applies.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// client.close_within(std::time::Duration::from_secs(5)).await;
    /// # Ok(()) }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// The client refuses new acquisitions from the first poll. Call this again to finish closing.
    #[doc(alias("shutdown"))]
    pub async fn close_within(&self, within: Duration) {
        engine::close(&self.handles.driver, within).await;
    }
}

/// # Other primitives
///
/// Create a handle by its name, adopt a hold, or fence writes to this server.
impl Client {
    /// Returns a handle to the semaphore `name`, which has `size` permits. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`lock`](Self::lock). It also fails if `size` is zero.
    pub fn semaphore(&self, name: &str, size: u32) -> Result<Semaphore, Error> {
        Semaphore::new(&self.handles.named(name, Kind::Semaphore)?, size)
    }

    /// Returns a handle to the read-write lock `name`. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`lock`](Self::lock).
    pub fn rw_lock(&self, name: &str) -> Result<RwLock, Error> {
        Ok(RwLock::new(&self.handles.named(name, Kind::RwLock)?))
    }

    /// Returns a handle to the election `name`, which uses the lock of that name. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`lock`](Self::lock).
    pub fn election(&self, name: &str) -> Result<Election, Error> {
        let lock = self.lock(name)?.with(|spec| {
            // Only the default lease may grow.
            spec.has_default_election_lease = spec.lease_may_grow;
            // A longer lease would delay the takeover after a leader's crash.
            spec.lease_may_grow = false;
        });
        Ok(Election { lock })
    }

    /// Returns a handle to several locks that are held together or not at all, listed in any order. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`lock`](Self::lock). It also fails for no names, more than 1,000, or a duplicate.
    #[doc(alias("multi_lock", "getMultiLock"))]
    pub fn all<N: AsRef<str>>(&self, names: impl IntoIterator<Item = N>) -> Result<AllLocks, Error> {
        AllLocks::new(names.into_iter().map(|name| self.handles.named(name.as_ref(), Kind::Lock)))
    }

    /// Returns a handle to the numbered permits `name`, which are the numbers below `size`. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`lock`](Self::lock). It also fails unless `size` is from 1 to 4,096.
    #[doc(alias("one_of"))]
    pub fn numbered_permits(&self, name: &str, size: u32) -> Result<NumberedPermits, Error> {
        NumberedPermits::new(&self.handles.named(name, Kind::NumberedPermits)?, size)
    }

    /// Returns a handle to the latch `name`. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`lock`](Self::lock).
    pub fn latch(&self, name: &str) -> Result<Latch, Error> {
        Ok(Latch::new(&self.handles.named(name, Kind::Latch)?))
    }

    /// Returns a handle to the barrier `name`, which lets `parties` through together. Sends nothing.
    ///
    /// # Errors
    ///
    /// See [`lock`](Self::lock). It also fails if `parties` is zero.
    pub fn barrier(&self, name: &str, parties: u32) -> Result<Barrier, Error> {
        Barrier::new(&self.handles.named(name, Kind::Barrier)?, parties)
    }

    /// Takes over a hold that another process has [handed off](Guard::hand_off), with this client's default options.
    /// The full name comes from the hand-off, so this client's prefix is not applied.
    #[doc = behaves_like!("Lock::adopt")]
    pub async fn adopt(&self, hand_off: &HandOff) -> Result<Guard, Error> {
        self.handles.for_keys(hand_off.keys().clone()).adopt(hand_off).await
    }

    /// Returns a fence for data on this client's servers, which accepts the tokens of `scope`. Sends nothing.
    ///
    /// The fence uses the client's login, TLS settings and routing, and follows a failover when the locks do. The fence and its
    /// claims keep their client alive.
    ///
    /// **The fence writes to the client's own database.** For data in another database or on another server, connect a second
    /// client there, and use its fence.
    ///
    /// The client's [prefix](ClientBuilder::prefix) is not added to the scope, the marks or the keys. A token names its
    /// lock with the prefix, so include that in `scope`.
    ///
    /// ```no_run
    /// # async fn doc(client: leasehold::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// use leasehold::leasehold_fencing::FencedCommand;
    ///
    /// let fence = client.redis_fence("lock:stock")?;
    /// let guard = client.lock("lock:stock:42")?.acquire().await?;
    /// let claim = fence.claim(&guard.token(), "mark:{42}").await?;
    /// claim.call(FencedCommand::new("DECR").key("stock:{42}")).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Connections
    ///
    /// The client's fences share a connection to each primary, which the first call opens. Calls from other runtimes than
    /// the one that connected the client share a second connection. No renewal waits behind a large write, but other
    /// fenced calls do, and a slow command blocks the whole server.
    ///
    /// A connection has at most 16 MiB of commands in flight, and no command counts as more than 4 MiB. Further calls
    /// wait. If the connection stops replying, the client replaces it once all its calls in flight have timed out, or
    /// after another 30 s without a reply. A call with a long timeout can therefore delay the recovery of the others.
    ///
    /// The client sends a `PING` every 30 s. If a blocked runtime has missed one, the next call first checks the
    /// connection, and replaces it if the server has closed it. That check does not cover an idle limit, such as the
    /// server's setting `timeout`, that is below 31 s.
    ///
    /// # Failovers
    ///
    /// A claim or a call succeeds only once the replicas have its effect, as the client's [`Ack`](crate::Ack) requires. It
    /// therefore survives a failover under the same conditions as a lock. If that wait fails, the command may have run.
    ///
    /// # Timeouts
    ///
    /// By default, each step of a call has its own limit:
    ///
    /// 1. A call that has not been sent waits for up to 60 s for a primary. So does one that a server has refused with
    ///    `READONLY`, `MASTERDOWN` or `LOADING`. At most 10,000 calls of a client wait beyond their first second, and further
    ///    ones fail. A permanent refusal, such as a wrong password, fails the call at once.
    /// 2. From when the command is sent, the call waits for the reply for 1 s plus twice the measured round trip, whatever
    ///    the [`command_timeout`](ClientBuilder::command_timeout) is.
    /// 3. The call then waits for the replicas, as an acquisition does.
    ///
    /// A timeout that you set with [`RedisFence::timeout`] covers all of these steps.
    ///
    /// # Failed calls
    ///
    /// A call returns an error reply of the server unchanged. Any other error says whether the command may have run. So
    /// does a reply that ends the connection, such as `NOAUTH` or `CLUSTERDOWN`, because every call in flight receives it.
    /// The error's `is_temporary` and `may_have_changed_server` tell whether a call can be repeated.
    ///
    /// The fence works while the client is [closing](Self::close_within). Once its connections are closed, and in a
    /// forked child, calls fail at once. That includes those that are waiting for a primary.
    ///
    /// # Errors
    ///
    /// This method does not fail. The client of an in-memory store returns a fence too, so that a test can build an
    /// application's state, but every call of that fence fails.
    pub fn redis_fence(&self, scope: impl Into<Arc<str>>) -> Result<RedisFence, Error> {
        Ok(RedisFence::with_transport(self.fence_transport(), scope, self.numbering.follows_clock()))
    }

    /// Returns an issuer of fencing tokens for work that needs no lock. Sends nothing.
    ///
    /// The issuer shares the counters of this client's locks. Its defaults are therefore the client's
    /// [`plain_tokens`](ClientBuilder::plain_tokens), [`keep_counters`](ClientBuilder::keep_counters) and
    /// [`redisson`](ClientBuilder::redisson). The client's [prefix](ClientBuilder::prefix) is not added to a resource.
    ///
    /// Its calls use the database, the connections and the timeouts of [`redis_fence`](Self::redis_fence), and fail in the
    /// same cases. `issue` and `raise` succeed only once the replicas have the counter. With `?topology=proxy`, `raise` then
    /// reads the counter again, and fails if the proxy has switched to a primary on which it is lower.
    ///
    /// ```no_run
    /// # async fn doc(client: leasehold::Client, random_bytes: [u8; 16]) -> Result<(), Box<dyn std::error::Error>> {
    /// let token = client.issuer().issue("reports", random_bytes).await?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn issuer(&self) -> Issuer {
        self.numbering.apply_to(Issuer::with_transport(self.fence_transport()))
    }

    fn fence_transport(&self) -> Arc<FenceTransport> {
        Arc::new(FenceTransport { driver: self.handles.driver.clone(), router: self.router.clone() })
    }
}

/// # Inspecting locks and jobs
///
/// These methods take no lock.
impl Client {
    /// Reads a name of any kind: its holders, its waiters and a leader's value. See [`Inspection`] for an example.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the name is [invalid](Self::lock) and no other library uses
    /// it. It also fails if the server refuses, or cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It changes nothing.
    pub async fn inspect(&self, name: &str) -> Result<Inspection, Error> {
        scan::inspect(&self.handles, name).await
    }

    /// Returns a stream of the names in use under this client's prefix, each once and in no particular order.
    ///
    /// - Without a `pattern`, it has the locks of this library and of Redisson, and the strings with "lock" in their
    ///   name. A barrier has no key, and is not listed.
    /// - With a glob pattern of `*`, `?` and `[…]`, it has every matching key, even if that is not a lock.
    /// - A pattern without a wildcard is a single name. Any other list needs the permission `+scan`.
    ///
    /// Every primary is scanned in small steps, so the time grows with the number of all keys. A lock that is acquired
    /// or released meanwhile may be missing. A proxy may refuse `SCAN`.
    ///
    /// Pass a pattern such as `lock:*` if the database also has your own data. Without a pattern, the client examines every
    /// hash, which takes several seconds for 100,000 of them.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let mut locks = client.list(Some("orders:*"));
    /// while let Some(lock) = locks.next().await {
    ///     let lock = lock?;
    ///     println!("{}: {} holding, {} waiting", lock.name(), lock.holds().len(), lock.queue_len());
    /// }
    /// # Ok(()) }
    /// ```
    #[doc(alias("keys", "find"))]
    pub fn list(&self, pattern: Option<&str>) -> Listing<Inspection> {
        listing::locks(&self.handles, pattern)
    }

    /// Returns a stream of the jobs that have a record, sorted by name. It scans like [`list`](Self::list).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let mut jobs = client.list_jobs(None);
    /// while let Some(job) = jobs.next().await {
    ///     let (name, status) = job?;
    ///     if status.is_failed() || status.is_overdue() {
    ///         eprintln!("{name} needs attention");
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    pub fn list_jobs(&self, pattern: Option<&str>) -> Listing<(String, JobStatus)> {
        listing::jobs(&self.handles, pattern)
    }

    /// Returns the scan behind [`list`](Self::list), for a caller that sets its pace. Sends nothing.
    #[must_use]
    pub fn scan(&self, pattern: Option<&str>) -> Scan {
        Scan::of_locks(self.handles.clone(), pattern)
    }
}

/// # The server
///
/// Check the connection, and find out where it leads.
impl Client {
    /// Checks that the server replies, accepts writes and can notify waiters, and counts the holds at risk. Meant for
    /// readiness probes.
    ///
    /// It sends each primary a read and a write that has no effect, and opens the push connection if that is closed.
    /// With [acknowledgement](ClientBuilder::acknowledge), it writes and deletes an unused key and waits for the
    /// replicas. During an outage it returns after about one [command timeout](ClientBuilder::command_timeout).
    ///
    /// The first call on a cluster also waits for a connection to each primary, which may be distant. Until one of them
    /// has replied, a call can take six command timeouts. A lazy client is not ready until it has first reached a server.
    ///
    /// The client is not ready during its pause of 3 s after a server's restart, or while it refuses acquisitions with
    /// [`ServerFull`](crate::ErrorKind::ServerFull).
    ///
    /// These requests use a name that starts with the client's prefix, so the ACL must allow all keys with that prefix.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let health = client.health().await;
    /// assert!(health.is_ready(), "{health}");
    /// # Ok(()) }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn health(&self) -> Health {
        self.handles.health().await
    }

    /// Returns the server's host and port, or its socket's path. Several seeds are separated by commas.
    #[must_use]
    pub fn address(&self) -> &str {
        self.handles.address()
    }

    /// Returns the topology that was set or detected. See [`Topology`] for an example.
    ///
    /// It is [`Topology::Auto`] until a lazy client has connected. A proxy that presents itself as a standalone server
    /// is recognised when it first refuses keys of several slots.
    #[must_use]
    pub fn topology(&self) -> Topology {
        self.router.as_deref().map_or(Topology::Standalone, Router::topology)
    }

    /// Returns the current primaries, each with this client's login and TLS settings, for tools that inspect them.
    ///
    /// ```no_run
    /// # async fn doc(client: leasehold::Client) -> Result<(), leasehold::Error> {
    /// for primary in client.primaries().await? {
    ///     println!("{}", primary.address());
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if no node of a cluster replies, or if no Sentinel has ever reported the primary.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    #[doc(hidden)]
    pub async fn primaries(&self) -> Result<Vec<ConnectionInfo>, Error> {
        let context = &self.handles.driver.context;
        context.ensure_not_forked()?;
        let Some(router) = &self.router else { return Ok(Vec::new()) };
        context.ensure_runtime_for_requests()?;
        Ok(router.primaries().await?.into_iter().map(ConnectionInfo).collect())
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.handles.fmt(f)
    }
}

//! Issues tokens from a counter in Redis or Valkey.

use std::fmt;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::types::Value;
use tokio::time::Instant;

use super::error::IssueError;
use super::fred_transport::FredTransport;
use super::key::counter_key;
use crate::redis_error::{after_write, with_outcome};
use crate::repair::Reissue;
use crate::script::{MAX_EXPIRY, Script};
use crate::token::Token;
use crate::transport::Transport;
use crate::verdict::Mark;

static CURRENT: LazyLock<Script> =
    LazyLock::new(|| Script::new(include_str!("scripts/current.lua"), |_| false));
static ISSUE: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("scripts/issue.lua"), |_| true));
static RAISE: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("scripts/raise.lua"), |_| true));

/// Matches the lock client's default, because both use the same counter.
const KEEP_COUNTERS: Duration = Duration::from_secs(60);

/// Issues tokens from a counter in Redis or Valkey, without a lock.
///
/// Use it when something else provides mutual exclusion, such as an external leader election or a batch
/// job that is started only once. It uses the same counter and Lua code as a lock with the resource's
/// name.
///
/// Get an issuer from `leasehold::Client::issuer`, which follows failovers and waits for replicas as the locks do. A program
/// without that crate passes its fred client to [`new`](Self::new).
///
/// # Numbering
///
/// Each token comes from an `INCR` of the counter. By default, the server's clock in microseconds is a floor:
/// a lower result is raised to it. If the counter is lost in a failover, flush, eviction or restart, tokens
/// still increase unless the clock is behind the last token. This also allows the counter to expire.
///
/// [Plain](Self::plain) numbering counts 1, 2, 3, ... and never expires. If the counter is lost, it
/// restarts at 1, and stores reject its tokens until it is [raised](Self::raise).
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # async fn run()
/// # -> Result<(), Box<dyn std::error::Error>> {
/// use uuid::Uuid;
///
/// let issuer = leasehold::Client::connect("redis://127.0.0.1").await?.issuer();
/// let first = issuer.issue("reports", Uuid::new_v4().into_bytes()).await?;
/// let second = issuer.issue("reports", Uuid::new_v4().into_bytes()).await?;
/// assert!(second > first);
/// # Ok(()) }
/// ```
#[doc(alias("TokenGenerator", "sequencer"))]
#[derive(Clone)]
pub struct Issuer {
    transport: Arc<dyn Transport>,
    /// `None` selects the default of the transport.
    timeout: Option<Duration>,
    /// How long counters are kept, or `None` for plain numbering.
    keep: Option<Duration>,
    redisson: bool,
}

impl Issuer {
    /// Creates an issuer with a client that you manage.
    ///
    /// The issuer does not wait for replicas, so a failover can undo its calls. It never reconnects your client, and by
    /// default neither does fred.
    ///
    /// The client must be connected to a primary or to a cluster. For a cluster, configure it with
    /// `max_redirections = 0`, or a slot migration can stop it permanently.
    ///
    /// fred drops some replies to the application's own commands, such as a list of three values that begins with `message`.
    /// Calls then time out, or fail with [`ErrorKind::Protocol`] or with the error of another call, until you reconnect the
    /// client with `force_reconnection`.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self::with_transport(Arc::new(FredTransport(client)))
    }

    /// Creates the issuer of `leasehold::Client::issuer`. This is not a part of the stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn with_transport(transport: Arc<dyn Transport>) -> Self {
        Self { transport, timeout: None, keep: Some(KEEP_COUNTERS), redisson: false }
    }

    /// Selects plain numbering: 1, 2, 3, ... with a counter that never expires.
    ///
    /// Use it for all clients of a resource. Any other client gives the counter an expiry when it issues a token, and
    /// numbering restarts at 1 unless a plain token is issued before then.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run()
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// let issuer = leasehold::Client::connect("redis://127.0.0.1").await?.issuer().plain();
    /// let token = issuer.issue("new-resource", uuid::Uuid::new_v4().into_bytes()).await?;
    /// assert_eq!(token.sequence(), 1);
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn plain(mut self) -> Self {
        self.keep = None;
        self
    }

    /// Uses the counter of Redisson's `RFencedLock`, as a lock client with its `redisson` option does. That counter
    /// never expires.
    #[must_use]
    pub fn redisson(mut self) -> Self {
        self.redisson = true;
        self
    }

    /// Sets how long a counter is kept after the server's clock has passed its last token.
    ///
    /// Tokens keep increasing as long as that clock is never set back by more than `keep`. The default is
    /// 1 minute, the minimum 1 second and the maximum a century. Has no effect with plain numbering.
    ///
    /// These cases and the memory figures also apply to the lock client's option of the same name:
    ///
    /// | Situation | Counter |
    /// |---|---|
    /// | A hold lasts longer than `keep` | Expires during the hold. The hold keeps its token, and the next one is larger. |
    /// | The counter is ahead of the clock: it was raised, the clock was set back, or a quorum agreed on a faster server's time | Kept until the clock has passed it, plus `keep`. |
    /// | The clock is set back by more than `keep` | If it has expired, the next token can be lower, and stores reject it. |
    /// | Clients of one resource use different periods | The client that issued the last token decides. |
    /// | The [`redisson`](Self::redisson) option | Never expires. |
    ///
    /// # Memory
    ///
    /// A counter takes about 170 bytes: on Redis 7.0.15, setting 100,000 counters with an expiry raised `used_memory`
    /// by 164 bytes each for 37-byte names, and by 132 bytes each for 13-byte names. Memory therefore levels off near
    /// 170 bytes × new names per second × `keep`, plus up to a third for expired keys that Redis has not removed yet.
    /// That is about 13 MB for 1,000 new names per second and the default period.
    ///
    /// A lock that had waiters also keeps its waiters hash for about two minutes. By default, the lock client's only
    /// permanent key is the size set by `Semaphore::resize`, until `unset_size` removes it.
    #[must_use]
    pub fn keep_counters(mut self, keep: Duration) -> Self {
        self.keep = self.keep.map(|_| keep.clamp(Duration::from_secs(1), MAX_EXPIRY));
        self
    }

    /// Sets a timeout that covers the whole of each call, including any wait for a primary and for the replicas.
    ///
    /// By default, the issuer of [`new`](Self::new) waits 1 second for each reply. That of `leasehold::Client::issuer` has
    /// the timeouts of `Client::redis_fence`.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Issues the next token for `resource`.
    ///
    /// `holder` must be unique to this hold. Use random bytes, or a process ID combined with a counter.
    ///
    /// # Errors
    ///
    /// Can return any [`IssueError`] except `AbsurdMark`.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future may leave a gap in the sequence.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run(issuer: Issuer, random_bytes: [u8; 16])
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// let token = issuer.issue("reports", random_bytes).await?;
    /// # Ok(()) }
    /// ```
    #[doc(alias = "next_token")]
    pub async fn issue(&self, resource: impl Into<Arc<str>>, holder: [u8; 16]) -> Result<Token, IssueError> {
        let resource = resource.into();
        let key = self.key(&resource)?;
        let ttl = self.ttl_argument();
        let reply = self.run(&ISSUE, &key, &[ttl.as_bytes()]).await;
        let sequence = parse_sequence(&reply.map_err(IssueError::from_server)?)?;
        Ok(Token::new(resource, sequence, holder)?)
    }

    /// Raises the counter to `at_least` and returns its new value. Never lowers the counter.
    ///
    /// After the counter was lost, call this with the store's mark. A counter without an expiry does not
    /// get one.
    ///
    /// # Errors
    ///
    /// Returns [`AbsurdMark`](IssueError::AbsurdMark) if `at_least` is more than ten years of microseconds
    /// ahead of the counter and, unless numbering is plain, of the server's clock. Also fails if the name
    /// or the counter is invalid, or the server fails.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the counter may have been raised.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run(issuer: Issuer, mark: Mark)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// issuer.raise("reports", mark.sequence()).await?;
    /// let token = issuer.issue("reports", uuid::Uuid::new_v4().into_bytes()).await?;
    /// assert!(token.sequence() > mark.sequence());
    /// # Ok(()) }
    /// ```
    pub async fn raise(&self, resource: &str, at_least: u64) -> Result<u64, IssueError> {
        let key = self.key(resource)?;
        let ttl = self.ttl_argument();
        let least = at_least.to_string();
        let arguments = [ttl.as_bytes(), least.as_bytes()];
        let started = Instant::now();
        match self.run(&RAISE, &key, &arguments).await {
            Ok(reply) if self.transport.may_switch_primary() => {
                self.ensure_still_raised(resource, at_least, started).await?;
                parse_sequence(&reply)
            }
            Ok(reply) => parse_sequence(&reply),
            Err(error) if error.details().trim_start_matches('-').starts_with("ABSURD") => {
                Err(IssueError::AbsurdMark(at_least))
            }
            Err(error) => Err(IssueError::from_server(error)),
        }
    }

    /// Returns the counter's value, or `None` if it does not exist or has [expired](Self::keep_counters).
    ///
    /// The value is for inspection only. It is not a token, and does not predict the next one.
    ///
    /// # Errors
    ///
    /// Fails if the name or the counter is invalid, or the server fails.
    ///
    /// # Cancel safety
    ///
    /// This method only reads, so it is safe to cancel.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run(issuer: Issuer)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// if let Some(sequence) = issuer.current("reports").await? {
    ///     println!("the last sequence was {sequence}");
    /// }
    /// # Ok(()) }
    /// ```
    pub async fn current(&self, resource: &str) -> Result<Option<u64>, IssueError> {
        let key = self.key(resource)?;
        let invalid = || IssueError::BrokenCounter(format!("{key} is not a counter"));
        let value = self.run(&CURRENT, &key, &[]).await.map_err(IssueError::from_server)?;
        // If another crate enables fred's `default-nil-types`, nil converts to a string too.
        let Some(text) = value.as_string().filter(|_| !value.is_null()) else { return Ok(None) };
        // Like INCR, reject a sign and leading zeros.
        let is_valid = |count: &u64| *count < Token::MAX_SEQUENCE && count.to_string() == text;
        text.parse().ok().filter(is_valid).map(Some).ok_or_else(invalid)
    }

    /// Reads the counter again, within what remains of the timeout of a call that has begun at `started`.
    async fn ensure_still_raised(
        &self,
        resource: &str,
        at_least: u64,
        started: Instant,
    ) -> Result<(), IssueError> {
        let timeout = self.timeout.map(|timeout| timeout.saturating_sub(started.elapsed()));
        let reader = Self { timeout, ..self.clone() };
        match reader.current(resource).await {
            Ok(counter) if counter.unwrap_or(0) >= at_least => Ok(()),
            Ok(_) => {
                let message = format!("the counter of {resource} is lower again, probably after a failover");
                Err(IssueError::Server(with_outcome(ErrorKind::IO, message, true)))
            }
            Err(IssueError::Server(error)) => Err(IssueError::Server(after_write(&error))),
            Err(error) => Err(error),
        }
    }

    async fn run(&self, script: &Script, key: &str, arguments: &[&[u8]]) -> Result<Value, Error> {
        let mut reply =
            script.call(&*self.transport, self.timeout, &[key.as_bytes()], arguments, None).await?;
        Ok(reply.pop().unwrap_or(Value::Null))
    }

    fn key(&self, resource: &str) -> Result<String, IssueError> {
        let own = counter_key(resource)?;
        Ok(match (self.redisson, resource.contains('{')) {
            (false, _) => own,
            (true, true) => format!("redisson_lock_token:{}", crate::layout::record_key(resource)),
            (true, false) => format!("redisson_lock_token:{{{resource}}}"),
        })
    }

    fn ttl_argument(&self) -> String {
        match self.keep {
            Some(_) if self.redisson => "-1".to_owned(),
            keep => keep.map_or(0, |keep| keep.as_millis()).to_string(),
        }
    }
}

/// Does not verify that the caller is still the holder. The caller must know that by other means.
impl Reissue for Issuer {
    type Error = IssueError;

    async fn reissue(&self, refused: &Token, past: Mark) -> Result<Token, IssueError> {
        self.raise(refused.resource(), past.sequence()).await?;
        self.issue(refused.resource(), refused.holder()).await
    }
}

/// Matches on the value directly, because fred converts nil to 0 if any crate enables its
/// `default-nil-types` feature.
fn parse_sequence(value: &Value) -> Result<u64, IssueError> {
    match value {
        Value::Integer(number) => u64::try_from(*number).ok(),
        _ => None,
    }
    .ok_or_else(|| IssueError::Server(Error::new(ErrorKind::Parse, "the reply is not a sequence number")))
}

impl fmt::Debug for Issuer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Issuer")
            .field("timeout", &self.timeout)
            .field("keep", &self.keep)
            .field("redisson", &self.redisson)
            .finish_non_exhaustive()
    }
}

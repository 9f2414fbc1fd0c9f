//! Claims and fenced commands.

use std::fmt;
use std::sync::{Arc, LazyLock, Once};
use std::time::Duration;

use fred::error::{Error, ErrorKind};
use fred::types::Value;

use super::command::FencedCommand;
use crate::claim_id::random_id;
use crate::error::FenceError;
use crate::scope::Scope;
use crate::script::{MAX_EXPIRY, Script};
use crate::text::{EncodedHolder, EncodedResource, parse_holder};
use crate::token::Token;
use crate::transport::Transport;
use crate::verdict::Mark;

static FENCED: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("fenced.lua"), is_accepted));

/// Lua rounds integers above this one, and the next of them rounds to it.
const FIRST_INEXACT: u64 = 1 << 53;

/// The default retention applies from this sequence on, which the clock passed in May 2026. Lower ones are plain, or come
/// from the in-memory store of `leasehold`, whose clock starts in January 2026.
const FIRST_CLOCK_BASED: u64 = 1_780_000_000_000_000;

/// The index of the eviction policy among the script's arguments, without the call ID.
const POLICY_INDEX: usize = 5;

/// A fence for data in Redis or Valkey. It checks the token and runs the command in one atomic script.
///
/// You choose the key of the mark, which must be in the same cluster slot as the data. If the lock, its
/// counter, the mark and the data share a hash tag, a failure loses them together. A mark on another
/// server survives the loss of the lock's counter.
///
/// Get a fence from `leasehold::Client::redis_fence`. To use another Redis client, see [`lua::CLAIM`](crate::lua::CLAIM).
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # async fn run(token: Token)
/// # -> Result<(), Box<dyn std::error::Error>> {
/// use leasehold_fencing::FencedCommand;
///
/// let fence = leasehold::Client::connect("redis://127.0.0.1").await?.redis_fence("orders")?;
/// // Claims and reads in one round trip. Fails if the token is stale.
/// let get = FencedCommand::new("GET").key("stock:{42}");
/// let (claim, quantity) = fence.claim_and_call(&token, "mark:{42}", get).await?;
/// let remaining = quantity.as_i64().unwrap_or(0) - 1;
/// claim.call(FencedCommand::new("SET").key("stock:{42}").arg(remaining.to_string())).await?;
/// # Ok(()) }
/// ```
///
/// # Stale holders
///
/// Scripts run one at a time, so a stale holder never blocks a newer one, and its next call is rejected.
///
/// # Failed calls
///
/// If a call exceeds the [`timeout`](Self::timeout), its reply is lost or the replicas do not acknowledge it, the command may
/// or may not have run. The fence never runs it twice. To decide whether to repeat it, ask the error's
/// [`is_temporary`](FenceError::is_temporary) and [`may_have_changed_server`](FenceError::may_have_changed_server).
///
/// # The order of writes
///
/// A write runs after those that have returned a reply. Concurrent writes can run in any order. **A write that has timed
/// out or was dropped can still run after a later one** of the same claim, because it may still be in the network. If
/// that matters, end the hold after such an error. The next holder's claim rejects the late write.
///
/// # Old marks
///
/// By default, the mark of a nested name such as `orders:42` expires a little over 40 days after its last use. The fence
/// rejects a token that has no mark and is over 40 days old by the server's clock, with [`TooOld`](FenceError::TooOld). An
/// expired mark therefore admits no stale token, unless that clock is set back by more than a day. A hold that keeps using
/// its mark keeps working, however old it is.
///
/// - An evicted mark would admit a stale token. A mark that expires is therefore created as a string only if the client has
///   read the policy `noeviction` from the server's `INFO`. Otherwise it is a hash whose only field is `leasehold:mark`. The
///   expiry is the field's, so no `volatile-*` policy evicts it.
/// - Such a hash needs Redis 7.4 or Valkey 9, and the ACL rules `+hpexpire +hpersist +hpttl`. Without them, the fence creates a
///   string without an expiry.
/// - A mark keeps its form. Unless the policy is `noeviction`, each use of a string removes its default expiry.
/// - These marks never expire, and their tokens are never too old: those of the scope's own name and its numbered permits,
///   those of plain tokens, and all marks of a client with the option `plain_tokens` or `redisson`.
/// - **Give all clients of a mark the same scope and settings.** One to which the rule does not apply, such as
///   [`lua::CLAIM`](crate::lua::CLAIM), accepts a stale token once the mark has expired.
///
/// # Maintenance
///
/// The mark is a key of its own, so it still rejects stale holders after the data is deleted, expires or is recreated.
///
/// **Do not delete a mark together with its data.** A stale holder could claim again and bring the data back. Let
/// unused marks expire instead. With the feature `tracing`, the fence logs a
/// warning for the first command that names the key of its own mark.
///
/// | Event | Effect | Remedy |
/// |---|---|---|
/// | The mark is deleted, flushed or restored from a backup, or it expires through [`keep_marks`](Self::keep_marks) | A stale holder can claim. The valid holder gets [`NoClaim`](FenceError::NoClaim). | Claim and read again. Stop all holders before a flush or a restore. |
/// | The server evicts keys | The same. The `volatile-*` policies evict a mark only if it is a string with an expiry. | Set `maxmemory-policy noeviction`. |
/// | The lock gets another name or prefix | Claims fail with [`WrongResource`](FenceError::WrongResource). | Stop all holders of the old lock, and delete the mark. |
/// | Other data overwrites the mark | Claims fail with [`Store`](FenceError::Store). | Choose another key for the mark or the data. |
///
/// # Failovers and clusters
///
/// - A call succeeds only once the replicas have its effect, so it survives a failover under the same conditions as a lock.
///   `leasehold::Ack` describes them. Outside those conditions, a failover can lose the latest marks and data together. The
///   next call succeeds if its claim has survived, so it does not reveal such a loss.
/// - In a cluster, the mark and the command's keys need the same hash tag. Otherwise the call fails with `CROSSSLOT` and
///   nothing runs.
/// - A command is sent again only if it has certainly not run, as after a redirection. Even a planned failover of a cluster
///   can therefore fail a call with a temporary error.
/// - With replicas, the client rewrites the mark without changing it, so that `WAIT` covers the call. That aborts the
///   transaction of another client that has a `WATCH` on the mark.
#[doc(alias = "ValkeyFence")]
#[derive(Clone)]
pub struct RedisFence {
    transport: Arc<dyn Transport>,
    scope: Scope,
    /// `None` selects the default of the transport.
    timeout: Option<Duration>,
    keep: Option<Duration>,
    /// `false` if the client's counters can grow by one from an earlier time, so that a new token looks old.
    tokens_follow_clock: bool,
    /// Limits the warning about a command on its own mark to one for the fence and its clones.
    own_mark_warning: Arc<Once>,
}

impl RedisFence {
    /// Creates the fence of `leasehold::Client::redis_fence`. This is not a part of the stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn with_transport(
        transport: Arc<dyn Transport>,
        scope: impl Into<Arc<str>>,
        tokens_follow_clock: bool,
    ) -> Self {
        Self {
            transport,
            scope: Scope::new(scope),
            timeout: None,
            keep: None,
            tokens_follow_clock,
            own_mark_warning: Arc::new(Once::new()),
        }
    }

    /// Sets a timeout that covers the whole of each call: the wait for a primary, the command, and the wait for the replicas.
    ///
    /// By default, each of these has its own limit, which `leasehold::Client::redis_fence` describes. Calls pause for about
    /// 2 s when a replica is lost, so a shorter timeout makes them fail.
    ///
    /// The timeout keeps running while the caller's runtime is blocked, so do long computations in `spawn_blocking`.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Makes a mark expire `keep` after its last use, whatever its token and the server's eviction policy are. This
    /// replaces the [default](Self#old-marks), so no token is too old.
    ///
    /// `keep` must be longer than any holder can be paused, because the fence accepts stale tokens once their mark has
    /// expired. If the mark cannot be a hash, a `volatile-*` policy can also evict it.
    ///
    /// From about a century on, as with [`Duration::MAX`], marks never expire, and new ones are strings.
    ///
    /// The ACL must allow `PEXPIRE`. Otherwise calls fail, and on Redis 6 they fail after their command has run.
    ///
    /// Give all clients of a mark the same setting. One without it, such as [`lua::CALL`](crate::lua::CALL), removes or
    /// replaces the expiry of each mark that it uses, if its ACL allows `PTTL`, and `PERSIST` or `SET`.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run(client: leasehold::Client)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// use std::time::Duration;
    ///
    /// let fence = client.redis_fence("orders")?.keep_marks(Duration::from_secs(7 * 24 * 3600));
    /// # Ok(()) }
    /// ```
    #[doc(alias = "ttl")]
    #[must_use]
    pub fn keep_marks(mut self, keep: Duration) -> Self {
        self.keep = Some(keep);
        self
    }

    /// Raises the mark at the key `mark` to `token`.
    ///
    /// # Errors
    ///
    /// - [`Stale`](FenceError::Stale), [`Duplicate`](FenceError::Duplicate) or [`TooOld`](FenceError::TooOld) if the
    ///   token is rejected.
    /// - [`WrongResource`](FenceError::WrongResource) if the token is outside the scope, or the mark
    ///   belongs to another resource.
    /// - [`Store`](FenceError::Store) if the server fails or the key does not hold a mark.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark may have been raised.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run(fence: RedisFence, token: Token)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// let claim = fence.claim(&token, "mark:{42}").await?;
    /// # Ok(()) }
    /// ```
    pub async fn claim(
        &self,
        token: &Token,
        mark: impl AsRef<[u8]>,
    ) -> Result<RedisClaim, FenceError<Error>> {
        self.raise(token, mark.as_ref(), None).await.map(|(claim, _)| claim)
    }

    /// Raises the mark and runs one command, usually a read, in the same script.
    ///
    /// # Errors
    ///
    /// See [`claim`](Self::claim). If the command itself fails, the mark stays raised.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark may have been raised and the command may have run.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run(fence: RedisFence, token: Token)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// let get = FencedCommand::new("GET").key("stock:{42}");
    /// let (claim, quantity) = fence.claim_and_call(&token, "mark:{42}", get).await?;
    /// # Ok(()) }
    /// ```
    pub async fn claim_and_call(
        &self,
        token: &Token,
        mark: impl AsRef<[u8]>,
        command: FencedCommand,
    ) -> Result<(RedisClaim, Value), FenceError<Error>> {
        self.raise(token, mark.as_ref(), Some(command)).await
    }

    /// Returns the script's argument for the mark's TTL, or `None` if the mark does not expire.
    fn retention(&self, token: &Token) -> Option<String> {
        if let Some(keep) = self.keep {
            return (keep < MAX_EXPIRY).then(|| keep.as_millis().max(1).to_string());
        }
        let is_clock_based = self.tokens_follow_clock && token.sequence() >= FIRST_CLOCK_BASED;
        (is_clock_based && self.scope.prefix_of(token).is_some()).then(|| "default".to_owned())
    }

    async fn raise(
        &self,
        token: &Token,
        mark: &[u8],
        command: Option<FencedCommand>,
    ) -> Result<(RedisClaim, Value), FenceError<Error>> {
        let id = random_id(token).into();
        let mut claim = RedisClaim { fence: self.clone(), token: token.clone(), mark: mark.into(), id };
        let (reply, id) = claim.run("claim", command).await?;
        claim.id = id;
        Ok((claim, reply))
    }
}

/// A claim on a resource in Redis, used to run fenced commands. It is cheap to clone.
///
/// # Examples
///
/// ```no_run
/// # use leasehold_fencing::*;
/// # async fn run(fence: RedisFence, token: Token)
/// # -> Result<(), Box<dyn std::error::Error>> {
/// let claim = fence.claim(&token, "mark:{42}").await?;
/// claim.call(FencedCommand::new("DECR").key("stock:{42}")).await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct RedisClaim {
    fence: RedisFence,
    token: Token,
    mark: Arc<[u8]>,
    /// The ID of the claim that raised the mark. It comes from another task if that task claimed first
    /// with the same token.
    id: Arc<str>,
}

impl RedisClaim {
    /// Returns the token of this claim.
    #[must_use]
    pub fn token(&self) -> &Token {
        &self.token
    }

    /// Runs one command if the mark still belongs to this claim, and returns its reply.
    ///
    /// # Errors
    ///
    /// - [`Stale`](FenceError::Stale) or [`Duplicate`](FenceError::Duplicate) if the token is rejected.
    /// - [`NoClaim`](FenceError::NoClaim) if the server has lost the mark. Earlier reads are then invalid.
    /// - [`Store`](FenceError::Store) if the server or the command fails, or if the reply has an
    ///   [inexact integer](FencedCommand).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the command may have run.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # async fn run(claim: RedisClaim)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// let length = claim.call(FencedCommand::new("RPUSH").key("sales:{42}").arg("order-7")).await?;
    /// # Ok(()) }
    /// ```
    #[doc(alias = "execute")]
    pub async fn call(&self, command: FencedCommand) -> Result<Value, FenceError<Error>> {
        self.run("hold", Some(command)).await.map(|(reply, _)| reply)
    }

    async fn run(
        &self,
        mode: &str,
        command: Option<FencedCommand>,
    ) -> Result<(Value, Arc<str>), FenceError<Error>> {
        self.fence.scope.check(&self.token)?;
        let sequence = self.token.sequence().to_string();
        let holder = EncodedHolder(self.token.holder()).to_string();
        let resource = EncodedResource(self.token.resource()).to_string();
        let retention = self.fence.retention(&self.token);
        let policy_at = retention.is_some().then_some(POLICY_INDEX);
        let ttl = retention.as_deref().unwrap_or("0");
        let command = command.unwrap_or(FencedCommand { keys: Vec::new(), arguments: Vec::new() });
        if command.keys.iter().any(|key| **key == *self.mark) {
            // This is not refused, because a program may delete a mark when it knows that no stale holder is left.
            self.fence.own_mark_warning.call_once(|| log_command_on_mark(&self.mark));
        }
        let mut keys: Vec<&[u8]> = vec![&self.mark];
        keys.extend(command.keys.iter().map(Vec::as_slice));
        let mut arguments: Vec<&[u8]> =
            [&sequence, &holder, &resource, mode, ttl, "unknown", &*self.id].map(str::as_bytes).into();
        arguments.extend(command.arguments.iter().map(Vec::as_slice));
        let reply = FENCED.call(&*self.fence.transport, self.fence.timeout, &keys, &arguments, policy_at);
        self.parse_reply(reply.await.map_err(FenceError::Store)?)
    }

    /// Decodes the reply of `fenced.lua`, and returns the command's reply and the claim ID.
    ///
    /// ```text
    /// ok      reply claim_id
    /// refused sequence holder
    /// old     sequence
    /// forgotten | other | broken
    /// ```
    fn parse_reply(&self, reply: Vec<Value>) -> Result<(Value, Arc<str>), FenceError<Error>> {
        let mut fields = reply.into_iter();
        let tag = fields.next().and_then(Value::into_string).unwrap_or_default();
        match tag.as_str() {
            "ok" => {
                let reply = fields.next().unwrap_or(Value::Null);
                let id = fields.next().and_then(Value::into_string).ok_or_else(invalid_mark)?;
                if has_inexact_integer(&reply) {
                    return Err(inexact_integer());
                }
                Ok((reply, id.into()))
            }
            "refused" => {
                let mut text = || fields.next().and_then(Value::into_string);
                let stored = text().and_then(|sequence| sequence.parse().ok());
                let holder = text().and_then(|holder| parse_holder(&holder).ok());
                let Some((sequence, holder)) = stored.zip(holder) else { return Err(invalid_mark()) };
                FenceError::unless_claimed(&self.token, Some(Mark::new(sequence, holder)))?;
                Err(invalid_mark())
            }
            "old" => {
                let floor = fields.next().and_then(Value::into_string).and_then(|floor| floor.parse().ok());
                Err(floor.map_or_else(invalid_mark, |floor| FenceError::too_old(&self.token, floor)))
            }
            "forgotten" => Err(FenceError::NoClaim { ours: self.token.clone() }),
            "other" => {
                let scope = String::from_utf8_lossy(&self.mark).as_ref().into();
                Err(FenceError::WrongResource { ours: self.token.clone(), scope })
            }
            _ => Err(invalid_mark()),
        }
    }
}

#[cfg(feature = "tracing")]
fn log_command_on_mark(mark: &[u8]) {
    tracing::warn!(
        mark = ?String::from_utf8_lossy(mark),
        "a fenced command names the key of its own mark; a mark that is deleted no longer rejects stale holders, \
         so let it expire instead"
    );
}

#[cfg(not(feature = "tracing"))]
fn log_command_on_mark(_: &[u8]) {}

/// Returns `true` if this reply of `fenced.lua`, which still has its call ID, accepts the token.
fn is_accepted(reply: &Value) -> bool {
    matches!(reply, Value::Array(fields) if fields.get(1).and_then(Value::as_bytes) == Some(b"ok"))
}

fn has_inexact_integer(reply: &Value) -> bool {
    match reply {
        Value::Integer(number) => number.unsigned_abs() >= FIRST_INEXACT,
        Value::Array(values) => values.iter().any(has_inexact_integer),
        _ => false,
    }
}

fn inexact_integer() -> FenceError<Error> {
    let message = "INEXACT the command has run, but its reply has an integer of 2^53 or more in magnitude, which a script \
                   cannot return exactly; do not repeat the command, and read the value as a string, as with GET";
    FenceError::Store(Error::new(ErrorKind::Parse, message))
}

fn invalid_mark() -> FenceError<Error> {
    FenceError::Store(Error::new(ErrorKind::Parse, "the mark's key holds a value that is not a fencing mark"))
}

impl fmt::Debug for RedisFence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisFence")
            .field("scope", &self.scope)
            .field("timeout", &self.timeout)
            .field("keep", &self.keep)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for RedisClaim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = String::from_utf8_lossy(&self.mark);
        f.debug_struct("RedisClaim").field("token", &self.token).field("mark", &mark).finish_non_exhaustive()
    }
}

//! Encodes requests as script arguments, in the order documented at the top of each Lua script.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use uuid::Uuid;

use super::args::{Arg, Args, millis};
use super::{channel, cluster};
use crate::backend::api::{
    Acquire, AcquireAll, Adopt, Change, ChangeOp, Claim, LastContact, Mode, Proclaim, RaiseToken, Release,
    Renew, RequestStop, Share, Target, Vote,
};
use crate::base::{Keys, Kind, OwnerId};
use crate::lease::RunId;

/// The number of keys that [`Encoder::lock_keys`] adds.
const LOCK_KEYS: usize = 4;
/// The number of keys of a shared kind, which also has a size key.
const SHARED_KEYS: usize = LOCK_KEYS + 1;

/// One operation of a batch: a first attempt to acquire a hold, or a plain release.
pub(crate) struct BatchOp {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    /// `None` for a release.
    pub(crate) acquire: Option<BatchAcquire>,
}

/// The options of an acquisition in a batch.
#[derive(PartialEq, Eq)]
pub(crate) struct BatchAcquire {
    pub(crate) share: Share,
    pub(crate) lease: Duration,
    pub(crate) holder_info: String,
}

/// Encodes the requests that include details of the client.
pub(crate) struct Encoder {
    pub(crate) client: Uuid,
    prefix: String,
    /// The `fence_ttl` argument of the scripts.
    fence_ttl: String,
    redisson: bool,
    /// The push channel, which names the server process that the push connection is, or will be, connected to.
    channel: Mutex<String>,
    /// The start of every shard channel, up to the hash tag.
    shard_channel_prefix: String,
    is_cluster: AtomicBool,
    /// Overrides `is_cluster`, which each new connection to a proxy that reports cluster mode sets again.
    is_proxy: AtomicBool,
}

impl Encoder {
    pub(crate) fn new(client: Uuid, prefix: &str, fence_ttl: Duration, redisson: bool) -> Self {
        // Redisson would restart an expired counter at 1.
        let fence_ttl =
            if redisson && !fence_ttl.is_zero() { "-1".into() } else { millis(fence_ttl).to_string() };
        let channel = channel::name(prefix, client, None);
        Self {
            client,
            prefix: prefix.to_owned(),
            fence_ttl,
            redisson,
            shard_channel_prefix: format!("{channel}:{{"),
            channel: Mutex::new(channel),
            is_cluster: AtomicBool::new(false),
            is_proxy: AtomicBool::new(false),
        }
    }

    pub(crate) fn set_push_run_id(&self, run_id: Option<RunId>) {
        *self.channel.lock() = channel::name(&self.prefix, self.client, run_id);
    }

    /// Returns the current name of this client's push channel.
    pub(crate) fn channel(&self) -> String {
        self.channel.lock().clone()
    }

    pub(crate) fn is_cluster(&self) -> bool {
        self.is_cluster.load(Ordering::Relaxed) && !self.is_proxy.load(Ordering::Relaxed)
    }

    pub(crate) fn mark_cluster(&self) {
        self.is_cluster.store(true, Ordering::Relaxed);
    }

    pub(crate) fn set_proxy(&self, is_proxy: bool) {
        self.is_proxy.store(is_proxy, Ordering::Relaxed);
    }

    /// Returns this client's shard channel for the locks with this hash tag. It names no server process, so a
    /// waiter's entry stays valid when the slot moves.
    pub(crate) fn shard_channel(&self, tag: &str) -> String {
        [&self.shard_channel_prefix, tag, "}"].concat()
    }

    /// Returns `false` if a brace in the prefix puts the lock's shard channel into another slot.
    pub(crate) fn has_shard_channel(&self, keys: &Keys) -> bool {
        let channel_slot = || fred::util::redis_keyslot(self.shard_channel(keys.hash_tag()).as_bytes());
        !self.prefix.contains('{') || usize::from(channel_slot()) == cluster::slot(keys)
    }

    fn counter<'a>(&self, keys: &'a Keys) -> Counter<'a> {
        if self.redisson { Counter::Redisson(keys.name()) } else { Counter::Own(keys) }
    }

    /// Adds the keys `name fence queue waiters`.
    fn lock_keys(&self, args: Args, keys: &Keys) -> Args {
        args.arg(keys.name()).arg(self.counter(keys)).args([keys.queue(), keys.waiters()])
    }

    /// Starts a call with all keys of one primitive.
    fn all_keys(&self, keys: &Keys) -> Args {
        let size = (keys.kind() != Kind::Lock).then(|| keys.size());
        let absent = self.is_cluster().then(|| keys.absent());
        let count = LOCK_KEYS + usize::from(size.is_some()) + usize::from(absent.is_some());
        self.lock_keys(Args::new(count), keys).args(size).args(absent)
    }

    /// Encodes a call of `lock/acquire.lua` or `shared/acquire.lua`, for `parse_acquire` in `lib/queue.lua`.
    ///
    /// ```text
    /// exclusive  owner lease fence_ttl who options [free]
    /// shared     owner lease fence_ttl who options kind share capacity [queued <time> | unanswered <age> | opens <time>]
    /// options    "<claim time> <try | wait> <ticket> <check_max> <max_waiters> <client> <c | p> <channel>"
    /// ```
    ///
    /// `polls` tells the server that this client cannot receive pushes.
    pub(crate) fn acquire(&self, request: &Acquire<'_>, polls: bool) -> Args {
        let (mode, ticket) = match request.mode {
            Mode::Try => ("try", 0),
            Mode::Wait(ticket) => ("wait", ticket.map_or(0, |ticket| ticket.0)),
        };
        let args = self.all_keys(request.keys).arg(request.owner).arg(request.lease).arg(&*self.fence_ttl);
        let args = args.arg(request.holder_info);
        // Only the slow path reads these. They form one argument, because each argument costs the server time.
        let args = args.arg(request.claim_lease).word(mode).word(ticket).word(request.max_recheck_delay);
        let args =
            args.word(u64::from(request.max_waiters)).word(self.client).word(if polls { "p" } else { "c" });
        let args = if self.is_cluster() && !polls {
            args.word(&*self.shard_channel(request.keys.hash_tag()))
        } else {
            args.word(self.channel.lock().as_str())
        };
        match request.keys.kind() {
            Kind::Lock if request.share.is_hold() => args,
            Kind::Lock => args.arg("free"),
            kind => {
                let args = args.arg(kind.letter()).arg(request.share.count).arg(request.share.capacity);
                match request.last_contact {
                    LastContact::None => args,
                    LastContact::QueuedAt(time) => args.arg("queued").arg(time),
                    LastContact::Unanswered(age) => args.arg("unanswered").arg(age),
                    LastContact::OpensAt(time) => args.arg("opens").arg(time),
                }
            }
        }
    }

    /// Encodes a call of `lock/release.lua` or `shared/release.lua`, for `parse_release` in `lib/release.lua`.
    ///
    /// ```text
    /// plain      owner fence_ttl
    /// exclusive  owner fence_ttl client tombstone_ttl target expected channel min_hold [redisson]
    /// shared     owner fence_ttl client tombstone_ttl target expected channel min_hold kind
    /// ```
    ///
    /// `run_id` identifies the server process that will run the request.
    pub(crate) fn release(&self, request: &Release<'_>, run_id: Option<RunId>) -> Args {
        let args = match request.target {
            Target::Own(owner) | Target::Waiter(owner) => self.all_keys(request.keys).arg(owner),
            Target::Inspected { owner: target, .. } | Target::Foreign { kind: target, .. } => {
                self.all_keys(request.keys).arg(target)
            }
        };
        let args = args.arg(&*self.fence_ttl);
        if request.keys.kind() == Kind::Lock && request.is_plain() && !self.redisson {
            return args;
        }
        // Zero means no tombstone.
        let tombstone = request.tombstone.map_or(0, |ttl| millis(ttl).max(1));
        let args = args.arg(self.client).arg(tombstone);
        let TargetArgs { target, expected, channel } = match request.target {
            Target::Own(_) => TargetArgs { target: "own", ..TargetArgs::default() },
            Target::Waiter(_) => TargetArgs { target: "waiter", ..TargetArgs::default() },
            Target::Inspected { owner, token } => TargetArgs {
                target: "seen",
                expected: token.to_string(),
                channel: self.channel_of(owner, run_id),
            },
            Target::Foreign { fingerprint, .. } => {
                TargetArgs { target: "foreign", expected: fingerprint.to_owned(), ..TargetArgs::default() }
            }
        };
        let args = args.args([target, &expected, &channel]);
        let last = match request.keys.kind() {
            Kind::Lock => self.redisson.then_some("redisson"),
            kind => Some(kind.letter()),
        };
        args.arg(request.min_hold).args(last)
    }

    /// Encodes a call of `lock/batch.lua` or `shared/batch.lua`.
    ///
    /// The acquisitions must come before the releases in `ops`, and all owners must belong to this client. Either all
    /// operations are on exclusive locks, or none is.
    pub(crate) fn batch(&self, ops: &[&BatchOp]) -> Args {
        let is_shared = ops.first().is_some_and(|op| op.keys.kind() != Kind::Lock);
        if is_shared { self.shared_batch(ops) } else { self.lock_batch(ops) }
    }

    /// The keys that must be absent come first, so that the script can check them with one `EXISTS`.
    fn lock_batch(&self, ops: &[&BatchOp]) -> Args {
        /// A release has the keys `waiters` and `name`.
        const RELEASE_KEYS: usize = 2;

        let (acquires, releases) = ops.split_at(ops.partition_point(|op| op.acquire.is_some()));
        let absent = ops.first().filter(|_| self.is_cluster()).map(|op| op.keys.absent());
        let key_count = LOCK_KEYS * acquires.len() + RELEASE_KEYS * releases.len();
        let args = Args::new(key_count + usize::from(absent.is_some()));
        let args = acquires
            .iter()
            .fold(args, |args, op| args.arg(op.keys.name()).arg(op.keys.queue()).arg(op.keys.waiters()))
            .args(releases.iter().map(|op| op.keys.waiters()))
            .args(acquires.iter().map(|op| op.keys.fence()))
            .args(releases.iter().map(|op| op.keys.name()))
            .args(absent);
        // The lease and holder info are sent once if all acquisitions share them.
        let uniform = acquires.iter().all(|op| op.acquire == acquires[0].acquire);
        let options = acquires.iter().filter_map(|op| op.acquire.as_ref());
        options
            .take(if uniform { 1 } else { acquires.len() })
            .fold(self.batch_owners(args, ops), |args, BatchAcquire { lease, holder_info, .. }| {
                args.arg(*lease).arg(&**holder_info)
            })
    }

    fn shared_batch(&self, ops: &[&BatchOp]) -> Args {
        let absent = ops.first().filter(|_| self.is_cluster()).map(|op| op.keys.absent());
        let mut args = Args::new(SHARED_KEYS * ops.len() + usize::from(absent.is_some()));
        for op in ops {
            args = self.lock_keys(args, &op.keys).arg(op.keys.size());
        }
        args = self.batch_owners(args.args(absent), ops);
        for op in ops {
            let Some(BatchAcquire { share, lease, holder_info }) = &op.acquire else { break };
            args = args.arg(op.keys.kind().letter()).args([share.count, share.capacity]);
            args = args.arg(*lease).arg(&**holder_info);
        }
        args
    }

    /// Adds the arguments with which both batch scripts start: `fence_ttl acquisitions client owner_numbers`.
    fn batch_owners(&self, args: Args, ops: &[&BatchOp]) -> Args {
        let acquisitions = ops.partition_point(|op| op.acquire.is_some());
        let args = args.arg(&*self.fence_ttl).arg(acquisitions as u64).arg(self.client);
        args.arg(&*owner_numbers(ops.iter().map(|op| op.owner)))
    }

    /// Encodes a call of `lock/acquire_all.lua`.
    pub(crate) fn acquire_all(&self, request: &AcquireAll<'_>) -> Args {
        let locks = request.locks.iter();
        let args = locks
            .clone()
            .fold(Args::new(LOCK_KEYS * locks.len()), |args, (keys, _)| self.lock_keys(args, keys));
        args.arg(request.lease)
            .arg(&*self.fence_ttl)
            .arg(request.holder_info)
            .args(locks.map(|(_, owner)| *owner))
    }

    /// Encodes a call of `quorum/vote.lua`.
    pub(crate) fn vote(&self, request: &Vote) -> Args {
        let keys = &request.keys;
        let args =
            Args::new(4).arg(keys.name()).args([keys.fence(), keys.waiters()]).arg(&*request.start_key);
        args.arg(request.owner)
            .arg(request.lease)
            .arg(&*self.fence_ttl)
            .arg(&*request.holder_info)
            .arg(request.min_token)
    }

    /// Encodes a call of `lock/adopt.lua`.
    pub(crate) fn adopt(&self, request: &Adopt<'_>) -> Args {
        let args = self
            .all_keys(request.keys)
            .arg(request.previous_owner)
            .arg(request.previous_token)
            .arg(request.owner);
        let args = args.args([request.lease, request.tombstone]).arg(&*self.fence_ttl);
        args.arg(request.holder_info).arg(request.cap.unwrap_or_default())
    }

    /// Encodes a call of `lock/raise.lua` or `shared/raise.lua`.
    pub(crate) fn raise_token(&self, request: &RaiseToken<'_>) -> Args {
        let args = Args::new(2).arg(request.keys.name()).arg(self.counter(request.keys));
        args.arg(request.owner).arg(&*self.fence_ttl).arg(request.above)
    }

    /// Encodes a call of `shared/change.lua`.
    pub(crate) fn change(&self, request: &Change<'_>) -> Args {
        let ChangeArgs { operation, amount, capacity, latch_ttl, change_number } =
            ChangeArgs::new(request.op);
        let args = self.all_keys(request.keys).arg(self.client).arg(&*self.fence_ttl).arg(request.owner);
        let args = args.arg(operation);
        let args = match amount {
            Some(amount) => args.arg(amount),
            None => args.arg(""),
        };
        args.arg(capacity).arg(latch_ttl).arg(request.keys.kind().letter()).args(change_number)
    }

    /// Encodes a call of `lock/stop.lua`.
    ///
    /// `run_id` identifies the server process that will run the request.
    pub(crate) fn request_stop(&self, request: &RequestStop<'_>, run_id: Option<RunId>) -> Args {
        let reason = utf8_percent_encode(request.reason, NON_ALPHANUMERIC).to_string();
        let channel = channel::name(&self.prefix, request.owner.client, run_id);
        Args::new(1).arg(request.keys.name()).arg(request.owner).args([&*reason, &channel])
    }

    /// Returns the push channel of an owner's client, or an empty string if `owner` is not a valid owner ID.
    fn channel_of(&self, owner: &str, run_id: Option<RunId>) -> String {
        let client = owner.split_once(':').and_then(|(client, _)| Uuid::try_parse(client).ok());
        client.map_or_else(String::new, |client| channel::name(&self.prefix, client, run_id))
    }
}

/// The arguments that say what a release ends. An argument that the target does not use is empty.
#[derive(Default)]
struct TargetArgs {
    target: &'static str,
    /// The token or fingerprint that a forced release must find.
    expected: String,
    /// The push channel of the holder that a forced release evicts.
    channel: String,
}

/// The arguments of `shared/change.lua` that depend on the operation.
#[derive(Default)]
struct ChangeArgs {
    operation: &'static str,
    /// `None` removes a semaphore's size.
    amount: Option<u64>,
    /// Zero unless the operation changes a share.
    capacity: u64,
    /// Zero unless the operation closes a latch that expires.
    latch_ttl: Duration,
    /// `None` unless the operation changes a share.
    change_number: Option<u64>,
}

impl ChangeArgs {
    fn new(op: ChangeOp) -> Self {
        match op {
            ChangeOp::Share(share, sequence) => Self {
                operation: "share",
                amount: Some(share.count),
                capacity: share.capacity,
                change_number: Some(sequence),
                ..Self::default()
            },
            ChangeOp::Resize(size) => Self { operation: "size", amount: size, ..Self::default() },
            ChangeOp::Close(count, ttl) => Self {
                operation: "set",
                amount: Some(count),
                latch_ttl: ttl.unwrap_or_default(),
                ..Self::default()
            },
            ChangeOp::CountDown(count) => Self { operation: "down", amount: Some(count), ..Self::default() },
        }
    }
}

/// Encodes a call of `quorum/unvote.lua`.
pub(crate) fn unvote(keys: &Keys, owner: OwnerId) -> Args {
    Args::new(2).arg(keys.name()).arg(keys.queue()).arg(owner)
}

/// Encodes a call of `lock/claim.lua` or `shared/claim.lua`.
///
/// With `one_key`, the claim leaves the record of the grant behind, which the release removes, or the order of numbered
/// permits outdated, which the next acquisition repairs.
pub(crate) fn claim(request: &Claim<'_>, one_key: bool) -> Args {
    let keys = request.keys;
    let args = match keys.kind() {
        Kind::Lock if !one_key => Args::new(2).arg(keys.name()).arg(keys.waiters()),
        Kind::NumberedPermits if !one_key => Args::new(2).arg(keys.name()).arg(keys.size()),
        _ => Args::new(1).arg(keys.name()),
    };
    let mode = if request.fixed { "fixed" } else { "renewed" };
    args.arg(request.owner).arg(request.lease).arg(mode).arg(request.holder_info)
}

/// Encodes a call of `lock/renew.lua`, `shared/renew.lua` or `shared/check.lua`.
///
/// The client ID is sent once, and so is the lease if all holds share it.
pub(crate) fn renew(batch: &[Renew]) -> Args {
    let Some(first) = batch.first() else { return Args::new(0) };
    let numbers = owner_numbers(batch.iter().map(|hold| hold.owner));
    let is_uniform =
        batch.iter().all(|hold| (hold.lease, hold.records_lease) == (first.lease, first.records_lease));
    let leases = if is_uniform { &batch[..1] } else { batch };
    let args = Args::new(batch.len()).args(batch.iter().map(|hold| hold.keys.name()));
    leases.iter().fold(args.arg(first.owner.client).arg(&*numbers), add_lease)
}

/// Encodes a call of `shared/renew.lua` that also updates the order in which numbered permits become free.
pub(crate) fn renew_numbered(batch: &[Renew]) -> Args {
    let Some(first) = batch.first() else { return Args::new(0) };
    let args = Args::new(2 * batch.len()).args(batch.iter().map(|hold| hold.keys.name()));
    let args = args.args(batch.iter().map(|hold| hold.keys.size())).arg(first.owner.client);
    let args = args.arg(&*owner_numbers(batch.iter().map(|hold| hold.owner)));
    batch.iter().fold(args, add_lease).arg("numbered")
}

/// Adds the lease of a renewal, with a leading `+` if the hold's metadata must record it.
fn add_lease(args: Args, hold: &Renew) -> Args {
    if hold.records_lease { args.arg(&*format!("+{}", millis(hold.lease))) } else { args.arg(hold.lease) }
}

/// Joins the numbers of one client's owners, because each argument costs the client and the server time.
fn owner_numbers(owners: impl Iterator<Item = OwnerId>) -> String {
    let mut numbers = String::new();
    for owner in owners {
        owner.count.write(&mut numbers);
        numbers.push(' ');
    }
    numbers
}

/// Encodes a call of `lock/inspect.lua`.
pub(crate) fn inspect(keys: &Keys) -> Args {
    Args::new(2).arg(keys.name()).arg(keys.queue())
}

/// Encodes a call of `lock/observe.lua`.
pub(crate) fn observe(locks: &[Keys]) -> Args {
    let add = |args: Args, keys: &Keys| args.arg(keys.name()).args([keys.queue(), keys.waiters()]);
    locks.iter().fold(Args::new(locks.len() * 3), add)
}

/// Encodes a call of `lock/probe.lua`.
pub(crate) fn probe(keys: &Keys, writes: bool) -> Args {
    Args::new(2).arg(keys.name()).arg(keys.absent()).arg(u64::from(writes))
}

/// Encodes a call of `lock/touch.lua` for a lock.
pub(crate) fn touch(keys: &Keys) -> Args {
    Args::new(2).arg(keys.name()).arg(keys.absent())
}

/// Encodes a call of `lock/touch.lua` for a mark or a counter.
pub(crate) fn touch_key(key: &[u8]) -> Args {
    Args::with_raw_key(key)
}

/// Encodes a call of `lock/untrack.lua`.
pub(crate) fn untrack(keys: &Keys) -> Args {
    Args::new(1).arg(keys.name())
}

/// Encodes a call of `lock/proclaim.lua`.
pub(crate) fn proclaim(request: &Proclaim<'_>) -> Args {
    Args::new(1).arg(request.keys.name()).arg(request.owner).arg(request.value)
}

/// Encodes a call of `shared/inspect.lua`.
pub(crate) fn inspect_shared(keys: &Keys) -> Args {
    Args::new(3).arg(keys.name()).args([keys.queue(), keys.size()]).arg(keys.kind().letter())
}

/// The key of a lock's token counter.
enum Counter<'a> {
    Own(&'a Keys),
    Redisson(&'a str),
}

impl Arg for Counter<'_> {
    fn write(self, buffer: &mut String) {
        match self {
            Self::Own(keys) => keys.fence().write(buffer),
            Self::Redisson(name) if name.contains('{') => buffer.extend(["redisson_lock_token:", name]),
            Self::Redisson(name) => buffer.extend(["redisson_lock_token:{", name, "}"]),
        }
    }
}

#[cfg(test)]
mod tests;

//! The server's work for a request does not grow with the number of holders or waiters.
//!
//! Work is counted, not timed: it is the number of words in the commands that a script runs, plus the number of
//! elements in their replies.

use std::ops::RangeInclusive;

use super::*;
use crate::backend::redis::scripts::{SCRIPTS, Script};
use crate::base::test_size;
use crate::types::limits::RW_CAPACITY;

/// Runs `SCRIPT` for each number from `ARGV[1]` to `ARGV[2]`, which replaces `@` in the other arguments. Returns the
/// total work and the last reply's tag.
const COUNTING_WRAPPER: &str = "
local work = 0
local function counted(call)
  return function(...)
    local reply = call(...)
    work = work + select('#', ...) + (type(reply) == 'table' and #reply or 0)
    return reply
  end
end
local redis = setmetatable({call = counted(redis.call), pcall = counted(redis.pcall)}, {__index = redis})
local function script(ARGV)
  SCRIPT
end
local tag
for number = tonumber(ARGV[1]), tonumber(ARGV[2]) do
  local args = {}
  for i = 3, #ARGV do
    args[i - 2] = string.gsub(ARGV[i], '@', number)
  end
  tag = script(args)
  while type(tag) == 'table' do
    tag = tag.err or tag[1]
  end
end
return {work, tag}";

/// An hour in milliseconds, so that nothing expires during a test.
const HOUR: &str = "3600000";

/// How much more work a request may take than with one holder and one waiter. Reading 100 of either exceeds it.
const ALLOWANCE: i64 = 90;

/// A client that runs the scripts inside [`COUNTING_WRAPPER`]. It polls, so it needs no subscription to be served.
struct Meter {
    admin: Admin,
    keys: Keys,
    id: String,
}

/// The work of some requests, and the tag of the last reply.
struct Measured {
    work: i64,
    tag: String,
}

impl Measured {
    /// Returns the work, after checking that the request took the intended path.
    #[track_caller]
    fn replied(self, tag: &str) -> i64 {
        assert_eq!(self.tag, tag);
        self.work
    }
}

impl Meter {
    async fn new(server: &TestServer, keys: &Keys) -> Self {
        Self { admin: server.admin().await, keys: keys.clone(), id: Uuid::new_v4().to_string() }
    }

    fn owner(&self) -> String {
        format!("{}:@", self.id)
    }

    fn all_keys(&self) -> Vec<String> {
        let keys = &self.keys;
        let mut all = vec![keys.name().to_owned()];
        all.extend([keys.fence(), keys.queue(), keys.waiters()].map(|key| key.concat()));
        if keys.kind() != Kind::Lock {
            all.push(keys.size().concat());
        }
        all
    }

    async fn run(
        &mut self,
        script: &Script,
        keys: &[String],
        args: &[&str],
        owners: RangeInclusive<u64>,
    ) -> Measured {
        let source = COUNTING_WRAPPER.replace("SCRIPT", &script.text);
        let key_count = keys.len().to_string();
        let mut measured = Measured { work: 0, tag: String::new() };
        // A script that runs for too long makes the server reject other requests.
        for first in owners.clone().step_by(250) {
            let range = [first, (first + 249).min(*owners.end())].map(|number| number.to_string());
            let mut command = vec!["EVAL", &source, &key_count];
            command.extend(keys.iter().chain(&range).map(String::as_str));
            command.extend(args);
            let reply = self.admin.call(&command).await.array();
            measured.work += reply[0].int();
            measured.tag = reply[1].text();
        }
        measured
    }

    /// `action` is `try` or `wait`.
    async fn acquire(
        &mut self,
        owners: RangeInclusive<u64>,
        share: Share,
        action: &str,
        max_waiters: u32,
    ) -> Measured {
        let kind = self.keys.kind();
        let owner = self.owner();
        let options = format!("{HOUR} {action} 0 {HOUR} {max_waiters} {} p channel", self.id);
        let [count, capacity] = [share.count, share.capacity].map(|number| number.to_string());
        let mut args = vec![&*owner, HOUR, HOUR, "wtest", &options];
        if kind != Kind::Lock {
            args.extend([kind.letter(), &count, &capacity]);
        }
        let measured = self.run(&SCRIPTS.of(kind).acquire, &self.all_keys(), &args, owners).await;
        // The fast path replies with the hold's metadata, which starts with its token.
        if measured.tag.starts_with('t') { Measured { tag: "held".to_owned(), ..measured } } else { measured }
    }

    async fn wait(&mut self, owners: RangeInclusive<u64>, share: Share) -> Measured {
        self.acquire(owners, share, "wait", 0).await
    }

    /// `target` is `own` or `waiter`.
    async fn release(&mut self, owners: RangeInclusive<u64>, target: &str) -> Measured {
        let kind = self.keys.kind();
        let owner = self.owner();
        let id = self.id.clone();
        let mut args = vec![&*owner, HOUR, &id, "0", target, "", "", "0"];
        if kind != Kind::Lock {
            args.push(kind.letter());
        }
        self.run(&SCRIPTS.of(kind).release, &self.all_keys(), &args, owners).await
    }

    async fn change(&mut self, number: u64, operation: &str, amount: u64) -> Measured {
        let owner = self.owner();
        let id = self.id.clone();
        let [amount, capacity] = [amount, RW_CAPACITY].map(|number| number.to_string());
        let args = [&*id, HOUR, &owner, operation, &amount, &capacity, "0", self.keys.kind().letter(), "1"];
        self.run(&SCRIPTS.change, &self.all_keys(), &args, number..=number).await
    }

    /// Measures the requests of a caller that has to wait for `share`.
    async fn waiting_costs(&mut self, share: Share) -> Vec<(&'static str, i64)> {
        const CALLER: RangeInclusive<u64> = 10_000..=10_000;
        let mut costs = vec![
            ("try", self.acquire(CALLER, share, "try", 0).await.replied("busy")),
            ("wait", self.wait(CALLER, share).await.replied("queued")),
            ("recheck", self.wait(CALLER, share).await.replied("queued")),
            ("withdrawal", self.release(CALLER, "waiter").await.replied("not")),
        ];
        self.wait(CALLER, share).await.replied("queued");
        costs.push(("release of a waiter", self.release(CALLER, "own").await.replied("not")));
        costs.push(("repeated release", self.release(CALLER, "own").await.replied("not")));
        // A barrier has no limit on its waiters.
        if self.keys.kind() != Kind::Barrier {
            costs
                .push(("wait at a full queue", self.acquire(CALLER, share, "wait", 1).await.replied("full")));
        }
        costs
    }

    /// Measures the requests of the first holder, up to its release.
    async fn holding_costs(&mut self) -> Vec<(&'static str, i64)> {
        let scripts = SCRIPTS.of(self.keys.kind());
        let owner = self.owner();
        let id = self.id.clone();
        let keys = self.all_keys();
        let claim = self.run(&scripts.claim, &keys[..1], &[&owner, HOUR, "renewed", "wtest"], 1..=1).await;
        let renewal = self.run(&scripts.renew, &keys[..1], &[&id, "@", HOUR], 1..=1).await;
        let raise = self.run(&scripts.raise, &keys[..2], &[&owner, HOUR, "0"], 1..=1).await;
        let mut costs = vec![("claim", claim.replied("yes")), ("raise", raise.replied("yes"))];
        // The renewal of an exclusive lock succeeds with its metadata instead of a tag.
        assert!(!["no", "err"].contains(&&*renewal.tag), "{}", renewal.tag);
        costs.push(("renewal", renewal.work));
        if self.keys.kind() == Kind::RwLock {
            costs.push(("change of a share", self.change(1, "share", 1).await.replied("yes")));
        }
        costs.push(("release", self.release(1..=1, "own").await.replied("released")));
        costs
    }
}

/// Runs `measure` with 1 to 4,000 holders or waiters, and compares the work of each request that it lists.
async fn assert_bounded(
    kind: Kind,
    measure: impl AsyncFn(&mut Meter, &mut Meter, u64) -> Vec<(&'static str, i64)>,
) {
    let server = TestServer::start().await;
    let mut baseline = None;
    let mut excesses = Vec::new();
    for size in [1, 100, 250, test_size::choose(1_000, 4_000, 4_000)] {
        let keys = keys(&server, &format!("size-{size}")).of_kind(kind);
        let mut client = Meter::new(&server, &keys).await;
        let mut other = Meter::new(&server, &keys).await;
        let costs = measure(&mut client, &mut other, size).await;
        println!("{size}: {costs:?}");
        for ((request, work), (_, least)) in costs.iter().zip(baseline.get_or_insert_with(|| costs.clone())) {
            if *work > *least + ALLOWANCE {
                excesses.push(format!("{request}: {work} at {size}, {least} at 1"));
            }
        }
    }
    assert!(excesses.is_empty(), "{excesses:#?}");
}

#[tokio::test]
async fn lock_requests_take_bounded_work() {
    assert_bounded(Kind::Lock, async |client, other, size| {
        client.wait(1..=1, Share::LOCK).await;
        other.wait(1..=size, Share::LOCK).await.replied("queued");
        [client.waiting_costs(Share::LOCK).await, client.holding_costs().await].concat()
    })
    .await;
}

#[tokio::test]
async fn rw_lock_requests_take_bounded_work() {
    assert_bounded(Kind::RwLock, async |client, other, size| {
        client.wait(1..=size, Share::READER).await.replied("held");
        other.wait(1..=size, Share::WRITER).await.replied("queued");
        [client.waiting_costs(Share::READER).await, client.holding_costs().await].concat()
    })
    .await;
}

#[tokio::test]
async fn permit_requests_take_bounded_work() {
    for kind in [Kind::Semaphore, Kind::NumberedPermits] {
        assert_bounded(kind, async |client, other, size| {
            let share = permits(1, size);
            client.wait(1..=size, share).await.replied("held");
            other.wait(1..=size, share).await.replied("queued");
            let mut costs = [client.waiting_costs(share).await, client.holding_costs().await].concat();
            costs.push(("poll that finds a grant", other.wait(1..=1, share).await.replied("held")));
            costs
        })
        .await;
    }
}

#[tokio::test]
async fn new_request_does_not_read_the_many_unfetched_grants_of_its_client() {
    assert_bounded(Kind::RwLock, async |client, other, size| {
        other.wait(1..=1, Share::WRITER).await.replied("held");
        client.wait(1..=size, Share::READER).await.replied("queued");
        other.release(1..=1, "own").await.replied("released");
        // That release has served 64 readers. Each of these serves 64 more.
        other.release(2..=2 + size / 64, "own").await.replied("not");
        vec![("wait", client.wait(10_000..=10_000, Share::WRITER).await.replied("queued"))]
    })
    .await;
}

#[tokio::test]
async fn paused_semaphore_requests_take_bounded_work() {
    assert_bounded(Kind::Semaphore, async |client, other, size| {
        let share = permits(1, size);
        client.wait(1..=size, share).await.replied("held");
        other.wait(1..=size, share).await.replied("queued");
        let pause = vec![("pause", client.change(20_000, "size", 0).await.replied("yes"))];
        [pause, client.waiting_costs(share).await, client.holding_costs().await].concat()
    })
    .await;
}

#[tokio::test]
async fn waiters_of_a_crashed_client_are_read_only_once_after_its_deadline() {
    assert_bounded(Kind::Semaphore, async |client, crashed, size| {
        let share = permits(1, 1);
        client.wait(1..=1, share).await.replied("held");
        crashed.wait(1..=size, share).await.replied("queued");
        let seconds = admin_call(&mut client.admin, &["TIME"]).await.texts().remove(0);
        let field = format!("c:{}", crashed.id);
        let liveness = format!("{seconds}000000 c nowhere");
        admin_call(&mut client.admin, &["HSET", &client.keys.waiters().concat(), &field, &liveness]).await;
        // The second request is a recheck, which scans the queue.
        for _ in 0..2 {
            client.wait(2..=2, share).await.replied("queued");
        }
        [client.waiting_costs(share).await, client.holding_costs().await].concat()
    })
    .await;
}

#[tokio::test]
async fn latch_requests_take_bounded_work() {
    assert_bounded(Kind::Latch, async |client, other, size| {
        let share = permits(0, 0);
        client.change(1, "set", 2).await.replied("yes");
        other.wait(1..=size, share).await.replied("queued");
        let mut costs = client.waiting_costs(share).await;
        costs.push(("count down", client.change(2, "down", 1).await.replied("yes")));
        costs
    })
    .await;
}

#[tokio::test]
async fn barrier_requests_take_bounded_work() {
    assert_bounded(Kind::Barrier, async |client, other, size| {
        // The last arrival serves 64 waiters, and each further release 64 more.
        let share = permits(0, size + 200);
        other.wait(1..=size + 198, share).await.replied("queued");
        let mut costs = client.waiting_costs(share).await;
        client.wait(1..=2, share).await.replied("queued");
        costs.push(("release that serves 64", client.release(3..=3, "own").await.replied("not")));
        costs
    })
    .await;
}

#[tokio::test]
async fn repeated_request_of_a_party_that_has_passed_takes_bounded_work() {
    assert_bounded(Kind::Barrier, async |client, _, size| {
        let share = permits(0, size + 1);
        client.wait(0..=size, share).await;
        // The last arrival has served 64 waiters. Each of these serves 64 more.
        client.release(10_000..=10_000 + size / 64, "own").await.replied("not");
        vec![("repeated wait", client.wait(0..=0, share).await.replied("held"))]
    })
    .await;
}

/// Of 2,000 callers with a time limit, 250 get a permit and release it, and the others wait and withdraw.
#[tokio::test]
async fn rush_on_250_permits_takes_no_more_work_than_on_one() {
    let server = TestServer::start().await;
    let work_with = async |size| {
        let keys = keys(&server, &format!("size-{size}")).of_kind(Kind::Semaphore);
        let mut client = Meter::new(&server, &keys).await;
        let waits = client.wait(1..=2_000, permits(1, size)).await.replied("queued");
        let withdrawals = client.release(251..=2_000, "waiter").await.replied("not");
        let releases = client.release(1..=250, "own").await.replied("released");
        waits + withdrawals + releases
    };
    let one = work_with(1).await;
    let many = work_with(250).await;
    assert!(many <= one, "{many} with 250 permits, {one} with one");
}

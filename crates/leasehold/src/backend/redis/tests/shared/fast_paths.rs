//! Runs random requests through the general path, the fast paths and the batch, and compares the results.

use futures_util::future::{join, join_all};
use leasehold_testkit::stats;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use super::super::batch::{fillers, release};
use super::super::fast_path::mask_timestamps;
use super::*;
use crate::backend::redis::node::batch_queue::BATCH_THRESHOLD;
use crate::base::test_size;

const CAPACITY: u64 = 3;

/// Each `usize` selects one of the earlier owners, counted back from the latest.
#[derive(Debug, Clone, Copy)]
enum Step {
    Acquire { count: u64, waits: bool },
    Release(usize),
    Withdraw(usize),
    Expire(usize),
    Resize(Option<u64>),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (1..=CAPACITY + 1, any::<bool>()).prop_map(|(count, waits)| Step::Acquire { count, waits }),
        6 => prop_oneof![Just(0), 0..3_usize].prop_map(Step::Release),
        2 => (0..3_usize).prop_map(Step::Withdraw),
        1 => (0..3_usize).prop_map(Step::Expire),
        1 => proptest::option::of(0..=CAPACITY).prop_map(Step::Resize),
    ]
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Path {
    General,
    Fast,
    Batched,
}

struct Run<'a> {
    server: &'a TestServer,
    client: &'a mut Client,
    admin: Admin,
    keys: Keys,
    path: Path,
}

impl Run<'_> {
    /// Sends the request of `step` for `owner`, and describes the reply.
    async fn send(&mut self, step: Step, owner: OwnerId) -> String {
        let others =
            if self.path == Path::Batched { fillers(self.server, self.client).await } else { Vec::new() };
        // A release with a tombstone takes no fast path.
        let tombstone = (self.path == Path::General).then_some(TIMEOUT);
        let Self { client, admin, keys, .. } = self;
        let request = async {
            let target = match step {
                Step::Acquire { count, waits } => {
                    let mode = if waits { Mode::Wait(None) } else { Mode::Try };
                    let request =
                        Acquire { share: permits(count, CAPACITY), ..acquire_request(keys, owner, mode) };
                    let reply = client.server.acquire(request, TIMEOUT).await;
                    return match reply.unwrap().body {
                        AcquireReply::Held { remaining, unclaimed, .. } => {
                            format!("held {remaining:?} {unclaimed}")
                        }
                        AcquireReply::Queued { position, .. } => format!("queued at {position}"),
                        other => format!("{:?}", std::mem::discriminant(&other)),
                    };
                }
                Step::Release(_) => Target::Own(owner),
                Step::Withdraw(_) => Target::Waiter(owner),
                Step::Expire(_) => {
                    if admin_call(admin, &["HEXISTS", keys.name(), &owner.to_string()]).await.int() == 1 {
                        expire_hold(admin, keys, owner).await;
                    }
                    return String::new();
                }
                Step::Resize(size) => {
                    return format!(
                        "{:?}",
                        client.change(keys, owner, ChangeOp::Resize(size)).await.unwrap().body
                    );
                }
            };
            let request = Release { keys, target, tombstone, min_hold: Duration::ZERO };
            let reply = client.server.release(request, TIMEOUT).await;
            match reply.unwrap().body {
                // `already_released` is left out, because it depends on the tombstone.
                ReleaseReply::NotHeld { found, queued, .. } => {
                    format!("not held: {found:?}, queued: {queued}")
                }
                released @ ReleaseReply::Released { .. } => format!("{released:?}"),
            }
        };
        join(join_all(others.iter().map(|filler| release(client, filler))), request).await.1
    }

    /// Returns the fields of the record, whether it expires, and the queue.
    async fn state(&mut self) -> (Vec<String>, i64, Vec<String>) {
        let fields = admin_call(&mut self.admin, &["HGETALL", self.keys.name()]).await.pairs();
        let mut fields: Vec<_> =
            fields.iter().map(|(field, value)| mask_timestamps(&format!("{field} {value}"))).collect();
        fields.sort();
        let ttl = admin_call(&mut self.admin, &["PTTL", self.keys.name()]).await.int();
        let queue =
            admin_call(&mut self.admin, &["ZRANGE", &self.keys.queue().concat(), "0", "-1"]).await.texts();
        (fields, ttl.min(1), queue)
    }

    /// A recheck always scans the queue, so it would serve a waiter that a request has passed over.
    async fn assert_recheck_serves_no_waiter(&mut self, requests: &[(OwnerId, u64)], context: &str) {
        let before = self.state().await;
        let is_queued = |(owner, _): &&(OwnerId, u64)| before.2.contains(&owner.to_string());
        let Some(&(owner, count)) = requests.iter().find(is_queued) else { return };
        self.send(Step::Acquire { count, waits: true }, owner).await;
        assert_eq!(self.state().await.2, before.2, "{context}");
    }
}

#[tokio::test]
async fn fast_paths_and_batches_do_what_the_general_path_does() {
    let server = TestServer::dedicated().await;
    let mut client = Client::new(&server).await;
    // An acquisition with plain tokens takes no fast path.
    let plain = NodeConfig { fence_ttl: Duration::ZERO, ..NodeConfig::default() };
    let mut general = Client::connect_as(client.id, server.url(), server.prefix(), plain).await.unwrap();
    let mut runner = TestRunner::deterministic();
    let mut zscore_calls = [0; 3];
    for case in 0..test_size::choose(24, 60, 60) {
        let kind = [Kind::Semaphore, Kind::RwLock][case % 2];
        let mut steps = vec(step(), 4..12).new_tree(&mut runner).unwrap().current();
        steps.retain(|step| kind == Kind::Semaphore || !matches!(step, Step::Resize(_)));
        let owners: Vec<_> = steps.iter().map(|_| client.new_owner()).collect();
        let mut outcomes = Vec::new();
        for (path, calls) in [Path::General, Path::Fast, Path::Batched].into_iter().zip(&mut zscore_calls) {
            let keys = keys(&server, &format!("{case}-{path:?}")).of_kind(kind);
            let client = if path == Path::General { &mut general } else { &mut client };
            let mut run = Run { server: &server, client, admin: server.admin().await, keys, path };
            if path == Path::General {
                // Makes the plain tokens look like timestamps, which the comparison ignores.
                admin_call(&mut run.admin, &["SET", &run.keys.fence().concat(), "1000000000000000"]).await;
            }
            let earlier = stats(&mut run.admin).await;
            let mut requests = Vec::new();
            let mut outcome = Vec::new();
            for (&step, &new_owner) in steps.iter().zip(&owners) {
                let owner = match step {
                    Step::Release(back) | Step::Withdraw(back) | Step::Expire(back) => {
                        requests.iter().rev().nth(back).map_or(new_owner, |&(owner, _)| owner)
                    }
                    Step::Acquire { count, .. } => {
                        requests.push((new_owner, count));
                        new_owner
                    }
                    Step::Resize(_) => new_owner,
                };
                outcome.push((run.send(step, owner).await, run.state().await));
                if !matches!(step, Step::Expire(_)) {
                    run.assert_recheck_serves_no_waiter(&requests, &format!("{step:?} in {steps:?}")).await;
                }
            }
            *calls += (stats(&mut run.admin).await - earlier).of("zscore");
            outcomes.push(outcome);
        }
        assert_eq!(outcomes[1], outcomes[0], "fast paths, {kind:?}: {steps:?}");
        assert_eq!(outcomes[2], outcomes[0], "batches, {kind:?}: {steps:?}");
    }
    let [general, fast, batched] = zscore_calls;
    let saved = test_size::choose(20, 50, 50);
    assert!(
        fast + saved < general && batched + saved < general,
        "too few fast paths were taken: {zscore_calls:?}"
    );
}

#[tokio::test]
async fn uncontended_acquisitions_and_releases_share_a_call() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    let kinds = [Kind::Semaphore, Kind::RwLock, Kind::Lock].into_iter().cycle().take(60).enumerate();
    let holds: Vec<_> =
        kinds.map(|(n, kind)| (keys(&server, &n.to_string()).of_kind(kind), client.new_owner())).collect();
    let mut calls = 0;
    // The first round loads the scripts.
    for _ in 0..2 {
        let before = stats(&mut admin).await;
        let acquires =
            holds.iter().map(|(keys, owner)| client.acquire_share(keys, *owner, Share::LOCK, Mode::Try));
        for reply in join_all(acquires).await {
            expect_held(&reply.unwrap());
        }
        for reply in join_all(holds.iter().map(|hold| release(&client, hold))).await {
            assert!(matches!(reply.unwrap().body, ReleaseReply::Released { .. }));
        }
        calls = (stats(&mut admin).await - before).of("evalsha");
    }
    assert_eq!(
        calls,
        2 * (BATCH_THRESHOLD as u64 + 2),
        "the first calls, and then one batch for each script"
    );
}

#[tokio::test]
async fn a_batch_serves_names_that_have_other_holders() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    for (kind, share) in [(Kind::Semaphore, permits(1, 100)), (Kind::RwLock, Share::READER)] {
        let keys = keys(&server, &format!("{kind:?}")).of_kind(kind);
        let (_, mut last_token) = client.hold_share(&keys, share).await;
        // A waiter that has left leaves the waiters hash behind.
        let (waiter, _) = client.enqueue_share(&keys, Share { count: share.capacity, ..share }).await;
        client.release(&keys, waiter).await;
        let mut calls = 0;
        // The first round loads the scripts.
        for _ in 0..2 {
            let holds: Vec<_> = (0..30).map(|_| (keys.clone(), client.new_owner())).collect();
            let before = stats(&mut admin).await;
            let acquires =
                holds.iter().map(|(keys, owner)| client.acquire_share(keys, *owner, share, Mode::Try));
            let replies = join_all(acquires).await;
            let mut tokens: Vec<_> =
                replies.into_iter().map(|reply| expect_held(&reply.unwrap()).0).collect();
            tokens.push(last_token);
            tokens.sort_unstable();
            let stored = client.snapshot(&keys).await.holds;
            assert!(stored.iter().skip(1).all(|hold| tokens[1..].contains(&hold.holder.token)), "{stored:?}");
            assert!(
                stored.len() == 31 && tokens[0] == last_token && tokens.is_sorted_by(|a, b| a < b),
                "{tokens:?}"
            );
            last_token = tokens[30];
            for reply in join_all(holds.iter().map(|hold| release(&client, hold))).await {
                assert!(matches!(reply.unwrap().body, ReleaseReply::Released { .. }));
            }
            calls = (stats(&mut admin).await - before).of("evalsha");
        }
        assert_eq!(
            calls,
            2 * (BATCH_THRESHOLD as u64 + 1) + 1,
            "the first calls, two batches and the inspection"
        );
        assert_eq!(client.snapshot(&keys).await.used, 1);
    }
}

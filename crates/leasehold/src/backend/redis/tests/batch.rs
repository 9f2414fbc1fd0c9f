//! Batching: each operation in a batch must behave as if it had been sent on its own.

use std::future::Future;
use std::pin::Pin;
use std::task::Poll;

use futures_util::future::join_all;
use leasehold_testkit::{Direction, Relay, stats};

use super::rejections::{exhaust_memory, restore_memory};
use super::*;
use crate::backend::api::{BackendErrorKind, Call};
use crate::backend::redis::node::batch_queue::BATCH_THRESHOLD;

/// Polls each future once, in order.
async fn poll_once<T>(calls: &mut [Pin<&mut T>])
where
    T: Future + ?Sized,
{
    std::future::poll_fn(|context| {
        for call in &mut *calls {
            assert!(call.as_mut().poll(context).is_pending(), "the first poll must be pending");
        }
        Poll::Ready(())
    })
    .await;
}

/// Acquires enough locks that, while their releases are in flight, further operations are batched.
pub(super) async fn fillers(server: &TestServer, client: &mut Client) -> Vec<(Keys, OwnerId)> {
    let mut held = Vec::new();
    for n in 0..BATCH_THRESHOLD {
        let keys = keys(server, &format!("filler-{n}"));
        let (owner, _) = client.hold(&keys).await;
        held.push((keys, owner));
    }
    held
}

pub(super) fn release<'a>(
    client: &'a Client,
    (keys, owner): &'a (Keys, OwnerId),
) -> Call<'a, Reply<ReleaseReply>> {
    let request = Release { keys, target: Target::Own(*owner), tombstone: None, min_hold: Duration::ZERO };
    client.server.release(request, TIMEOUT)
}

/// Tries to acquire all `wanted` locks in one batch, by releasing `fillers` at the same time.
pub(super) async fn acquire_batched(
    client: &mut Client,
    fillers: &[(Keys, OwnerId)],
    wanted: &[Keys],
) -> Vec<(OwnerId, Result<Reply<AcquireReply>, BackendError>)> {
    let owners: Vec<OwnerId> = wanted.iter().map(|_| client.new_owner()).collect();
    let client = &*client;
    let first = join_all(fillers.iter().map(|filler| release(client, filler)));
    let acquires = wanted.iter().zip(&owners).map(|(keys, owner)| client.acquire(keys, *owner, Mode::Try));
    let (released, acquired) = futures_util::future::join(first, join_all(acquires)).await;
    assert!(
        released.iter().all(|reply| matches!(reply, Ok(Reply { body: ReleaseReply::Released { .. }, .. })))
    );
    owners.into_iter().zip(acquired).collect()
}

/// Loads the scripts into the server's cache, so that `EVALSHA` counts include no retries.
async fn load_scripts(server: &TestServer, client: &mut Client) {
    let fillers = fillers(server, client).await;
    let known = keys(server, "known");
    let acquired = acquire_batched(client, &fillers, std::slice::from_ref(&known)).await;
    client.release(&known, acquired[0].0).await;
}

#[tokio::test]
async fn failed_operation_does_not_affect_the_others() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    load_scripts(&server, &mut client).await;
    let fillers = fillers(&server, &mut client).await;
    let names = ["free", "counter", "held", "free too", "free", "foreign"];
    let wanted = names.map(|name| keys(&server, name));
    admin_call(&mut admin, &["RPUSH", &wanted[1].fence().concat(), "x"]).await;
    let (holder, _) = client.hold(&wanted[2]).await;
    admin_call(&mut admin, &["SET", wanted[5].name(), "x"]).await;

    let before = stats(&mut admin).await.of("evalsha");
    let acquired = acquire_batched(&mut client, &fillers, &wanted).await;
    let calls = stats(&mut admin).await.of("evalsha") - before;
    assert_eq!(calls, BATCH_THRESHOLD as u64 + 1 + 4, "one batch, and four retries on the slow path");
    let is_held = |at: usize| {
        matches!(acquired[at].1, Ok(Reply { body: AcquireReply::Held { unclaimed: false, .. }, .. }))
    };
    assert!(is_held(0) && is_held(3), "{acquired:?}");
    assert_eq!(acquired[1].1.as_ref().unwrap_err().kind, BackendErrorKind::BadCounter);
    for at in [2, 4, 5] {
        assert!(
            matches!(acquired[at].1, Ok(Reply { body: AcquireReply::Busy(_), .. })),
            "{at}: {:?}",
            acquired[at]
        );
    }

    // Release three holds, and one owner that holds nothing.
    let ended_owner = (wanted[1].clone(), client.new_owner());
    let all = [
        (wanted[0].clone(), acquired[0].0),
        ended_owner,
        (wanted[2].clone(), holder),
        (wanted[3].clone(), acquired[3].0),
    ];
    let again = super::batch::fillers(&server, &mut client).await;
    let client = &client;
    let replies = join_all(again.iter().chain(&all).map(|one| release(client, one))).await;
    let released: Vec<bool> = replies[BATCH_THRESHOLD..]
        .iter()
        .map(|reply| matches!(reply.as_ref().unwrap().body, ReleaseReply::Released { .. }))
        .collect();
    assert_eq!(released, [true, false, true, true]);
    assert_eq!(
        admin_call(&mut admin, &["EXISTS", wanted[0].name(), wanted[2].name(), wanted[3].name()]).await.int(),
        0
    );
}

/// After a script's first write, such as `DEL`, the server no longer enforces `maxmemory` for that script.
#[tokio::test]
async fn fault_f11_batched_release_does_not_let_an_acquire_bypass_maxmemory() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    load_scripts(&server, &mut client).await;
    let fillers = fillers(&server, &mut client).await;
    let held = keys(&server, "held");
    let held = (held.clone(), client.hold(&held).await.0);
    let free = keys(&server, "free");
    let owner = client.new_owner();

    exhaust_memory(&mut admin).await;
    let client = &client;
    let before = stats(&mut admin).await.of("evalsha");
    let first = join_all(fillers.iter().chain([&held]).map(|one| release(client, one)));
    let (released, acquired) =
        futures_util::future::join(first, client.acquire(&free, owner, Mode::Try)).await;
    assert_eq!(
        stats(&mut admin).await.of("evalsha") - before,
        BATCH_THRESHOLD as u64 + 2,
        "one batch, and one retry of the acquire"
    );
    assert!(released.iter().all(Result::is_ok));
    let error = acquired.unwrap_err();
    assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::OutOfMemory, false), "{error}");
    restore_memory(&mut admin).await;
    assert_eq!(
        admin_call(&mut admin, &["EXISTS", free.name(), &free.fence().concat(), held.0.name()]).await.int(),
        0
    );
}

/// The release that ends an owner must run after its acquire, whether the acquire is still queued, already sent, or
/// about to be resent.
#[tokio::test]
async fn fault_f19_release_never_overtakes_a_cancelled_batched_acquire() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    load_scripts(&server, &mut client).await;
    for yields in 0..6 {
        for flush in [false, true] {
            let fillers = fillers(&server, &mut client).await;
            let name = |role: &str| keys(&server, &format!("{role}-{yields}-{flush}"));
            let cancelled = name("left");
            let kept = name("stays");
            let spare = name("spare");
            let ended_owner = client.new_owner();
            let kept_owner = client.new_owner();
            if flush {
                // Leave the release script in the cache, but not the batch script.
                let (owner, _) = client.hold(&spare).await;
                admin_call(&mut admin, &["SCRIPT", "FLUSH"]).await;
                client.release(&spare, owner).await;
            }
            let client = &client;
            let mut releases: Vec<_> = fillers.iter().map(|filler| release(client, filler)).collect();
            poll_once(&mut releases.iter_mut().map(Pin::as_mut).collect::<Vec<_>>()).await;
            let mut cancelled_acquire =
                client.server.acquire(acquire_request(&cancelled, ended_owner, Mode::Try), TIMEOUT);
            let mut acquires = client.server.acquire(acquire_request(&kept, kept_owner, Mode::Try), TIMEOUT);
            poll_once(&mut [cancelled_acquire.as_mut(), acquires.as_mut()]).await;
            for _ in 0..yields {
                tokio::task::yield_now().await;
            }
            drop(cancelled_acquire);
            // With a `min_hold`, the release is sent at once instead of being batched. It writes no tombstone, which
            // would hide a reordering by rejecting the late acquire.
            let target = Target::Own(ended_owner);
            let min_hold = Duration::from_millis(1);
            let request = Release { keys: &cancelled, target, tombstone: None, min_hold };
            client.server.release(request, TIMEOUT).await.unwrap();
            assert!(
                matches!(acquires.await.unwrap().body, AcquireReply::Held { .. }),
                "the other acquire in the batch succeeds"
            );
            join_all(releases).await;
            let what = format!("the lock is free (yields: {yields}, flushed: {flush})");
            eventually(&what, TIMEOUT, async || {
                admin_call(&mut admin, &["EXISTS", cancelled.name()]).await.int() == 0
            })
            .await;
            client.release(&kept, kept_owner).await;
        }
    }
}

#[tokio::test]
async fn close_fails_pending_operations() {
    let server = TestServer::dedicated().await;
    let mut client = Client::new(&server).await;
    let fillers = fillers(&server, &mut client).await;
    let free = keys(&server, "free");
    let owner = client.new_owner();
    let client = &client;
    let mut releases: Vec<_> = fillers.iter().map(|filler| release(client, filler)).collect();
    poll_once(&mut releases.iter_mut().map(Pin::as_mut).collect::<Vec<_>>()).await;
    let mut acquire = client.server.acquire(acquire_request(&free, owner, Mode::Try), TIMEOUT);
    poll_once(&mut [acquire.as_mut()]).await;
    let (reply, ()) = futures_util::future::join(acquire, client.server.close(TIMEOUT)).await;
    assert_eq!(reply.unwrap_err().kind, BackendErrorKind::Closed);
}

/// Batching a contended lock would cost two calls per operation. Batching must resume when the contention ends.
#[tokio::test]
async fn contended_lock_is_not_batched() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    load_scripts(&server, &mut client).await;
    let wanted = [keys(&server, "wanted")];
    let mut calls_per_acquire = async |client: &mut Client| {
        let fillers = fillers(&server, client).await;
        let before = stats(&mut admin).await.of("evalsha");
        acquire_batched(client, &fillers, &wanted).await;
        stats(&mut admin).await.of("evalsha") - before - BATCH_THRESHOLD as u64
    };
    let release_batched = async |client: &mut Client, owner| {
        let mut all = fillers(&server, client).await;
        all.push((wanted[0].clone(), owner));
        assert!(join_all(all.iter().map(|one| release(client, one))).await.iter().all(Result::is_ok));
    };
    let (first, _) = client.hold(&wanted[0]).await;
    assert_eq!(calls_per_acquire(&mut client).await, 2, "batched, then retried");
    assert_eq!(calls_per_acquire(&mut client).await, 1);
    release_batched(&mut client, first).await;
    let (second, _) = client.hold(&wanted[0]).await;
    assert_eq!(calls_per_acquire(&mut client).await, 2, "batched again after a release without waiters");

    let mut other = Client::new(&server).await;
    other.ensure_subscribed().await;
    other.enqueue(&wanted[0]).await;
    release_batched(&mut client, second).await;
    assert_eq!(calls_per_acquire(&mut client).await, 1, "not batched after a hand-over");
}

/// A batched release does not read the queue key.
#[tokio::test]
async fn queue_without_its_waiters_hash_does_not_block_the_lock() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    let mut other = Client::new(&server).await;
    let wanted = [keys(&server, "wanted")];
    let (owner, _) = client.hold(&wanted[0]).await;
    other.ensure_subscribed().await;
    other.enqueue(&wanted[0]).await;
    admin_call(&mut admin, &["DEL", &wanted[0].waiters().concat()]).await;

    let mut all = fillers(&server, &mut client).await;
    all.push((wanted[0].clone(), owner));
    let released = join_all(all.iter().map(|one| release(&client, one))).await;
    assert!(released.into_iter().all(|reply| matches!(reply.unwrap().body, ReleaseReply::Released { .. })));

    let fillers = fillers(&server, &mut client).await;
    let acquired = acquire_batched(&mut client, &fillers, &wanted).await;
    assert!(matches!(acquired[0].1, Ok(Reply { body: AcquireReply::Held { .. }, .. })), "{acquired:?}");
    assert_eq!(admin_call(&mut admin, &["EXISTS", &wanted[0].queue().concat()]).await.int(), 0);
}

#[tokio::test]
async fn denied_key_fails_only_its_own_operation() {
    let server = TestServer::dedicated().await;
    let mut client = Client::new(&server).await;
    let fillers = fillers(&server, &mut client).await;
    let wanted = [keys(&server, "ours"), Keys::new("theirs:", "a").unwrap()];
    let acquired = acquire_batched(&mut client, &fillers, &wanted).await;
    assert!(matches!(acquired[0].1, Ok(Reply { body: AcquireReply::Held { .. }, .. })), "{acquired:?}");
    assert_eq!(acquired[1].1.as_ref().unwrap_err().kind, BackendErrorKind::Denied);
}

#[tokio::test]
async fn rejected_batch_is_not_retried_per_operation() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let mut blocker = server.admin().await;
    let mut client = Client::new(&server).await;
    let wanted: Vec<_> =
        (0..BATCH_THRESHOLD + 4).map(|n| (keys(&server, &n.to_string()), client.new_owner())).collect();
    admin_call(&mut admin, &["CONFIG", "SET", "lua-time-limit", "1"]).await;
    tokio::join!(blocker.call(&["EVAL", "while true do end", "0"]), async {
        eventually("the server is busy", TIMEOUT, async || admin.call(&["GET", "a"]).await.error().is_some())
            .await;
        let acquired =
            join_all(wanted.iter().map(|(keys, owner)| client.acquire(keys, *owner, Mode::Try))).await;
        admin_call(&mut admin, &["SCRIPT", "KILL"]).await;
        assert!(acquired.into_iter().all(|reply| reply.is_err_and(|error| !error.may_have_run)));
    });
    if server.lacks("a count of rejected calls", (6, 2)) {
        return;
    }
    let counts = admin_call(&mut admin, &["INFO", "commandstats"]).await.text();
    let line = counts.lines().find(|line| line.starts_with("cmdstat_evalsha:")).unwrap();
    assert!(line.contains(&format!("rejected_calls={},", BATCH_THRESHOLD + 1)), "{line}");
}

#[tokio::test]
async fn acquire_may_have_run_after_runtime_shutdown() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    load_scripts(&server, &mut Client::new(&server).await).await;
    let relay = Relay::to(&server);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let url = relay.url();
    let prefix = server.prefix().to_owned();
    let connected = runtime.spawn(async move { Client::connect(url, &prefix, NodeConfig::default()).await });
    let mut client = connected.await.unwrap().unwrap();
    let wanted: Vec<_> =
        (0..=BATCH_THRESHOLD).map(|n| (keys(&server, &n.to_string()), client.new_owner())).collect();
    relay.pause(Direction::ToClient);
    let acquires = wanted
        .iter()
        .map(|(keys, owner)| client.server.acquire(acquire_request(keys, *owner, Mode::Try), LEASE));
    let (acquired, ()) = tokio::join!(join_all(acquires), async {
        let last = wanted[BATCH_THRESHOLD].0.name();
        eventually("the batch has run", LEASE, async || {
            admin_call(&mut admin, &["EXISTS", last]).await.int() == 1
        })
        .await;
        // Stop the client's tasks before any of them delivers a reply.
        runtime.shutdown_background();
    });
    assert!(acquired.into_iter().all(|reply| reply.is_err_and(|error| error.may_have_run)));
}

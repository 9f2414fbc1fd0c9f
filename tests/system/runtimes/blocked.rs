//! The lease does not depend on the caller's runtime.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use leasehold::{Client, Guard, HoldState, Lock, LostReason, Outcome, QuorumClient};
use leasehold_testkit::{Direction, Fault, Proxy, Relay, Server, eventually, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::KINDS;
use leasehold_tests::{
    Limited, acquire_free, builder_through, builder_via, client, client_builder, client_without_push,
    current_thread_runtime, ms,
};

use super::SOON;
use crate::support::{SEVERAL_RENEWALS, SHORT};

/// Blocks the thread, and with it a current-thread runtime, until `condition` holds.
fn block_until(what: &str, limit: Duration, condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < scale_timeout(limit), "not within {limit:?}: {what}");
        thread::sleep(ms(5));
    }
}

#[tokio::test]
async fn every_kind_of_hold_outlasts_a_blocked_runtime() {
    let server = Server::start().await;
    let worker = client(&server).await;
    let rival = client(&server).await;
    let mut holds = Vec::new();
    for kind in KINDS {
        holds.push(kind.handle(&worker, &format!("{kind:?}")).renewed(SHORT).acquire_free().await);
    }
    let voters = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    let builder = QuorumClient::builder(voters.iter().map(Server::url)).prefix(voters[0].prefix());
    let quorum = builder.settle(Duration::ZERO).lease(SHORT).command_timeout(SOON).connect().await.unwrap();
    let voted = with_timeout(quorum.lock("a").unwrap().acquire()).await.unwrap();
    // The grant lasts for 2 s, and is claimed while the runtime is blocked.
    let granted = acquire_by_hand_over(&server, &worker.lock("a").unwrap().renewed(SHORT * 3).unwrap()).await;
    thread::sleep(SEVERAL_RENEWALS);
    for guard in [voted, granted] {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    for (kind, hold) in KINDS.into_iter().zip(holds) {
        let attempt = kind.rival(&rival, &format!("{kind:?}")).no_wait().acquire().await.unless_busy();
        assert!(attempt.is_none(), "{kind:?} has two holders");
        assert_eq!(hold.release().await.unwrap(), Outcome::Released, "{kind:?}");
    }
}

/// The blocked runtime has more calls than a window admits, and reads none of their replies.
#[tokio::test]
async fn the_calls_of_a_blocked_runtime_leave_room_for_other_runtimes() {
    let server = Server::start().await;
    let client = client(&server).await;
    let locks: Vec<_> = (0..5_000).map(|index| client.lock(&format!("order:{index}")).unwrap()).collect();
    let mut calls: Vec<_> = locks.iter().map(|lock| Box::pin(lock.acquire())).collect();
    for call in &mut calls {
        assert!(futures_util::FutureExt::now_or_never(call).is_none());
    }
    let other = client.lock("other").unwrap();
    thread::spawn(move || drop(current_thread_runtime().block_on(acquire_free(&other)))).join().unwrap();
}

/// The worker that receives the reply runs the job, and no other worker takes over the I/O driver.
#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
async fn a_hold_outlasts_one_blocked_worker_of_eight() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap().renewed(Duration::from_secs(3)).unwrap();
    let job = tokio::spawn(async move { lock.run(async |_| thread::sleep(Duration::from_secs(4))).await });
    assert_eq!(job.await.unwrap().unwrap().release.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn an_expiry_is_reported_in_every_way_while_the_runtime_is_blocked() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).lease(SHORT).connect().await.unwrap();
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    let token = guard.cancellation_token();
    let states = guard.states();
    let held = guard.held();
    let lost = thread::spawn(move || current_thread_runtime().block_on(held.lost()));
    relay.pause(Direction::Both);
    // None of these reads the clock, so only the background thread can make them true.
    block_until("the hold is at risk", SOON, || states.get() != HoldState::Safe);
    block_until("the token is cancelled", SOON, || token.is_cancelled());
    assert_eq!(states.get(), HoldState::Lost(LostReason::Unreachable));
    assert_eq!(lost.join().unwrap(), LostReason::Unreachable);
}

#[tokio::test]
async fn max_hold_ends_a_hold_whose_runtime_hangs() {
    let server = Server::start().await;
    let guard = acquire_free(&client(&server).await.lock("a").unwrap().max_hold(ms(500)).unwrap()).await;
    let rival = client_builder(&server);
    let next = thread::spawn(move || {
        current_thread_runtime().block_on(async {
            let lock = rival.connect().await.unwrap().lock("a").unwrap();
            with_timeout(lock.acquire()).await.unwrap().token()
        })
    });
    assert!(next.join().unwrap() > guard.token());
    assert_eq!(guard.state(), HoldState::Lost(LostReason::MaxHold));
}

#[tokio::test]
async fn a_deletion_is_reported_by_push_while_the_runtime_is_blocked() {
    let server = Server::dedicated().await;
    // The first regular renewal comes long after the test has ended.
    let lock = client(&server).await.lock("a").unwrap().renewed(Duration::from_secs(600)).unwrap();
    let guard = acquire_free(&lock).await;
    let token = guard.cancellation_token();
    let mut inspector = Inspector::on(&server).await;
    eventually("the key is tracked", SOON, async || {
        inspector.admin.call(&["INFO", "stats"]).await.text().contains("tracking_total_keys:1")
    })
    .await;
    thread::scope(|threads| {
        let delete = async { server.admin().await.call(&["DEL", lock.name()]).await };
        threads.spawn(|| current_thread_runtime().block_on(delete));
    });
    block_until("the token is cancelled", SOON, || token.is_cancelled());
    assert_eq!(guard.state(), HoldState::Lost(LostReason::Gone));
}

#[test]
fn a_static_client_works_after_its_first_runtime_has_ended() {
    static CLIENT: OnceLock<Client> = OnceLock::new();
    let server = current_thread_runtime().block_on(Server::start());
    let kept = current_thread_runtime().block_on(async {
        let connected = client_builder(&server).connect().await.unwrap();
        acquire_free(&CLIENT.get_or_init(|| connected).lock("kept").unwrap().renewed(SHORT).unwrap()).await
    });
    thread::sleep(SEVERAL_RENEWALS);
    for _ in 0..2 {
        current_thread_runtime().block_on(async {
            let lock = CLIENT.get().unwrap().lock("a").unwrap();
            assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
            let guard = acquire_by_hand_over(&server, &lock).await;
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        });
    }
    assert_eq!(current_thread_runtime().block_on(kept.release()).unwrap(), Outcome::Released);
}

#[test]
fn a_client_works_from_another_runtime_while_its_first_is_idle() {
    let first = current_thread_runtime();
    let server = first.block_on(Server::start());
    let lock = first.block_on(client(&server)).lock("a").unwrap();
    let outcome = current_thread_runtime().block_on(async { acquire_free(&lock).await.release().await });
    assert_eq!(outcome.unwrap(), Outcome::Released);
}

/// The background connection cannot be reopened, so the call falls back to a connection that is not being driven.
#[test]
fn a_call_that_timed_out_in_an_idle_runtime_is_never_sent() {
    let first = current_thread_runtime();
    let server = first.block_on(Server::dedicated());
    let proxy = Proxy::to(&server);
    let builder = builder_through(proxy.detour(), &server).command_timeout(ms(100));
    let client = first.block_on(builder.connect()).unwrap();
    first.block_on(eventually("both connections are open", SOON, async || {
        server.admin().await.call(&["CLIENT", "LIST"]).await.text().matches("name=leasehold-").count() == 2
    }));
    let [late, next] = ["late", "next"].map(|name| client.lock(name).unwrap());
    let key = late.name().as_bytes().to_vec();
    let sent = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&sent);
    // A request for `late` ends its connection, so each connection is counted at most once, whatever is retried.
    proxy.on_request(move |request| {
        let is_late = request.args.contains(&key);
        counter.fetch_add(usize::from(is_late), Ordering::SeqCst);
        (is_late || request.args[0] == b"AUTH").then_some(Fault::Lost)
    });
    current_thread_runtime().block_on(late.inspect()).unwrap_err();

    let used_both = || sent.load(Ordering::SeqCst) > 1;
    // This call follows the one that timed out on the remaining connection.
    first.block_on(eventually("the next call is answered", SOON, async || {
        next.inspect().await.is_ok() || used_both()
    }));
    assert!(!used_both(), "the call was sent after it had timed out");
}

/// Acquires `lock`, whose name is `a`, by a hand-over from another client.
async fn acquire_by_hand_over(server: &Server, lock: &Lock) -> Guard {
    let first = acquire_free(&client_without_push(server).await.lock("a").unwrap()).await;
    let release = async {
        Inspector::on(server).await.wait_for_queue_len("a", 1).await;
        first.release().await.unwrap()
    };
    with_timeout(async { tokio::join!(lock.acquire(), release) }).await.0.unwrap()
}

async fn with_timeout<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(scale_timeout(SOON), future).await.expect("timed out")
}

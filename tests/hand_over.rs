//! No hand-over is missed, and each costs two commands and at most one message.

use std::time::{Duration, Instant};

use leasehold::{Client, Lock, Outcome};
use leasehold_testkit::{Server, Stats, eventually, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, own_process};

/// Shorter than the 30 s after which a waiter that missed its wake-up rechecks.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The claim time of the default 30 s lease.
const CLAIM_TIME: Duration = Duration::from_secs(5);

/// A missed notification delays a waiter by at least the claim time, which is longer than this.
const MISSED_WAKE_UP: Duration = Duration::from_secs(4);

/// Awaits `future`, and panics with `what` if it takes longer than `limit`.
async fn within<T>(what: &str, limit: Duration, future: impl Future<Output = T>) -> T {
    let result = tokio::time::timeout(scale_timeout(limit), future).await;
    result.unwrap_or_else(|_| panic!("not within {limit:?}: {what}"))
}

/// Each client acquires again while the other holds, so releases arrive before, during and after the enqueue.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_thousand_hand_overs_miss_no_wake_up() {
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let mut tasks = tokio::task::JoinSet::new();
    for _ in 0..2 {
        let client = client(&server).await;
        tasks.spawn(async move {
            let lock = client.lock("a").unwrap();
            let mut slowest = Duration::ZERO;
            for _ in 0..5_000 {
                let start = Instant::now();
                let guard = lock.acquire().await.unwrap();
                slowest = slowest.max(start.elapsed());
                assert!(slowest < MISSED_WAKE_UP, "a hand-over was missed: {slowest:?}");
                let _ = guard.release().await.unwrap();
            }
            slowest
        });
    }
    let slowest = tasks.join_all().await.into_iter().max().unwrap();
    let calls = inspector.stats().await;
    println!(
        "slowest of 10,000: {slowest:?}; {} script calls, {} messages",
        calls.scripts(),
        calls.of("publish")
    );
    assert!(calls.of("publish") > 0, "the clients never contended");
    inspector.wait_until_clean(TIMEOUT).await;
}

/// Connects `count` clients and opens their push connections, so that the commands for that are not counted
/// later.
async fn subscribed_clients(server: &Server, count: usize) -> Vec<Client> {
    let mut inspector = Inspector::on(server).await;
    let mut clients = Vec::new();
    for _ in 0..count {
        clients.push(client(server).await);
    }
    let guard = acquire_free(&clients[0].lock("warm").unwrap()).await;
    let mut waiters = tokio::task::JoinSet::new();
    for client in &clients {
        let lock = client.lock("warm").unwrap();
        waiters.spawn(async move { lock.acquire().await.unwrap().release().await.unwrap() });
    }
    inspector.wait_for_queue_len("warm", count).await;
    inspector.wait_until_subscribed("warm").await;
    drop(guard);
    within("every client has waited once", TIMEOUT, waiters.join_all()).await;
    inspector.wait_until_clean(TIMEOUT).await;
    clients
}

/// Acquires the lock, queues a waiter for each of `locks`, and has all of them acquire and release. Returns
/// the commands and the time from the first acquire to the last release.
async fn run_hand_overs(inspector: &mut Inspector, locks: Vec<Lock>) -> (Stats, Duration) {
    let (start, before) = (Instant::now(), inspector.stats().await);
    let first = acquire_free(&locks[0]).await;
    let count = locks.len();
    let mut waiters = tokio::task::JoinSet::new();
    for (n, lock) in locks.into_iter().enumerate() {
        waiters.spawn(async move { lock.acquire().await.unwrap().release().await.unwrap() });
        inspector.wait_for_queue_len("a", n + 1).await;
    }
    let _ = first.release().await.unwrap();
    let all = within("all waiters are served", TIMEOUT * 2, waiters.join_all()).await;
    assert_eq!(all.len(), count);
    assert!(all.iter().all(|outcome| *outcome == Outcome::Released), "{all:?}");
    (inspector.stats().await - before, start.elapsed())
}

/// Asserts two script calls for each served waiter and each initial holder. In addition, one waiter in twenty
/// may have to claim first, and each client may recheck once per claim time, the shortest remaining lease
/// that it can be given.
fn assert_cost(what: &str, calls: &Stats, took: Duration, served: u64, clients: u64, initial_holders: u64) {
    let baseline = 2 * (initial_holders + served);
    let extra = calls.scripts().checked_sub(baseline).expect("each hold needs at least two calls");
    println!(
        "{what}: {served} hand-overs: {baseline} script calls and {extra} more in {took:?}, {} messages",
        calls.of("publish")
    );
    let allowed = served / 20 + clients * (took.as_secs() / 5);
    assert!(extra <= allowed, "{extra} extra calls, at most {allowed} expected: {calls:?}");
    assert!(calls.of("publish") <= served, "more than one message per hand-over: {calls:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hand_over_costs_two_commands_and_one_message_with_two_waiters() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = subscribed_clients(&server, 2).await;
    let locks: Vec<_> = clients.iter().map(|client| client.lock("a").unwrap()).collect();
    let (start, before) = (Instant::now(), inspector.stats().await);
    for _ in 0..20 {
        let (calls, _) = run_hand_overs(&mut inspector, locks.clone()).await;
        // The first waiter belongs to the releasing client and is notified by the reply to the release.
        assert_eq!(calls.of("publish"), 1, "{calls:?}");
    }
    assert_cost("2 waiters", &(inspector.stats().await - before), start.elapsed(), 40, 2, 20);
}

/// The third command is the claim. It is sent while the work runs, or before it with `confirm_first`.
#[tokio::test]
async fn long_hold_after_a_hand_over_costs_a_third_command() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = subscribed_clients(&server, 2).await;
    for confirmed in [false, true] {
        let first = acquire_free(&clients[0].lock("a").unwrap()).await;
        let before = inspector.stats().await;
        let lock = clients[1].lock("a").unwrap();
        let lock = if confirmed { lock.confirm_first() } else { lock };
        let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
        inspector.wait_for_queue_len("a", 1).await;
        let _ = first.release().await.unwrap();
        let guard = within("the waiter acquires", TIMEOUT, waiter).await.unwrap();
        let initial = guard.remaining();
        assert_eq!(initial > CLAIM_TIME, confirmed, "{initial:?} of a lease of 30 s");
        eventually("the grant is claimed", TIMEOUT, async || guard.remaining() > CLAIM_TIME).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        // The waiter's enqueue, claim and release, and the first holder's release. Only EVALSHA is counted,
        // because a script that is new to the server is sent again with EVAL.
        let calls = inspector.stats().await - before;
        assert_eq!(calls.of("evalsha"), 4, "{calls:?}");
    }
}

/// The waiters come from 20 clients in rotation, so every hand-over but the first needs a message.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hand_over_costs_two_commands_and_one_message_with_a_thousand_waiters() {
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = subscribed_clients(&server, 20).await;
    let locks: Vec<_> = (0..1_000).map(|n| clients[n % 20].lock("a").unwrap()).collect();
    let (calls, took) = run_hand_overs(&mut inspector, locks).await;
    assert_cost("1,000 waiters", &calls, took, 1_000, 20, 1);
    assert_eq!(calls.of("publish"), 999, "{calls:?}");
    inspector.wait_until_clean(TIMEOUT).await;
}

/// A release wakes one waiter, however many clients wait.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hundred_clients_cause_no_thundering_herd() {
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = subscribed_clients(&server, 100).await;
    let locks: Vec<_> = clients.iter().map(|client| client.lock("a").unwrap()).collect();
    let (calls, took) = run_hand_overs(&mut inspector, locks).await;
    assert_cost("100 clients", &calls, took, 100, 100, 1);
    assert_eq!(calls.of("publish"), 99, "{calls:?}");
    inspector.wait_until_clean(TIMEOUT).await;
}

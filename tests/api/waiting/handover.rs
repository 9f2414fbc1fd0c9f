//! Hand-overs: none is missed, and none costs more than its two commands and one message.

use std::time::{Duration, Instant};

use leasehold::{Client, Lock};
use leasehold_testkit::{Server, Stats, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, take};

use crate::waiting::{LONG, within};

/// With the lease of 30 s.
const CLAIM: Duration = Duration::from_secs(5);

/// A push that is missed costs the claim time at the least.
const MISSED: Duration = Duration::from_secs(4);

/// Each of the two asks again while the other holds: the release falls between, before and behind
/// the enqueue.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn case_p1_ten_thousand_hand_overs_between_two_clients_miss_nobody() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let mut sides = tokio::task::JoinSet::new();
    for _ in 0..2 {
        let client = client(&server).await;
        sides.spawn(async move {
            let lock = client.lock("a").unwrap();
            let mut slowest = Duration::ZERO;
            for _ in 0..5_000 {
                let asked = Instant::now();
                let guard = lock.acquire().await.unwrap();
                slowest = slowest.max(asked.elapsed());
                assert!(slowest < MISSED, "a hand-over was missed: {slowest:?}");
                let _ = guard.release().await.unwrap();
            }
            slowest
        });
    }
    let slowest = sides.join_all().await.into_iter().max().unwrap();
    let ran = inspector.stats().await;
    println!(
        "slowest of 10,000: {slowest:?}; {} script calls, {} messages",
        ran.scripts(),
        ran.of("publish")
    );
    assert!(ran.of("publish") > 0, "they never met");
    inspector.nothing_left(LONG).await;
}

/// `count` clients that have their push channel: its first opening has commands of its own.
async fn listening(server: &Server, count: usize) -> Vec<Client> {
    let mut inspector = Inspector::on(server).await;
    let mut clients = Vec::new();
    for _ in 0..count {
        clients.push(client(server).await);
    }
    let guard = take(&clients[0].lock("warm").unwrap()).await;
    let mut waiters = tokio::task::JoinSet::new();
    for client in &clients {
        let lock = client.lock("warm").unwrap();
        waiters.spawn(async move { lock.acquire().await.unwrap().release().await.unwrap() });
    }
    inspector.queue_is("warm", count).await;
    drop(guard);
    within("all are warm", LONG, waiters.join_all()).await;
    inspector.nothing_left(LONG).await;
    clients
}

/// Takes the lock, lines up `locks` behind it, lets go, and has each released when it is served.
/// Counts everything from the first take to the last release.
async fn served(inspector: &mut Inspector, locks: Vec<Lock>) -> (Stats, Duration) {
    let (begun, before) = (Instant::now(), inspector.stats().await);
    let first = take(&locks[0]).await;
    let count = locks.len();
    let mut waiters = tokio::task::JoinSet::new();
    for (n, lock) in locks.into_iter().enumerate() {
        waiters.spawn(async move { lock.acquire().await.unwrap().release().await.unwrap() });
        inspector.queue_is("a", n + 1).await;
    }
    let _ = first.release().await.unwrap();
    let all = within("everybody is served", LONG * 2, waiters.join_all()).await;
    assert_eq!(all.len(), count);
    assert!(all.iter().all(|outcome| *outcome == leasehold::Outcome::Released), "{all:?}");
    (inspector.stats().await - before, begun.elapsed())
}

/// Two script calls for each that is served, and two for each first holder. One in twenty may have to claim first. Then
/// there are the checks: a waiter's client is told how long the present holder has still, a claim time at the least, and
/// asks then.
fn assert_cost(what: &str, ran: &Stats, took: Duration, served: u64, clients: u64, firsts: u64) {
    let plain = 2 * (firsts + served);
    let more = ran.scripts().checked_sub(plain).expect("nobody is served for less");
    println!(
        "{what}: {served} hand-overs: {plain} script calls and {more} more in {took:?}, {} messages",
        ran.of("publish")
    );
    let due = served / 20 + clients * (took.as_secs() / 5);
    assert!(more <= due, "{more} more, where {due} can have been due: {ran:?}");
    assert!(ran.of("publish") <= served, "more than a message for each: {ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn must_6_a_hand_over_costs_two_commands_and_one_message_for_two_waiters() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = listening(&server, 2).await;
    let locks: Vec<_> = clients.iter().map(|client| client.lock("a").unwrap()).collect();
    let (begun, before) = (Instant::now(), inspector.stats().await);
    for _ in 0..20 {
        let (ran, _) = served(&mut inspector, locks.clone()).await;
        // The first waiter is the releasing client's own: told by the release's reply.
        assert_eq!(ran.of("publish"), 1, "{ran:?}");
    }
    assert_cost("2 waiters", &(inspector.stats().await - before), begun.elapsed(), 40, 2, 20);
}

/// The third command is sent while the work is under way, or before it by whoever wants that.
#[tokio::test]
async fn must_6_a_long_hold_costs_a_third_command() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = listening(&server, 2).await;
    for confirmed in [false, true] {
        let first = take(&clients[0].lock("a").unwrap()).await;
        let before = inspector.stats().await;
        let lock = clients[1].lock("a").unwrap();
        let lock = if confirmed { lock.confirm_first() } else { lock };
        let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
        inspector.queue_is("a", 1).await;
        let _ = first.release().await.unwrap();
        let guard = within("it is served", LONG, waiter).await.unwrap();
        let begun = guard.remaining();
        assert_eq!(begun > CLAIM, confirmed, "{begun:?} of a lease of 30 s");
        eventually("it is claimed", LONG, async || guard.remaining() > CLAIM).await;
        assert_eq!(guard.release().await.unwrap(), leasehold::Outcome::Released);
        // Enqueued, claimed, released; and the first holder's release. A script that is new to the server is sent again.
        let ran = inspector.stats().await - before;
        assert_eq!(ran.of("evalsha"), 4, "{ran:?}");
    }
}

/// 1,000 waiters, 20 clients in turn: the next is always another client's, so each gets a message,
/// but for the first.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn must_6_a_hand_over_costs_two_commands_and_one_message_for_a_thousand_waiters() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = listening(&server, 20).await;
    let locks: Vec<_> = (0..1_000).map(|n| clients[n % 20].lock("a").unwrap()).collect();
    let (ran, took) = served(&mut inspector, locks).await;
    assert_cost("1,000 waiters", &ran, took, 1_000, 20, 1);
    assert_eq!(ran.of("publish"), 999, "{ran:?}");
    inspector.nothing_left(LONG).await;
}

/// A release wakes one, however many clients wait.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn case_p2_case_p12_a_hundred_clients_are_no_herd() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let clients = listening(&server, 100).await;
    let locks: Vec<_> = clients.iter().map(|client| client.lock("a").unwrap()).collect();
    let (ran, took) = served(&mut inspector, locks).await;
    assert_cost("100 clients", &ran, took, 100, 100, 1);
    assert_eq!(ran.of("publish"), 99, "{ran:?}");
    inspector.nothing_left(LONG).await;
}

//! The server goes, and comes back with nothing.

use std::time::Duration;

use leasehold::{Client, LostReason, Outcome};
use leasehold_testkit::{Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, holder, take};
use tokio::task::JoinSet;

use crate::waiting::{LONG, line_up, within};

/// Three waiters of each of three clients, in turn; the queue is lost with the server, and stands
/// again by their tickets, whoever comes back first.
#[tokio::test]
async fn trap_f15_a_restart_loses_the_queue_and_the_order_is_rebuilt_from_tickets() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    // Only the waiters come through it: somebody else can be there before them.
    let relay = Relay::to(&server);
    let first = holder(&server).await;
    let lease = Duration::from_secs(2);
    let held = take(&first.lock("a").unwrap().renewed(lease).unwrap()).await;
    let mut clients = Vec::new();
    for _ in 0..3 {
        clients.push(Client::builder(&relay.url()).prefix(server.prefix()).connect().await.unwrap());
    }
    let mut waiters = Vec::new();
    for n in 0..9 {
        // A long lease: a busy machine must not lose what is held here.
        let lock = clients[n % 3].lock("a").unwrap();
        waiters.push(line_up(&mut inspector, "a", &lock, n + 1).await);
    }
    relay.refuse();
    relay.cut();
    server.restart().await;
    let mut inspector = Inspector::on(&server).await;
    assert_eq!(inspector.queued("a").await, 0, "the server has lost everything");
    let lost = within("the holder is told", LONG, held.lost()).await;
    assert!(matches!(lost, LostReason::Gone | LostReason::Unreachable), "{lost}");
    let second = holder(&server).await;
    let between = take(&second.lock("a").unwrap()).await;
    assert!(between.token().sequence() > held.token().sequence(), "the counter was lost, and is above");
    relay.accept();
    inspector.queue_is("a", 9).await;
    // Whoever cannot be told yet is passed over.
    eventually("all three clients listen", LONG, async || inspector.channels().await.len() == 3).await;
    let mut before = between.token().sequence();
    assert_eq!(between.release().await.unwrap(), Outcome::Released);
    for (n, waiter) in waiters.into_iter().enumerate() {
        let guard = within("the next in the queue", LONG, waiter).await.unwrap();
        assert!(guard.token().sequence() > before, "{n} is served out of turn");
        before = guard.token().sequence();
        let _ = guard.release().await.unwrap();
    }
    inspector.nothing_left(LONG).await;
}

/// Waiters of many locks, none of them held any more: everybody is served, whatever was lost.
#[tokio::test]
async fn a_restart_with_waiters_of_many_locks_serves_them_all() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let mut held = Vec::new();
    let mut waiters = Vec::new();
    for n in 0..50 {
        let name = format!("a{n}");
        held.push(take(&one.lock(&name).unwrap()).await);
        for place in 1..=2 {
            let lock = two.lock(&name).unwrap();
            waiters.push(line_up(&mut inspector, &name, &lock, place).await);
        }
    }
    server.restart().await;
    // Their checks are due in 30 s; the reconnect brings them at once. The queues are gone, so either waiter of a
    // lock may come first.
    let mut served = JoinSet::new();
    for waiter in waiters {
        served.spawn(async move { waiter.await.unwrap().release().await.unwrap() });
    }
    within("everybody is served", LONG, served.join_all()).await;
    for guard in held {
        let lost = within("every holder is told", LONG, guard.lost()).await;
        assert!(matches!(lost, LostReason::Gone | LostReason::Taken), "{lost}");
    }
    Inspector::on(&server).await.nothing_left(LONG).await;
}

/// The server stands still for longer than every lease and time-out, with everything connected. What
/// was promised is over for everyone: whoever looks first is served first, and then everyone.
#[tokio::test]
async fn a_server_that_stood_still_serves_everybody() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let lease = Duration::from_secs(1);
    let mut clients = Vec::new();
    for _ in 0..3 {
        clients.push(client(&server).await);
    }
    let lock = |n: usize| clients[n % 3].lock("a").unwrap().renewed(lease).unwrap();
    let held = take(&lock(0)).await;
    let mut waiters = JoinSet::new();
    for n in 1..=6 {
        let lock = lock(n);
        waiters.spawn(async move {
            let guard = lock.acquire().await.unwrap();
            (guard.token().sequence(), n, guard.release().await.unwrap())
        });
        inspector.queue_is("a", n).await;
    }
    server.pause().await;
    let lost = within("the holder is told", LONG, held.lost()).await;
    assert_eq!(lost, LostReason::Unreachable);
    tokio::time::sleep(lease * 3).await;
    assert!(waiters.try_join_next().is_none());
    server.resume().await;
    let served = within("everybody is served", LONG, waiters.join_all()).await;
    println!("{served:?}");
    assert!(served.iter().all(|(token, ..)| *token > held.token().sequence()));
    assert!(served.iter().all(|(.., outcome)| *outcome == Outcome::Released), "{served:?}");
    inspector.nothing_left(LONG).await;
}

/// What a waiter heard while it waited says nothing about its hold: its claim's answer does.
#[tokio::test]
async fn trap_f2_a_step_of_the_servers_clock_during_the_wait_moves_no_deadline() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    // Forward, and back again: neither step is as long as the lease of 30 s.
    for ahead in [10, 0] {
        let guard = take(&one.lock("a").unwrap()).await;
        let waiter = line_up(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
        clock.ahead(&server, Duration::from_secs(ahead)).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let guard = within("the waiter", LONG, waiter).await.unwrap();
        let key = inspector.key("a");
        let left = inspector.pttl(&key).await;
        assert!(guard.is_held() && left > 0);
        let believed = guard.remaining();
        assert!(believed <= Duration::from_millis(left.unsigned_abs()), "{believed:?} of {left} ms");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// The server has evicted the queue, and nothing else happened that anybody could notice. One who stood in it
/// is served, though others of its client come and go without a pause.
#[tokio::test]
async fn a_waiter_that_the_queue_has_lost_is_not_starved_by_those_who_keep_coming() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(Duration::from_secs(1)).unwrap();
    let held = take(&lock).await;
    let lost = line_up(&mut inspector, "a", &lock, 1).await;
    for what in ["queue", "waiters"] {
        let key = inspector.side("a", what);
        assert_eq!(inspector.admin.call(&["DEL", &key]).await.int(), 1);
    }
    let mut others = JoinSet::new();
    for _ in 0..3 {
        let lock = lock.clone();
        others.spawn(async move {
            loop {
                let guard = lock.acquire().await.unwrap();
                tokio::time::sleep(Duration::from_millis(20)).await;
                let _ = guard.release().await.unwrap();
            }
        });
    }
    // On a slow machine the lost one may have come back by then.
    eventually("others stand in the queue", LONG, async || inspector.queued("a").await >= 2).await;
    let _ = held.release().await.unwrap();
    let guard = within("the lost one is served", LONG * 2, lost).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

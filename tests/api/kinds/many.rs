//! What many of them cost.

use std::time::Duration;

use leasehold::{Client, Evicted, Guard, Outcome};
use leasehold_testkit::{Admin, Server, Stats, eventually, stats};
use leasehold_tests::options;
use tokio::task::JoinSet;

use crate::kinds::{SOON, taken};

/// With renewals and checks so far apart that none is counted.
async fn client(server: &Server) -> Client {
    options(server).lease(Duration::from_secs(600)).command_timeout(SOON).connect().await.unwrap()
}

#[tokio::test]
async fn twenty_thousand_permits_that_nobody_gave_back_are_no_burden() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 20_000).unwrap();
    let kept = taken(pool.try_acquire().await.unwrap());
    // As clients leave them that died: some had not even claimed what they were given.
    for dead in 0..200 {
        let mut words = vec!["HSET".to_owned(), pool.name().to_owned()];
        for n in 1..=100 {
            words.push(format!("00000000-0000-4000-8000-{dead:012}:{n}"));
            words.push(format!("{}1 e1 t1 s1 l30000 p1@host/", if n % 10 == 0 { 'g' } else { 'h' }));
        }
        assert!(admin.call(&words).await.int() > 0);
    }
    admin.call(&["HSET", pool.name(), "used", "u20001", "first", "e1"]).await;
    let all = taken(pool.try_acquire_many(19_999).await.unwrap());
    assert!(pool.try_acquire().await.unwrap().is_busy());
    assert_eq!(pool.inspect().await.unwrap().holds().len(), 2);
    assert_eq!(admin.call(&["HLEN", pool.name()]).await.int(), 5);
    for guard in [kept, all] {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// Takes all of a kind's name, or waits for it.
async fn whole(client: &Client, kind: &str) -> Guard {
    match kind {
        "lock" => client.lock(kind).unwrap().acquire().await.unwrap(),
        "rw" => client.rw_lock(kind).unwrap().write().await.unwrap(),
        _ => client.semaphore(kind, 3).unwrap().acquire_many(3).await.unwrap(),
    }
}

async fn until_waiting(admin: &mut Admin, server: &Server, name: &str, waiters: i64) {
    let queue = format!("{{{}{name}}}:queue", server.prefix());
    eventually("they stand in the queue", SOON, async || {
        admin.call(&["ZCARD", &queue]).await.int() == waiters
    })
    .await;
}

#[tokio::test]
async fn a_hand_over_costs_two_commands_and_one_more_for_a_share() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let (a, b) = (client(&server).await, client(&server).await);
    for kind in ["lock", "rw", "semaphore"] {
        let mut spent = Stats::default();
        // The first round opens the push channel, and the server learns the scripts.
        for _ in 0..2 {
            let before = stats(&mut admin).await;
            let holder = whole(&a, kind).await;
            let waiter = tokio::spawn({
                let b = b.clone();
                async move { whole(&b, kind).await }
            });
            until_waiting(&mut admin, &server, kind, 1).await;
            assert_eq!(holder.release().await.unwrap(), Outcome::Released);
            assert_eq!(waiter.await.unwrap().release().await.unwrap(), Outcome::Released);
            spent = stats(&mut admin).await - before;
        }
        // The holder's two; and the waiter enqueues and releases, and claims a share in between.
        let waiter = if kind == "lock" { 2 } else { 3 };
        assert_eq!((spent.scripts(), spent.of("publish")), (2 + waiter, 1), "{kind}: {spent:?}");
    }
}

#[tokio::test]
async fn a_crowd_is_told_by_one_message_for_each_client_and_script() {
    const READERS: u64 = 100;
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let (a, b, c) = (client(&server).await, client(&server).await, client(&server).await);
    let mut spent = Stats::default();
    for _ in 0..2 {
        let before = stats(&mut admin).await;
        let writer = whole(&a, "rw").await;
        let mut readers = JoinSet::new();
        for n in 0..READERS {
            let lock = if n % 2 == 0 { &b } else { &c }.rw_lock("rw").unwrap();
            readers.spawn(async move { lock.read().await.unwrap() });
        }
        until_waiting(&mut admin, &server, "rw", 100).await;
        assert_eq!(writer.release().await.unwrap(), Outcome::Released);
        // Nobody leaves before all are in.
        for guard in readers.join_all().await {
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
        spent = stats(&mut admin).await - before;
    }
    // 64 are served by the writer's release and the rest by one more script.
    assert_eq!(spent.scripts(), 2 + 3 * READERS + 1, "{spent:?}");
    assert!(spent.of("publish") <= 4, "{spent:?}");
}

/// Nobody else is there to go on with it, until somebody's check is due.
#[tokio::test]
async fn whoever_ends_a_hold_by_force_lets_the_whole_crowd_in() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let (a, b, boss) = (client(&server).await, client(&server).await, client(&server).await);
    let writer = whole(&a, "rw").await;
    let mut readers = JoinSet::new();
    for _ in 0..200 {
        let lock = b.rw_lock("rw").unwrap();
        readers.spawn(async move { lock.read().await.unwrap() });
    }
    until_waiting(&mut admin, &server, "rw", 200).await;
    let lock = boss.rw_lock("rw").unwrap();
    let seen = lock.inspect().await.unwrap();
    assert_eq!(lock.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
    // Its end is behind all that it has begun.
    boss.close_within(SOON).await;
    let queue = format!("{{{}}}:queue", lock.name());
    assert_eq!(admin.call(&["ZCARD", &queue]).await.int(), 0);
    drop(readers.join_all().await);
    drop(writer);
}

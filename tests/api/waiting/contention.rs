//! Many waiters, some of which time out. These tests correspond to tests of Redisson's fair lock.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, client_builder, own_process, redis_only};
use tokio::task::JoinSet;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_hundred_waiters_are_all_served() {
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let mut clients = Vec::new();
    for _ in 0..10 {
        clients.push(client_builder(&server).command_timeout(TIMEOUT).connect().await.unwrap());
    }
    let mut waiters = JoinSet::new();
    for n in 0..500 {
        let lock = clients[n % 10].lock("a").unwrap();
        waiters.spawn(async move {
            let guard = lock.acquire().await.unwrap();
            tokio::time::sleep(Duration::from_millis(5)).await;
            guard.release().await.unwrap()
        });
    }
    let served = within("all waiters are served", TIMEOUT * 3, waiters.join_all()).await;
    assert!(served.len() == 500 && served.iter().all(|outcome| *outcome == Outcome::Released));
    inspector.wait_until_clean(TIMEOUT).await;
}

/// A ticket is the server time of arrival. No number of short waits pushes tickets into the future.
#[tokio::test]
async fn short_waits_do_not_move_tickets_into_the_future() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let long_waiter = spawn_waiter(&mut inspector, "a", &one.lock("a").unwrap(), 1).await;
    let mut short = JoinSet::new();
    for _ in 0..3 {
        let lock = two.lock("a").unwrap();
        short.spawn(async move {
            for _ in 0..20 {
                // On a slow machine the wait may time out before the first reply.
                let result = lock.max_wait(Duration::from_millis(20)).acquire().await;
                assert!(result.is_err());
            }
        });
    }
    let queue = inspector.side_key("a", "queue");
    while !short.is_empty() {
        let last = inspector.admin.call(&["ZRANGE", &queue, "-1", "-1", "WITHSCORES"]).await.texts();
        let score: f64 = last[1].parse().unwrap();
        let time = inspector.admin.call(&["TIME"]).await.texts();
        let now = time[0].parse::<f64>().unwrap() * 1e6 + time[1].parse::<f64>().unwrap();
        assert!(score <= now, "{score} is after {now}");
        while let Some(done) = short.try_join_next() {
            done.unwrap();
        }
    }
    inspector.wait_for_queue_len("a", 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(
        within("the long waiter acquires", TIMEOUT, long_waiter).await.unwrap().release().await.unwrap(),
        Outcome::Released
    );
}

#[tokio::test]
async fn timed_out_waiter_does_not_block_a_try() {
    let server = Server::dedicated().await;
    let (one, two, three) = (client(&server).await, client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let attempt = two.lock("a").unwrap().max_wait(Duration::from_millis(200)).acquire().await;
    assert!(attempt.is_busy());
    Inspector::on(&server).await.wait_for_queue_len("a", 0).await;
    assert!(three.lock("a").unwrap().no_wait().acquire().await.is_busy());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(acquire_free(&three.lock("a").unwrap()).await.release().await.unwrap(), Outcome::Released);
}

/// The server blocks writes for longer than the waiter's timeout.
#[tokio::test]
async fn waiter_timing_out_during_a_pause_leaves_no_entry() {
    redis_only!("pauses or kills connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client(&server).await;
    let two = client_builder(&server).command_timeout(Duration::from_millis(300)).connect().await.unwrap();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    assert!(
        lock.max_wait(Duration::from_millis(100)).acquire().await.is_busy(),
        "this wait opens the push connection"
    );
    assert_eq!(inspector.admin.call(&["CLIENT", "PAUSE", "2000", "WRITE"]).await.error(), None);
    let result = lock.max_wait(Duration::from_millis(700)).acquire().await;
    println!("{result:?}");
    assert!(result.is_err(), "two holders");
    assert_eq!(
        within("the release completes after the pause", TIMEOUT, guard.release()).await.unwrap(),
        Outcome::Released
    );
    inspector.wait_until_clean(TIMEOUT).await;
}

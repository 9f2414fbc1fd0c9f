//! Many waiters, and those who give up: what Redisson's own suite asks of its fair lock.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, options, take};
use tokio::task::JoinSet;

use crate::waiting::{LONG, line_up, within};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn case_q3_conf_2_five_hundred_waiters_are_all_served() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let mut clients = Vec::new();
    for _ in 0..10 {
        clients.push(options(&server).command_timeout(LONG).connect().await.unwrap());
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
    let served = within("all are served", LONG * 3, waiters.join_all()).await;
    assert!(served.len() == 500 && served.iter().all(|outcome| *outcome == Outcome::Released));
    inspector.nothing_left(LONG).await;
}

/// A place in the queue is a moment of the past: no number of short waits moves the queue into the future.
#[tokio::test]
async fn case_q1_conf_2_short_waits_leave_nothing_behind_and_move_nobody() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = take(&one.lock("a").unwrap()).await;
    let patient = line_up(&mut inspector, "a", &one.lock("a").unwrap(), 1).await;
    let mut short = JoinSet::new();
    for _ in 0..3 {
        let lock = two.lock("a").unwrap();
        short.spawn(async move {
            for _ in 0..20 {
                // On a slow machine it may end before the server has said anything.
                let tried = lock.acquire_within(Duration::from_millis(20)).await;
                assert!(tried.map_or(true, |attempt| attempt.is_busy()));
            }
        });
    }
    let queue = inspector.side("a", "queue");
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
    inspector.queue_is("a", 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(
        within("the patient one", LONG, patient).await.unwrap().release().await.unwrap(),
        Outcome::Released
    );
}

#[tokio::test]
async fn conf_2_a_try_succeeds_as_soon_as_the_lock_is_free_behind_a_waiter_that_gave_up() {
    let server = Server::own().await;
    let (one, two, three) = (client(&server).await, client(&server).await, client(&server).await);
    let guard = take(&one.lock("a").unwrap()).await;
    let gives_up = two.lock("a").unwrap().acquire_within(Duration::from_millis(200)).await.unwrap();
    assert!(gives_up.is_busy());
    Inspector::on(&server).await.queue_is("a", 0).await;
    assert!(three.lock("a").unwrap().try_acquire().await.unwrap().is_busy());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(take(&three.lock("a").unwrap()).await.release().await.unwrap(), Outcome::Released);
}

/// The server takes no writes for longer than the waiter has: it leaves, and its place with it.
#[tokio::test]
async fn conf_2_a_waiter_that_gives_up_while_the_server_is_paused_leaves_no_entry() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client(&server).await;
    let two = options(&server).command_timeout(Duration::from_millis(300)).connect().await.unwrap();
    let guard = take(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    assert!(lock.acquire_within(Duration::from_millis(100)).await.unwrap().is_busy(), "it has its channel");
    assert_eq!(inspector.admin.call(&["CLIENT", "PAUSE", "2000", "WRITE"]).await.error(), None);
    let ended = lock.acquire_within(Duration::from_millis(700)).await;
    println!("{ended:?}");
    assert!(ended.map_or(true, |attempt| attempt.is_busy()), "two holders");
    assert_eq!(within("released behind the pause", LONG, guard.release()).await.unwrap(), Outcome::Released);
    inspector.nothing_left(LONG).await;
}

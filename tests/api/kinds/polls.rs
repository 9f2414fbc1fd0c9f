//! The same kinds where nothing can be pushed.

use std::sync::Arc;
use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, options};
use tokio::task::JoinSet;

use crate::kinds::{SOON, taken};

/// They are granted the lock together by somebody else's release, and the look of one of them finds out for all.
#[tokio::test]
async fn case_p8_readers_that_poll_enter_together() {
    let server = Server::start().await;
    let clients = [client(&server).await, options(&server).without_push().connect().await.unwrap()];
    let lock = clients[0].rw_lock("schema").unwrap();
    let writer = taken(lock.try_write().await.unwrap());
    let inside = Arc::new(tokio::sync::Barrier::new(41));
    let mut readers = JoinSet::new();
    for n in 0..40 {
        let (lock, inside) = (clients[usize::from(n % 4 > 0)].rw_lock("schema").unwrap(), inside.clone());
        readers.spawn(async move {
            let guard = lock.read().await.unwrap();
            // Passed only when all of them are inside at once.
            inside.wait().await;
            guard.release().await.unwrap()
        });
    }
    eventually("they wait", SOON, async || lock.inspect().await.unwrap().waiters() == 40).await;
    let _ = writer.release().await.unwrap();
    tokio::time::timeout(SOON, inside.wait()).await.expect("all are inside at once");
    assert_eq!(readers.join_all().await, [Outcome::Released; 40]);
}

#[tokio::test]
async fn case_p8_permits_go_to_who_polls_in_order() {
    let server = Server::start().await;
    let (one, polls) = (client(&server).await, options(&server).without_push().connect().await.unwrap());
    let (size, theirs) = (one.semaphore("jobs", 2).unwrap(), polls.semaphore("jobs", 2).unwrap());
    let mut held = vec![taken(size.try_acquire().await.unwrap()), taken(size.try_acquire().await.unwrap())];
    let mut waiters = Vec::new();
    for n in 1..=4 {
        let theirs = theirs.clone();
        waiters.push(tokio::spawn(async move { theirs.acquire().await.unwrap() }));
        eventually("it waits", SOON, async || size.inspect().await.unwrap().waiters() == n).await;
    }
    for waiter in waiters {
        assert_eq!(held.remove(0).release().await.unwrap(), Outcome::Released);
        held.push(tokio::time::timeout(SOON, waiter).await.expect("its turn").unwrap());
    }
}

/// Nothing is written for who waits for a latch: its client finds a letter, with the names of all.
#[tokio::test]
async fn case_p8_one_look_lets_go_all_who_wait_for_a_latch() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let (one, polls) = (client(&server).await, options(&server).without_push().connect().await.unwrap());
    let ready = one.latch("ready").unwrap();
    assert!(ready.close(1).await.unwrap());
    let mut waiting = JoinSet::new();
    for _ in 0..100 {
        let ready = polls.latch("ready").unwrap();
        waiting.spawn(async move { ready.wait().await.unwrap() });
    }
    let queue = format!("{{{}}}:queue", ready.name());
    eventually("all of them wait", SOON, async || admin.call(&["ZCARD", &queue]).await.int() == 100).await;
    let before = stats(&mut admin).await;
    assert_eq!(ready.count_down().await.unwrap(), 0);
    // It is closed again before they look: theirs has opened all the same.
    assert!(ready.close(1).await.unwrap());
    tokio::time::timeout(SOON, waiting.join_all()).await.expect("all are let go");
    let ran = (stats(&mut admin).await - before).scripts();
    // The two above, what was left to serve behind the first 64, and a look or two.
    assert!(ran <= 10, "{ran} scripts for a hundred waiters");
}

#[tokio::test]
async fn case_p8_who_polls_passes_a_barrier_with_the_others() {
    let server = Server::start().await;
    let (one, polls) = (client(&server).await, options(&server).without_push().connect().await.unwrap());
    for _ in 0..3 {
        let mut parties = JoinSet::new();
        for client in [&polls, &polls, &one] {
            let barrier = client.barrier("start", 3).unwrap();
            parties.spawn(async move { barrier.wait().await.unwrap() });
        }
        tokio::time::timeout(SOON, parties.join_all()).await.expect("they leave together");
    }
}

/// Its next look would come behind its time, and the word that all are there stands at the server since.
#[tokio::test]
async fn who_polls_is_told_at_the_end_of_its_time_that_it_may_pass() {
    let server = Server::start().await;
    let (one, polls) = (client(&server).await, options(&server).without_push().connect().await.unwrap());
    let theirs = polls.barrier("start", 2).unwrap();
    let waiter = tokio::spawn(async move { theirs.wait_within(Duration::from_secs(1)).await.unwrap() });
    Inspector::on(&server).await.queue_is("start", 1).await;
    one.barrier("start", 2).unwrap().wait().await.unwrap();
    assert!(waiter.await.unwrap());
}

//! Several locks acquired as one with `Client::all`.

use std::time::Duration;

use leasehold::{ErrorKind, Held, Holder, Outcome};
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::child::Child;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::beside_a;
use leasehold_tests::{Limited, acquire_free, client, client_without_push, own_process, redis_only};
use tokio::task::JoinSet;

use crate::support::TIMEOUT;

#[tokio::test]
async fn multi_acquires_all_or_none_in_one_command() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_without_push(&server).await;
    let b = beside_a(&server, "b");
    let both = client.all([b.as_str(), "a"]).unwrap();
    // Load the script, so that the next acquire is a single call.
    let _ = both.no_wait().acquire().await.unwrap().release().await.unwrap();
    let before = stats(&mut admin).await.scripts();
    let Some(guard) = both.no_wait().acquire().await.unless_busy() else { panic!("both are free") };
    assert_eq!(stats(&mut admin).await.scripts() - before, 1);
    let tokens: Vec<_> = guard.holds().map(Held::token).collect();
    assert_eq!(tokens.len(), 2);
    assert_ne!(tokens[0].resource(), tokens[1].resource());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let one = acquire_free(&client.lock(&b).unwrap()).await;
    let busy = both.no_wait().acquire().await.unwrap_busy();
    assert!(busy.holder().unwrap().client().is_some());
    assert!(client.lock("a").unwrap().inspect().await.unwrap().is_free(), "a was not acquired");
    drop(one);
    for names in [vec![], vec!["a", "a"]] {
        assert_eq!(client.all(names).unwrap_err().kind(), ErrorKind::Invalid);
    }
}

#[tokio::test]
async fn opposite_name_orders_do_not_deadlock() {
    own_process!();
    let server = Server::start().await;
    let mut workers = JoinSet::new();
    for names in [["x", "y"], ["y", "x"]] {
        let client = client(&server).await;
        workers.spawn(async move {
            for _ in 0..200 {
                let guard = client.all(names).unwrap().acquire().await.unwrap();
                assert!(guard.is_held());
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            }
        });
    }
    tokio::time::timeout(4 * TIMEOUT, workers.join_all()).await.expect("all rounds end");
}

#[tokio::test]
async fn multi_reports_obstacles_like_a_single_lock() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let all = client.all(["a", "b", "c"]).unwrap();
    let resting = client.lock("b").unwrap().min_hold(TIMEOUT).unwrap();
    assert_eq!(acquire_free(&resting).await.release().await.unwrap(), Outcome::Released);
    let busy = all.no_wait().acquire().await.unwrap_busy();
    assert!(matches!(busy.holder(), Some(Holder::Resting(_))), "{busy}");

    let b = inspector.key("b");
    let c = inspector.key("c");
    inspector.admin.call(&["DEL", &b]).await;
    inspector.admin.call(&["SET", &c, "x"]).await;
    let error = all.no_wait().acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::Foreign, Some(&*c)));
    inspector.admin.call(&["DEL", &c]).await;
    let _permit = client.semaphore("b", 1).unwrap().acquire().await.unwrap();
    let error = all.no_wait().acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::WrongKind, Some(&*b)));
}

#[tokio::test]
async fn one_of_ten_concurrent_multi_attempts_wins() {
    let server = Server::start().await;
    let client = client(&server).await;
    let all = client.all(["a", "b", "c"]).unwrap().fixed(Duration::from_secs(60)).unwrap();
    let mut tries = JoinSet::new();
    for _ in 0..10 {
        let all = all.clone();
        tries.spawn(async move { all.no_wait().acquire().await.unless_busy() });
    }
    let won: Vec<_> = tries.join_all().await.into_iter().flatten().collect();
    assert_eq!(won.len(), 1);
    for _ in 0..2 {
        assert!(all.no_wait().acquire().await.is_busy());
    }
}

/// A failed first attempt and the wait that follows do not lengthen the lease.
#[tokio::test]
async fn multi_gets_the_requested_lease() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let lease = Duration::from_secs(40);
    let all = client.all(["a", "b", "c"]).unwrap().fixed(lease).unwrap();
    for contended in [None, Some("a"), Some("c")] {
        let other = match contended {
            Some(name) => Some(acquire_free(&client.lock(name).unwrap()).await),
            None => None,
        };
        let waiter = tokio::spawn({
            let all = all.clone();
            async move { all.acquire().await.unwrap() }
        });
        if let Some(name) = contended {
            inspector.wait_for_queue_len(name, 1).await;
        }
        drop(other);
        let guard = tokio::time::timeout(TIMEOUT, waiter).await.expect("all locks are acquired").unwrap();
        for name in ["a", "b", "c"] {
            let left = inspector.pttl(&inspector.key(name)).await;
            assert!((1_000..=40_000).contains(&left), "{name}: {left}");
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn losing_one_lock_while_waiting_fails_the_multi_acquire() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let other = acquire_free(&client.lock("c").unwrap()).await;
    let all = client.all(["a", "b", "c"]).unwrap();
    let waiter = tokio::spawn(async move { all.acquire().await });
    inspector.wait_for_queue_len("c", 1).await;
    let key = inspector.key("a");
    assert_eq!(inspector.admin.call(&["DEL", &key]).await.int(), 1);
    assert_eq!(other.release().await.unwrap(), Outcome::Released);
    let error =
        tokio::time::timeout(TIMEOUT, waiter).await.expect("the loss is reported").unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Lost, "{error}");
    for name in ["a", "b", "c"] {
        eventually("every lock is released", TIMEOUT, async || inspector.holder(name).await.is_none()).await;
    }
}

#[tokio::test]
async fn multi_try_skips_dead_waiters() {
    redis_only!("starts other processes");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client_without_push(&server).await;
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    let mut dead = Child::start(3, &server, "a", Duration::from_secs(10));
    inspector.wait_for_queue_len("a", 3).await;
    inspector.wait_until_subscribed("a").await;
    dead.kill();
    eventually("the dead waiters' connections are closed", TIMEOUT, async || {
        inspector.channels().await.is_empty()
    })
    .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let both = client.all(["a", "b"]).unwrap().no_wait().acquire().await.unless_busy();
    assert!(both.expect("both locks are available").is_held());
}

#[tokio::test]
async fn waiting_multi_lock_keeps_one_lease_at_most_and_releases_when_cancelled() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let _blocker = acquire_free(&client.lock("b").unwrap()).await;
    let all = client.all(["a", "b"]).unwrap().fixed(Duration::from_secs(60)).unwrap();
    let waiter = tokio::spawn(async move { all.acquire().await });
    inspector.wait_for_queue_len("b", 1).await;
    // This expiry frees the lock if the waiter crashes.
    let left = inspector.pttl(&inspector.key("a")).await;
    assert!((1..=60_000).contains(&left), "{left}");
    waiter.abort();
    eventually("a is released", TIMEOUT, async || inspector.holder("a").await.is_none()).await;
}

#[tokio::test]
async fn too_many_names_are_refused_without_reading_them_all() {
    let server = Server::start().await;
    let mut read = 0;
    let names = (0..5_000).inspect(|_| read += 1).map(|n| n.to_string());
    let error = client(&server).await.all(names).unwrap_err();
    assert_eq!((error.kind(), read), (ErrorKind::Invalid, 1_001));
    assert!(error.to_string().contains("1000 names"), "{error}");
}

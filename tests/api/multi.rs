//! Several locks acquired as one with `Client::all`.

use std::time::Duration;

use leasehold::{ErrorKind, Held, Holder, Outcome};
use leasehold_testkit::{Direction, Fault, Proxy, Relay, Server, eventually, stats};
use leasehold_tests::child::{Child, Role};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::beside_a;
use leasehold_tests::{
    Limited, acquire_free, builder_through, builder_via, client, client_without_push, own_process, redis_only,
};
use tokio::task::JoinSet;

use crate::support::TIMEOUT;

#[tokio::test]
async fn multi_acquires_all_or_none_in_one_command() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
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
async fn multi_timeout_covers_all_locks_and_releases_them() {
    let server = Server::start().await;
    let client = client(&server).await;
    let blocker = acquire_free(&client.lock("c").unwrap()).await;
    let all = client.all(["a", "b", "c"]).unwrap();
    assert!(all.max_wait(Duration::from_secs(2)).acquire().await.is_busy());
    for name in ["a", "b"] {
        let lock = client.lock(name).unwrap();
        let _free =
            tokio::time::timeout(TIMEOUT, lock.acquire()).await.expect("the lock was released").unwrap();
    }
    drop(blocker);
}

/// The first try takes one round trip, and the wait for the busy lock would begin only after two more.
#[tokio::test]
async fn multi_timeout_on_a_slow_link_reports_the_busy_lock() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let slow = builder_via(&relay, &server).command_timeout(TIMEOUT).connect().await.unwrap();
    let [b, c, d] = ["b", "c", "d"].map(|name| beside_a(&server, name));
    let all = slow.all([&b, &c, &d]).unwrap();
    let blocker = acquire_free(&client(&server).await.lock(&d).unwrap()).await;
    assert!(all.no_wait().acquire().await.is_busy());

    relay.delay(Direction::ToClient, Duration::from_secs(1));
    let attempt = all.max_wait(Duration::from_millis(2_900)).acquire().await;
    let busy = attempt.unwrap_busy();
    assert_eq!(busy.holder().unwrap().client().unwrap().owner(), blocker.owner_id());

    // Without any reply, the state of the locks is unknown.
    relay.pause(Direction::ToClient);
    let error = all.max_wait(Duration::from_millis(100)).acquire().await.unwrap_err();
    assert!(error.kind() == ErrorKind::TimedOut && error.to_string().contains("time limit"), "{error}");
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

    let (b, c) = (inspector.key("b"), inspector.key("c"));
    inspector.admin.call(&["DEL", &b]).await;
    inspector.admin.call(&["SET", &c, "x"]).await;
    let error = all.no_wait().acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::Foreign, Some(&*c)));
    inspector.admin.call(&["DEL", &c]).await;
    let _permit = client.semaphore("b", 1).unwrap().acquire().await.unwrap();
    let error = all.no_wait().acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::WrongKind, Some(&*b)));
}

/// Returns whether the request renews a single hold: `EVALSHA`, the hash, a key count of 1, the key and three
/// arguments.
fn is_single_renewal(args: &[Vec<u8>]) -> bool {
    args.len() == 7 && args[2] == b"1"
}

/// As with a single lock, `acquire` continues after all three attempts of a command have failed.
#[tokio::test]
async fn multi_acquire_survives_lost_requests() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let proxied = builder_through(proxy.detour(), &server).connect().await.unwrap();
    let both = proxied.all(["a", "b"]).unwrap();
    let mut to_drop = 4;
    proxy.on_request(move |request| {
        let inject = request.script.is_some() && to_drop > 0;
        to_drop -= i32::from(inject);
        inject.then_some(Fault::Lost)
    });
    let guard =
        tokio::time::timeout(TIMEOUT, both.acquire()).await.expect("the acquire keeps retrying").unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    // Drop every renewal. A check that gets no reply must not fail the acquire.
    let blocker = acquire_free(&client(&server).await.lock("b").unwrap()).await;
    let waiting = tokio::spawn(async move { both.acquire().await });
    Inspector::on(&server).await.wait_for_queue_len("b", 1).await;
    proxy.on_request(|request| is_single_renewal(request.args).then_some(Fault::Lost));
    drop(blocker);
    let guard =
        tokio::time::timeout(TIMEOUT, waiting).await.expect("the lock is handed over").unwrap().unwrap();
    assert!(guard.is_held());
}

/// Without the limit, one attempt would take three command timeouts.
#[tokio::test]
async fn multi_timeout_holds_on_a_silent_server() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let builder = builder_through(proxy.detour(), &server).command_timeout(TIMEOUT);
    let both = builder.connect().await.unwrap().all(["a", "b"]).unwrap();
    proxy.on_request(|request| request.script.map(|_| Fault::Delayed(4 * TIMEOUT)));
    let result = tokio::time::timeout(TIMEOUT, both.max_wait(Duration::from_millis(300)).acquire()).await;
    assert_eq!(result.expect("the acquire times out").unwrap_err().kind(), ErrorKind::TimedOut);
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
    let mut dead = Child::start(Role::Waiters(3), &server, "a", Duration::from_secs(10));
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

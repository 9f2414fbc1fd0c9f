//! A client has one push connection, and its waiters recover when that connection fails.

use std::collections::HashMap;
use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Direction, Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::is_cluster;
use leasehold_tests::{
    acquire_free, builder_via, client, client_builder, client_without_push, command_connections, own_process,
    push_connection, redis_only, until_push_works,
};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// All push connections are killed at the moment of the release. The waiter may miss its grant, and rechecks
/// as soon as it has reconnected.
#[tokio::test]
async fn waiter_recovers_when_push_is_killed_at_the_release() {
    redis_only!("pauses or kills connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client(&server).await, client(&server).await);
    for round in 0..20 {
        let guard = acquire_free(&one.lock("a").unwrap()).await;
        let waiter = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
        inspector.wait_until_subscribed("a").await;
        let kill = inspector.admin.call(&["CLIENT", "KILL", "TYPE", "pubsub"]);
        let (killed, released) = if round % 2 == 0 {
            tokio::join!(kill, guard.release())
        } else {
            let (released, killed) = tokio::join!(guard.release(), kill);
            (killed, released)
        };
        assert_eq!(released.unwrap(), Outcome::Released);
        assert!(killed.int() >= 1, "{killed:?}");
        let start = Instant::now();
        // The scheduled recheck is 30 s away, and an unclaimed grant expires after 5 s.
        let guard = within("the waiter acquires", Duration::from_secs(15), waiter).await.unwrap();
        println!("{round}: {:?}", start.elapsed());
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    inspector.wait_until_clean(TIMEOUT).await;
}

/// The connection breaks while the grant message is in flight.
#[tokio::test]
async fn waiter_recovers_when_the_grant_is_lost_with_its_connection() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let one = client(&server).await;
    let two = builder_via(&relay, &server).connect().await.unwrap();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let waiter = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
    inspector.wait_until_subscribed("a").await;
    let push = push_connection(&relay);
    push.pause(Direction::ToClient);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(inspector.holder("a").await.is_some(), "the lock was handed over");
    assert!(!waiter.is_finished());
    push.cut();
    let guard = within("the waiter acquires", Duration::from_secs(15), waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.wait_until_clean(TIMEOUT).await;
}

/// The message is lost but the connection stays open. The recheck finds the grant or a free lock.
#[tokio::test]
async fn recheck_recovers_a_grant_that_never_arrives() {
    redis_only!("injects network faults");
    let lease = Duration::from_secs(2);
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let one = client(&server).await;
    let two = builder_via(&relay, &server).connect().await.unwrap();
    until_push_works(&two).await;
    let lock = |client: &Client| client.lock("a").unwrap().renewed(lease).unwrap();
    let guard = acquire_free(&lock(&one)).await;
    let waiter = spawn_waiter(&mut inspector, "a", &lock(&two), 1).await;
    push_connection(&relay).pause(Direction::ToClient);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(!waiter.is_finished());
    // This is sooner than the ping could detect the silent connection: every 5 s plus a timeout.
    let guard = within("the waiter acquires", lease * 2, waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    relay.resume();
}

/// While the reply to the enqueue is delayed, the push connection breaks, the holder releases, and the push
/// connection reconnects. The stale reply then schedules the next recheck in 30 s.
#[tokio::test]
async fn stale_enqueue_reply_does_not_hide_a_missed_grant() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let one = client_without_push(&server).await;
    let two = builder_via(&relay, &server);
    let two = two.command_timeout(Duration::from_secs(10)).connect().await.unwrap();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let warm = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
    inspector.wait_until_subscribed("a").await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    drop(within("the first wait completes", TIMEOUT, warm).await.unwrap());
    inspector.wait_until_clean(TIMEOUT).await;

    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let push = push_connection(&relay);
    for connection in command_connections(&relay) {
        connection.pause(Direction::ToClient);
    }
    let waiter = spawn_waiter(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
    push.cut();
    eventually("the subscription is gone", TIMEOUT, async || inspector.channels().await.is_empty()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    // In a cluster, the shard subscription follows only after the delayed reply.
    eventually("the client subscribes again", TIMEOUT, async || inspector.channels().await.len() == 1).await;
    // Give the client time to see the confirmation, which the test cannot observe.
    tokio::time::sleep(Duration::from_millis(200)).await;
    relay.resume();
    let guard = within("the waiter acquires", Duration::from_secs(15), waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.wait_until_clean(TIMEOUT).await;
}

/// A reconnect triggers rechecks of a thousand locks, half of them free. The push connection keeps breaking
/// before the rechecks finish, and no lock may be postponed forever.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_push_reconnects_starve_no_lock() {
    const LOCKS: usize = 1_000;
    redis_only!("injects network faults");
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let relay = Relay::to(&server);
    let one = client_without_push(&server).await;
    let two = builder_via(&relay, &server).connect().await.unwrap();
    let (mut held, mut waiters) = (Vec::new(), JoinSet::new());
    let (mut kept, mut blocked) = (Vec::new(), JoinSet::new());
    for n in 0..LOCKS {
        let will_release = n % 2 == 0;
        let name = format!("{}{n}", if will_release { "a" } else { "b" });
        let guard = acquire_free(&one.lock(&name).unwrap()).await;
        let lock = two.lock(&name).unwrap();
        let acquire = async move { lock.acquire().await.map(drop).unwrap() };
        if will_release {
            held.push(guard);
            waiters.spawn(acquire);
        } else {
            kept.push(guard);
            blocked.spawn(acquire);
        }
        inspector.wait_for_queue_len(&name, 1).await;
    }
    relay.refuse();
    // In a cluster, there is one push connection for each node.
    relay.conns().into_iter().filter(|conn| conn.number() >= 2).for_each(|conn| conn.cut());
    eventually("the subscription is gone", TIMEOUT, async || inspector.channels().await.is_empty()).await;
    drop(held);
    eventually("half of the locks are released", TIMEOUT, async || {
        let keys = inspector.admin.call(&["KEYS", &inspector.key("a*")]).await.array();
        keys.is_empty()
    })
    .await;
    relay.accept();
    let keep_cutting = async {
        loop {
            tokio::time::sleep(Duration::from_millis(300)).await;
            relay.conns().into_iter().filter(|conn| conn.number() > 2).for_each(|conn| conn.cut());
        }
    };
    tokio::select! {
        served = within("all waiters are served", TIMEOUT, waiters.join_all()) => {
            assert_eq!(served.len(), LOCKS / 2);
        }
        () = keep_cutting => {}
    }
    assert!(blocked.try_join_next().is_none() && kept.iter().all(|guard| guard.is_held()));
}

/// The server accepts no more connections, so the waiter queues without a push connection and polls.
#[tokio::test]
async fn waiter_polls_when_the_push_connection_is_refused() {
    redis_only!("inspects connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (client_without_push(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    // A cluster client connects to a node at its first use.
    lock.inspect().await.unwrap();
    // The limit applies to each node, and leaves open connections alone.
    assert_eq!(inspector.admin.call(&["CONFIG", "SET", "maxclients", "1"]).await.error(), None);
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    inspector.wait_for_queue_len("a", 1).await;
    eventually("the server refuses a connection", TIMEOUT, async || {
        let info = inspector.admin.call(&["INFO", "stats"]).await.text();
        info.lines().filter_map(|line| line.strip_prefix("rejected_connections:")).any(|count| count != "0")
    })
    .await;
    assert!(!waiter.is_finished());
    assert_eq!(inspector.channels().await, [""; 0]);
    let _ = guard.release().await.unwrap();
    let guard = within("the waiter acquires", TIMEOUT, waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Asserts that the client with the label `waits` has one push connection to each node, and no other client has any.
async fn assert_one_subscriber_per_node(inspector: &mut Inspector) {
    let mut subscribers = inspector.connections().await;
    subscribers.retain(|line| line.contains(" flags=P"));
    assert_eq!(subscribers.len(), if is_cluster() { 3 } else { 1 }, "{subscribers:?}");
    assert!(subscribers.iter().all(|line| line.contains("name=leasehold-waits ")), "{subscribers:?}");
}

/// One client holds ten thousand locks and another waits for all of them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_thousand_waits_share_one_push_connection() {
    const LOCKS: usize = 10_000;
    redis_only!("inspects connections");
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    // This many concurrent commands are slow on a busy machine.
    let builder = || client_builder(&server).command_timeout(TIMEOUT);
    // The holder opens no push connection, so only the waiter's is counted. Its lease needs no renewals, which in a
    // cluster would take most of the processor.
    let one = builder().without_push().lease(Duration::from_secs(3600)).connect().await.unwrap();
    let two = builder().label("waits").connect().await.unwrap();
    let names = || (0..LOCKS).map(|n| format!("a{n}"));
    let mut held = Vec::new();
    let mut acquires = JoinSet::new();
    for name in names() {
        let lock = one.lock(&name).unwrap();
        acquires.spawn(async move { lock.acquire().await.unwrap() });
        if acquires.len() == 100 {
            held.push(acquires.join_next().await.unwrap().unwrap());
        }
    }
    held.extend(acquires.join_all().await);
    assert_eq!(held.len(), LOCKS);

    let start = Instant::now();
    let mut waiters = JoinSet::new();
    for name in names() {
        // On a busy machine, a release behind thousands of others would arrive after an unclaimed grant has expired.
        let lock = two.lock(&name).unwrap().confirm_first();
        waiters.spawn(async move {
            let guard = lock.acquire().await.unwrap();
            guard.release().await.unwrap()
        });
    }
    eventually("all waiters are queued", TIMEOUT * 9, async || {
        let mut queued = 0;
        for name in names().step_by(97) {
            queued += inspector.queued(&name).await;
        }
        queued == names().step_by(97).count()
    })
    .await;
    assert_one_subscriber_per_node(&mut inspector).await;
    println!("queued: {:?}", start.elapsed());

    // Dropping the guards releases all locks at once in the background.
    drop(held);
    let served = within("all waiters are served", TIMEOUT * 9, waiters.join_all()).await;
    println!("served: {:?}", start.elapsed());
    let mut outcomes = HashMap::new();
    for outcome in served {
        *outcomes.entry(outcome).or_default() += 1;
    }
    assert_eq!(outcomes, HashMap::from([(Outcome::Released, LOCKS)]));
    assert_one_subscriber_per_node(&mut inspector).await;
    let holders = names().step_by(97);
    for name in holders {
        assert_eq!(inspector.holder(&name).await, None, "{name}");
        assert_eq!(inspector.queued(&name).await, 0, "{name}");
    }
}

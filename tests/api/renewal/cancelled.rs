//! Cancelled acquires and dropped guards leave nothing that is renewed.

use std::time::Duration;

use leasehold::{Guard, Outcome};
use leasehold_testkit::{Direction, Relay, Server, eventually, keys, stats};
use leasehold_tests::rng::Rng;
use leasehold_tests::topology::until_quiet;
use leasehold_tests::{
    Limited, acquire_free, builder_via, client, client_without_push, own_process, redis_only, slow_on_memory,
};
use tokio::task::JoinSet;

use crate::renewal::support::{LEASE, TIMEOUT, assert_no_scripts, check_during, ttl};
use crate::support::{exists, load_scripts, load_scripts_on_every_node, task_count};

/// Drops `future` if it has not completed after the task has yielded `count` times.
async fn cancel_after_yields<T>(count: u64, future: impl Future<Output = T>) -> Option<T> {
    let yields = async {
        for _ in 0..count {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        output = future => Some(output),
        () = yields => None,
    }
}

#[tokio::test]
async fn ten_thousand_cancelled_acquires_leave_nothing_to_renew() {
    redis_only!("needs a round-trip time");
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap();
    let first = acquire_free(&lock).await;
    assert!(lock.max_wait(LEASE / 10).acquire().await.is_busy(), "this wait opens the push connection");
    assert_eq!(first.release().await.unwrap(), Outcome::Released);
    let before = task_count();
    let mut rng = Rng::new(7);
    let mut held = 0;
    for _ in 0..10_000 {
        let guard = match rng.below(3) {
            0 => cancel_after_yields(rng.below(40), lock.acquire()).await.map(Result::unwrap),
            1 => cancel_after_yields(rng.below(40), lock.no_wait().acquire())
                .await
                .and_then(Limited::unless_busy),
            _ => Some(lock.acquire().await.unwrap()),
        };
        let Some(guard) = guard else { continue };
        held += 1;
        match rng.below(3) {
            0 => drop(guard),
            1 => drop(cancel_after_yields(rng.below(20), guard.release()).await),
            _ => drop(guard.release().await.unwrap()),
        }
    }
    assert!((3_333..9_000).contains(&held), "cancelled too few or too many: {held} of 10,000 were held");

    let mut lowest = Duration::MAX;
    eventually("the key is deleted", TIMEOUT, async || {
        let left = ttl(&mut admin, "t:a").await;
        assert!(left <= lowest, "renewed after the last release: {left:?} after {lowest:?}");
        lowest = left.max(Duration::from_millis(1));
        !exists(&mut admin, "t:a").await
    })
    .await;
    eventually("the cleanups of cancelled attempts have arrived", TIMEOUT, async || {
        let before = stats(&mut admin).await;
        tokio::time::sleep(LEASE / 10).await;
        (stats(&mut admin).await - before).scripts() == 0
    })
    .await;
    assert_no_scripts(&mut admin, LEASE * 2).await;
    assert_eq!(keys(&mut admin).await, ["{t:a}:fence", "{t:a}:waiters"], "no holder, no queue");
    assert_eq!(task_count(), before, "no task is left");
}

/// The acquire is cancelled while its request or its reply is in flight.
#[tokio::test]
async fn acquire_cancelled_in_flight_is_released_immediately() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    load_scripts(&client).await;
    for direction in [Direction::ToClient, Direction::ToServer] {
        relay.pause(direction);
        let before = stats(&mut admin).await;
        tokio::select! {
            biased;
            _ = lock.acquire() => panic!("the relay let a reply through"),
            () = async {
                if direction == Direction::ToClient {
                    eventually("the key exists", TIMEOUT, async || exists(&mut admin, "t:a").await).await;
                } else {
                    check_during(Duration::from_millis(50), async || ()).await;
                }
            } => {}
        }
        if direction == Direction::ToServer {
            relay.resume();
            eventually("the request arrives", TIMEOUT, async || {
                (stats(&mut admin).await - before.clone()).scripts() >= 2
            })
            .await;
        }
        // The lease is 30 s, so a key that is gone now was released.
        eventually("the key is deleted", TIMEOUT, async || !exists(&mut admin, "t:a").await).await;
        relay.resume();
        eventually("a later attempt succeeds", TIMEOUT, async || {
            let Ok(guard) = lock.no_wait().acquire().await else {
                return false;
            };
            // The next acquire would wait for a release in the background instead of sending its request.
            guard.release().await.unwrap() == Outcome::Released
        })
        .await;
    }
}

/// The cleanup cannot reach the server, so the hold expires after one lease.
#[tokio::test]
async fn acquire_cancelled_while_disconnected_is_never_renewed() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap();
    load_scripts(&client).await;
    relay.pause(Direction::ToClient);
    tokio::select! {
        biased;
        _ = async { lock.no_wait().acquire().await } => panic!("the relay let a reply through"),
        () = async {
            eventually("the key exists", TIMEOUT, async || exists(&mut admin, "t:a").await).await;
            relay.refuse();
            relay.cut();
        } => {}
    }
    let mut lowest = LEASE;
    eventually("the key expires", TIMEOUT, async || {
        let left = ttl(&mut admin, "t:a").await;
        assert!(left <= lowest, "the key was renewed: {left:?} after {lowest:?}");
        lowest = left;
        !exists(&mut admin, "t:a").await
    })
    .await;
    relay.accept();
    relay.resume();
    eventually("a later attempt succeeds", TIMEOUT, async || lock.no_wait().acquire().await.is_ok()).await;
}

#[tokio::test]
async fn dropping_ten_thousand_guards_spawns_no_task() {
    slow_on_memory!();
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_without_push(&server).await;
    load_scripts_on_every_node(&client).await;
    until_quiet(&mut admin).await;
    let before = task_count();
    let mut guards: Vec<Guard> = Vec::new();
    for batch in 0..100 {
        let mut acquires = JoinSet::new();
        for n in 0..100 {
            let lock = client.lock(&format!("g{batch}:{n}")).unwrap();
            acquires.spawn(async move { acquire_free(&lock).await });
        }
        guards.extend(acquires.join_all().await);
    }
    assert_eq!(guards.len(), 10_000);
    assert_eq!(task_count(), before);
    drop(guards);
    let mut peak = task_count();
    eventually("all locks are released", TIMEOUT * 2, async || {
        peak = peak.max(task_count());
        !keys(&mut admin).await.iter().any(|key| key.starts_with("t:g"))
    })
    .await;
    assert_eq!(peak, before, "dropping guards spawned tasks");
}

//! Waiting, timeouts and queue limits.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Guard, Outcome};
use leasehold_testkit::{Server, Stats, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Kind;
use leasehold_tests::topology::{is_cluster, until_quiet};
use leasehold_tests::{Limited, client_builder, own_process, redis_only, retry_if_late, until_push_works};
use tokio::time::Instant;

use crate::all_kinds::support::{Fixture, for_each_kind};
use crate::support::{TIMEOUT, idle_client, within};

#[tokio::test]
async fn timed_out_wait_leaves_the_queue() {
    // The neighbouring tests connect dozens of clients, which can delay a reply beyond the grace period.
    own_process!();
    for_each_kind(|mut fixture: Fixture| async move {
        let conflicting = fixture.rival().acquire_free().await;
        let start = Instant::now();
        let limit = Duration::from_secs(1);
        assert!(retry_if_late(async || fixture.handle().max_wait(limit).acquire().await).await.is_busy());
        assert!(start.elapsed() >= limit, "{:?}", start.elapsed());
        fixture.inspector.wait_for_queue_len(&fixture.kind.queue_name("a"), 0).await;
        assert_eq!(conflicting.release().await.unwrap(), Outcome::Released);
        drop(fixture.rival().acquire_free().await);
    })
    .await;
}

#[tokio::test]
async fn waiter_acquires_on_release() {
    for_each_kind(|mut fixture: Fixture| async move {
        // The lease is long enough that only the release can admit the waiter.
        let conflicting = fixture.rival().fixed(Duration::from_secs(3_600)).acquire_free().await;
        let handle = fixture.handle();
        let waiter = tokio::spawn(async move { handle.max_wait(TIMEOUT * 4).acquire().await.unless_busy() });
        fixture.until_queued().await;
        assert_eq!(conflicting.release().await.unwrap(), Outcome::Released);
        let hold = within("the release notifies the waiter", Duration::from_secs(25), waiter)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn full_queue_fails_immediately_for_every_kind() {
    for_each_kind(|mut fixture: Fixture| async move {
        let conflicting = fixture.rival().acquire_free().await;
        let handle = fixture.handle().max_waiters(1);
        let first = tokio::spawn({
            let handle = handle.clone();
            async move { handle.acquire().await.unwrap() }
        });
        fixture.until_queued().await;
        // With a multi-lock, the first waiter already holds the first lock, so a second would queue there.
        if fixture.kind != Kind::All {
            assert_eq!(handle.acquire().await.unwrap_err().kind(), ErrorKind::QueueFull);
        }
        drop(conflicting);
        drop(first.await.unwrap());
    })
    .await;
}

/// Acquires the primitive named `kind` exclusively, waiting if necessary.
async fn acquire_exclusive(client: &Client, kind: &str) -> Guard {
    match kind {
        "lock" => client.lock(kind).unwrap().acquire().await.unwrap(),
        "rw" => client.rw_lock(kind).unwrap().write().await.unwrap(),
        _ => client.semaphore(kind, 3).unwrap().acquire_many(3).await.unwrap(),
    }
}

#[tokio::test]
async fn hand_over_of_a_shared_hold_costs_one_extra_command() {
    redis_only!("counts Redis commands");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    // With push, a hold that lasts a second would be renewed early.
    let a = client_builder(&server).without_push().lease(Duration::from_secs(600)).command_timeout(TIMEOUT);
    let a = a.connect().await.unwrap();
    let b = idle_client(&server).await;
    until_push_works(&b).await;
    for kind in ["lock", "rw", "semaphore"] {
        // The holder acquires and releases. The waiter enqueues and releases, and claims in between if the
        // hold is a shared kind. In a cluster, it claims every kind.
        let scripts = 2 + if kind == "lock" && !is_cluster() { 2 } else { 3 };
        let mut calls = Stats::default();
        // The first round loads the scripts. A later one is repeated if it has an extra call, because a waiter that
        // is paused for 80 ms claims its grant.
        for round in 0..10 {
            until_quiet(&mut admin).await;
            let before = stats(&mut admin).await;
            let holder = acquire_exclusive(&a, kind).await;
            let waiter = tokio::spawn({
                let b = b.clone();
                async move { acquire_exclusive(&b, kind).await }
            });
            Inspector::on(&server).await.wait_for_queue_len(kind, 1).await;
            until_quiet(&mut admin).await;
            assert_eq!(holder.release().await.unwrap(), Outcome::Released);
            assert_eq!(waiter.await.unwrap().release().await.unwrap(), Outcome::Released);
            calls = stats(&mut admin).await - before;
            if round > 0 && calls.scripts() <= scripts {
                break;
            }
        }
        let publish = if is_cluster() { "spublish" } else { "publish" };
        assert_eq!((calls.scripts(), calls.of(publish)), (scripts, 1), "{kind}: {calls:?}");
    }
}

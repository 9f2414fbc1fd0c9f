//! Losses that the server reports through key tracking. With tracking on, the leases are so long that no
//! renewal could have detected the loss.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold::{Client, Guard, LostReason, Outcome};
use leasehold_testkit::{Admin, Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::log::Log;
use leasehold_tests::topology::beside_a;
use leasehold_tests::{acquire_free, client, redis_only};
use tokio::time::Instant;

use crate::lock::support::TIMEOUT;
use crate::support::loss_reason;

/// A lease that is renewed every 20 minutes.
const HOUR: Duration = Duration::from_secs(3_600);

/// Returns the number of keys that the server tracks for all clients.
async fn tracked_keys(admin: &mut Admin) -> usize {
    let info = admin.call(&["INFO", "stats"]).await.text();
    let keys = info.lines().filter_map(|line| line.strip_prefix("tracking_total_keys:"));
    keys.map(|keys| keys.trim().parse::<usize>().unwrap()).sum()
}

/// Acquires `name` and waits until it is the only key that the server tracks.
async fn acquire_tracked(client: &Client, admin: &mut Admin, name: &str) -> Guard {
    let guard = acquire_free(&client.lock(name).unwrap().renewed(HOUR).unwrap()).await;
    eventually("the key is tracked", TIMEOUT, async || tracked_keys(admin).await == 1).await;
    guard
}

#[tokio::test]
async fn external_changes_are_reported_immediately() {
    redis_only!("reads the server's statistics");
    let server = Server::dedicated().await;
    if server.lacks("usable key tracking", (7, 0)) {
        return;
    }
    let mut inspector = Inspector::on(&server).await;
    let log = Log::capture();
    let client = client(&server).await;
    let key = inspector.key("a");
    let elsewhere = beside_a(&server, "elsewhere");
    let cases: [(&[&str], LostReason); 7] = [
        (&["DEL", &key], LostReason::Gone),
        (&["SET", &key, "mine"], LostReason::Taken),
        (&["HDEL", &key, "<owner>"], LostReason::Taken),
        (&["RENAME", &key, &elsewhere], LostReason::Gone),
        (&["PEXPIRE", &key, "0"], LostReason::Gone),
        (&["FLUSHDB"], LostReason::Gone),
        (&["FLUSHALL"], LostReason::Gone),
    ];
    for (nth, (command, reason)) in cases.into_iter().enumerate() {
        let guard = acquire_tracked(&client, &mut inspector.admin, "a").await;
        let owner = inspector.holder("a").await.unwrap();
        let args: Vec<&str> =
            command.iter().map(|arg| if *arg == "<owner>" { &owner } else { *arg }).collect();
        assert_eq!(inspector.admin.call(&args).await.error(), None, "{command:?}");
        assert_eq!(loss_reason(&guard).await, reason, "{command:?}");
        assert_eq!(guard.release().await.unwrap(), Outcome::Lost(reason));
        log.wait_for_count("lock lost", nth + 1).await;
        eventually("no key is tracked", TIMEOUT, async || {
            // A tracking read can arrive after the loss, and only a write ends the tracking again.
            inspector.admin.call(&["SET", &key, ""]).await;
            inspector.admin.call(&["DEL", &key]).await;
            tracked_keys(&mut inspector.admin).await == 0
        })
        .await;
    }
}

#[tokio::test]
async fn fault_f12_eviction_is_reported_immediately() {
    redis_only!("reads the server's statistics");
    let server = Server::dedicated().await;
    if server.lacks("usable key tracking", (7, 0)) {
        return;
    }
    let mut admin = server.admin().await;
    let guard = acquire_tracked(&client(&server).await, &mut admin, "a").await;
    for (name, value) in [("maxmemory-policy", "allkeys-random"), ("maxmemory", "1")] {
        assert_eq!(admin.call(&["CONFIG", "SET", name, value]).await.error(), None);
    }
    // The server evicts keys before each command for as long as it is over the limit.
    eventually("the key is evicted", TIMEOUT, async || admin.call(&["DBSIZE"]).await.int() == 0).await;
    admin.call(&["CONFIG", "SET", "maxmemory", "0"]).await;
    assert_eq!(loss_reason(&guard).await, LostReason::Gone);
}

/// The push or command connections are killed, immediately or some time before the key is deleted.
#[tokio::test]
async fn fault_f19_fault_f20_loss_is_reported_after_a_reconnect() {
    redis_only!("reads the server's statistics");
    let server = Server::dedicated().await;
    if server.lacks("usable key tracking", (7, 0)) {
        return;
    }
    let mut admin = server.admin().await;
    let client = client(&server).await;
    for client_type in ["pubsub", "normal"] {
        for immediately in [true, false] {
            let guard = acquire_tracked(&client, &mut admin, "a").await;
            let before = stats(&mut admin).await.scripts();
            let killed = admin.call(&["CLIENT", "KILL", "TYPE", client_type, "SKIPME", "yes"]).await;
            assert!(killed.int() >= 1, "{client_type}: {killed:?}");
            if !immediately {
                eventually("the client rechecks the hold", TIMEOUT, async || {
                    stats(&mut admin).await.scripts() > before
                })
                .await;
                eventually("the key is tracked again", TIMEOUT, async || tracked_keys(&mut admin).await == 1)
                    .await;
            }
            admin.call(&["DEL", "t:a"]).await;
            assert_eq!(loss_reason(&guard).await, LostReason::Gone, "{client_type}, {immediately}");
        }
    }
}

/// If the ACL denies tracking, the hold works as usual and the next renewal reports a loss.
#[tokio::test]
async fn loss_without_tracking_is_reported_at_the_next_renewal() {
    /// Long enough that the hold survives a pause of two seconds.
    const LEASE: Duration = Duration::from_millis(4_500);
    redis_only!("needs an ACL");
    let servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    let log = Log::capture();
    // Redis 6 cannot deny a subcommand, but the client does not use tracking there.
    let can_track = servers[0].version_number() >= (7, 0);
    let cases = [&["-client|tracking"][..], &["-client|caching"], &["-client|caching", "-subscribe"]];
    join_all(servers.iter().zip(cases).map(async |(server, denied)| {
        let mut admin = server.admin().await;
        if can_track {
            let command = [&["ACL", "SETUSER", server.user()], denied].concat();
            assert_eq!(admin.call(&command).await.error(), None);
        }
        let client = client(server).await;
        let guard = acquire_free(&client.lock("a").unwrap().renewed(LEASE).unwrap()).await;
        let first_deadline = Instant::now() + guard.remaining();
        eventually("the hold is renewed twice", TIMEOUT, async || {
            Instant::now() + guard.remaining() > first_deadline + LEASE / 2
        })
        .await;
        assert!(guard.is_held(), "{denied:?}");
        assert_eq!(tracked_keys(&mut admin).await, 0);
        admin.call(&["DEL", "t:a"]).await;
        assert_eq!(loss_reason(&guard).await, LostReason::Gone, "{denied:?}");
    }))
    .await;
    // A busy machine can delay a reply by a tenth of this lease, which has nothing to do with the ACL.
    let mut failures = log.containing("a renewal failed");
    failures.retain(|line| !line.contains("did not reply in time"));
    assert_eq!(failures, [""; 0]);
    // Without a subscription the client does not try to track keys.
    let refusals = if can_track { 2 } else { 0 };
    assert_eq!(log.containing("cannot track keys").len(), refusals, "one line per client");
}

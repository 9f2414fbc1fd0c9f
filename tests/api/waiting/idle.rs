//! Idle waiters send only periodic rechecks.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::is_cluster;
use leasehold_tests::{acquire_free, client_with_push, client_without_push, own_process, redis_only};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::waiting::support::TIMEOUT;

/// Ten clients with a hundred waiters each wait behind a renewed hold. Each client, not each waiter, sends at
/// most one and a half rechecks per lease.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_waiters_send_only_rechecks() {
    redis_only!("counts Redis commands");
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    // The lease is long enough for a busy machine to renew on time. This matters because rechecks are
    // scheduled from the remaining lease.
    let lease = Duration::from_secs(6);
    let guard =
        acquire_free(&client_without_push(&server).await.lock("a").unwrap().renewed(lease).unwrap()).await;
    let mut clients = Vec::new();
    let mut waiters = JoinSet::new();
    for _ in 0..10 {
        let client = client_with_push(&server).await;
        let lock = client.lock("a").unwrap();
        for _ in 0..100 {
            let lock = lock.clone();
            waiters.spawn(async move { lock.acquire().await.map(drop) });
        }
        clients.push(client);
    }
    inspector.wait_for_queue_len("a", 1_000).await;
    if is_cluster() {
        // Let the rechecks pass that follow the subscriptions.
        tokio::time::sleep(lease / 3).await;
    }
    let (start, before) = (Instant::now(), inspector.stats().await);
    tokio::time::sleep(lease * 3).await;
    let (calls, leases) =
        (inspector.stats().await - before, start.elapsed().as_secs_f64() / lease.as_secs_f64());
    assert!(guard.is_held());
    // Only rechecks call ZRANK here, once each.
    let checks = calls.of("zrank");
    let renewals = calls.scripts() - checks;
    println!("{leases:.1} leases, 10 clients with 100 waiters each: {checks} checks, {renewals} renewals");
    #[expect(clippy::cast_precision_loss, reason = "the counts are small")]
    let (checks, renewals) = (checks as f64, renewals as f64);
    // Allow one more per client, whose first recheck may be due immediately.
    assert!(checks <= 10.0 * (1.5 * leases + 1.0), "{checks} checks in {leases} leases of ten clients");
    assert!(checks >= 10.0 * (leases / 2.0).floor(), "only {checks} checks in {leases} leases");
    assert!(renewals <= 2.0 * (3.0 * leases + 1.0), "{renewals} renewals in {leases} leases");
    // Also expected: commands called by the scripts, the test's own reads, and push connection pings.
    let known = [
        "evalsha",
        "eval",
        "time",
        "pubsub|numsub",
        "pubsub|shardnumsub",
        "cluster|slots",
        "pttl",
        "hmget",
        "hexists",
        "hstrlen",
        "zscore",
        "zcard",
        "zrank",
        "hget",
        "hset",
        "hlen",
        "pexpire",
        "exists",
        "type",
        "info",
        "ping",
    ];
    // Redis 6 does not count subcommands, and the scripts use HDEL there as a write without effect.
    let known =
        [&known[..], if server.version_number() < (7, 0) { &["pubsub", "hdel"] } else { &[] }].concat();
    let unexpected: Vec<_> = calls.iter().filter(|(command, _)| !known.contains(command)).collect();
    assert!(unexpected.is_empty(), "{unexpected:?}");
    // Each client pings every 5 s, on its push connection to each node.
    let nodes = if is_cluster() { 3 } else { 1 };
    let max_pings = 10 * nodes * (start.elapsed().as_secs() / 5 + 2);
    assert!(calls.of("ping") <= max_pings, "{} pings", calls.of("ping"));
    // The clients share one background thread, so a thousand cancellations can delay the holder's renewals.
    guard.extend_to(TIMEOUT * 2).await.unwrap();
    waiters.shutdown().await;
    inspector.wait_for_queue_len("a", 0).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.wait_until_clean(TIMEOUT).await;
    drop(clients);
}

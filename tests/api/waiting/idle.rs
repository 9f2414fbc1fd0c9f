//! Waiting costs nothing but a check now and then.

use std::time::{Duration, Instant};

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, holder, take};
use tokio::task::JoinSet;

use crate::waiting::LONG;

/// Ten clients with a hundred waiters each, behind a hold that is renewed: one and a half checks per lease and
/// *client* at the most, and not a command more.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn trap_f28_idle_waiting_sends_nothing_but_its_checks() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    // Long, so that a busy machine loses no hold, and renews it in time: checks go by what renewals leave.
    let lease = Duration::from_secs(6);
    let guard = take(&holder(&server).await.lock("a").unwrap().renewed(lease).unwrap()).await;
    let mut clients = Vec::new();
    let mut waiters = JoinSet::new();
    for _ in 0..10 {
        let client = client(&server).await;
        let lock = client.lock("a").unwrap();
        for _ in 0..100 {
            let lock = lock.clone();
            waiters.spawn(async move { lock.acquire().await.map(drop) });
        }
        clients.push(client);
    }
    inspector.queue_is("a", 1_000).await;
    let (begun, before) = (Instant::now(), inspector.stats().await);
    tokio::time::sleep(lease * 3).await;
    let (ran, leases) =
        (inspector.stats().await - before, begun.elapsed().as_secs_f64() / lease.as_secs_f64());
    assert!(guard.is_held());
    // Every check, and nothing else here, asks how many subscribers its client has.
    let checks = ran.of("pubsub|numsub");
    let renewals = ran.scripts() - checks;
    println!("{leases:.1} leases, 10 clients with 100 waiters each: {checks} checks, {renewals} renewals");
    #[expect(clippy::cast_precision_loss, reason = "a handful")]
    let (checks, renewals) = (checks as f64, renewals as f64);
    // One more for each client, whose first check may be due at once.
    assert!(checks <= 10.0 * (1.5 * leases + 1.0), "{checks} checks in {leases} leases of ten clients");
    assert!(checks >= 10.0 * (leases / 2.0).floor(), "{checks} checks in {leases} leases: they stopped");
    assert!(renewals <= 2.0 * (3.0 * leases + 1.0), "{renewals} renewals in {leases} leases");
    // Besides: what the scripts call, our own looks, and the probe of a push connection.
    let known = [
        "evalsha",
        "eval",
        "time",
        "pubsub|numsub",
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
    let strange: Vec<_> = ran.iter().filter(|(command, _)| !known.contains(command)).collect();
    assert!(strange.is_empty(), "{strange:?}");
    // Every 5 s for each client.
    let most = 10 * (begun.elapsed().as_secs() / 5 + 2);
    assert!(ran.of("ping") <= most, "{} pings", ran.of("ping"));
    waiters.shutdown().await;
    inspector.queue_is("a", 0).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.nothing_left(LONG).await;
    drop(clients);
}

//! Multi-locks that take long to acquire, or have many names.

use std::time::Duration;

use leasehold::{AllGuard, AllLocks, Client, ErrorKind, LostReason, Outcome};
use leasehold_testkit::{Cluster, Server, ShardingProxy, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, ms, wait_for_waiters};

use crate::long_jobs::{SOON, with_timeout};

const LIMIT: Duration = ms(2_000);

/// Acquires `all`, which includes `b`, while another client holds `b` for `delay`.
async fn acquire_after(server: &Server, all: &AllLocks, delay: Duration) -> AllGuard {
    let blocker = acquire_free(&client(server).await.lock("b").unwrap()).await;
    let release = async {
        Inspector::on(server).await.wait_for_queue_len("b", 1).await;
        tokio::time::sleep(delay).await;
        blocker.release().await.unwrap()
    };
    with_timeout(async { tokio::join!(all.acquire(), release) }).await.0.unwrap()
}

#[tokio::test]
async fn fixed_lease_and_max_hold_count_from_when_all_locks_are_held() {
    let check = async |fixed: bool, reasons: &[LostReason]| {
        let server = Server::start().await;
        let all = client(&server).await.all(["a", "b"]).unwrap();
        let all = if fixed { all.fixed(LIMIT) } else { all.max_hold(LIMIT) }.unwrap();
        let guard = acquire_after(&server, &all, LIMIT + ms(500)).await;
        let remaining: Vec<_> = guard.holds().map(leasehold::Held::remaining).collect();
        assert!(remaining.iter().all(|left| *left <= LIMIT), "{remaining:?}");
        // The last renewal during the wait would leave a difference of about 500 ms.
        assert!(remaining[0] + ms(250) > remaining[1], "{remaining:?}");
        for hold in guard.holds() {
            let reason = with_timeout(hold.lost()).await;
            assert!(reasons.contains(&reason), "{reason:?}");
        }
    };
    tokio::join!(check(true, &[LostReason::Expired, LostReason::Gone]), check(false, &[LostReason::MaxHold]));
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
    eventually("a is released", SOON, async || inspector.holder("a").await.is_none()).await;
}

#[tokio::test]
async fn multi_lock_leaves_the_terms_of_a_reentered_hold() {
    let server = Server::start().await;
    let client = client(&server).await;
    let outer = acquire_free(&client.lock("a").unwrap()).await;
    let all = client.all(["a", "b"]).unwrap().max_hold(LIMIT).unwrap();
    let guard = outer.scope(Box::pin(acquire_after(&server, &all, Duration::ZERO))).await;
    assert!(guard.remaining() <= LIMIT);
    assert!(outer.remaining() > LIMIT);
}

/// Acquires and releases 1,000 free names, and returns their handle.
async fn assert_1000_names_work(client: &Client, stem: &str) -> AllLocks {
    let all = client.all((0..1_000).map(|n| format!("{stem}{n}"))).unwrap();
    let all = all.fixed(Duration::from_secs(120)).unwrap();
    let guard = all.no_wait().acquire().await.unwrap();
    assert_eq!(guard.holds().count(), 1_000);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    all
}

#[tokio::test]
async fn multi_lock_takes_1000_names() {
    let server = Server::dedicated().await;
    let all = assert_1000_names_work(&client(&server).await, "job:").await;

    let last = all.locks().last().unwrap();
    let blocker = acquire_free(last).await;
    let release = async {
        wait_for_waiters(last, 1, 3 * SOON).await;
        blocker.release().await.unwrap()
    };
    let guard = tokio::join!(all.acquire(), release).0.unwrap();
    assert!(guard.is_held());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    Inspector::on(&server).await.wait_until_clean(SOON).await;
}

#[tokio::test]
async fn multi_lock_takes_1000_names_in_a_cluster() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let client = Client::builder(&cluster.url()).prefix(cluster.prefix()).connect().await.unwrap();
    assert_1000_names_work(&client, "job:").await;
    assert_1000_names_work(&client, "{job}:").await;
}

#[tokio::test]
async fn multi_lock_takes_1000_names_behind_a_sharding_proxy() {
    let shards = [Server::dedicated().await, Server::dedicated().await];
    let proxy = ShardingProxy::to(&shards);
    let client = Client::builder(proxy.url()).prefix(shards[0].prefix()).connect().await.unwrap();
    assert_1000_names_work(&client, "job:").await;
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

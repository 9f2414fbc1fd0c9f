//! Multi-locks with the largest number of names, on each kind of deployment.

use std::time::Duration;

use leasehold::{AllLocks, Client, Outcome};
use leasehold_testkit::{Cluster, Server, ShardingProxy};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client_builder, wait_for_waiters};

/// Far longer than any step takes, and shorter than the default lease.
const SOON: Duration = Duration::from_secs(20);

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
    let client = client_builder(&server).command_timeout(SOON).connect().await.unwrap();
    let all = assert_1000_names_work(&client, "job:").await;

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
    let client = Client::builder(&cluster.url())
        .prefix(cluster.prefix())
        .command_timeout(SOON)
        .connect()
        .await
        .unwrap();
    assert_1000_names_work(&client, "job:").await;
    assert_1000_names_work(&client, "{job}:").await;
}

#[tokio::test]
async fn multi_lock_takes_1000_names_behind_a_sharding_proxy() {
    let shards = [Server::dedicated().await, Server::dedicated().await];
    let proxy = ShardingProxy::to(&shards);
    let client = Client::builder(proxy.url())
        .prefix(shards[0].prefix())
        .command_timeout(SOON)
        .connect()
        .await
        .unwrap();
    assert_1000_names_work(&client, "job:").await;
}

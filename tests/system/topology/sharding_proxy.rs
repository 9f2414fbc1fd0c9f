//! Behind a proxy that routes a script by its first key, no call may mix hash tags.

use std::time::Duration;

use leasehold::{Client, Guard, Outcome};
use leasehold_testkit::{Server, ShardingProxy};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free};
use tokio::task::JoinSet;

use crate::support::{SEVERAL_RENEWALS, SHORT};

/// Far longer than any step takes, and shorter than the default lease.
const SOON: Duration = Duration::from_secs(20);

async fn cluster() -> ([Server; 2], ShardingProxy, [Client; 2]) {
    let shards = [Server::dedicated().await, Server::dedicated().await];
    let proxy = ShardingProxy::to(&shards);
    let connect =
        async || Client::builder(proxy.url()).prefix(shards[0].prefix()).lease(SHORT).connect().await;
    let clients = [connect().await.unwrap(), connect().await.unwrap()];
    (shards, proxy, clients)
}

async fn acquire_forty_concurrently(client: &Client) -> Vec<Guard> {
    let locks = (0..40).map(|n| client.lock(&format!("job:{n}")).unwrap());
    locks.map(|lock| async move { acquire_free(&lock).await }).collect::<JoinSet<_>>().join_all().await
}

#[tokio::test]
async fn concurrently_acquired_locks_are_exclusive_renewed_and_released() {
    let (shards, _proxy, [one, two]) = cluster().await;
    let guards = acquire_forty_concurrently(&one).await;
    for pause in [Duration::ZERO, SEVERAL_RENEWALS] {
        tokio::time::sleep(pause).await;
        for n in 0..40 {
            let attempt = two.lock(&format!("job:{n}")).unwrap().no_wait().acquire().await;
            assert!(attempt.is_busy(), "job:{n} has two holders after {pause:?}");
        }
    }
    for outcome in guards.into_iter().map(Guard::release).collect::<JoinSet<_>>().join_all().await {
        assert_eq!(outcome.unwrap(), Outcome::Released);
    }
    for shard in &shards {
        let mut inspector = Inspector::on(shard).await;
        assert!(inspector.stats().await.scripts() > 0, "one shard has all the locks");
        inspector.wait_until_clean(SOON).await;
    }
}

#[tokio::test]
async fn a_multi_lock_acquires_each_name_on_its_own_shard() {
    let (_shards, _proxy, [one, two]) = cluster().await;
    let both = one.all(["job:0", "job:1"]).unwrap();
    let guard = both.no_wait().acquire().await.unwrap();
    for name in ["job:0", "job:1"] {
        assert!(two.lock(name).unwrap().no_wait().acquire().await.is_busy(), "{name} has two holders");
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let _second = acquire_free(&two.lock("job:1").unwrap()).await;
    assert!(both.no_wait().acquire().await.is_busy());
    assert!(
        one.lock("job:0").unwrap().inspect().await.unwrap().is_free(),
        "a failed attempt kept one of the locks"
    );
}

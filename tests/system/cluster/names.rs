//! Names made from application data, on a cluster and on the topology that the environment selects.

use futures_util::future::join_all;
use leasehold::{Client, HandOff, Outcome};
use leasehold_testkit::{Cluster, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::KINDS;
use leasehold_tests::{Limited, acquire_free};

use crate::support::{LONG, TIMEOUT, builder, connect, finish, spawn_waiter};

fn names() -> Vec<String> {
    let short = [
        r#"{"id":1}"#,
        r#"{"a":{"b": 2}}"#,
        "sync:{}",
        "{3F2504E0-4F89-11D3-9A0C-0305E82C3301}",
        "3F2504E0-4F89-11D3-9A0C-0305E82C3301",
        "a{b",
        "a}b c",
        "cart:{42}",
        "cart:{42}:count",
        "cart:{42}:queue",
        "cart:{42}:fence",
        "cart:{42}:queue:value:value",
    ];
    let long = [format!("https://example.com/?q={}", "x".repeat(600)), "{}é".repeat(1000)];
    short.map(str::to_owned).into_iter().chain(long).collect()
}

/// Waits for a lock, receives it by a hand-over, and hands it off.
async fn use_lock(one: &Client, two: &Client, name: &str) {
    let lock = one.lock(name).unwrap().renewed(LONG).unwrap();
    let guard = acquire_free(&lock).await;
    assert!(lock.name().ends_with(name));
    assert_eq!((guard.lock(), guard.token().resource()), (lock.name(), lock.name()));
    let waiter = spawn_waiter(two.lock(name).unwrap());
    eventually("the waiter is queued", TIMEOUT, async || {
        lock.inspect().await.unwrap().held().unwrap().waiters() == 1
    })
    .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let guard = waiter.await.unwrap();
    guard.confirm().await.unwrap();
    let hand_off: HandOff = guard.hand_off().unwrap().to_string().parse().unwrap();
    let adopted = lock.adopt(&hand_off).await.unwrap();
    assert!(adopted.token() > *hand_off.token());
    assert_eq!(adopted.release().await.unwrap(), Outcome::Released);
}

async fn use_other_primitives(one: &Client, two: &Client, name: &str) {
    for kind in KINDS {
        let hold = kind.handle(one, name).acquire_free().await;
        let rival = kind.rival(two, name);
        assert!(rival.no_wait().acquire().await.is_busy());
        let (next, released) = tokio::join!(rival.acquire(), hold.release());
        assert_eq!(released.unwrap(), Outcome::Released);
        assert_eq!(next.unwrap().release().await.unwrap(), Outcome::Released);
    }
    let latch = one.latch(name).unwrap();
    let other = two.latch(name).unwrap();
    assert!(latch.try_close(1).await.unwrap().is_ok());
    assert_eq!(tokio::try_join!(other.wait(), latch.count_down()).unwrap(), ((), 0));
    let barrier = one.barrier(name, 2).unwrap();
    let other = two.barrier(name, 2).unwrap();
    tokio::try_join!(barrier.wait(), other.wait()).unwrap();
}

/// Uses all names at once, so that two that share a key get in each other's way.
async fn use_all_names(one: &Client, two: &Client) {
    let names = names();
    let uses = names.iter().map(|name| async move {
        use_lock(one, two, name).await;
        use_other_primitives(one, two, name).await;
    });
    finish("using the names", join_all(uses)).await;
}

#[tokio::test]
async fn any_name_works_on_a_cluster() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    let url = cluster.url();
    use_all_names(&connect(&url, cluster.prefix()).await, &connect(&url, cluster.prefix()).await).await;
    // Only without a prefix can a name be nothing but a hash tag.
    let url = cluster.nodes()[0].admin_url();
    use_all_names(&connect(&url, "").await, &connect(&url, "").await).await;
}

#[tokio::test]
async fn any_name_works_and_leaves_nothing_behind() {
    let server = Server::start().await;
    let connect = async || builder(&server.url(), server.prefix()).connect().await.unwrap();
    use_all_names(&connect().await, &connect().await).await;
    let mut inspector = Inspector::on(&server).await;
    eventually("nothing is left", TIMEOUT, async || inspector.leftovers().await.is_empty()).await;
}

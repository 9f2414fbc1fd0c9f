//! A cluster that does not change.

use fred::types::Builder;
use fred::types::config::Config;
use futures_util::future::join_all;
use leasehold::{Client, ErrorKind, Outcome, Topology};
use leasehold_testkit::{Cluster, Server, eventually, stats};
use leasehold_tests::{Limited, acquire_free, ms};
use tokio::task::JoinSet;

use crate::support::{LONG, TIMEOUT, builder, connect, exists, finish, spawn_waiter, wait_for_queue};

/// Hands a lock over on every shard.
pub(crate) async fn assert_every_shard_works(cluster: &Cluster, client: &Client) {
    for node in cluster.primaries().await {
        let lock = client.lock(&cluster.name_on(node, "job").await).unwrap();
        let guard = acquire_free(&lock).await;
        assert!(exists(node, lock.name()).await);
        let waiter = spawn_waiter(lock.clone());
        wait_for_queue(node, lock.name(), 1).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert_eq!(finish("the waiter", waiter).await.unwrap().release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn every_way_to_connect_reaches_every_shard() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    let url = cluster.url();
    let prefix = cluster.prefix();
    let fred = Builder::from_config(Config::from_url(&url.replacen("://", "-cluster://", 1)).unwrap())
        .build()
        .unwrap();
    let stopped = Server::dedicated().await;
    stopped.kill().await;
    let first_is_down = cluster.nodes()[0].url_through(stopped.address());
    for client in [
        connect(&url, prefix).await,
        connect(&cluster.seeds_url(), prefix).await,
        builder(&url, prefix).connect_lazy().unwrap(),
        builder(&cluster.seeds_url(), prefix).connect_lazy().unwrap(),
        builder(&first_is_down, prefix).seeds([cluster.nodes()[1].address()]).connect().await.unwrap(),
        Client::builder_from_fred(&fred).prefix(prefix).connect().await.unwrap(),
    ] {
        assert_every_shard_works(&cluster, &client).await;
        assert_eq!(client.topology(), Topology::Cluster);
        assert_eq!(client.primaries().await.unwrap().len(), 3);
    }
}

#[tokio::test]
async fn a_cluster_that_hides_info_is_recognised_by_its_first_redirection() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    for node in cluster.nodes() {
        node.admin().await.call(&["ACL", "SETUSER", node.user(), "-info"]).await;
    }
    let client = connect(&cluster.url(), cluster.prefix()).await;
    assert_eq!(client.topology(), Topology::Proxy);
    assert_every_shard_works(&cluster, &client).await;
    assert_eq!(client.topology(), Topology::Cluster);
    assert_every_shard_works(&cluster, &client).await;
}

#[tokio::test]
async fn a_cluster_url_is_refused_by_a_standalone_server() {
    let server = Server::start().await;
    let error =
        builder(&server.url(), server.prefix()).topology(Topology::Cluster).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    assert!(error.to_string().contains("is not a cluster node"), "{error}");
    assert_eq!(connect(&server.url(), server.prefix()).await.topology(), Topology::Standalone);
}

#[tokio::test]
async fn overlapping_multi_locks_across_shards_do_not_deadlock() {
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    // Names with one hash tag need only one script. This comes first, so that no other request is counted.
    let counted =
        builder(&cluster.url(), cluster.prefix()).without_push().lease(LONG).command_timeout(TIMEOUT);
    let same_tag = counted.connect().await.unwrap().all(["{order}:a", "{order}:b"]).unwrap().no_wait();
    let _ = same_tag.acquire().await.unwrap().release().await;
    let mut admin = cluster.primary_of("{order}").await.admin().await;
    let before = stats(&mut admin).await.scripts();
    let _both = same_tag.acquire().await.unwrap();
    assert_eq!(stats(&mut admin).await.scripts() - before, 1);

    let mut names = Vec::new();
    for (node, stem) in cluster.primaries().await.into_iter().zip(["a", "b", "c"]) {
        names.push(cluster.name_on(node, stem).await);
    }
    let mut tasks = JoinSet::new();
    for order in [[0, 1, 2], [2, 1, 0]] {
        let all =
            connect(&cluster.url(), cluster.prefix()).await.all(order.map(|index| &names[index])).unwrap();
        tasks.spawn(async move {
            for _ in 0..20 {
                assert_eq!(all.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
            }
        });
    }
    finish("both clients", tasks.join_all()).await;

    let client = connect(&cluster.url(), cluster.prefix()).await;
    let _last = acquire_free(&client.lock(&names[2]).unwrap()).await;
    assert!(client.all(&names).unwrap().no_wait().acquire().await.is_busy());
    for name in &names[..2] {
        let lock = client.lock(name).unwrap();
        eventually("the busy try has left nothing", TIMEOUT, async || {
            lock.inspect().await.unwrap().is_free()
        })
        .await;
    }
}

#[tokio::test]
async fn pairs_with_one_hash_tag_share_calls_and_wake_redisson() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let client = connect(&cluster.nodes()[0].admin_url(), "").await;
    let locks: Vec<_> = (0..384).map(|n| client.lock(&format!("{{{}}}:{n}", n % 6)).unwrap()).collect();
    let pairs = async || {
        let tasks: Vec<_> = locks
            .iter()
            .cloned()
            .map(|lock| tokio::spawn(async move { acquire_free(&lock).await }))
            .collect();
        let guards = join_all(tasks).await;
        for outcome in join_all(guards.into_iter().map(|guard| tokio::spawn(guard.unwrap().release()))).await
        {
            assert_eq!(outcome.unwrap().unwrap(), Outcome::Released);
        }
    };
    let scripts = async || {
        let counts = cluster.nodes().iter().map(async |node| stats(&mut node.admin().await).await.scripts());
        join_all(counts).await.into_iter().sum::<u64>()
    };
    // The first round opens the connections and loads the scripts.
    pairs().await;

    let node = cluster.primary_of(locks[383].name()).await;
    let mut redisson = node.admin().await;
    let subscribe = if node.version_number() >= (7, 0) { "SSUBSCRIBE" } else { "SUBSCRIBE" };
    redisson.call(&[subscribe, &format!("redisson_lock__channel:{}", locks[383].name())]).await;
    let before = scripts().await;
    pairs().await;
    let calls = scripts().await - before;
    assert!(calls < 384, "{calls} calls for 768 operations");
    assert_eq!(finish("the wake-up", redisson.next()).await.texts()[2], "0");
}

#[tokio::test]
async fn waiters_poll_if_the_prefix_puts_their_channel_into_another_slot() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let url = cluster.nodes()[0].admin_url();
    let holder = connect(&url, "p{").await;
    let other = connect(&url, "p{").await;
    let guard = acquire_free(&holder.lock("tag}job").unwrap().renewed(LONG).unwrap()).await;
    let lock = other.lock("tag}job").unwrap().renewed(ms(3_000)).unwrap();
    let waiter = spawn_waiter(lock.clone());
    leasehold_tests::wait_for_waiters(&lock, 1, TIMEOUT).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(finish("the waiter", waiter).await.unwrap().is_held());
}

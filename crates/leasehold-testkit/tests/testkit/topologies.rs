//! Tests the testkit's replicas and slot migrations.

use std::time::Duration;

use leasehold_testkit::{Cluster, Replicated, Reply, Server, slot_of};

async fn call(server: &Server, args: &[&str]) -> Reply {
    server.admin().await.call(args).await
}

#[tokio::test]
async fn a_replica_with_cut_replication_misses_writes_until_it_is_restored() {
    let behind = Duration::from_secs(100);
    let Some(group) = Replicated::builder().replicas(2).replicas_behind(behind).start().await else { return };
    let primary = group.primary();
    let replica = &group.replicas()[0];
    let seconds = async |server| call(server, &["TIME"]).await.array()[0].int();
    assert!(seconds(replica).await + 99 <= seconds(primary).await);

    replica.cut_replication().await;
    let mut admin = primary.admin().await;
    admin.call(&["SET", "k", "v"]).await;
    assert_eq!(admin.call(&["WAIT", "1", "0"]).await.int(), 1);
    assert!(call(replica, &["GET", "k"]).await.is_nil());
    replica.restore_replication().await;
    group.wait_until_settled().await;
    assert_eq!(call(replica, &["GET", "k"]).await.text(), "v");
}

#[tokio::test]
async fn a_slot_moves_in_steps_whole_and_atomically() {
    let Some(cluster) = Cluster::builder().with_atomic_migration().start().await else { return };
    let [source, target, _] = cluster.nodes() else { panic!("expected three nodes") };
    for key in ["", "a", "{a}b", "{}a", "a{b", "a{{b}}", "}a{b}{c}"] {
        assert_eq!(call(source, &["CLUSTER", "KEYSLOT", key]).await.int(), i64::from(slot_of(key)), "{key}");
    }
    let key = format!("{}{}", cluster.prefix(), cluster.name_on(source, "job").await);
    let sibling = format!("{{{key}}}:sibling");
    assert_eq!(call(source, &["MSET", &key, "1", &sibling, "2"]).await.text(), "OK");

    let migration = cluster.begin_migration(&key, target).await;
    migration.move_keys(&[&key]).await;
    assert_eq!(migration.remaining_keys().await, [sibling.as_str()]);
    assert!(call(source, &["GET", &key]).await.error().unwrap().starts_with("ASK"));
    migration.finish().await;
    assert_eq!(call(target, &["MGET", &key, &sibling]).await.texts(), ["1", "2"]);

    cluster.migrate(&key, source).await;
    assert_eq!(cluster.primary_of(&key).await, source);
    for node in [target, source, target] {
        cluster.migrate_atomically(&key, node).await;
        assert_eq!(call(node, &["MGET", &key, &sibling]).await.texts(), ["1", "2"]);
    }
}

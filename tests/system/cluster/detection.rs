//! The warning that a cluster's failover takes longer than a hold can wait.

use leasehold_testkit::Cluster;

use crate::support::detection::assert_warns_once;

#[tokio::test]
async fn a_slow_cluster_causes_one_warning() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    for node in cluster.nodes() {
        let mut admin = node.admin().await;
        admin.call(&["CONFIG", "SET", "cluster-node-timeout", "15000"]).await;
        admin.call(&["ACL", "SETUSER", "default", "on", "nopass", "~*", "&*", "+@all"]).await;
    }
    let url = format!("redis://{}", cluster.nodes()[0].address());
    assert_warns_once(&url, cluster.prefix(), "cluster-node-timeout", 49).await;
}

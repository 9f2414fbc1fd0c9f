//! Addresses that a cluster or a Sentinel announces, and that cannot be reached or are not those of its peers.

use leasehold_testkit::{Cluster, Sentinel};

use crate::support::{execute, inspectable, leasehold_at};

async fn assert_explained(url: &str, prefix: &str, name: &str, announcer: &str, remedy: &str) {
    let check = async |arguments: &[&str]| {
        let output = execute(&mut leasehold_at(url, prefix, arguments)).await;
        let text = format!("{}{}", output.out, output.err);
        assert_ne!(output.code, Some(0), "{arguments:?}: {output:?}");
        let (_, advice) = text.split_once("try again after the failover").unwrap_or_default();
        assert!(advice.contains(announcer) && advice.contains(remedy), "{arguments:?}: {output:?}");
        assert!(!text.contains("map_address"), "{arguments:?}: {output:?}");
    };
    futures_util::future::join_all(
        [&["run", "-n", name, "true"][..], &["list"], &["jobs"], &["doctor"]].map(check),
    )
    .await;
}

#[tokio::test]
async fn the_error_names_the_sentinel_and_the_remedy() {
    let Some(group) = Sentinel::builder().nodes(inspectable()).start().await else { return };
    group.monitor(1).await;
    assert_explained(&group.url(), group.prefix(), "a", "the Sentinel 127.0.0.1:", "replica-announce-ip")
        .await;
}

#[tokio::test]
async fn the_error_names_the_cluster_and_the_remedy() {
    let builder = Cluster::builder().primaries(1).replicas(0).nodes(inspectable());
    let Some(cluster) = builder.start().await else { return };
    let seed = &cluster.nodes()[0];
    let name = cluster.name_on(seed, "a").await;
    seed.admin().await.call(&["CONFIG", "SET", "cluster-announce-port", "1"]).await;
    let announcer = format!("the cluster at {} announces", seed.address());
    assert_explained(&cluster.url(), cluster.prefix(), &name, &announcer, "cluster-announce-ip").await;
}

#[tokio::test]
async fn a_node_that_names_itself_by_another_address_than_its_peers_is_listed() {
    let builder = Cluster::builder().primaries(2).replicas(0).nodes(inspectable());
    let Some(cluster) = builder.start().await else { return };
    let node = &cluster.nodes()[1];
    if node.lacks("announced host names", (7, 0)) {
        return;
    }
    let call = async |arguments: &[&str]| {
        let output = execute(&mut leasehold_at(&cluster.url(), cluster.prefix(), arguments)).await;
        assert_eq!(output.code, Some(0), "{arguments:?}: {output:?}");
        output.out
    };
    let name = cluster.name_on(node, "a").await;
    call(&["run", &name, "--slot=x", "--retention=1d", "true"]).await;
    call(&["acquire", &name]).await;
    for (setting, value) in
        [("cluster-announce-hostname", "localhost"), ("cluster-preferred-endpoint-type", "hostname")]
    {
        assert_eq!(node.admin().await.call(&["CONFIG", "SET", setting, value]).await.error(), None);
    }
    for subcommand in ["list", "jobs"] {
        assert!(call(&[subcommand]).await.contains(&name), "{subcommand}");
    }
}

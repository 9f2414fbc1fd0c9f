//! The ways in which a cluster announces its nodes.

use std::collections::HashMap;

use leasehold::ErrorKind;
use leasehold_testkit::{Cluster, Relay, Server, eventually};

use crate::cluster::routing::assert_every_shard_works;
use crate::support::addresses::{CLOSED_PORT, assert_explained};
use crate::support::{TIMEOUT, builder, connect};

async fn configure(cluster: &Cluster, setting: &str, value: &str) {
    for node in cluster.nodes() {
        assert_eq!(node.admin().await.call(&["CONFIG", "SET", setting, value]).await.error(), None);
    }
}

#[tokio::test]
async fn nodes_are_reached_by_host_name_and_without_a_host() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    if cluster.nodes()[0].version_number() < (7, 0) {
        return leasehold_testkit::skip_optional("this server announces only IP addresses");
    }
    // Without a host name, the first type announces `?`.
    for endpoint_type in ["hostname", "unknown-endpoint"] {
        configure(&cluster, "cluster-preferred-endpoint-type", endpoint_type).await;
        let client = connect(&cluster.url(), cluster.prefix()).await;
        assert_every_shard_works(&cluster, &client).await;
        // A redirection uses the same form.
        let lock = client.lock(&cluster.name_on(&cluster.nodes()[0], endpoint_type).await).unwrap();
        let guard = lock.acquire().await.unwrap();
        let migration = cluster.begin_migration(lock.name(), &cluster.nodes()[1]).await;
        migration.move_keys(&[lock.name()]).await;
        guard.confirm().await.unwrap();
        migration.finish().await;
        guard.confirm().await.unwrap();
    }
    configure(&cluster, "cluster-announce-hostname", "localhost").await;
    configure(&cluster, "cluster-preferred-endpoint-type", "hostname").await;
    let client = connect(&cluster.url(), cluster.prefix()).await;
    eventually("every node is announced by name", TIMEOUT, async || {
        client.primaries().await.unwrap().iter().all(|primary| primary.address().starts_with("localhost:"))
    })
    .await;
    assert_every_shard_works(&cluster, &client).await;
}

#[tokio::test]
async fn announced_addresses_are_translated() {
    let Some(cluster) = Cluster::start(2, 0).await else { return };
    let relays: Vec<_> = cluster.nodes().iter().map(Relay::to).collect();
    let addresses = cluster.nodes().iter().map(|node| node.address().to_owned());
    let table: HashMap<_, _> = addresses.zip(relays.iter().map(Relay::address)).collect();
    let translated =
        builder(&relays[0].url(), cluster.prefix()).map_address(move |announced| table[announced].clone());
    assert_every_shard_works(&cluster, &translated.connect().await.unwrap()).await;
    assert!(relays[1].accepted() > 0);

    for map in [(|_| "no port".to_owned()) as fn(&str) -> String, |_| panic!("the user's function fails")] {
        let client = builder(&relays[0].url(), cluster.prefix()).map_address(map).connect().await.unwrap();
        let error = client.lock("job").unwrap().no_wait().acquire().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
        assert!(error.to_string().contains("`map_address` did not return host:port"), "{error}");
    }
}

/// The certificate lists `localhost` and `127.0.0.1`, but not the address at which the nodes are then reached.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn nodes_announced_by_ip_are_verified_with_the_name_of_the_seed() {
    let nodes = Server::builder().tls().arg("bind", "127.0.0.1 127.0.0.2");
    let Some(cluster) = Cluster::builder().primaries(2).replicas(0).nodes(nodes).start().await else {
        return;
    };
    let seed = &cluster.nodes()[0];
    let connect_to = async |host: &str| {
        let builder = builder(&seed.url_through(&format!("{host}:{}", seed.port())), cluster.prefix());
        let builder = builder.authorities(seed.ca_certificate().unwrap().as_bytes());
        builder.map_address(|announced| announced.replace("127.0.0.1", "127.0.0.2")).connect().await.unwrap()
    };
    assert_every_shard_works(&cluster, &connect_to("localhost").await).await;

    let lock =
        connect_to("127.0.0.1").await.lock(&cluster.name_on(&cluster.nodes()[1], "job").await).unwrap();
    let error = lock.no_wait().acquire().await.unwrap_err();
    assert!(error.to_string().contains("issued for another host name"), "{error}");
}

#[tokio::test]
async fn an_unreachable_address_is_traced_to_the_cluster() {
    let Some(cluster) = Cluster::start(1, 0).await else { return };
    let seed = &cluster.nodes()[0];
    let name = cluster.name_on(seed, "job").await;
    configure(&cluster, "cluster-announce-port", &CLOSED_PORT.to_string()).await;
    let client = connect(&cluster.url(), cluster.prefix()).await;
    let error = client.lock(&name).unwrap().no_wait().acquire().await.unwrap_err();
    assert_explained(&error, &format!("the cluster at {} announces", seed.address()), "cluster-announce-ip");
}

#[test]
fn a_fred_configuration_is_refused_for_a_cluster_database_other_than_0() {
    let config = |url| leasehold::ConnectionInfo::from_url(url).unwrap().to_fred_config();
    for url in ["redis-cluster://a/1", "redis://a?topology=cluster&db=1", "redis://a/1?node=b:6379"] {
        let error = config(url).expect_err(url);
        assert_eq!(error.kind(), leasehold::ErrorKind::Invalid);
        assert!(error.to_string().contains("database 0"), "{error}");
    }
    assert!(config("redis-cluster://a/0").unwrap().server.is_clustered());
    assert_eq!(config("redis-sentinel://a/1?sentinelServiceName=main").unwrap().database, Some(1));
}

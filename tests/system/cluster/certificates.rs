//! A TLS cluster in which each node has its own certificate.

use leasehold_testkit::{Cluster, Server};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::cluster::routing::assert_every_shard_works;
use crate::support::builder;

/// All nodes are announced as `127.0.0.1`, and the seed is `localhost`.
#[tokio::test]
async fn certificate_may_list_the_announced_address_or_the_name_of_the_seed() {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, "test authority");
    let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let directory = format!("{}/certificates-{}", env!("CARGO_TARGET_TMPDIR"), std::process::id());
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(format!("{directory}/ca"), issuer.pem()).unwrap();
    for (index, name) in ["localhost", "127.0.0.1"].into_iter().enumerate() {
        let key = KeyPair::generate().unwrap();
        let certificate =
            CertificateParams::new([name.to_owned()]).unwrap().signed_by(&key, &issuer).unwrap();
        std::fs::write(format!("{directory}/{index}"), certificate.pem() + &key.serialize_pem()).unwrap();
    }
    let files = directory.clone();
    let cluster =
        Cluster::builder().primaries(2).nodes(Server::builder().tls()).each_node(move |index, node| {
            let own = format!("{files}/{index}");
            node.arg("tls-cert-file", &own)
                .arg("tls-key-file", &own)
                .arg("tls-ca-cert-file", &format!("{files}/ca"))
        });
    let cluster = cluster.start().await;
    std::fs::remove_dir_all(directory).unwrap();
    let Some(cluster) = cluster else { return };

    let seed = &cluster.nodes()[0];
    let builder = builder(&seed.url_through(&format!("localhost:{}", seed.port())), cluster.prefix());
    let client = builder.authorities(issuer.pem().as_bytes()).connect().await.unwrap();
    assert_every_shard_works(&cluster, &client).await;
}

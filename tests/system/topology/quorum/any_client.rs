//! Code that serves both kinds of client.

use leasehold::{AnyClient, ErrorKind, blocking};
use leasehold_tests::Limited;

use super::support::{SOON, builder, client, servers};

#[tokio::test]
async fn one_code_path_serves_a_client_and_a_quorum() {
    let servers = servers(3).await;
    let clients: [AnyClient; 2] =
        [leasehold_tests::client(&servers[0]).await.into(), client(&servers).await.into()];
    for (name, client) in ["a", "b"].into_iter().zip(clients) {
        assert!(client.health().await.is_ready() && client.address().contains(servers[0].address()));
        let guard = client.lock(name).unwrap().acquire().await.unwrap();
        let rival = blocking::AnyClient::from(client.clone()).lock(name).unwrap();
        let attempt = tokio::task::spawn_blocking(move || rival.no_wait().run(|_| ())).await.unwrap();
        assert!(attempt.is_busy());
        tokio::join!(client.close_within(SOON), async move { guard.lost().await });
        assert_eq!(client.lock(name).unwrap().acquire().await.unwrap_err().kind(), ErrorKind::Closed);
    }
}

#[tokio::test]
async fn the_work_of_a_reentrant_quorum_client_reenters() {
    let servers = servers(3).await;
    let lock = builder(&servers).reentrant().connect().await.unwrap().lock("a").unwrap();
    let nested = async |_| lock.no_wait().acquire().await.unwrap().hold_count();
    assert_eq!(lock.run(nested).await.unwrap().into_output().unwrap(), 2);
}

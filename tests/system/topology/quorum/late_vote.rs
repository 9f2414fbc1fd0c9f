//! A vote request that is still in flight when the hold ends.

use std::time::Duration;

use leasehold::{Outcome, QuorumClient};
use leasehold_testkit::{Fault, Proxy, eventually};
use leasehold_tests::inspector::Inspector;

use super::support::{SOON, servers};

/// A dropped guard is released over the background connection, so the release can overtake the vote.
#[tokio::test]
async fn a_vote_that_is_overtaken_by_the_release_leaves_no_hold() {
    let servers = servers(3).await;
    let mut proxies: Vec<_> = servers.iter().map(|server| (Proxy::to(server), server)).collect();
    proxies.sort_by_key(|(proxy, _)| proxy.address());
    let builder = QuorumClient::builder(proxies.iter().map(|(proxy, _)| proxy.url()));
    let builder = builder.prefix(servers[0].prefix()).settle(Duration::ZERO).lease(SOON * 10);
    let lock = builder.command_timeout(SOON).connect().await.unwrap().lock("a").unwrap();
    let (proxy, server) = &proxies[2];
    let mut inspector = Inspector::on(server).await;

    // Loads the scripts.
    let guard = lock.no_wait().acquire().await.unwrap();
    eventually("the last server has voted", SOON, async || inspector.holder("a").await.is_some()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    eventually("the last server has released", SOON, async || inspector.holder("a").await.is_none()).await;

    // Only the vote script reads the server's start time.
    let is_vote = |args: &[Vec<u8>]| args.iter().any(|arg| arg.ends_with(b":born"));
    proxy.on_request(move |request| is_vote(request.args).then_some(Fault::Delayed(Duration::from_secs(1))));
    drop(lock.no_wait().acquire().await.unwrap());
    // An inspection waits for all servers, and follows the vote on its connection.
    lock.inspect().await.unwrap();
    eventually("the late vote is void", SOON / 6, async || inspector.holder("a").await.is_none()).await;
}

//! Only a majority of valid votes grants the lock.

use std::time::Duration;

use leasehold::{ErrorKind, Holder, Outcome, QuorumClient};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::Limited;
use leasehold_tests::inspector::Inspector;

use super::support::{LONG_LEASE, SOON, builder, client, servers, wait_until_clean};

#[tokio::test]
async fn lock_is_exclusive_and_busy_names_the_holder() {
    let servers = servers(3).await;
    let a = client(&servers).await;
    let b = client(&servers).await;
    let (a, b) = (a.lock("a").unwrap(), b.lock("a").unwrap());
    let mut last = 0;
    for _ in 0..5 {
        let guard = a.no_wait().acquire().await.unwrap();
        assert!(guard.token().sequence() > last);
        last = guard.token().sequence();
        let busy = b.no_wait().acquire().await.unwrap_busy();
        let holder = busy.holder().and_then(leasehold::Holder::client).unwrap();
        assert_eq!(holder.owner(), guard.owner_id());
        assert_eq!(b.inspect().await.unwrap().held().unwrap().holder().owner(), guard.owner_id());
        assert!(guard.confirm().await.unwrap() > Duration::from_secs(10));
        assert_eq!(guard.token().sequence(), last, "a renewal keeps the token");
        assert!(guard.hand_off().is_err());
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let guard = b.acquire().await.unwrap();
        assert!(guard.token().sequence() > last);
        last = guard.token().sequence();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    wait_until_clean(&servers).await;
}

/// The server's latest writes had not reached its disk.
#[tokio::test]
async fn server_restarted_with_stale_data_does_not_vote() {
    let mut servers = Vec::new();
    for _ in 0..3 {
        servers.push(Server::builder().arg("appendonly", "yes").start().await);
    }
    if servers[0].skip_in_container() {
        return;
    }
    // The first server has the queue, and a busy reply from it would end the attempt. So it is the one to
    // lose data.
    servers.sort_by_key(|server| server.address().to_owned());
    let mut inspectors = Vec::new();
    for server in &servers {
        let mut inspector = Inspector::on(server).await;
        inspector.mark_settled().await;
        inspectors.push(inspector);
    }
    let connect = async || builder(&servers).settle(LONG_LEASE).lease(LONG_LEASE).connect().await.unwrap();
    let a = connect().await;
    let synced = servers[0].aof_position().await;
    // A fixed lease, because a renewal would restore the votes that are removed below.
    let held = a.lock("a").unwrap().fixed(LONG_LEASE).unwrap().acquire().await.unwrap();
    for inspector in &mut inspectors {
        eventually("every server has voted", SOON, async || inspector.holder("a").await.is_some()).await;
    }
    // Simulates a third server that was never reached. The first two are the holder's majority.
    let key = inspectors[2].key("a");
    assert!(inspectors[2].admin.call(&["DEL", &key]).await.error().is_none());
    servers[0].lose_power(&synced).await;
    assert_eq!(
        Inspector::on(&servers[0]).await.holder("a").await,
        None,
        "the server must have lost the vote"
    );
    let second = connect().await.lock("a").unwrap().no_wait().acquire().await;
    assert!(second.is_err(), "two holders: {second:?}");
    assert!(held.is_held());
}

/// Without the run ID, the client cannot detect that the server has restarted and lost data.
#[tokio::test]
async fn server_without_a_readable_run_id_does_not_vote() {
    let servers = servers(3).await;
    let client = client(&servers).await;
    for server in &servers[..2] {
        let args = ["ACL", "SETUSER", server.user(), "-info"];
        assert_eq!(server.admin().await.call(&args).await.error(), None);
    }
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    assert!(error.to_string().contains("+info"), "{error}");
}

#[tokio::test]
async fn busy_reports_the_minimum_hold_time() {
    let servers = servers(3).await;
    let a = client(&servers).await;
    let b = client(&servers).await;
    let held = a.lock("a").unwrap().min_hold(SOON).unwrap().acquire().await.unwrap();
    let owner = held.owner_id();
    let _ = held.release().await.unwrap();
    let busy = b.lock("a").unwrap().no_wait().acquire().await.unwrap_busy();
    assert!(matches!(busy.holder(), Some(Holder::Resting(last)) if last.owner() == owner), "{busy}");
}

#[tokio::test]
async fn connect_rejects_too_few_distinct_or_reachable_servers() {
    let server = Server::start().await;
    let url = server.url();
    for urls in [vec![url.clone(); 2], vec![url.clone(); 3]] {
        let error = QuorumClient::connect(urls).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    }
    let other = Server::dedicated().await;
    let wrong_password = format!("redis://unknown:pw@{}", other.address());
    let down = servers(2).await;
    for server in &down {
        server.kill().await;
    }
    for third in [down[1].url(), wrong_password] {
        let error = QuorumClient::connect([&url, &down[0].url(), &third]).await.unwrap_err();
        let message = error.to_string();
        assert!(message.contains(" of 3 servers ") && message.contains("and 2 are needed"), "{error}");
        assert_eq!(error.kind(), ErrorKind::Unavailable, "an unreachable server may come back: {error}");
    }
}

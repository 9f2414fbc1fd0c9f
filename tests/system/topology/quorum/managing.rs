//! Listing the locks of a quorum, and asking their holders to stop.

use leasehold::StopOutcome;
use leasehold_testkit::{ACL_RULE, Server};
use leasehold_tests::{ms, wait_for_waiters};

use super::support::{LONG_LEASE, SOON, builder, servers};

#[tokio::test]
async fn holder_is_listed_and_asked_while_a_minority_is_down() {
    let mut servers = Vec::new();
    for _ in 0..3 {
        servers.push(Server::builder().dedicated().acl(&format!("{ACL_RULE} +scan")).start().await);
    }
    servers.sort_by(|a, b| a.address().cmp(b.address()));
    let connect =
        async || builder(&servers).lease(LONG_LEASE).command_timeout(ms(1_000)).connect().await.unwrap();
    let holder = connect().await;
    let operator = connect().await;
    let guard = holder.lock("a").unwrap().acquire().await.unwrap();
    guard.confirm().await.unwrap();
    let lock = operator.lock("a").unwrap();
    let waiter = tokio::spawn({
        let lock = lock.clone().label("next").unwrap();
        async move { lock.acquire().await }
    });
    wait_for_waiters(&lock, 1, SOON).await;
    assert_eq!(operator.inspect("a").await.unwrap().waiters()[0].label(), Some("next"));
    waiter.abort();

    servers[0].pause().await;
    let mut listing = operator.list(None);
    let seen = listing.next().await.unwrap().unwrap();
    assert_eq!((seen.name(), seen.holds()[0].holder().owner()), ("a", &*guard.owner_id()));
    assert!(listing.next().await.is_none());
    assert_eq!(lock.request_stop(&seen.as_lock().unwrap(), "why").await.unwrap(), StopOutcome::Requested);
    guard.confirm().await.unwrap();
    assert_eq!(guard.stop_reason(), Some("why"));

    servers[1].pause().await;
    let error = lock.request_stop(&seen.as_lock().unwrap(), "why").await.unwrap_err();
    assert!(error.to_string().contains("of 3 servers"), "{error}");
}

#[tokio::test]
async fn state_is_unknown_if_a_silent_server_decides_it() {
    let servers = servers(3).await;
    let client = builder(&servers).lease(LONG_LEASE).connect().await.unwrap();
    // A key on the first server would block the queue.
    let mut admin = servers[2].admin().await;
    let key = format!("{}a", servers[0].prefix());
    admin.call(&["SET", &key, "theirs", "EX", "600"]).await;
    let lock = client.lock("a").unwrap();
    let _guard = lock.max_wait(SOON).acquire().await.unwrap();
    assert!(lock.inspect().await.unwrap().held().is_some());

    servers[1].admin().await.call(&["ACL", "SETUSER", servers[1].user(), "-evalsha", "-eval"]).await;
    for error in [lock.inspect().await.unwrap_err(), client.inspect("a").await.unwrap_err()] {
        assert!(error.is_temporary() && error.to_string().contains("the state is unknown"), "{error}");
    }
    assert!(client.inspect("b").await.unwrap().is_free());
}

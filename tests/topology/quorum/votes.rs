//! A majority holds, and nothing less.

use std::time::Duration;

use leasehold::{Attempt, ErrorKind, Holder, Outcome, QuorumClient};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;

use crate::quorum::faults::LONG_LEASE;
use crate::quorum::{SOON, client, options, servers, until_nothing_is_left};

#[tokio::test]
async fn one_holds_and_the_others_are_told_who() {
    let servers = servers(3).await;
    let (a, b) = (client(&servers).await, client(&servers).await);
    let (a, b) = (a.lock("a").unwrap(), b.lock("a").unwrap());
    let mut last = 0;
    for _ in 0..5 {
        let Attempt::Acquired(guard) = a.try_acquire().await.unwrap() else { panic!("it is free") };
        assert!(guard.token().sequence() > last);
        last = guard.token().sequence();
        let Attempt::Busy(busy) = b.try_acquire().await.unwrap() else { panic!("two hold it") };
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
    until_nothing_is_left(&servers).await;
}

#[tokio::test]
async fn any_later_majority_knows_the_token() {
    let servers = servers(3).await;
    // A counter that is a year ahead on one server alone.
    let near = client(&servers).await.lock("b").unwrap().acquire().await.unwrap().token().sequence();
    let far = near + 365 * 86_400_000_000;
    let mut admin = servers[2].admin().await;
    let fence = format!("{{{}a}}:fence", servers[2].prefix());
    assert!(admin.call(&["SET", &fence, &far.to_string()]).await.error().is_none());
    let lock = client(&servers).await.lock("a").unwrap();
    let first = lock.acquire().await.unwrap();
    let token = first.token().sequence();
    let _ = first.release().await.unwrap();
    // Without the one that knew it first.
    servers[2].kill().await;
    let second = client(&servers).await.lock("a").unwrap().acquire().await.unwrap();
    assert!(second.token().sequence() > token, "{} after {token}", second.token().sequence());
}

#[tokio::test]
async fn case_x34_a_server_that_came_back_empty_has_no_vote() {
    let servers = servers(3).await;
    let lease = Duration::from_secs(3);
    let connect = async || options(&servers).settle(lease).lease(lease).connect().await.unwrap();
    let (a, b) = (connect().await, connect().await);
    // New servers count as empty ones: their first lease is waited for.
    let held =
        tokio::time::timeout(SOON, a.lock("a").unwrap().acquire()).await.expect("they settle").unwrap();
    servers[1].restart().await;
    servers[2].kill().await;
    // One yes of ours is left of three, and the empty one must not make two for anybody else: not until it has settled,
    // and by then nobody can believe in ours.
    let b = b.lock("a").unwrap();
    eventually("the next one holds", SOON, async || {
        let second = b.try_acquire().await;
        let acquired = matches!(second, Ok(Attempt::Acquired(_)));
        assert!(!(acquired && held.is_held()), "two hold it: {second:?}");
        acquired
    })
    .await;
}

/// What it had answered last had not reached its disk.
#[tokio::test]
async fn a_server_that_came_back_with_an_older_file_has_no_vote() {
    let mut servers = Vec::new();
    for _ in 0..3 {
        servers.push(Server::builder().arg("appendonly", "yes").start().await);
    }
    if servers[0].shut_in() {
        return;
    }
    // The first has the queue, and its no would be the end.
    servers.sort_by_key(|server| server.address().to_owned());
    let mut inspectors = Vec::new();
    for server in &servers {
        let mut inspector = Inspector::on(server).await;
        inspector.has_settled().await;
        inspectors.push(inspector);
    }
    let connect = async || options(&servers).settle(LONG_LEASE).lease(LONG_LEASE).connect().await.unwrap();
    let a = connect().await;
    let synced = servers[0].synced().await;
    // No renewal: what is taken away below stays away.
    let held = a.lock("a").unwrap().fixed(LONG_LEASE).unwrap().acquire().await.unwrap();
    for inspector in &mut inspectors {
        eventually("all have voted", SOON, async || inspector.holder("a").await.is_some()).await;
    }
    // As if the third had not been reached: the others are the holder's majority.
    let key = inspectors[2].key("a");
    assert!(inspectors[2].admin.call(&["DEL", &key]).await.error().is_none());
    servers[0].lose_power(&synced).await;
    assert_eq!(Inspector::on(&servers[0]).await.holder("a").await, None, "it has forgotten the holder");
    let second = connect().await.lock("a").unwrap().try_acquire().await;
    assert!(!matches!(second, Ok(Attempt::Acquired(_))), "two hold it: {second:?}");
    assert!(held.is_held());
}

/// Nobody could say whether it has lost anything.
#[tokio::test]
async fn a_server_that_does_not_say_which_process_it_is_has_no_vote() {
    let servers = servers(3).await;
    let client = client(&servers).await;
    for server in &servers[..2] {
        let words = ["ACL", "SETUSER", server.user(), "-info"];
        assert_eq!(server.admin().await.call(&words).await.error(), None);
    }
    let error = client.lock("a").unwrap().try_acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    assert!(error.to_string().contains("+info"), "{error}");
}

#[tokio::test]
async fn a_lock_that_rests_is_shown_as_such() {
    let servers = servers(3).await;
    let (a, b) = (client(&servers).await, client(&servers).await);
    let held = a.lock("a").unwrap().min_hold(SOON).unwrap().acquire().await.unwrap();
    let owner = held.owner_id();
    let _ = held.release().await.unwrap();
    let Attempt::Busy(busy) = b.lock("a").unwrap().try_acquire().await.unwrap() else { panic!("it rests") };
    assert!(matches!(busy.holder(), Some(Holder::Resting(last)) if last.owner() == owner), "{busy}");
}

#[tokio::test]
async fn the_queue_of_a_server_that_came_back_empty_is_no_vote() {
    let servers = servers(3).await;
    let lease = Duration::from_secs(6);
    let connect = async || options(&servers).settle(lease).lease(lease).connect().await.unwrap();
    let (a, b) = (connect().await, connect().await);
    let held =
        tokio::time::timeout(SOON, a.lock("a").unwrap().acquire()).await.expect("they settle").unwrap();
    let mut by_address: Vec<_> = servers.iter().collect();
    by_address.sort_by_key(|server| server.address().to_owned());
    // The holder's majority was the first two: the third had not answered. Then the first, which has the queue, loses
    // its data. Its turn and the vote of the third would make two.
    let key = format!("{}a", servers[0].prefix());
    assert!(by_address[2].admin().await.call(&["DEL", &key]).await.error().is_none());
    assert!(by_address[0].admin().await.call(&["FLUSHALL"]).await.error().is_none());
    let second = b.lock("a").unwrap().acquire_within(Duration::from_secs(1)).await;
    assert!(!matches!(second, Ok(Attempt::Acquired(_))), "two hold it: {second:?}");
    drop(held);
}

#[tokio::test]
async fn what_is_no_quorum_is_refused() {
    let server = Server::start().await;
    let url = server.url();
    for urls in [vec![url.clone(); 2], vec![url.clone(); 3]] {
        let error = QuorumClient::connect(urls).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    }
    let other = Server::own().await;
    let denies = format!("redis://nobody:pw@{}", other.address());
    for third in ["redis://127.0.0.1:2", &denies] {
        let error = QuorumClient::connect([&url, "redis://127.0.0.1:1", third]).await.unwrap_err();
        assert!(error.to_string().contains("1 of 3 servers can be reached, 2 are needed"), "{error}");
        assert_eq!(error.kind(), ErrorKind::Unavailable, "the first may come back: {error}");
    }
}

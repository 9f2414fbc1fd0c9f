//! Latches and barriers, whose waiters hold no share and are released together.

use super::*;

const OPEN: Share = Share::NOTHING;

fn latch(server: &TestServer) -> Keys {
    keys(server, "latch").of_kind(Kind::Latch)
}

#[tokio::test]
async fn cancelled_wait_leaves_the_latch_closed() {
    let server = TestServer::start().await;
    let keys = latch(&server);
    let mut client = Client::new(&server).await;
    let closer = client.new_owner();
    assert_eq!(
        client.change(&keys, closer, ChangeOp::Close(2, None)).await.unwrap().body,
        ChangeReply::Applied(2)
    );
    let (waiter, _) = client.enqueue_share(&keys, OPEN).await;
    let left = client.release(&keys, waiter).await.body;
    assert!(matches!(left, ReleaseReply::NotHeld { queued: true, .. }));
    assert_eq!(client.snapshot(&keys).await.used, 2);
}

#[tokio::test]
async fn repeated_latch_request_counts_once() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = latch(&server);
    let mut client = Client::new(&server).await;
    let closer = client.new_owner();
    let other = client.new_owner();
    let counter = client.new_owner();
    for _ in 0..2 {
        let closed = client.change(&keys, closer, ChangeOp::Close(3, Some(LEASE))).await.unwrap();
        assert_eq!(closed.body, ChangeReply::Applied(3));
    }
    assert_all_expire(&server).await;
    assert_eq!(client.change(&keys, other, ChangeOp::Close(9, None)).await.unwrap().body, ChangeReply::Busy);
    for _ in 0..2 {
        assert_eq!(
            client.change(&keys, counter, ChangeOp::CountDown(2)).await.unwrap().body,
            ChangeReply::Applied(1)
        );
    }
    let (waiter, _) = client.enqueue_share(&keys, OPEN).await;
    let last = client.new_owner();
    let opened = client.change(&keys, last, ChangeOp::CountDown(5)).await.unwrap();
    assert_eq!((opened.body, owners(&opened.grants)), (ChangeReply::Applied(0), vec![waiter]));
    assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name(), &keys.queue().concat()]).await.int(), 0);
    assert_all_expire(&server).await;
}

/// One script releases 64 waiters, and the latch is closed again before the rest are released.
#[tokio::test]
async fn closing_a_latch_again_releases_its_previous_waiters() {
    let server = TestServer::start().await;
    let keys = latch(&server);
    let mut client = Client::new(&server).await;
    let one = client.new_owner();
    let two = client.new_owner();
    let three = client.new_owner();
    client.change(&keys, one, ChangeOp::Close(1, None)).await.unwrap();
    for _ in 0..70 {
        client.enqueue_share(&keys, OPEN).await;
    }
    let opened = client.change(&keys, two, ChangeOp::CountDown(1)).await.unwrap();
    assert_eq!((opened.grants.len(), opened.more_to_grant), (64, true));
    let closed = client.change(&keys, three, ChangeOp::Close(1, None)).await.unwrap();
    assert_eq!((closed.body, closed.grants.len(), closed.more_to_grant), (ChangeReply::Applied(1), 6, false));
    let (waiter, ticket) = client.enqueue_share(&keys, OPEN).await;
    let check = client.acquire_share(&keys, waiter, OPEN, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(check.body, AcquireReply::Queued { position: 0, .. }));
}

#[tokio::test]
async fn served_waiter_passes_a_latch_only_if_the_mark_covers_its_ticket() {
    let server = TestServer::start().await;
    let keys = latch(&server);
    let mut client = Client::new(&server).await;
    let [closer, counter] = [client.new_owner(), client.new_owner()];
    client.change(&keys, closer, ChangeOp::Close(1, None)).await.unwrap();
    let (waiter, ticket) = client.enqueue_share(&keys, OPEN).await;
    client.change(&keys, counter, ChangeOp::CountDown(1)).await.unwrap();
    let mut admin = server.admin().await;
    let waiters = keys.waiters().concat();
    let recheck = async || client.acquire_share(&keys, waiter, OPEN, Mode::Wait(Some(ticket))).await.unwrap();
    expect_held(&recheck().await);
    // A server that has lost its last writes can still have the hash of an earlier latch.
    admin_call(&mut admin, &["HSET", &waiters, "opened", "3000"]).await;
    assert!(matches!(recheck().await.body, AcquireReply::OwnerEnded));
}

#[tokio::test]
async fn arrival_during_a_barrier_release_joins_the_next_generation() {
    let server = TestServer::start().await;
    let keys = keys(&server, "barrier").of_kind(Kind::Barrier);
    let parties = permits(0, 70);
    let mut client = Client::new(&server).await;
    let mut all = Vec::new();
    for _ in 0..69 {
        all.push(client.enqueue_share(&keys, parties).await.0);
    }
    assert_all_expire(&server).await;
    let last = client.new_owner();
    // The last arrival completes the barrier, and the first 64 waiters are released.
    let reply = client.acquire_share(&keys, last, parties, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { position: 5, .. }), "{:?}", reply.body);
    assert!(reply.more_to_grant);
    assert_eq!(owners(&reply.grants), all[..64]);
    // The next script releases the rest, but not the new arrival.
    let newcomer = client.new_owner();
    let reply = client.acquire_share(&keys, newcomer, parties, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { position: 0, .. }), "{:?}", reply.body);
    assert_eq!((owners(&reply.grants).len(), reply.more_to_grant), (6, false));
    for _ in 0..68 {
        client.enqueue_share(&keys, parties).await;
    }
    let last = client.new_owner();
    assert!(client.acquire_share(&keys, last, parties, Mode::Wait(None)).await.unwrap().more_to_grant);
    let unused_owner = client.new_owner();
    assert_eq!(client.release(&keys, unused_owner).await.grants.len(), 6);
}

/// The reply or message that released the waiter was lost, or crossed with its recheck.
#[tokio::test]
async fn released_party_does_not_queue_again() {
    let server = TestServer::start().await;
    let keys = keys(&server, "again").of_kind(Kind::Barrier);
    let parties = permits(0, 3);
    let mut one = Client::new(&server).await;
    let mut other = Client::new(&server).await;
    one.ensure_subscribed().await;
    let first = one.enqueue_share(&keys, parties).await;
    let second = one.enqueue_share(&keys, parties).await;
    let last = other.new_owner();
    for _ in 0..2 {
        expect_held(&other.acquire_share(&keys, last, parties, Mode::Wait(None)).await.unwrap());
    }
    for (owner, ticket) in [first, second] {
        expect_held(&one.acquire_share(&keys, owner, parties, Mode::Wait(Some(ticket))).await.unwrap());
    }
    let next = one.new_owner();
    let next = one.acquire_share(&keys, next, parties, Mode::Wait(None)).await.unwrap();
    assert!(matches!(next.body, AcquireReply::Queued { position: 0, .. }), "{:?}", next.body);
    assert_all_expire(&server).await;
}

/// Moves a client's liveness deadline into the past, as if it had died while the server still counts it as subscribed.
async fn mark_late(admin: &mut Admin, keys: &Keys, client: Uuid) {
    let waiters = keys.waiters().concat();
    let liveness = format!("c:{client}");
    let entry = admin_call(admin, &["HGET", &waiters, &liveness]).await.text();
    let (_, channel) = entry.split_once(' ').unwrap();
    let now = admin_call(admin, &["EVAL", "return redis.call('TIME')[1]", "0"]).await.text();
    admin_call(admin, &["HSET", &waiters, &liveness, &format!("{now}000000 {channel}")]).await;
}

#[tokio::test]
async fn late_client_does_not_count_at_a_barrier() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "late").of_kind(Kind::Barrier);
    let parties = permits(0, 3);
    let mut slow = Client::new(&server).await;
    let mut client = Client::new(&server).await;
    slow.ensure_subscribed().await;
    client.ensure_subscribed().await;
    let (late, ticket) = slow.enqueue_share(&keys, parties).await;
    mark_late(&mut admin, &keys, late.client).await;
    let second = client.enqueue_share(&keys, parties).await.0;
    let third = client.enqueue_share(&keys, parties).await.0;
    // The client was only slow, and its recheck completes the barrier.
    expect_held(&slow.acquire_share(&keys, late, parties, Mode::Wait(Some(ticket))).await.unwrap());
    assert_eq!(owners(&client.next_grants().await), [second, third]);
}

/// The barrier is large enough that releasing it takes two scripts.
#[tokio::test]
async fn late_client_is_not_released_with_the_generation() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "late").of_kind(Kind::Barrier);
    let parties = permits(0, 70);
    let mut slow = Client::new(&server).await;
    let mut client = Client::new(&server).await;
    slow.ensure_subscribed().await;
    let (late, _) = slow.enqueue_share(&keys, parties).await;
    mark_late(&mut admin, &keys, late.client).await;
    for _ in 0..69 {
        client.enqueue_share(&keys, parties).await;
    }
    let last = client.new_owner();
    let unused_owner = client.new_owner();
    let reply = client.acquire_share(&keys, last, parties, Mode::Wait(None)).await.unwrap();
    assert_eq!((reply.grants.len(), reply.more_to_grant), (64, true));
    let rest = client.release(&keys, unused_owner).await;
    assert_eq!((rest.grants.len(), rest.more_to_grant), (6, false));
    assert_eq!(
        admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(),
        1,
        "it waits for the next generation"
    );
}

/// A client without a subscription looks like one that has crashed.
#[tokio::test]
async fn large_barrier_removes_unreachable_waiters_and_they_return_behind_a_departing_party() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "crashed").of_kind(Kind::Barrier);
    let parties = permits(0, 70);
    let mut absent = Client::new(&server).await;
    let mut client = Client::new(&server).await;
    let (removed, ticket) = absent.enqueue_share(&keys, parties).await;
    let liveness = format!("c:{}", removed.client);
    admin_call(&mut admin, &["HSET", &keys.waiters().concat(), &liveness, "9000000000000000 c nowhere"])
        .await;
    for _ in 0..69 {
        client.enqueue_share(&keys, parties).await;
    }
    assert_eq!(admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 69);
    let last = client.new_owner();
    assert!(client.acquire_share(&keys, last, parties, Mode::Wait(None)).await.unwrap().more_to_grant);
    let reply = absent.acquire_share(&keys, removed, parties, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { position: 0, .. }), "{:?}", reply.body);
}

/// Each waiter has its own client, and there are more of them than other scripts would scan.
#[tokio::test]
async fn barrier_supports_more_clients_than_the_scan_limit() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "crowd").of_kind(Kind::Barrier);
    let parties = permits(0, 601);
    let mut client = Client::new(&server).await;
    for i in 1..=600 {
        let other = Uuid::new_v4();
        admin_call(&mut admin, &["ZADD", &keys.queue().concat(), &i.to_string(), &format!("{other}:1")])
            .await;
        let entry = format!("30000 5000 b 0/601 {other}");
        let liveness = format!("9000000000000000 p nowhere:{other}");
        let w = format!("w:{other}:1");
        let c = format!("c:{other}");
        admin_call(&mut admin, &["HSET", &keys.waiters().concat(), &w, &entry, &c, &liveness]).await;
    }
    let last = client.new_owner();
    assert!(client.acquire_share(&keys, last, parties, Mode::Wait(None)).await.unwrap().more_to_grant);
    for _ in 0..9 {
        let unused_owner = client.new_owner();
        client.release(&keys, unused_owner).await;
    }
    assert_eq!(admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 0);
}

/// The party may have completed a group with its first request, whose reply was lost.
#[tokio::test]
async fn party_without_a_ticket_is_refused_after_a_long_outage() {
    use crate::backend::api::LastContact;

    let server = TestServer::start().await;
    let keys = keys(&server, "outage").of_kind(Kind::Barrier);
    let mut client = Client::new(&server).await;
    let owner = client.new_owner();
    let resend = async |seconds| {
        let last_contact = LastContact::Unanswered(Duration::from_secs(seconds));
        let request =
            Acquire { share: permits(0, 2), last_contact, ..acquire_request(&keys, owner, Mode::Wait(None)) };
        client.server.acquire(request, TIMEOUT).await.unwrap().body
    };
    assert!(matches!(resend(60).await, AcquireReply::OwnerEnded));
    assert_eq!(client.snapshot(&keys).await.waiters(), 0);
    assert!(matches!(resend(20).await, AcquireReply::Queued { .. }));
    assert!(matches!(resend(60).await, AcquireReply::Queued { .. }), "a queued party has not passed");
}

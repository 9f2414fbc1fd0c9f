//! Handing an exclusive lock over to the next waiter.

use super::*;
use crate::backend::api::BackendErrorKind;

#[tokio::test]
async fn skips_unsubscribed_waiters() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "over");
    let mut holder = Client::new(&server).await;
    let (owner, token) = holder.hold(&keys).await;
    let mut unsubscribed = Vec::new();
    for _ in 0..3 {
        let mut client = Client::new(&server).await;
        client.enqueue(&keys).await;
        unsubscribed.push(client);
    }
    let mut b = Client::new(&server).await;
    let mut c = Client::new(&server).await;
    b.ensure_subscribed().await;
    c.ensure_subscribed().await;
    let (first, _) = b.enqueue(&keys).await;
    let (second, _) = c.enqueue(&keys).await;

    let reply = holder.release(&keys, owner).await;
    assert!(reply.grants.is_empty() && matches!(reply.body, ReleaseReply::Released { broken_key: None, .. }));
    let grant = b.next_grant().await;
    assert_eq!((grant.owner, grant.lock.as_str(), grant.remaining), (first, keys.name(), CLAIM));
    assert!(grant.token > token);
    assert_eq!(grant.stamp.unwrap().run_id, b.status().run_id.unwrap());
    assert_all_expire(&server).await;
    let left = admin_call(&mut admin, &["PTTL", keys.name()]).await.int();
    assert!(
        (1..=CLAIM.as_millis()).contains(&left.try_into().unwrap()),
        "a grant lasts only for the claim time: {left}"
    );
    // A repeated acquire reports the grant as unclaimed until it is claimed.
    assert_eq!(expect_held(&b.acquire(&keys, first, Mode::Wait(None)).await.unwrap()).0, grant.token);
    assert!(expect_held(&b.acquire(&keys, first, Mode::Wait(None)).await.unwrap()).2);
    assert!(matches!(b.claim(&keys, first, false).await, Ownership::Held { remaining: LEASE, .. }));
    assert!(!expect_held(&b.acquire(&keys, first, Mode::Wait(None)).await.unwrap()).2);

    b.release(&keys, first).await;
    assert_eq!(c.next_grant().await.owner, second);
    assert_eq!(
        admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(),
        3,
        "unsubscribed waiters stay queued"
    );
}

#[tokio::test]
async fn grant_to_the_calling_client_is_in_every_reply() {
    let server = TestServer::start().await;
    let keys = keys(&server, "own");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let (waiter, _) = client.enqueue(&keys).await;
    let grant = single_grant(client.release(&keys, owner).await).unwrap();
    assert_eq!((grant.owner, grant.remaining), (waiter, CLAIM));
    // The release is repeated, as if its reply had been lost.
    let again = client.release(&keys, owner).await;
    assert!(matches!(
        again.body,
        ReleaseReply::NotHeld { queued: false, already_released: true, found: Found::Other }
    ));
    assert_eq!(single_grant(again).unwrap().owner, waiter);
}

#[tokio::test]
async fn expired_grant_moves_the_lock_to_another_client() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "blame");
    let mut a = Client::new(&server).await;
    let mut slow = Client::new(&server).await;
    let mut quick = Client::new(&server).await;
    slow.ensure_subscribed().await;
    quick.ensure_subscribed().await;
    let (owner, _) = a.hold(&keys).await;
    let (slow_waiter, ticket) = slow.enqueue(&keys).await;
    let (_, _) = slow.enqueue(&keys).await;
    let (next, _) = quick.enqueue(&keys).await;
    a.release(&keys, owner).await;
    assert_eq!(slow.next_grant().await.owner, slow_waiter);
    // Simulate the expiry of the unclaimed grant.
    admin_call(&mut admin, &["DEL", keys.name()]).await;
    let other = a.new_owner();
    let reply = a.acquire(&keys, other, Mode::Try).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Busy(_)), "{:?}", reply.body);
    assert_eq!(quick.next_grant().await.owner, next, "the slow client's second waiter is skipped");
    assert_eq!(
        admin_call(&mut admin, &["HEXISTS", &keys.waiters().concat(), "g"]).await.int(),
        1,
        "the new grant"
    );
    let push = slow.next_push().await;
    assert!(matches!(push, Push::RecheckAfter { remaining: Duration::ZERO, .. }), "no recheck: {push:?}");
    // The slow waiter rejoins at its old position, and its client is no longer skipped.
    let reply = slow.acquire(&keys, slow_waiter, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { position: 0, requeued: true, .. }));
    quick.release(&keys, next).await;
    assert_eq!(slow.next_grant().await.owner, slow_waiter);
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn late_client_is_served_if_no_other_waits() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "late");
    let mut a = Client::new(&server).await;
    let mut late = Client::new(&server).await;
    late.ensure_subscribed().await;
    let (owner, _) = a.hold(&keys).await;
    let (waiter, _) = late.enqueue(&keys).await;
    let liveness =
        admin_call(&mut admin, &["HGET", &keys.waiters().concat(), &format!("c:{}", late.id)]).await.text();
    let (_, rest) = liveness.split_once(' ').unwrap();
    admin_call(
        &mut admin,
        &["HSET", &keys.waiters().concat(), &format!("c:{}", late.id), &format!("1 {rest}")],
    )
    .await;
    a.release(&keys, owner).await;
    assert_eq!(late.next_grant().await.owner, waiter);
}

#[tokio::test]
async fn unsubscribed_waiter_is_removed_a_minute_after_its_deadline() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "gone");
    let mut a = Client::new(&server).await;
    let mut gone = Client::new(&server).await;
    let (owner, _) = a.hold(&keys).await;
    let (waiter, _) = gone.enqueue(&keys).await;
    admin_call(&mut admin, &["HSET", &keys.waiters().concat(), &format!("c:{}", gone.id), "1 c nowhere"])
        .await;
    a.release(&keys, owner).await;
    assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name(), &keys.queue().concat()]).await.int(), 0);
    assert_eq!(
        admin_call(&mut admin, &["HEXISTS", &keys.waiters().concat(), &format!("w:{waiter}")]).await.int(),
        0
    );
}

#[tokio::test]
async fn broken_counter_frees_the_lock_and_notifies_the_waiter() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "counter");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (owner, _) = a.hold(&keys).await;
    let (waiter, ticket) = b.enqueue(&keys).await;
    for broken in [
        &["LPUSH", "f", "x"][..],
        &["SET", "f", "9223372036854775807"],
        &["SET", "f", "9007199254740990"],
        &["SET", "f", "x"],
    ] {
        admin_call(&mut admin, &["DEL", &keys.fence().concat()]).await;
        let args: Vec<String> = broken
            .iter()
            .map(|arg| if *arg == "f" { keys.fence().concat() } else { (*arg).to_owned() })
            .collect();
        admin.call(&args).await;
        admin_call(
            &mut admin,
            &["HSET", keys.name(), &owner.to_string(), "1", "owner", &format!("o{owner}"), "f", "t1 s1 l1"],
        )
        .await;
        assert!(matches!(a.release(&keys, owner).await.body, ReleaseReply::Released { .. }), "{broken:?}");
        assert_eq!(
            admin_call(&mut admin, &["EXISTS", keys.name()]).await.int(),
            0,
            "no holder without a token"
        );
        loop {
            match b.next_push().await {
                Push::CounterBroken { owner, .. } => {
                    assert_eq!(owner, waiter);
                    break;
                }
                Push::Missed => {}
                other => panic!("{other:?}"),
            }
        }
        let error = b.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap_err();
        assert_eq!(error.kind, BackendErrorKind::BadCounter, "{error}");
        assert!(error.message.contains(&keys.fence().concat()), "{error}");
        let fresh = a.new_owner();
        assert_eq!(a.acquire(&keys, fresh, Mode::Try).await.unwrap_err().kind, BackendErrorKind::BadCounter);
    }
    admin_call(&mut admin, &["DEL", &keys.fence().concat()]).await;
    assert_all_expire(&server).await;
    assert!(expect_held(&b.acquire(&keys, waiter, Mode::Wait(Some(ticket))).await.unwrap()).2);
}

#[tokio::test]
async fn scan_over_dead_clients_is_bounded() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "hundred");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (owner, _) = a.hold(&keys).await;
    queue_dead_clients(&mut admin, &keys, 2_200, "x 1").await;
    let (waiter, _) = b.enqueue(&keys).await;
    // The waiter is beyond the scan limit of 512 clients, so the hand-over takes further calls.
    assert!(a.release(&keys, owner).await.more_to_grant);
    assert_eq!(admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 2_201 - 512);
    let newcomer = a.new_owner();
    let reply = a.acquire(&keys, newcomer, Mode::Try).await.unwrap();
    let AcquireReply::Busy(seen) = reply.body else { panic!("{:?}", reply.body) };
    assert_eq!(seen.remaining, crate::types::Remaining::Undecided);
    // A waiter's own recheck serves it, although the scan does not reach it.
    assert!(expect_held(&b.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap()).2);

    let (next, _) = b.enqueue(&keys).await;
    assert!(b.release(&keys, waiter).await.more_to_grant);
    let unused = b.new_owner();
    assert_eq!(single_grant(b.release(&keys, unused).await).unwrap().owner, next);
}

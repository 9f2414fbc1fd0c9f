//! The order in which waiters are granted their shares, and how they are notified.

use super::*;
use crate::types::{Busy, Remaining};

#[tokio::test]
async fn unsubscribed_waiter_is_skipped_until_it_rechecks() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "deaf");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let mut unsubscribed = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (writer, _) = a.hold_share(&keys, Share::WRITER).await;
    let (waiting, ticket) = unsubscribed.enqueue_share(&keys, Share::READER).await;
    let (reader, _) = b.enqueue_share(&keys, Share::READER).await;
    a.release(&keys, writer).await;
    assert_eq!(owners(&b.next_grants().await), [reader]);
    assert_eq!(
        admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(),
        1,
        "the waiter stays queued"
    );
    // A try-acquire may overtake an unsubscribed waiter, but not one that can be notified.
    a.hold_share(&keys, Share::READER).await;
    let reply =
        unsubscribed.acquire_share(&keys, waiting, Share::READER, Mode::Wait(Some(ticket))).await.unwrap();
    assert_eq!(expect_held(&reply).1, CLAIM);
    assert!(expect_held(&reply).2, "the grant needs a claim");
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn small_requests_do_not_starve_a_large_one() {
    let server = TestServer::start().await;
    let keys = keys(&server, "big").of_kind(Kind::Semaphore);
    let mut client = Client::new(&server).await;
    let (two, _) = client.hold_share(&keys, permits(2, 4)).await;
    let (one, _) = client.hold_share(&keys, permits(1, 4)).await;
    let (big, _) = client.enqueue_share(&keys, permits(4, 4)).await;
    let (small, _) = client.enqueue_share(&keys, permits(1, 4)).await;
    let owner = client.new_owner();
    let reply = client.acquire_share(&keys, owner, permits(1, 4), Mode::Try).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Busy(_)), "the free permit is reserved for the queue");
    assert!(client.release(&keys, two).await.grants.is_empty());
    assert_eq!(owners(&client.release(&keys, one).await.grants), [big]);
    assert_eq!(owners(&client.release(&keys, big).await.grants), [small]);
}

/// A waiter stops blocking the queue when it cancels, or when it requests more than the semaphore's size.
#[tokio::test]
async fn queue_advances_when_the_first_waiter_cancels() {
    let server = TestServer::start().await;
    let keys = keys(&server, "leave").of_kind(Kind::Semaphore);
    let mut client = Client::new(&server).await;
    client.hold_share(&keys, permits(2, 4)).await;
    let (big, _) = client.enqueue_share(&keys, permits(3, 4)).await;
    let (one, _) = client.enqueue_share(&keys, permits(1, 4)).await;
    let reply = client.release_target(&keys, Target::Own(big), Some(LEASE)).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: true, already_released: false, .. }));
    assert_eq!(owners(&reply.grants), [one]);
    let again = client.acquire_share(&keys, big, permits(3, 4), Mode::Wait(None)).await.unwrap();
    assert!(matches!(again.body, AcquireReply::OwnerEnded));
    // A waiter that requests more than the size does not block later waiters.
    let resizer = client.new_owner();
    client.change(&keys, resizer, ChangeOp::Resize(Some(3))).await.unwrap();
    let (huge, _) = client.enqueue_share(&keys, permits(4, 4)).await;
    client.release(&keys, one).await;
    let (small, _) = client.hold_past_waiters(&keys, permits(1, 4)).await;
    let resizer = client.new_owner();
    let raised = client.change(&keys, resizer, ChangeOp::Resize(Some(7))).await.unwrap();
    assert_eq!((raised.body, sorted(&raised.grants)), (ChangeReply::Applied(0), vec![huge, small]));
    let resizer = client.new_owner();
    let unset = client.change(&keys, resizer, ChangeOp::Resize(None)).await.unwrap();
    assert_eq!(unset.body, ChangeReply::Applied(0));
    let seen = client.snapshot(&keys).await;
    assert_eq!((seen.used, seen.size), (7, None), "holds may exceed the size until released");
}

impl Client {
    /// Acquires an available share in wait mode, past a waiter that cannot be served.
    async fn hold_past_waiters(&mut self, keys: &Keys, share: Share) -> (OwnerId, u64) {
        let owner = self.new_owner();
        let reply = self.acquire_share(keys, owner, share, Mode::Wait(None)).await.unwrap();
        (owner, expect_held(&reply).0)
    }
}

#[tokio::test]
async fn script_grants_at_most_64_with_one_message_per_client() {
    let server = TestServer::start().await;
    let keys = rw(&server, "many");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let mut c = Client::new(&server).await;
    b.ensure_subscribed().await;
    c.ensure_subscribed().await;
    let (writer, _) = a.hold_share(&keys, Share::WRITER).await;
    let mut b_waiters = Vec::new();
    let mut c_waiters = Vec::new();
    for _ in 0..75 {
        b_waiters.push(b.enqueue_share(&keys, Share::READER).await.0);
        c_waiters.push(c.enqueue_share(&keys, Share::READER).await.0);
    }
    let reply = a.release(&keys, writer).await;
    assert!(reply.more_to_grant && reply.grants.is_empty());
    for (rest, more) in [(64..128, true), (128..150, false)] {
        let unused_owner = a.new_owner();
        let reply = a.release(&keys, unused_owner).await;
        assert_eq!(reply.more_to_grant, more, "{rest:?}");
    }
    for (client, waiting) in [(&mut b, b_waiters), (&mut c, c_waiters)] {
        let mut notified = Vec::new();
        for count in [32, 32, 11] {
            let grants = client.next_grants().await;
            assert_eq!(grants.len(), count);
            notified.extend(owners(&grants));
        }
        assert_eq!(notified, waiting);
    }
    assert_eq!(a.snapshot(&keys).await.used, 150);
    // With this many fields, a reply does not read every hold, but expired holds are still removed.
    let mut admin = server.admin().await;
    let owner = a.new_owner();
    for field in admin_call(&mut admin, &["HKEYS", keys.name()]).await.texts() {
        if let Ok(owner) = field.parse() {
            expire_hold(&mut admin, &keys, owner).await;
        }
    }
    let reply = a.acquire_share(&keys, owner, Share::WRITER, Mode::Try).await.unwrap();
    assert!(!expect_held(&reply).2);
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn unclaimed_grants_are_repeated_in_later_replies() {
    let server = TestServer::start().await;
    let keys = rw(&server, "lost");
    let mut client = Client::new(&server).await;
    let (writer, _) = client.hold_share(&keys, Share::WRITER).await;
    let waiting = [
        client.enqueue_share(&keys, Share::READER).await.0,
        client.enqueue_share(&keys, Share::READER).await.0,
    ];
    let (last, ticket) = client.enqueue_share(&keys, Share::WRITER).await;
    let first = client.change(&keys, writer, ChangeOp::Share(Share::READER, 1)).await.unwrap();
    let again = client.change(&keys, writer, ChangeOp::Share(Share::READER, 1)).await.unwrap();
    for reply in [first, again] {
        assert!(matches!(reply.body, ChangeReply::Applied(_)));
        assert_eq!(sorted(&reply.grants), waiting);
    }
    assert!(client.release(&keys, writer).await.grants.is_empty());
    let again = client.release(&keys, writer).await;
    assert!(matches!(again.body, ReleaseReply::NotHeld { queued: false, already_released: true, .. }));
    assert_eq!(sorted(&again.grants), waiting);
    // Every recheck reports the grants too.
    let check = client.acquire_share(&keys, last, Share::WRITER, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(check.body, AcquireReply::Queued { position: 0, requeued: false, .. }));
    assert_eq!(sorted(&check.grants), waiting);
    for owner in waiting {
        for _ in 0..2 {
            assert!(
                matches!(client.claim(&keys, owner, false).await, Ownership::Held { remaining, .. } if remaining > CLAIM)
            );
        }
    }
    let check = client.acquire_share(&keys, last, Share::WRITER, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(check.grants.is_empty(), "claimed grants are not repeated");
}

fn sorted(grants: &[Grant]) -> Vec<OwnerId> {
    let mut all = owners(grants);
    all.sort_by_key(|owner| owner.count);
    all
}

#[tokio::test]
async fn client_with_an_expired_grant_is_served_last() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "blame").of_kind(Kind::Semaphore);
    let mut a = Client::new(&server).await;
    let mut slow = Client::new(&server).await;
    let mut quick = Client::new(&server).await;
    slow.ensure_subscribed().await;
    quick.ensure_subscribed().await;
    let (owner, _) = a.hold_share(&keys, permits(2, 2)).await;
    let slow_waiter = slow.enqueue_share(&keys, permits(2, 2)).await.0;
    let second = slow.enqueue_share(&keys, permits(1, 2)).await.0;
    let next = quick.enqueue_share(&keys, permits(1, 2)).await.0;
    a.release(&keys, owner).await;
    assert_eq!(owners(&slow.next_grants().await), [slow_waiter]);
    expire_hold(&mut admin, &keys, slow_waiter).await;
    let other = a.new_owner();
    let reply = a.acquire_share(&keys, other, permits(1, 2), Mode::Try).await.unwrap();
    expect_held(&reply);
    assert_eq!(owners(&quick.next_grants().await), [next]);
    // The slow client has kept its place, and is served again after its next request.
    let reply = slow.acquire_share(&keys, second, permits(1, 2), Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { position: 0, .. }), "{:?}", reply.body);
    a.release(&keys, other).await;
    assert_eq!(owners(&slow.next_grants().await), [second]);
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn scan_over_dead_clients_is_bounded() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "hundred");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (owner, _) = a.hold_share(&keys, Share::WRITER).await;
    queue_dead_clients(&mut admin, &keys, 2_700, &format!("r 1/{}", crate::types::limits::RW_CAPACITY)).await;
    let (waiter, _) = b.enqueue_share(&keys, Share::READER).await;
    // The waiter is beyond the scan limit of 512 clients, so the hand-over takes further calls.
    assert!(a.release(&keys, owner).await.more_to_grant);
    assert_eq!(admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 2_701 - 512);
    let newcomer = a.new_owner();
    let reply = a.acquire_share(&keys, newcomer, Share::READER, Mode::Try).await.unwrap();
    let AcquireReply::Busy(seen) = reply.body else { panic!("{:?}", reply.body) };
    assert_eq!(seen.remaining, Remaining::Undecided);
    // A waiter's own recheck serves it, although the scan does not reach it.
    assert!(expect_held(&b.acquire_share(&keys, waiter, Share::READER, Mode::Wait(None)).await.unwrap()).2);

    let (next, _) = b.enqueue_share(&keys, Share::WRITER).await;
    assert!(b.release(&keys, waiter).await.more_to_grant);
    let unused = b.new_owner();
    assert_eq!(b.release(&keys, unused).await.grants[0].owner, next);
}

#[tokio::test]
async fn enforces_max_waiters() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "limit");
    let mut client = Client::new(&server).await;
    let (writer, _) = client.hold_share(&keys, Share::WRITER).await;
    let (waiter, ticket) = client.enqueue_share(&keys, Share::READER).await;
    let owner = client.new_owner();
    let limited = |owner, ticket| Acquire {
        share: Share::READER,
        max_waiters: 1,
        ..acquire_request(&keys, owner, Mode::Wait(ticket))
    };
    let reply = client.server.acquire(limited(owner, None), TIMEOUT).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::QueueFull(Busy { holder: Some(_), .. })), "{:?}", reply.body);
    assert_eq!(admin_call(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 1);
    let reply = client.server.acquire(limited(waiter, Some(ticket)), TIMEOUT).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { position: 0, .. }), "a queued waiter stays");
    // If the lock is free and its only waiter is unreachable, a new waiter is served.
    admin_call(&mut admin, &["DEL", keys.name()]).await;
    let mut other = Client::new(&server).await;
    let newcomer = other.new_owner();
    let reply = other.server.acquire(limited(newcomer, None), TIMEOUT).await.unwrap();
    assert!(expect_held(&reply).2);
    client.release(&keys, writer).await;
}

/// The script reads only a sample of a long queue, unless that has a waiter which cannot be served.
#[tokio::test]
async fn unreachable_waiters_late_in_a_long_queue_do_not_count_towards_max_waiters() {
    let server = TestServer::start().await;
    let keys = rw(&server, "long");
    let mut client = Client::new(&server).await;
    let mut unsubscribed = Client::new(&server).await;
    client.hold_share(&keys, Share::WRITER).await;
    for place in 0..100 {
        let waiting = if place > 60 && place % 4 == 0 { &mut unsubscribed } else { &mut client };
        waiting.enqueue_share(&keys, Share::READER).await;
    }
    for admitted in 0..=9 {
        let request = acquire_request(&keys, client.new_owner(), Mode::Wait(None));
        let request = Acquire { share: Share::READER, max_waiters: 100, ..request };
        let reply = client.server.acquire(request, TIMEOUT).await.unwrap();
        assert_eq!(matches!(reply.body, AcquireReply::QueueFull(_)), admitted == 9, "{:?}", reply.body);
    }
}

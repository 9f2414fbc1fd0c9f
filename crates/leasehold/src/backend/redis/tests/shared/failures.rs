//! Side keys of the wrong type, invalid counters and servers that reject writes.

use super::*;
use crate::backend::api::BackendErrorKind;
use crate::backend::redis::tests::rejections::{exhaust_memory, restore_memory};

#[tokio::test]
async fn release_succeeds_with_side_keys_of_the_wrong_type() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "types").of_kind(Kind::Semaphore);
    let mut client = Client::new(&server).await;
    for side in [keys.queue().concat(), keys.waiters().concat()] {
        let (one, _) = client.hold_share(&keys, permits(1, 2)).await;
        let (two, _) = client.hold_share(&keys, permits(1, 2)).await;
        let (granted, _) = client.enqueue_share(&keys, permits(1, 2)).await;
        client.release(&keys, one).await;
        admin_call(&mut admin, &["DEL", &side]).await;
        admin_call(&mut admin, &["SET", &side, "x"]).await;
        let other = client.new_owner();
        for mode in [Mode::Try, Mode::Wait(None)] {
            let error = client.acquire_share(&keys, other, permits(1, 2), mode).await.unwrap_err();
            assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::WrongType, false), "{error}");
            assert!(error.message.contains(&side), "{error}");
        }
        let error = client.release_target(&keys, Target::Own(other), None).await.unwrap_err();
        assert!(error.message.contains(&side), "{error}");
        // An unclaimed grant expires, so the release also tries to mark its client.
        expire_hold(&mut admin, &keys, granted).await;
        let released = client.release(&keys, two).await.body;
        assert!(
            matches!(released, ReleaseReply::Released { broken_key: Some(broken), .. } if broken == side)
        );
        assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
        admin_call(&mut admin, &["DEL", &side, &keys.queue().concat(), &keys.waiters().concat()]).await;
    }
    // A size key of the wrong type is ignored.
    admin_call(&mut admin, &["RPUSH", &keys.size().concat(), "x"]).await;
    client.hold_share(&keys, permits(2, 2)).await;
    assert_eq!(client.snapshot(&keys).await.size, None);
}

#[tokio::test]
async fn broken_counter_allows_release_and_notifies_the_waiter() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "counter");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (writer, _) = a.hold_share(&keys, Share::WRITER).await;
    let (reader, ticket) = b.enqueue_share(&keys, Share::READER).await;
    admin_call(&mut admin, &["SET", &keys.fence().concat(), "x"]).await;
    assert!(matches!(a.release(&keys, writer).await.body, ReleaseReply::Released { .. }));
    let push = loop {
        match b.next_push().await {
            Push::Missed => {}
            push => break push,
        }
    };
    assert!(matches!(push, Push::CounterBroken { owner, .. } if owner == reader), "{push:?}");
    assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name()]).await.int(), 0, "no holder without a token");
    let other = a.new_owner();
    for (client, owner, mode) in [(&b, reader, Mode::Wait(Some(ticket))), (&a, other, Mode::Try)] {
        let error = client.acquire_share(&keys, owner, Share::READER, mode).await.unwrap_err();
        assert_eq!(error.kind, BackendErrorKind::BadCounter, "{error}");
        assert!(error.message.contains(&keys.fence().concat()), "{error}");
    }
    admin_call(&mut admin, &["DEL", &keys.fence().concat()]).await;
    assert!(
        expect_held(&b.acquire_share(&keys, reader, Share::READER, Mode::Wait(Some(ticket))).await.unwrap())
            .2
    );
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn fault_f11_out_of_memory_rejects_only_new_shares_and_waiters() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let free = rw(&server, "free");
    let read = rw(&server, "read");
    let queued = rw(&server, "queued");
    let latch = keys(&server, "latch").of_kind(Kind::Latch);
    let barrier = keys(&server, "barrier").of_kind(Kind::Barrier);
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (reader, _) = a.hold_share(&read, Share::READER).await;
    let (writer, _) = a.hold_share(&queued, Share::WRITER).await;
    let (second, ticket) = b.enqueue_share(&queued, Share::READER).await;
    let (third, _) = b.enqueue_share(&queued, Share::WRITER).await;
    let closer = a.new_owner();
    let counter = a.new_owner();
    let fresh = a.new_owner();
    a.change(&latch, closer, ChangeOp::Close(2, None)).await.unwrap();
    // The cached earliest expiry is in the past, but no hold has expired.
    admin_call(&mut admin, &["HSET", read.name(), "first", "e1"]).await;
    exhaust_memory(&mut admin).await;

    // New holds and waiters are rejected, and write nothing.
    for (keys, share) in [
        (&free, Share::READER),
        (&read, Share::READER),
        (&read, Share::WRITER),
        (&barrier, permits(0, 2)),
        (&latch, Share::NOTHING),
    ] {
        let error = a.acquire_share(keys, fresh, share, Mode::Wait(None)).await.unwrap_err();
        assert_eq!(
            (error.kind, error.may_have_run),
            (BackendErrorKind::OutOfMemory, false),
            "{keys:?}: {error}"
        );
        assert_eq!(admin_call(&mut admin, &["EXISTS", &keys.queue().concat()]).await.int(), 0);
    }
    assert_eq!(
        a.change(&latch, counter, ChangeOp::CountDown(1)).await.unwrap_err().kind,
        BackendErrorKind::OutOfMemory
    );
    assert_eq!(a.snapshot(&latch).await.used, 2);
    // Existing holds and waiters keep working.
    assert!(matches!(a.renew(&read, reader, LEASE * 2).await, Ok(Ownership::Held { .. })));
    let reply = b.acquire_share(&queued, second, Share::READER, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { requeued: false, .. }));
    assert!(matches!(a.release(&queued, writer).await.body, ReleaseReply::Released { broken_key: None, .. }));
    assert_eq!(owners(&b.next_grants().await), [second]);
    // The grant expires unclaimed. The next script removes it, and skips its client until that rechecks.
    expire_hold_while_out_of_memory(&mut admin, &queued, second).await;
    let unused_owner = a.new_owner();
    a.release(&queued, unused_owner).await;
    assert_eq!(a.snapshot(&queued).await.used, 0);
    expect_held(&b.acquire_share(&queued, third, Share::WRITER, Mode::Wait(None)).await.unwrap());
    assert!(matches!(b.claim(&queued, third, false).await, Ownership::Held { remaining: LEASE, .. }));
    let downgraded = b.change(&queued, third, ChangeOp::Share(Share::READER, 1)).await.unwrap();
    assert!(matches!(downgraded.body, ChangeReply::Applied(_)));
    let reply = a.release_target(&queued, Target::Own(fresh), Some(LEASE)).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: false, .. }));
    restore_memory(&mut admin).await;
    a.change(&latch, counter, ChangeOp::CountDown(2)).await.unwrap();
    assert_all_expire(&server).await;
}

async fn expire_hold_while_out_of_memory(admin: &mut Admin, keys: &Keys, owner: OwnerId) {
    restore_memory(admin).await;
    expire_hold(admin, keys, owner).await;
    exhaust_memory(admin).await;
}

/// A server that rejects writes must fail every call that decides ownership, because it may be a lagging replica.
#[tokio::test]
async fn fault_f7_demoted_primary_rejects_ownership_calls() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "demoted");
    let mut client = Client::new(&server).await;
    let (owner, token) = client.hold_share(&keys, Share::READER).await;
    let other = client.new_owner();
    let reader = owner.to_string();
    admin_call(&mut admin, &["REPLICAOF", "127.0.0.1", "1"]).await;
    let mut errors = Vec::new();
    for owner in [owner, other] {
        errors.push(client.acquire_share(&keys, owner, Share::READER, Mode::Try).await.unwrap_err());
        errors.push(client.renew(&keys, owner, LEASE).await.unwrap_err());
        errors.push(client.raise(&keys, owner, 1).await.unwrap_err());
        errors.push(client.release_target(&keys, Target::Own(owner), None).await.unwrap_err());
        errors.push(client.change(&keys, owner, ChangeOp::Share(Share::WRITER, 1)).await.unwrap_err());
        let claim = Claim { keys: &keys, owner, lease: LEASE, fixed: false, holder_info: "w" };
        errors.push(client.server.claim(claim, TIMEOUT.into()).await.unwrap_err());
    }
    for token in [token, 1] {
        let seen = Target::Inspected { owner: &reader, token };
        errors.push(client.release_target(&keys, seen, None).await.unwrap_err());
    }
    for error in errors {
        assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::Refusing, false), "{error}");
    }
    assert_eq!(client.snapshot(&keys).await.used, 1, "inspection needs no write");
}

//! The stored record of shared holds, and how holds end.

use super::*;
use crate::backend::api::BackendErrorKind;
use crate::types::{Busy, ClientHolder, Holder, Remaining};

#[tokio::test]
async fn each_hold_has_its_own_metadata_and_expiry() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "facts");
    let mut client = Client::new(&server).await;
    let (one, first) = client.hold_share(&keys, Share::READER).await;
    let (two, second) = client.hold_share(&keys, Share::READER).await;
    assert!(first < second);
    let mut hash = admin_call(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    hash.sort();
    let value_of = |name: &str| hash.iter().find(|(field, _)| field == name).unwrap().1.clone();
    let end = first + 30_000_000;
    assert_eq!(hash.len(), 6);
    assert_eq!(value_of("mode"), "leasehold");
    assert_eq!(value_of("kind"), "leasehold:r");
    assert_eq!(value_of("used"), "u2");
    assert_eq!(value_of("first"), format!("e{end}"));
    assert_eq!(value_of(&one.to_string()), format!("h1 e{end} t{first} s{first} l30000 wtest"));
    // A repeated request changes nothing.
    for mode in [Mode::Try, Mode::Wait(None), Mode::Wait(Some(Ticket(7)))] {
        let (same, remaining, unclaimed) =
            expect_held(&client.acquire_share(&keys, one, Share::READER, mode).await.unwrap());
        assert!((same, unclaimed) == (first, false) && remaining <= LEASE);
    }
    let mut again = admin_call(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    again.sort();
    assert_eq!(again, hash);
    assert_all_expire(&server).await;

    // One hold expires and the other remains.
    expire_hold(&mut admin, &keys, one).await;
    assert!(matches!(client.renew(&keys, one, LEASE).await, Ok(Ownership::NotHeld(Found::Absent))));
    assert!(matches!(client.claim(&keys, one, false).await, Ownership::NotHeld(Found::Absent)));
    assert!(matches!(client.raise(&keys, one, 1).await, Ok(Ownership::NotHeld(Found::Absent))));
    let gone = client.change(&keys, one, ChangeOp::Share(Share::WRITER, 1)).await.unwrap().body;
    assert_eq!(gone, ChangeReply::NotHeld);
    assert!(
        matches!(client.renew(&keys, two, LEASE * 2).await, Ok(Ownership::Held { token, remaining, .. }) if token == second && remaining == LEASE * 2)
    );
    assert!(
        matches!(client.renew(&keys, two, LEASE).await, Ok(Ownership::Held { remaining, .. }) if remaining > LEASE)
    );
    let seen = client.snapshot(&keys).await;
    assert_eq!((seen.used, seen.holds.len(), seen.waiters), (1, 1, 0));
    assert!(matches!(client.release(&keys, one).await.body, ReleaseReply::NotHeld { .. }));
    assert!(matches!(client.release(&keys, two).await.body, ReleaseReply::Released { broken_key: None, .. }));
    assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
}

#[tokio::test]
async fn fixed_lease_counts_from_the_grant() {
    let server = TestServer::start().await;
    let keys = rw(&server, "fixed");
    let mut client = Client::new(&server).await;
    let (writer, _) = client.hold_share(&keys, Share::WRITER).await;
    let (reader, _) = client.enqueue_share(&keys, Share::READER).await;
    client.release(&keys, writer).await;
    tokio::time::sleep(Duration::from_millis(20)).await;
    let Ownership::Held { remaining, .. } = client.claim(&keys, reader, true).await else {
        panic!("not held")
    };
    assert!(remaining > CLAIM && remaining + Duration::from_millis(19) <= LEASE, "{remaining:?}");
}

/// Renewals leave the cached earliest expiry in the past. The script that notices must update it, or every later script
/// would read all holds.
#[tokio::test]
async fn scan_updates_the_earliest_expiry() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "first");
    let mut client = Client::new(&server).await;
    let (_, token) = client.hold_share(&keys, Share::READER).await;
    admin_call(&mut admin, &["HSET", keys.name(), "first", "e1"]).await;
    let writer = client.new_owner();
    let reply = client.acquire_share(&keys, writer, Share::WRITER, Mode::Try).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Busy(_)));
    assert_eq!(
        admin_call(&mut admin, &["HGET", keys.name(), "first"]).await.text(),
        format!("e{}", token + 30_000_000)
    );
}

#[tokio::test]
async fn busy_reply_names_the_first_holder_to_expire_if_there_are_few() {
    let server = TestServer::start().await;
    let keys = keys(&server, "room").of_kind(Kind::Semaphore);
    let mut client = Client::new(&server).await;
    let mut holders = Vec::new();
    for _ in 0..20 {
        holders.push(client.hold_share(&keys, permits(1, 20)).await);
    }
    let mut other = Client::new(&server).await;
    let owner = other.new_owner();
    let reply = other.acquire_share(&keys, owner, permits(3, 20), Mode::Try).await.unwrap();
    let AcquireReply::Busy(Busy { remaining: Remaining::For(left), holder: Some(Holder::Several), .. }) =
        reply.body
    else {
        panic!("{:?}", reply.body)
    };
    assert!(left <= LEASE && left > LEASE / 2, "time until the first expiry: {left:?}");
    for (owner, _) in holders.drain(..6) {
        client.release(&keys, owner).await;
    }
    let reply = other.acquire_share(&keys, owner, permits(9, 20), Mode::Try).await.unwrap();
    let AcquireReply::Busy(Busy { holder: Some(Holder::Client(ClientHolder { token, .. })), .. }) =
        reply.body
    else {
        panic!("{:?}", reply.body)
    };
    assert_eq!(token, holders[0].1, "the hold that expires first");
}

#[tokio::test]
async fn name_used_by_another_kind_is_rejected_without_writes() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    let plain = keys(&server, "taken");
    let kinds = [Kind::RwLock, Kind::Semaphore, Kind::Latch, Kind::Barrier];
    let share = permits(0, 2);
    // The name is in use only by a waiter, on a semaphore of size zero.
    let paused = plain.clone().of_kind(Kind::Semaphore);
    let resizer = client.new_owner();
    client.change(&paused, resizer, ChangeOp::Resize(Some(0))).await.unwrap();
    let (waiter, _) = client.enqueue_share(&paused, permits(1, 2)).await;
    assert_all_expire_except(&server, &[&paused.size().concat()]).await;
    let before = leasehold_testkit::keys(&mut admin).await;
    let owner = client.new_owner();
    for mode in [Mode::Try, Mode::Wait(None)] {
        assert_eq!(client.acquire(&plain, owner, mode).await.unwrap_err().kind, BackendErrorKind::OtherKind);
        for kind in kinds.into_iter().filter(|kind| *kind != Kind::Semaphore) {
            let keys = plain.clone().of_kind(kind);
            let error = client.acquire_share(&keys, owner, share, mode).await.unwrap_err();
            assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::OtherKind, false), "{error}");
            assert!(error.message.contains("a semaphore") && error.message.contains(kind.noun()), "{error}");
        }
    }
    assert_eq!(leasehold_testkit::keys(&mut admin).await, before);
    client.release(&paused, waiter).await;
    admin_call(&mut admin, &["DEL", &paused.size().concat()]).await;
    // The name is in use by a foreign value.
    for (args, expected) in
        [(["SET", plain.name(), "x"], "a string"), (["RPUSH", plain.name(), "x"], "a list")]
    {
        admin_call(&mut admin, &["DEL", plain.name()]).await;
        admin_call(&mut admin, &args).await;
        for kind in kinds {
            let keys = plain.clone().of_kind(kind);
            let error = client.acquire_share(&keys, owner, share, Mode::Wait(None)).await.unwrap_err();
            assert_eq!(error.kind, BackendErrorKind::Foreign, "{error}");
            assert!(error.message.contains(expected), "{error}");
            assert!(matches!(client.claim(&keys, owner, false).await, Ownership::NotHeld(Found::Foreign)));
            assert!(matches!(
                client.renew(&keys, owner, LEASE).await,
                Ok(Ownership::NotHeld(Found::Foreign))
            ));
            let left = client.release(&keys, owner).await.body;
            assert!(matches!(left, ReleaseReply::NotHeld { queued: false, found: Found::Foreign, .. }));
        }
    }
    assert_eq!(admin_call(&mut admin, &["EXISTS", &plain.queue().concat()]).await.int(), 0);
}

/// Asserts that every key expires except `persistent`. A semaphore's stored size persists until it is unset.
async fn assert_all_expire_except(server: &TestServer, persistent: &[&str]) {
    let mut admin = server.admin().await;
    for key in leasehold_testkit::keys(&mut admin).await {
        let left = admin_call(&mut admin, &["PTTL", &key]).await.int();
        assert!(left > 0 || left == -2 || persistent.contains(&&*key), "{key} has PTTL {left}");
    }
}

#[tokio::test]
async fn force_releases_only_the_inspected_hold() {
    let server = TestServer::start().await;
    let keys = rw(&server, "force");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    a.ensure_subscribed().await;
    b.ensure_subscribed().await;
    let (reader, token) = a.hold_share(&keys, Share::READER).await;
    let (other, _) = a.hold_share(&keys, Share::READER).await;
    let (writer, _) = b.enqueue_share(&keys, Share::WRITER).await;
    let owner_id = reader.to_string();
    for (owner, token) in [(&*owner_id, token + 1), ("nobody:1", token)] {
        let reply = b.release_target(&keys, Target::Inspected { owner, token }, None).await.unwrap();
        assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: false, .. }));
    }
    let seen = Target::Inspected { owner: &owner_id, token };
    assert!(matches!(b.release_target(&keys, seen, None).await.unwrap().body, ReleaseReply::Released { .. }));
    let evicted = loop {
        match a.next_push().await {
            Push::Missed => {}
            push => break push,
        }
    };
    assert!(
        matches!(evicted, Push::Evicted { owner, token: actual, .. } if owner == reader && actual == token)
    );
    // A repeated request finds nothing.
    assert!(matches!(b.release_target(&keys, seen, None).await.unwrap().body, ReleaseReply::NotHeld { .. }));
    assert!(matches!(a.renew(&keys, other, LEASE).await, Ok(Ownership::Held { .. })));
    a.release(&keys, other).await;
    assert_eq!(owners(&b.next_grants().await), [writer]);
}

/// A store has seen a higher token than the writer's.
#[tokio::test]
async fn raised_token_is_written_in_place() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "raise");
    let mut client = Client::new(&server).await;
    let (writer, token) = client.hold_share(&keys, Share::WRITER).await;
    assert!(
        matches!(client.raise(&keys, writer, token - 1).await, Ok(Ownership::Held { token: same, .. }) if same == token)
    );
    let mark = token + 1_000_000_000;
    for _ in 0..2 {
        let raised = client.raise(&keys, writer, mark).await;
        assert!(matches!(raised, Ok(Ownership::Held { token, .. }) if token == mark + 1), "{raised:?}");
    }
    assert!(
        matches!(client.renew(&keys, writer, LEASE).await, Ok(Ownership::Held { token, .. }) if token == mark + 1)
    );
    assert_eq!(admin_call(&mut admin, &["HLEN", keys.name()]).await.int(), 5);
    assert_all_expire(&server).await;
}

//! Releasing an exclusive lock, cancelling a wait and releasing by force.

use super::*;
use crate::backend::api::BackendErrorKind;
use crate::types::{ClientHolder, Holder, Seen, SeenForeign};

#[tokio::test]
async fn leaves_only_the_counter_without_waiters() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "plain");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    assert!(matches!(
        client.release(&keys, owner).await.body,
        ReleaseReply::Released { broken_key: None, .. }
    ));
    assert_eq!(leasehold_testkit::keys(&mut admin).await, [keys.fence().concat()]);
    let again = client.release(&keys, owner).await.body;
    assert!(matches!(
        again,
        ReleaseReply::NotHeld { queued: false, already_released: false, found: Found::Absent }
    ));
}

#[tokio::test]
async fn empty_queue_clears_the_grant_and_records_the_last_holder() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "calm");
    let waiters = keys.waiters().concat();
    let mut client = Client::new(&server).await;
    client.ensure_subscribed().await;
    for expires in [false, true] {
        let (first, _) = client.hold(&keys).await;
        let (mut last, _) = client.enqueue(&keys).await;
        client.release(&keys, first).await;
        let granted = ["HEXISTS", &waiters, "g"];
        assert_eq!(admin_call(&mut admin, &granted).await.int(), 1);
        if expires {
            admin_call(&mut admin, &["DEL", keys.name()]).await;
            last = client.hold(&keys).await.0;
            assert_eq!(admin_call(&mut admin, &granted).await.int(), 0, "the acquire clears the grant");
        }
        assert!(matches!(
            client.release(&keys, last).await.body,
            ReleaseReply::Released { broken_key: None, .. }
        ));
        assert_eq!(admin_call(&mut admin, &granted).await.int(), 0, "the release clears the grant");
        assert!(matches!(
            client.release(&keys, last).await.body,
            ReleaseReply::NotHeld { already_released: true, .. }
        ));
    }
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn tombstone_rejects_a_delayed_acquire() {
    let server = TestServer::start().await;
    let keys = keys(&server, "late");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let tombstone = Some(Duration::from_secs(60));
    assert!(matches!(
        client.release_target(&keys, Target::Own(owner), tombstone).await.unwrap().body,
        ReleaseReply::Released { .. }
    ));
    assert!(matches!(client.acquire(&keys, owner, Mode::Try).await.unwrap().body, AcquireReply::OwnerEnded));
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn cancel_hands_over_a_free_lock() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "leave");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let _ = a.hold(&keys).await;
    let (first, _) = a.enqueue(&keys).await;
    let (second, _) = b.enqueue(&keys).await;
    let reply = a.release_target(&keys, Target::Own(first), None).await.unwrap();
    assert!(matches!(
        reply.body,
        ReleaseReply::NotHeld { queued: true, already_released: false, found: Found::Other }
    ));
    // Simulate Redisson's unlock, which deletes the key without notifying these waiters.
    admin_call(&mut admin, &["DEL", keys.name()]).await;
    let unused = a.new_owner();
    let reply = a.release_target(&keys, Target::Own(unused), None).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: false, found: Found::Absent, .. }));
    assert_eq!(b.next_grant().await.owner, second);
}

#[tokio::test]
async fn force_releases_only_the_inspected_hold() {
    let server = TestServer::start().await;
    let keys = keys(&server, "force");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let operator = Client::new(&server).await;
    a.ensure_subscribed().await;
    b.ensure_subscribed().await;
    let (owner, token) = a.hold(&keys).await;
    let (next, _) = b.enqueue(&keys).await;
    let owner_id = owner.to_string();
    for wrong in
        [Target::Inspected { owner: &owner_id, token: token + 1 }, Target::Inspected { owner: "x:1", token }]
    {
        let reply = operator.release_target(&keys, wrong, None).await.unwrap();
        assert!(matches!(reply.body, ReleaseReply::NotHeld { found: Found::Other, .. }));
    }
    let seen = Target::Inspected { owner: &owner_id, token };
    assert!(matches!(
        operator.release_target(&keys, seen, None).await.unwrap().body,
        ReleaseReply::Released { broken_key: None, .. }
    ));
    assert_eq!(b.next_grant().await.owner, next);
    loop {
        match a.next_push().await {
            Push::Evicted { lock, owner: evicted, token: ended } => {
                assert_eq!((lock.as_str(), evicted, ended), (keys.name(), owner, token));
                break;
            }
            Push::Missed => {}
            other => panic!("{other:?}"),
        }
    }
    // Retrying the forced release does not affect the next holder.
    assert!(matches!(
        operator.release_target(&keys, seen, None).await.unwrap().body,
        ReleaseReply::NotHeld { .. }
    ));
    assert!(matches!(b.renew(&keys, next, LEASE).await, Ok(Ownership::Held { .. })));
    // The evicted owner's release must not be reported as a repeat of a successful release.
    let late = a.release_target(&keys, Target::Own(owner), None).await.unwrap().body;
    assert!(matches!(late, ReleaseReply::NotHeld { already_released: false, .. }), "{late:?}");
}

#[tokio::test]
async fn force_deletes_a_foreign_value_only_if_unchanged() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let client = Client::new(&server).await;
    for (name, write, change) in [
        ("s", &["SET", "k", "1"][..], &["SET", "k", "2"][..]),
        ("h", &["HSET", "k", "b", "2", "a", "1"], &["HSET", "k", "a", "2"]),
        ("z", &["ZADD", "k", "1", "m"], &["SET", "k", "2"]),
    ] {
        let keys = keys(&server, name);
        let with_key = |args: &[&str]| -> Vec<String> {
            args.iter()
                .map(|arg| if *arg == "k" { keys.name().to_owned() } else { (*arg).to_owned() })
                .collect()
        };
        admin.call(&with_key(write)).await;
        let Seen::Foreign(SeenForeign { kind, fingerprint, .. }) =
            client.server.inspect(&keys, TIMEOUT).await.unwrap()
        else {
            panic!()
        };
        let target = Target::Foreign { kind: &kind, fingerprint: &fingerprint };
        admin.call(&with_key(change)).await;
        let reply = client.release_target(&keys, target, None).await.unwrap();
        assert!(
            matches!(reply.body, ReleaseReply::NotHeld { found: Found::Foreign, .. }),
            "{name}: {:?}",
            reply.body
        );
        admin_call(&mut admin, &["DEL", keys.name()]).await;
        admin.call(&with_key(write)).await;
        assert!(
            matches!(
                client.release_target(&keys, target, None).await.unwrap().body,
                ReleaseReply::Released { .. }
            ),
            "{name}"
        );
        assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
    }
}

#[tokio::test]
async fn foreign_target_does_not_match_a_hold() {
    let server = TestServer::start().await;
    let mut client = Client::new(&server).await;
    let keys = keys(&server, "ours");
    let (owner, _) = client.hold(&keys).await;
    let target = Target::Foreign { kind: "hash", fingerprint: "" };
    assert!(matches!(
        client.release_target(&keys, target, None).await.unwrap().body,
        ReleaseReply::NotHeld { .. }
    ));
    assert!(matches!(client.renew(&keys, owner, LEASE).await, Ok(Ownership::Held { .. })));
}

#[tokio::test]
async fn succeeds_with_side_keys_of_the_wrong_type() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    for tombstone in [None, Some(Duration::from_secs(9))] {
        for side in [|keys: &Keys| keys.queue().concat(), |keys: &Keys| keys.waiters().concat()] {
            let keys = keys(&server, "sides");
            admin_call(&mut admin, &["DEL", &keys.queue().concat(), &keys.waiters().concat()]).await;
            let (owner, _) = client.hold(&keys).await;
            admin_call(&mut admin, &["SET", &side(&keys), "x"]).await;
            let reply = client.release_target(&keys, Target::Own(owner), tombstone).await.unwrap();
            let ReleaseReply::Released { broken_key: broken, .. } = reply.body else {
                panic!("{:?}", reply.body)
            };
            assert_eq!(broken, Some(side(&keys)));
            let error = client.release_target(&keys, Target::Own(owner), tombstone).await.unwrap_err();
            assert_eq!(error.kind, BackendErrorKind::WrongType);
            let fresh = client.new_owner();
            let error = client.acquire(&keys, fresh, Mode::Wait(None)).await.unwrap_err();
            assert!(
                error.kind == BackendErrorKind::WrongType && error.message.contains(&side(&keys)),
                "{error}"
            );
            assert!(!error.may_have_run);
            assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
        }
    }
}

#[tokio::test]
async fn expired_tombstones_and_liveness_entries_are_removed() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "sweep");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let _ = a.hold(&keys).await;
    let (waiter, _) = b.enqueue(&keys).await;
    for i in 0..200 {
        let v = format!("v:{}:{i}", a.id);
        let c = format!("c:{}", Uuid::new_v4());
        admin_call(&mut admin, &["HSET", &keys.waiters().concat(), &v, "1", &c, "1 c x"]).await;
    }
    let keep = format!("v:{}:keep", a.id);
    admin_call(&mut admin, &["HSET", &keys.waiters().concat(), &keep, "9000000000000000"]).await;
    b.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap();
    let mut left = admin_call(&mut admin, &["HKEYS", &keys.waiters().concat()]).await.texts();
    left.sort();
    let mut expected = [format!("c:{}", b.id), keep, format!("w:{waiter}"), "z".to_owned()];
    expected.sort();
    assert_eq!(left, expected);
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn removes_waiter_entries_and_the_grant() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "traces");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let (granted, _) = client.enqueue(&keys).await;
    let (left, _) = client.enqueue(&keys).await;
    client.release(&keys, left).await;
    client.release(&keys, owner).await;
    // Release the grant without claiming it, while the queue is empty.
    assert!(matches!(
        client.release(&keys, granted).await.body,
        ReleaseReply::Released { broken_key: None, .. }
    ));
    let mut fields = admin_call(&mut admin, &["HKEYS", &keys.waiters().concat()]).await.texts();
    fields.sort();
    assert_eq!(fields, [format!("c:{}", client.id), "prev".to_owned()]);
}

#[tokio::test]
async fn expired_grant_marks_its_client_late_unless_it_is_the_caller() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "blamed");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (owner, _) = a.hold(&keys).await;
    b.enqueue(&keys).await;
    let (next, _) = b.enqueue(&keys).await;
    b.enqueue(&keys).await;
    a.release(&keys, owner).await;
    let waiters = keys.waiters().concat();
    let liveness = format!("c:{}", b.id);
    let deadline = async |admin: &mut Admin| -> u64 {
        let liveness = admin_call(admin, &["HGET", &waiters, &liveness]).await.text();
        liveness.split_once(' ').unwrap().0.parse().unwrap()
    };
    let before = deadline(&mut admin).await;
    // The grant has expired. A call by the client that received it leaves that client's liveness deadline unchanged.
    // A call by another client sets the deadline to the current time.
    for (caller, unchanged) in [(&mut b, true), (&mut a, false)] {
        admin_call(&mut admin, &["DEL", keys.name()]).await;
        let grant = format!("{next} 1");
        admin_call(&mut admin, &["HSET", &keys.waiters().concat(), "g", &grant]).await;
        let unused_owner = caller.new_owner();
        let at = caller.release(&keys, unused_owner).await.at;
        let now = deadline(&mut admin).await;
        assert_eq!(now, if unchanged { before } else { at.0 });
    }
}

#[tokio::test]
async fn matching_fingerprint_does_not_delete_a_hold() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "print");
    let mut client = Client::new(&server).await;
    client.hold(&keys).await;
    let mut fields = admin_call(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    fields.sort();
    let digest = fingerprint(&fields);
    let target = Target::Foreign { kind: "hash", fingerprint: &digest };
    assert!(matches!(
        client.release_target(&keys, target, None).await.unwrap().body,
        ReleaseReply::NotHeld { found: Found::Other, .. }
    ));
    // Without a valid `owner` field the record is foreign. This also shows that `fingerprint` matches the script.
    admin_call(&mut admin, &["HSET", keys.name(), "owner", "onobody"]).await;
    fields = admin_call(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    fields.sort();
    let digest = fingerprint(&fields);
    let target = Target::Foreign { kind: "hash", fingerprint: &digest };
    assert!(matches!(
        client.release_target(&keys, target, None).await.unwrap().body,
        ReleaseReply::Released { .. }
    ));
}

/// Computes a hash's fingerprint as the script does. `fields` must be sorted by name.
fn fingerprint(fields: &[(String, String)]) -> String {
    let mut digest = sha1_smol::Sha1::new();
    for (name, value) in fields {
        digest.update(format!("{} {} {name}{value}", name.len(), value.len()).as_bytes());
    }
    digest.digest().to_string()
}

#[tokio::test]
async fn min_hold_keeps_a_released_lock_unavailable() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "rest");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (owner, token) = a.hold(&keys).await;
    let min_hold = Duration::from_secs(20);
    let early = Release { keys: &keys, target: Target::Own(owner), tombstone: None, min_hold };
    let (waiter, ticket) = b.enqueue(&keys).await;

    let body = a.server.release(early, TIMEOUT).await.unwrap().body;
    assert!(
        matches!(body, ReleaseReply::Released { min_hold_remaining: rest, .. } if rest <= min_hold && rest > min_hold / 2),
        "{body:?}"
    );
    loop {
        match b.next_push().await {
            Push::RecheckAfter { lock, remaining } => {
                assert!(lock == keys.name() && remaining <= min_hold && remaining > min_hold / 2);
                break;
            }
            Push::Missed => {}
            other => panic!("{other:?}"),
        }
    }
    assert_all_expire(&server).await;
    // A repeated release reports that the first one succeeded.
    let again = a.server.release(early, TIMEOUT).await.unwrap().body;
    assert!(matches!(again, ReleaseReply::NotHeld { already_released: true, .. }), "{again:?}");
    // The lock has no holder and cannot be acquired, and a forced release finds no hold.
    assert!(matches!(a.renew(&keys, owner, LEASE).await, Ok(Ownership::NotHeld(_))));
    let owner_id = owner.to_string();
    let seen = Target::Inspected { owner: &owner_id, token };
    assert!(matches!(a.release_target(&keys, seen, None).await.unwrap().body, ReleaseReply::NotHeld { .. }));
    let other = a.new_owner();
    for mode in [Mode::Try, Mode::Wait(None)] {
        let reply = a.acquire(&keys, other, mode).await.unwrap();
        assert!(reply.grants.is_empty(), "the previous holder must not be reported as a grant");
        let (AcquireReply::Busy(seen) | AcquireReply::Queued { contention: seen, .. }) = reply.body else {
            panic!("{:?}", reply.body)
        };
        assert!(
            matches!(seen.holder, Some(Holder::Resting(ClientHolder {  token: last, .. })) if last == token)
        );
    }
    // After `min_hold` has passed, the next recheck hands the lock over.
    admin_call(&mut admin, &["DEL", keys.name()]).await;
    assert!(expect_held(&b.acquire(&keys, waiter, Mode::Wait(Some(ticket))).await.unwrap()).2);

    // A hold older than `min_hold` is released without delay. If the clock was set back by an hour, the delay is capped
    // at `min_hold`.
    b.claim(&keys, waiter, false).await;
    let now = admin_call(&mut admin, &["TIME"]).await.texts()[0].parse::<u64>().unwrap() * 1_000_000;
    for (since, delayed) in [(now - 21_000_000, false), (now + 3_600_000_000, true)] {
        let owner = if delayed { a.hold(&keys).await.0 } else { waiter };
        admin_call(&mut admin, &["HSET", keys.name(), "f", &format!("t1 s{since} l30000")]).await;
        let request = Release { keys: &keys, target: Target::Own(owner), tombstone: None, min_hold };
        let body = b.server.release(request, TIMEOUT).await.unwrap().body;
        let ReleaseReply::Released { min_hold_remaining: rest, .. } = body else { panic!("{body:?}") };
        assert_eq!(rest, if delayed { min_hold } else { Duration::ZERO });
        admin_call(&mut admin, &["DEL", keys.name(), &keys.queue().concat()]).await;
    }
}

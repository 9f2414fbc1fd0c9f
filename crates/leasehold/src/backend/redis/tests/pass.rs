use super::*;
use crate::backend::api::{BackendErrorKind, Holder};

#[tokio::test]
async fn a_release_without_waiters_leaves_only_the_counter() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "plain");
    let mut client = Client::of(&server).await;
    let (owner, _) = client.hold(&keys).await;
    assert!(matches!(client.release(&keys, owner).await.body, ReleaseReply::Released { broken: None, .. }));
    assert_eq!(leasehold_testkit::keys(&mut admin).await, [keys.fence().concat()]);
    let again = client.release(&keys, owner).await.body;
    assert!(matches!(again, ReleaseReply::NotHeld { queued: false, before: false, found: Found::Absent }));
}

#[tokio::test]
async fn a_lock_that_is_no_longer_waited_for_forgets_its_grant_and_knows_who_released_it() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "calm");
    let waiters = keys.waiters().concat();
    let mut client = Client::of(&server).await;
    client.listen().await;
    for expires in [false, true] {
        let (first, _) = client.hold(&keys).await;
        let (mut last, _) = client.wait(&keys).await;
        client.release(&keys, first).await;
        let granted = ["HEXISTS", &waiters, "g"];
        assert_eq!(ask(&mut admin, &granted).await.int(), 1);
        if expires {
            ask(&mut admin, &["DEL", keys.name()]).await;
            last = client.hold(&keys).await.0;
            assert_eq!(ask(&mut admin, &granted).await.int(), 0, "by the take");
        }
        assert!(matches!(
            client.release(&keys, last).await.body,
            ReleaseReply::Released { broken: None, .. }
        ));
        assert_eq!(ask(&mut admin, &granted).await.int(), 0, "by the release");
        assert!(matches!(client.release(&keys, last).await.body, ReleaseReply::NotHeld { before: true, .. }));
    }
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn trap_f19_a_late_take_finds_the_tombstone_of_a_release() {
    let server = TestServer::start().await;
    let keys = keys(&server, "late");
    let mut client = Client::of(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let life = Some(Duration::from_secs(60));
    assert!(matches!(
        client.pass(&keys, Target::Own(owner), life).await.unwrap().body,
        ReleaseReply::Released { .. }
    ));
    assert!(matches!(client.take(&keys, owner, Mode::Try).await.unwrap().body, AcquireReply::Void));
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn trap_f20_who_leaves_wakes_the_next_if_the_lock_is_free() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "leave");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let _ = a.hold(&keys).await;
    let (first, _) = a.wait(&keys).await;
    let (second, _) = b.wait(&keys).await;
    let reply = a.pass(&keys, Target::Own(first), None).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: true, before: false, found: Found::Other }));
    // Redisson's unlock: the key is gone, and nobody was told.
    ask(&mut admin, &["DEL", keys.name()]).await;
    let gone = a.owner();
    let reply = a.pass(&keys, Target::Own(gone), None).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: false, found: Found::Absent, .. }));
    assert_eq!(b.granted().await.owner, second);
}

#[tokio::test]
async fn trap_f8_force_ends_exactly_what_was_shown() {
    let server = TestServer::start().await;
    let keys = keys(&server, "force");
    let (mut a, mut b, operator) =
        (Client::of(&server).await, Client::of(&server).await, Client::of(&server).await);
    a.listen().await;
    b.listen().await;
    let (owner, token) = a.hold(&keys).await;
    let (next, _) = b.wait(&keys).await;
    let text = owner.to_string();
    for wrong in [Target::Seen { owner: &text, token: token + 1 }, Target::Seen { owner: "x:1", token }] {
        let reply = operator.pass(&keys, wrong, None).await.unwrap();
        assert!(matches!(reply.body, ReleaseReply::NotHeld { found: Found::Other, .. }));
    }
    let seen = Target::Seen { owner: &text, token };
    assert!(matches!(
        operator.pass(&keys, seen, None).await.unwrap().body,
        ReleaseReply::Released { broken: None, .. }
    ));
    assert_eq!(b.granted().await.owner, next);
    loop {
        match a.pushed().await {
            Push::Evicted { lock, owner: evicted, token: ended } => {
                assert_eq!((lock.as_str(), evicted, ended), (keys.name(), owner, token));
                break;
            }
            Push::Missed => {}
            other => panic!("{other:?}"),
        }
    }
    // The retry of that request harms nobody.
    assert!(matches!(operator.pass(&keys, seen, None).await.unwrap().body, ReleaseReply::NotHeld { .. }));
    assert!(matches!(b.renew(&keys, next, LEASE).await, Ok(Ownership::Yes { .. })));
    // Its own release, sent a second time, must not be told that the first one ended the hold.
    let late = a.pass(&keys, Target::Own(owner), None).await.unwrap().body;
    assert!(matches!(late, ReleaseReply::NotHeld { before: false, .. }), "{late:?}");
}

#[tokio::test]
async fn force_ends_a_foreign_record_only_as_it_was_shown() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let client = Client::of(&server).await;
    for (name, write, change) in [
        ("s", &["SET", "k", "1"][..], &["SET", "k", "2"][..]),
        ("h", &["HSET", "k", "b", "2", "a", "1"], &["HSET", "k", "a", "2"]),
        ("z", &["ZADD", "k", "1", "m"], &["SET", "k", "2"]),
    ] {
        let keys = keys(&server, name);
        let on = |words: &[&str]| -> Vec<String> {
            words
                .iter()
                .map(|word| if *word == "k" { keys.name().to_owned() } else { (*word).to_owned() })
                .collect()
        };
        admin.call(&on(write)).await;
        let Some(Holder::Foreign { kind, print, .. }) =
            client.server.inspect(&keys, WITHIN).await.unwrap().holder
        else {
            panic!()
        };
        let target = Target::Foreign { kind: &kind, print: &print };
        admin.call(&on(change)).await;
        let reply = client.pass(&keys, target, None).await.unwrap();
        assert!(
            matches!(reply.body, ReleaseReply::NotHeld { found: Found::Foreign, .. }),
            "{name}: {:?}",
            reply.body
        );
        ask(&mut admin, &["DEL", keys.name()]).await;
        admin.call(&on(write)).await;
        assert!(
            matches!(client.pass(&keys, target, None).await.unwrap().body, ReleaseReply::Released { .. }),
            "{name}"
        );
        assert_eq!(ask(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
    }
}

#[tokio::test]
async fn a_hold_of_ours_is_no_foreign_record() {
    let server = TestServer::start().await;
    let mut client = Client::of(&server).await;
    let keys = keys(&server, "ours");
    let (owner, _) = client.hold(&keys).await;
    let target = Target::Foreign { kind: "hash", print: "" };
    assert!(matches!(client.pass(&keys, target, None).await.unwrap().body, ReleaseReply::NotHeld { .. }));
    assert!(matches!(client.renew(&keys, owner, LEASE).await, Ok(Ownership::Yes { .. })));
}

#[tokio::test]
async fn a_release_goes_through_whatever_the_side_keys_are() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::of(&server).await;
    for life in [None, Some(Duration::from_secs(9))] {
        for side in [|keys: &Keys| keys.queue().concat(), |keys: &Keys| keys.waiters().concat()] {
            let keys = keys(&server, "sides");
            ask(&mut admin, &["DEL", &keys.queue().concat(), &keys.waiters().concat()]).await;
            let (owner, _) = client.hold(&keys).await;
            ask(&mut admin, &["SET", &side(&keys), "x"]).await;
            let reply = client.pass(&keys, Target::Own(owner), life).await.unwrap();
            let ReleaseReply::Released { broken, .. } = reply.body else { panic!("{:?}", reply.body) };
            assert_eq!(broken, Some(side(&keys)));
            let fault = client.pass(&keys, Target::Own(owner), life).await.unwrap_err();
            assert_eq!(fault.kind, BackendErrorKind::WrongType);
            let fresh = client.owner();
            let fault = client.take(&keys, fresh, Mode::Wait(None)).await.unwrap_err();
            assert!(
                fault.kind == BackendErrorKind::WrongType && fault.text.contains(&side(&keys)),
                "{fault}"
            );
            assert!(!fault.may_have_run);
            assert_eq!(ask(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
        }
    }
}

#[tokio::test]
async fn old_tombstones_and_signs_are_swept() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "sweep");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let _ = a.hold(&keys).await;
    let (waiter, _) = b.wait(&keys).await;
    for i in 0..200 {
        let (v, c) = (format!("v:{}:{i}", a.id), format!("c:{}", Uuid::new_v4()));
        ask(&mut admin, &["HSET", &keys.waiters().concat(), &v, "1", &c, "1 c x"]).await;
    }
    let keep = format!("v:{}:keep", a.id);
    ask(&mut admin, &["HSET", &keys.waiters().concat(), &keep, "9000000000000000"]).await;
    b.take(&keys, waiter, Mode::Wait(None)).await.unwrap();
    let mut left = ask(&mut admin, &["HKEYS", &keys.waiters().concat()]).await.texts();
    left.sort();
    let mut want = [format!("c:{}", b.id), keep, format!("w:{waiter}"), "z".to_owned()];
    want.sort();
    assert_eq!(left, want);
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn what_ends_leaves_neither_wish_nor_grant() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "traces");
    let mut client = Client::of(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let (granted, _) = client.wait(&keys).await;
    let (left, _) = client.wait(&keys).await;
    client.release(&keys, left).await;
    client.release(&keys, owner).await;
    // Given back unclaimed, and nobody else waits.
    assert!(matches!(client.release(&keys, granted).await.body, ReleaseReply::Released { broken: None, .. }));
    let mut fields = ask(&mut admin, &["HKEYS", &keys.waiters().concat()]).await.texts();
    fields.sort();
    assert_eq!(fields, [format!("c:{}", client.id), "prev".to_owned()]);
}

#[tokio::test]
async fn who_leaves_a_free_lock_blames_the_sleeper_but_never_itself() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "blamed");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let (owner, _) = a.hold(&keys).await;
    b.wait(&keys).await;
    let (next, _) = b.wait(&keys).await;
    b.wait(&keys).await;
    a.release(&keys, owner).await;
    let (waiters, sign) = (keys.waiters().concat(), format!("c:{}", b.id));
    let promise = async |admin: &mut Admin| -> u64 {
        let sign = ask(admin, &["HGET", &waiters, &sign]).await.text();
        sign.split_once(' ').unwrap().0.parse().unwrap()
    };
    let before = promise(&mut admin).await;
    // Its own visit spares it; that of another puts its promise to now.
    for (visitor, spared) in [(&mut b, true), (&mut a, false)] {
        ask(&mut admin, &["DEL", keys.name()]).await;
        let grant = format!("{next} 1");
        ask(&mut admin, &["HSET", &keys.waiters().concat(), "g", &grant]).await;
        let nobody = visitor.owner();
        let at = visitor.release(&keys, nobody).await.at;
        let now = promise(&mut admin).await;
        assert_eq!(now, if spared { before } else { at.0 });
    }
}

#[tokio::test]
async fn no_fingerprint_makes_a_hold_of_ours_foreign() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "print");
    let mut client = Client::of(&server).await;
    client.hold(&keys).await;
    let mut fields = ask(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    fields.sort();
    let print = print_of(&fields);
    let target = Target::Foreign { kind: "hash", print: &print };
    assert!(matches!(
        client.pass(&keys, target, None).await.unwrap().body,
        ReleaseReply::NotHeld { found: Found::Other, .. }
    ));
    // The same record without its owner's fact is foreign, and the formula is that of the script.
    ask(&mut admin, &["HSET", keys.name(), "owner", "onobody"]).await;
    fields = ask(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    fields.sort();
    let print = print_of(&fields);
    let target = Target::Foreign { kind: "hash", print: &print };
    assert!(matches!(client.pass(&keys, target, None).await.unwrap().body, ReleaseReply::Released { .. }));
}

/// The script's formula, once more: lengths, name and value of each field, sorted by name.
fn print_of(fields: &[(String, String)]) -> String {
    let mut digest = sha1_smol::Sha1::new();
    for (name, value) in fields {
        digest.update(format!("{} {} {name}{value}", name.len(), value.len()).as_bytes());
    }
    digest.digest().to_string()
}

#[tokio::test]
async fn a_lock_that_is_released_early_rests() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "rest");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let (owner, token) = a.hold(&keys).await;
    let min_hold = Duration::from_secs(20);
    let early = Release { keys: &keys, target: Target::Own(owner), tombstone: None, min_hold };
    let (waiter, ticket) = b.wait(&keys).await;

    let body = a.server.release(early, WITHIN).await.unwrap().body;
    assert!(
        matches!(body, ReleaseReply::Released { rest, .. } if rest <= min_hold && rest > min_hold / 2),
        "{body:?}"
    );
    loop {
        match b.pushed().await {
            Push::Resting { lock, remaining } => {
                assert!(lock == keys.name() && remaining <= min_hold && remaining > min_hold / 2);
                break;
            }
            Push::Missed => {}
            other => panic!("{other:?}"),
        }
    }
    assert_all_expire(&server).await;
    // Sent again, it proves the first.
    let again = a.server.release(early, WITHIN).await.unwrap().body;
    assert!(matches!(again, ReleaseReply::NotHeld { before: true, .. }), "{again:?}");
    // Nobody holds it, nobody gets it, and force finds no hold.
    assert!(matches!(a.renew(&keys, owner, LEASE).await, Ok(Ownership::No(_))));
    let text = owner.to_string();
    let seen = Target::Seen { owner: &text, token };
    assert!(matches!(a.pass(&keys, seen, None).await.unwrap().body, ReleaseReply::NotHeld { .. }));
    let other = a.owner();
    for mode in [Mode::Try, Mode::Wait(None)] {
        let reply = a.take(&keys, other, mode).await.unwrap();
        assert!(reply.grants.is_empty(), "the last holder is no grant");
        let (AcquireReply::Busy(seen) | AcquireReply::Queued { seen, .. }) = reply.body else {
            panic!("{:?}", reply.body)
        };
        assert!(
            matches!(seen.holder, Some(Holder::Ours { resting: true, token: last, .. }) if last == token)
        );
    }
    // When it is over, whoever looks hands over.
    ask(&mut admin, &["DEL", keys.name()]).await;
    assert!(held(&b.take(&keys, waiter, Mode::Wait(Some(ticket))).await.unwrap()).2);

    // A hold that lasted as long is handed over as ever; so is one whose clock was set back an hour since.
    b.claim(&keys, waiter, false).await;
    let now = ask(&mut admin, &["TIME"]).await.texts()[0].parse::<u64>().unwrap() * 1_000_000;
    for (since, rests) in [(now - 21_000_000, false), (now + 3_600_000_000, true)] {
        let owner = if rests { a.hold(&keys).await.0 } else { waiter };
        ask(&mut admin, &["HSET", keys.name(), "f", &format!("t1 s{since} l30000")]).await;
        let pass = Release { keys: &keys, target: Target::Own(owner), tombstone: None, min_hold };
        let body = b.server.release(pass, WITHIN).await.unwrap().body;
        let ReleaseReply::Released { rest, .. } = body else { panic!("{body:?}") };
        assert_eq!(rest, if rests { min_hold } else { Duration::ZERO });
        ask(&mut admin, &["DEL", keys.name(), &keys.queue().concat()]).await;
    }
}

//! What stands at the name, and how it ends.

use super::*;
use crate::backend::api::{BackendErrorKind, Contention, Holder, Remaining};

#[tokio::test]
async fn trap_f10_every_hold_has_its_facts_and_its_own_end() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "facts");
    let mut client = Client::of(&server).await;
    let (one, first) = client.have(&keys, Share::READER).await;
    let (two, second) = client.have(&keys, Share::READER).await;
    assert!(first < second);
    let mut hash = ask(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    hash.sort();
    let fact = |name: &str| hash.iter().find(|(field, _)| field == name).unwrap().1.clone();
    let end = first + 30_000_000;
    assert_eq!(hash.len(), 5);
    assert_eq!(fact("kind"), "leasehold:r");
    assert_eq!(fact("used"), "u2");
    assert_eq!(fact("first"), format!("e{end}"));
    assert_eq!(fact(&one.to_string()), format!("h1 e{end} t{first} s{first} l30000 wtest"));
    // A repeated request changes nothing.
    for mode in [Mode::Try, Mode::Wait(None), Mode::Wait(Some(Ticket(7)))] {
        let (same, remaining, unclaimed) =
            held(&client.ask_for(&keys, one, Share::READER, mode).await.unwrap());
        assert!((same, unclaimed) == (first, false) && remaining <= LEASE);
    }
    let mut again = ask(&mut admin, &["HGETALL", keys.name()]).await.pairs();
    again.sort();
    assert_eq!(again, hash);
    assert_all_expire(&server).await;

    // One ends, and the other does not.
    run_out(&mut admin, &keys, one).await;
    assert!(matches!(client.renew(&keys, one, LEASE).await, Ok(Ownership::No(Found::Absent))));
    assert!(matches!(client.claim(&keys, one, false).await, Ownership::No(Found::Absent)));
    assert!(matches!(client.raise(&keys, one, 1).await, Ok(Ownership::No(Found::Absent))));
    let gone = client.change(&keys, one, ChangeOp::Share(Share::WRITER, 1)).await.unwrap().body;
    assert_eq!(gone, ChangeReply::Gone);
    assert!(
        matches!(client.renew(&keys, two, LEASE * 2).await, Ok(Ownership::Yes { token, remaining }) if token == second && remaining == LEASE * 2)
    );
    assert!(
        matches!(client.renew(&keys, two, LEASE).await, Ok(Ownership::Yes { remaining, .. }) if remaining > LEASE)
    );
    let seen = client.shares(&keys).await;
    assert_eq!((seen.used, seen.holds.len(), seen.waiters), (1, 1, 0));
    assert!(matches!(client.release(&keys, one).await.body, ReleaseReply::NotHeld { .. }));
    assert!(matches!(client.release(&keys, two).await.body, ReleaseReply::Released { broken: None, .. }));
    assert_eq!(ask(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
}

#[tokio::test]
async fn a_fixed_hold_ends_when_its_grant_would_have() {
    let server = TestServer::start().await;
    let keys = rw(&server, "fixed");
    let mut client = Client::of(&server).await;
    let (writer, _) = client.have(&keys, Share::WRITER).await;
    let (reader, _) = client.want(&keys, Share::READER).await;
    client.release(&keys, writer).await;
    tokio::time::sleep(Duration::from_millis(20)).await;
    let Ownership::Yes { remaining, .. } = client.claim(&keys, reader, true).await else {
        panic!("not ours")
    };
    assert!(remaining > CLAIM && remaining + Duration::from_millis(19) <= LEASE, "{remaining:?}");
}

/// With renewed holds the earliest end lies in the past sooner or later. Who looks then writes the next one, or
/// every script would read all holds from then on.
#[tokio::test]
async fn whoever_counts_the_holds_does_it_for_those_behind() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "first");
    let mut client = Client::of(&server).await;
    let (_, token) = client.have(&keys, Share::READER).await;
    ask(&mut admin, &["HSET", keys.name(), "first", "e1"]).await;
    let writer = client.owner();
    let reply = client.ask_for(&keys, writer, Share::WRITER, Mode::Try).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Busy(_)));
    assert_eq!(
        ask(&mut admin, &["HGET", keys.name(), "first"]).await.text(),
        format!("e{}", token + 30_000_000)
    );
}

#[tokio::test]
async fn it_names_the_holder_whose_lease_ends_first_while_there_are_few() {
    let server = TestServer::start().await;
    let keys = keys(&server, "room").of_kind(Kind::Semaphore);
    let mut client = Client::of(&server).await;
    let mut holders = Vec::new();
    for _ in 0..20 {
        holders.push(client.have(&keys, permits(1, 20)).await);
    }
    let mut other = Client::of(&server).await;
    let owner = other.owner();
    let reply = other.ask_for(&keys, owner, permits(3, 20), Mode::Try).await.unwrap();
    let AcquireReply::Busy(Contention { remaining: Remaining::For(left), holder: Some(Holder::Several) }) =
        reply.body
    else {
        panic!("{:?}", reply.body)
    };
    assert!(left <= LEASE && left > LEASE / 2, "until the first of them ends: {left:?}");
    for (owner, _) in holders.drain(..6) {
        client.release(&keys, owner).await;
    }
    let reply = other.ask_for(&keys, owner, permits(9, 20), Mode::Try).await.unwrap();
    let AcquireReply::Busy(Contention { holder: Some(Holder::Ours { token, .. }), .. }) = reply.body else {
        panic!("{:?}", reply.body)
    };
    assert_eq!(token, holders[0].1, "that is when to look again");
}

#[tokio::test]
async fn a_name_in_use_by_another_kind_is_refused_with_nothing_written() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::of(&server).await;
    let plain = keys(&server, "taken");
    let (kinds, share) = ([Kind::RwLock, Kind::Semaphore, Kind::Latch, Kind::Barrier], permits(0, 2));
    // By a waiter alone: a semaphore of which there is nothing.
    let paused = plain.clone().of_kind(Kind::Semaphore);
    let boss = client.owner();
    client.change(&paused, boss, ChangeOp::Size(Some(0))).await.unwrap();
    let (waiter, _) = client.want(&paused, permits(1, 2)).await;
    assert_all_expire_but(&server, &[&paused.size().concat()]).await;
    let before = leasehold_testkit::keys(&mut admin).await;
    let owner = client.owner();
    for mode in [Mode::Try, Mode::Wait(None)] {
        assert_eq!(client.take(&plain, owner, mode).await.unwrap_err().kind, BackendErrorKind::OtherKind);
        for kind in kinds.into_iter().filter(|kind| *kind != Kind::Semaphore) {
            let keys = plain.clone().of_kind(kind);
            let fault = client.ask_for(&keys, owner, share, mode).await.unwrap_err();
            assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::OtherKind, false), "{fault}");
            assert!(fault.text.contains("a semaphore") && fault.text.contains(kind.noun()), "{fault}");
        }
    }
    assert_eq!(leasehold_testkit::keys(&mut admin).await, before);
    client.release(&paused, waiter).await;
    ask(&mut admin, &["DEL", &paused.size().concat()]).await;
    // By a value of somebody else's.
    for (words, word) in [(["SET", plain.name(), "x"], "a string"), (["RPUSH", plain.name(), "x"], "a list")]
    {
        ask(&mut admin, &["DEL", plain.name()]).await;
        ask(&mut admin, &words).await;
        for kind in kinds {
            let keys = plain.clone().of_kind(kind);
            let fault = client.ask_for(&keys, owner, share, Mode::Wait(None)).await.unwrap_err();
            assert_eq!(fault.kind, BackendErrorKind::Foreign, "{fault}");
            assert!(fault.text.contains(word), "{fault}");
            assert!(matches!(client.claim(&keys, owner, false).await, Ownership::No(Found::Foreign)));
            assert!(matches!(client.renew(&keys, owner, LEASE).await, Ok(Ownership::No(Found::Foreign))));
            let left = client.release(&keys, owner).await.body;
            assert!(matches!(left, ReleaseReply::NotHeld { queued: false, found: Found::Foreign, .. }));
        }
    }
    assert_eq!(ask(&mut admin, &["EXISTS", &plain.queue().concat()]).await.int(), 0);
}

/// What was set for everyone stays until it is unset.
async fn assert_all_expire_but(server: &TestServer, stay: &[&str]) {
    let mut admin = server.admin().await;
    for key in leasehold_testkit::keys(&mut admin).await {
        let left = ask(&mut admin, &["PTTL", &key]).await.int();
        assert!(left > 0 || left == -2 || stay.contains(&&*key), "{key} has PTTL {left}");
    }
}

#[tokio::test]
async fn force_ends_the_hold_that_was_seen_and_no_other() {
    let server = TestServer::start().await;
    let keys = rw(&server, "force");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    a.listen().await;
    b.listen().await;
    let (reader, token) = a.have(&keys, Share::READER).await;
    let (other, _) = a.have(&keys, Share::READER).await;
    let (writer, _) = b.want(&keys, Share::WRITER).await;
    let text = reader.to_string();
    for (owner, token) in [(&*text, token + 1), ("nobody:1", token)] {
        let reply = b.pass(&keys, Target::Seen { owner, token }, None).await.unwrap();
        assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: false, .. }));
    }
    let seen = Target::Seen { owner: &text, token };
    assert!(matches!(b.pass(&keys, seen, None).await.unwrap().body, ReleaseReply::Released { .. }));
    let evicted = loop {
        match a.pushed().await {
            Push::Missed => {}
            push => break push,
        }
    };
    assert!(matches!(evicted, Push::Evicted { owner, token: told, .. } if owner == reader && told == token));
    // Repeated, it finds nothing.
    assert!(matches!(b.pass(&keys, seen, None).await.unwrap().body, ReleaseReply::NotHeld { .. }));
    assert!(matches!(a.renew(&keys, other, LEASE).await, Ok(Ownership::Yes { .. })));
    a.release(&keys, other).await;
    assert_eq!(owners(&b.all_granted().await), [writer]);
}

/// A mark that a store has seen is above the writer's token.
#[tokio::test]
async fn a_raised_token_is_written_in_place() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "raise");
    let mut client = Client::of(&server).await;
    let (writer, token) = client.have(&keys, Share::WRITER).await;
    assert!(
        matches!(client.raise(&keys, writer, token - 1).await, Ok(Ownership::Yes { token: same, .. }) if same == token)
    );
    let mark = token + 1_000_000_000;
    for _ in 0..2 {
        let raised = client.raise(&keys, writer, mark).await;
        assert!(matches!(raised, Ok(Ownership::Yes { token, .. }) if token == mark + 1), "{raised:?}");
    }
    assert!(
        matches!(client.renew(&keys, writer, LEASE).await, Ok(Ownership::Yes { token, .. }) if token == mark + 1)
    );
    assert_eq!(ask(&mut admin, &["HLEN", keys.name()]).await.int(), 4);
    assert_all_expire(&server).await;
}

//! Who is next, and who is told.

use super::*;
use crate::backend::api::{Contention, Remaining};

#[tokio::test]
async fn trap_f12_who_cannot_hear_is_passed_over_and_served_when_it_asks() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "deaf");
    let (mut a, mut b, mut deaf) =
        (Client::of(&server).await, Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let (writer, _) = a.have(&keys, Share::WRITER).await;
    let (waiting, ticket) = deaf.want(&keys, Share::READER).await;
    let (reader, _) = b.want(&keys, Share::READER).await;
    a.release(&keys, writer).await;
    assert_eq!(owners(&b.all_granted().await), [reader]);
    assert_eq!(ask(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 1, "it keeps its place");
    // Nobody slips in before who can be told; before the deaf one a try does.
    a.have(&keys, Share::READER).await;
    let reply = deaf.ask_for(&keys, waiting, Share::READER, Mode::Wait(Some(ticket))).await.unwrap();
    assert_eq!(held(&reply).1, CLAIM);
    assert!(held(&reply).2, "by a hand-over");
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn small_requests_do_not_starve_a_big_one() {
    let server = TestServer::start().await;
    let keys = keys(&server, "big").of_kind(Kind::Semaphore);
    let mut client = Client::of(&server).await;
    let (two, _) = client.have(&keys, permits(2, 4)).await;
    let (one, _) = client.have(&keys, permits(1, 4)).await;
    let (big, _) = client.want(&keys, permits(4, 4)).await;
    let (small, _) = client.want(&keys, permits(1, 4)).await;
    let owner = client.owner();
    let reply = client.ask_for(&keys, owner, permits(1, 4), Mode::Try).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Busy(_)), "one is free, and not for it");
    assert!(client.release(&keys, two).await.grants.is_empty());
    assert_eq!(owners(&client.release(&keys, one).await.grants), [big]);
    assert_eq!(owners(&client.release(&keys, big).await.grants), [small]);
}

/// The one in front leaves, and so do those who wait for more than there is.
#[tokio::test]
async fn those_behind_move_up_when_the_first_gives_up() {
    let server = TestServer::start().await;
    let keys = keys(&server, "leave").of_kind(Kind::Semaphore);
    let mut client = Client::of(&server).await;
    client.have(&keys, permits(2, 4)).await;
    let (big, _) = client.want(&keys, permits(3, 4)).await;
    let (one, _) = client.want(&keys, permits(1, 4)).await;
    let reply = client.pass(&keys, Target::Own(big), Some(LEASE)).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: true, before: false, .. }));
    assert_eq!(owners(&reply.grants), [one]);
    let again = client.ask_for(&keys, big, permits(3, 4), Mode::Wait(None)).await.unwrap();
    assert!(matches!(again.body, AcquireReply::Void));
    // A size that is too small for the first one puts it in nobody's way.
    let boss = client.owner();
    client.change(&keys, boss, ChangeOp::Size(Some(3))).await.unwrap();
    let (huge, _) = client.want(&keys, permits(4, 4)).await;
    client.release(&keys, one).await;
    let (small, _) = client.have_or_be_given(&keys, permits(1, 4)).await;
    let boss = client.owner();
    let raised = client.change(&keys, boss, ChangeOp::Size(Some(7))).await.unwrap();
    assert_eq!((raised.body, sorted(&raised.grants)), (ChangeReply::Yes(0), vec![huge, small]));
    let boss = client.owner();
    let unset = client.change(&keys, boss, ChangeOp::Size(None)).await.unwrap();
    assert_eq!(unset.body, ChangeReply::Yes(0));
    let seen = client.shares(&keys).await;
    assert_eq!((seen.used, seen.set), (7, None), "more than there is now, until they are released");
}

impl Client {
    /// Takes a share that is left, from behind a waiter whose turn has not come.
    async fn have_or_be_given(&mut self, keys: &Keys, share: Share) -> (OwnerId, u64) {
        let owner = self.owner();
        let reply = self.ask_for(keys, owner, share, Mode::Wait(None)).await.unwrap();
        (owner, held(&reply).0)
    }
}

#[tokio::test]
async fn one_script_serves_64_and_tells_each_client_once() {
    let server = TestServer::start().await;
    let keys = rw(&server, "many");
    let (mut a, mut b, mut c) =
        (Client::of(&server).await, Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    c.listen().await;
    let (writer, _) = a.have(&keys, Share::WRITER).await;
    let (mut of_b, mut of_c) = (Vec::new(), Vec::new());
    for _ in 0..75 {
        of_b.push(b.want(&keys, Share::READER).await.0);
        of_c.push(c.want(&keys, Share::READER).await.0);
    }
    let reply = a.release(&keys, writer).await;
    assert!(reply.more && reply.grants.is_empty());
    for (rest, more) in [(64..128, true), (128..150, false)] {
        let nobody = a.owner();
        let reply = a.release(&keys, nobody).await;
        assert_eq!(reply.more, more, "{rest:?}");
    }
    for (client, waiting) in [(&mut b, of_b), (&mut c, of_c)] {
        let mut told = Vec::new();
        for count in [32, 32, 11] {
            let grants = client.all_granted().await;
            assert_eq!(grants.len(), count);
            told.extend(owners(&grants));
        }
        assert_eq!(told, waiting);
    }
    assert_eq!(a.shares(&keys).await.used, 150);
    // With so many fields nobody reads them all for an answer, and whose time is over is found all the same.
    let mut admin = server.admin().await;
    let owner = a.owner();
    for field in ask(&mut admin, &["HKEYS", keys.name()]).await.texts() {
        if let Ok(owner) = field.parse() {
            run_out(&mut admin, &keys, owner).await;
        }
    }
    let reply = a.ask_for(&keys, owner, Share::WRITER, Mode::Try).await.unwrap();
    assert!(!held(&reply).2);
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn trap_f18_what_a_lost_answer_told_is_told_again() {
    let server = TestServer::start().await;
    let keys = rw(&server, "lost");
    let mut client = Client::of(&server).await;
    let (writer, _) = client.have(&keys, Share::WRITER).await;
    let waiting = [client.want(&keys, Share::READER).await.0, client.want(&keys, Share::READER).await.0];
    let (last, ticket) = client.want(&keys, Share::WRITER).await;
    let first = client.change(&keys, writer, ChangeOp::Share(Share::READER, 1)).await.unwrap();
    let again = client.change(&keys, writer, ChangeOp::Share(Share::READER, 1)).await.unwrap();
    for reply in [first, again] {
        assert!(matches!(reply.body, ChangeReply::Yes(_)));
        assert_eq!(sorted(&reply.grants), waiting);
    }
    assert!(client.release(&keys, writer).await.grants.is_empty());
    let again = client.release(&keys, writer).await;
    assert!(matches!(again.body, ReleaseReply::NotHeld { queued: false, before: true, .. }));
    assert_eq!(sorted(&again.grants), waiting);
    // And by every check.
    let check = client.ask_for(&keys, last, Share::WRITER, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(check.body, AcquireReply::Queued { place: 0, missing: false, .. }));
    assert_eq!(sorted(&check.grants), waiting);
    for owner in waiting {
        for _ in 0..2 {
            assert!(
                matches!(client.claim(&keys, owner, false).await, Ownership::Yes { remaining, .. } if remaining > CLAIM)
            );
        }
    }
    let check = client.ask_for(&keys, last, Share::WRITER, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(check.grants.is_empty(), "they are claimed");
}

fn sorted(grants: &[Grant]) -> Vec<OwnerId> {
    let mut all = owners(grants);
    all.sort_by_key(|owner| owner.count);
    all
}

#[tokio::test]
async fn trap_f14_an_unclaimed_grant_ends_and_its_client_waits_behind_the_others() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "blame").of_kind(Kind::Semaphore);
    let (mut a, mut slow, mut quick) =
        (Client::of(&server).await, Client::of(&server).await, Client::of(&server).await);
    slow.listen().await;
    quick.listen().await;
    let (owner, _) = a.have(&keys, permits(2, 2)).await;
    let sleeper = slow.want(&keys, permits(2, 2)).await.0;
    let second = slow.want(&keys, permits(1, 2)).await.0;
    let next = quick.want(&keys, permits(1, 2)).await.0;
    a.release(&keys, owner).await;
    assert_eq!(owners(&slow.all_granted().await), [sleeper]);
    run_out(&mut admin, &keys, sleeper).await;
    let other = a.owner();
    let reply = a.ask_for(&keys, other, permits(1, 2), Mode::Try).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Busy(_)), "{:?}", reply.body);
    assert_eq!(owners(&quick.all_granted().await), [next], "ahead of the client that slept");
    assert_eq!(owners(&slow.all_granted().await), [second], "which is still better than nobody");
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn trap_small_the_walk_over_dead_clients_is_bounded() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "hundred");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let (owner, _) = a.have(&keys, Share::WRITER).await;
    for i in 0..700 {
        let dead = Uuid::new_v4();
        ask(&mut admin, &["ZADD", &keys.queue().concat(), &i.to_string(), &format!("{dead}:1")]).await;
        let wish = format!("30000 5000 r 1/{} {dead}", Share::ALL);
        let sign = format!("9000000000000000 c nowhere:{dead}");
        let (w, c) = (format!("w:{dead}:1"), format!("c:{dead}"));
        ask(&mut admin, &["HSET", &keys.waiters().concat(), &w, &wish, &c, &sign]).await;
    }
    let (waiter, _) = b.want(&keys, Share::READER).await;
    let released = a.release(&keys, owner).await;
    assert!(!released.more, "it would be the same walk again");
    let fresh = a.owner();
    let reply = a.ask_for(&keys, fresh, Share::READER, Mode::Try).await.unwrap();
    let AcquireReply::Busy(Contention { remaining, .. }) = reply.body else { panic!("{:?}", reply.body) };
    assert_eq!(remaining, Remaining::Undecided);
    let reply = b.ask_for(&keys, waiter, Share::READER, Mode::Wait(None)).await.unwrap();
    assert!(held(&reply).2);
    // Within it, nobody notices.
    ask(&mut admin, &["ZREMRANGEBYRANK", &keys.queue().concat(), "0", "399"]).await;
    let reply = a.ask_for(&keys, fresh, Share::READER, Mode::Try).await.unwrap();
    assert!(!held(&reply).2);
}

#[tokio::test]
async fn as_many_wait_as_the_caller_allows() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "limit");
    let mut client = Client::of(&server).await;
    let (writer, _) = client.have(&keys, Share::WRITER).await;
    let (waiter, ticket) = client.want(&keys, Share::READER).await;
    let owner = client.owner();
    let limited = |owner, ticket| Acquire {
        share: Share::READER,
        max_waiters: 1,
        ..asks(&keys, owner, Mode::Wait(ticket))
    };
    let reply = client.server.acquire(limited(owner, None), WITHIN).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Full(Contention { holder: Some(_), .. })), "{:?}", reply.body);
    assert_eq!(ask(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 1);
    let reply = client.server.acquire(limited(waiter, Some(ticket)), WITHIN).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { place: 0, .. }), "who has a place keeps it");
    // Free, with one that nobody can reach: the newcomer is served.
    ask(&mut admin, &["DEL", keys.name()]).await;
    let mut other = Client::of(&server).await;
    let newcomer = other.owner();
    let reply = other.server.acquire(limited(newcomer, None), WITHIN).await.unwrap();
    assert!(held(&reply).2);
    client.release(&keys, writer).await;
}

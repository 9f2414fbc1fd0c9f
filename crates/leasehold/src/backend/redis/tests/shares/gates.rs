//! Latches and barriers: nobody has a share, and all wait for one thing.

use super::*;

const OPEN: Share = Share::NOTHING;

fn latch(server: &TestServer) -> Keys {
    keys(server, "latch").of_kind(Kind::Latch)
}

#[tokio::test]
async fn who_stops_waiting_leaves_the_latch_closed() {
    let server = TestServer::start().await;
    let keys = latch(&server);
    let mut client = Client::of(&server).await;
    let closer = client.owner();
    assert_eq!(
        client.change(&keys, closer, ChangeOp::Close(2, None)).await.unwrap().body,
        ChangeReply::Yes(2)
    );
    let (waiter, _) = client.want(&keys, OPEN).await;
    let left = client.release(&keys, waiter).await.body;
    assert!(matches!(left, ReleaseReply::NotHeld { queued: true, .. }));
    assert_eq!(client.shares(&keys).await.used, 2);
}

#[tokio::test]
async fn a_repeated_request_counts_once() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = latch(&server);
    let mut client = Client::of(&server).await;
    let (closer, other, counter) = (client.owner(), client.owner(), client.owner());
    for _ in 0..2 {
        let closed = client.change(&keys, closer, ChangeOp::Close(3, Some(LEASE))).await.unwrap();
        assert_eq!(closed.body, ChangeReply::Yes(3));
    }
    assert_all_expire(&server).await;
    assert_eq!(client.change(&keys, other, ChangeOp::Close(9, None)).await.unwrap().body, ChangeReply::Busy);
    for _ in 0..2 {
        assert_eq!(client.change(&keys, counter, ChangeOp::Down(2)).await.unwrap().body, ChangeReply::Yes(1));
    }
    let (waiter, _) = client.want(&keys, OPEN).await;
    let last = client.owner();
    let opened = client.change(&keys, last, ChangeOp::Down(5)).await.unwrap();
    assert_eq!((opened.body, owners(&opened.grants)), (ChangeReply::Yes(0), vec![waiter]));
    assert_eq!(ask(&mut admin, &["EXISTS", keys.name(), &keys.queue().concat()]).await.int(), 0);
    assert_all_expire(&server).await;
}

/// 64 leave in one script, and somebody closes the next latch before the rest do.
#[tokio::test]
async fn a_latch_that_is_closed_again_keeps_nobody_of_the_last_one() {
    let server = TestServer::start().await;
    let keys = latch(&server);
    let mut client = Client::of(&server).await;
    let (one, two, three) = (client.owner(), client.owner(), client.owner());
    client.change(&keys, one, ChangeOp::Close(1, None)).await.unwrap();
    for _ in 0..70 {
        client.want(&keys, OPEN).await;
    }
    let opened = client.change(&keys, two, ChangeOp::Down(1)).await.unwrap();
    assert_eq!((opened.grants.len(), opened.more), (64, true));
    let closed = client.change(&keys, three, ChangeOp::Close(1, None)).await.unwrap();
    assert_eq!((closed.body, closed.grants.len(), closed.more), (ChangeReply::Yes(1), 6, false));
    let (waiter, ticket) = client.want(&keys, OPEN).await;
    let check = client.ask_for(&keys, waiter, OPEN, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(check.body, AcquireReply::Queued { place: 0, .. }));
    // Its queue was lost, and the latch with it: the ticket tells that it waited for another.
    let mut admin = server.admin().await;
    ask(&mut admin, &["DEL", keys.name(), &keys.queue().concat()]).await;
    let closer = client.owner();
    client.change(&keys, closer, ChangeOp::Close(1, None)).await.unwrap();
    held(&client.ask_for(&keys, waiter, OPEN, Mode::Wait(Some(ticket))).await.unwrap());
}

#[tokio::test]
async fn whoever_comes_while_a_party_leaves_is_of_the_next_one() {
    let server = TestServer::start().await;
    let keys = keys(&server, "barrier").of_kind(Kind::Barrier);
    let party = permits(0, 70);
    let mut client = Client::of(&server).await;
    let mut all = Vec::new();
    for _ in 0..69 {
        all.push(client.want(&keys, party).await.0);
    }
    assert_all_expire(&server).await;
    let last = client.owner();
    // The last one finds all there; the first 64 go.
    let reply = client.ask_for(&keys, last, party, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { place: 5, .. }), "{:?}", reply.body);
    assert!(reply.more);
    assert_eq!(owners(&reply.grants), all[..64]);
    // Its next script lets the rest go, and not the newcomer.
    let newcomer = client.owner();
    let reply = client.ask_for(&keys, newcomer, party, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { place: 0, .. }), "{:?}", reply.body);
    assert_eq!((owners(&reply.grants).len(), reply.more), (6, false));
    for _ in 0..68 {
        client.want(&keys, party).await;
    }
    let last = client.owner();
    assert!(client.ask_for(&keys, last, party, Mode::Wait(None)).await.unwrap().more);
    let nobody = client.owner();
    assert_eq!(client.release(&keys, nobody).await.grants.len(), 6);
}

/// The answer or the message that said so was lost, or the question passed it on the way.
#[tokio::test]
async fn who_was_let_go_through_a_barrier_does_not_queue_again() {
    let server = TestServer::start().await;
    let keys = keys(&server, "again").of_kind(Kind::Barrier);
    let party = permits(0, 3);
    let (mut one, mut other) = (Client::of(&server).await, Client::of(&server).await);
    one.listen().await;
    let (first, ticket) = one.want(&keys, party).await;
    let (second, _) = one.want(&keys, party).await;
    let last = other.owner();
    for _ in 0..2 {
        held(&other.ask_for(&keys, last, party, Mode::Wait(None)).await.unwrap());
    }
    let again = one.ask_for(&keys, first, party, Mode::Wait(Some(ticket))).await.unwrap();
    held(&again);
    assert_eq!(owners(&again.grants), [second], "one message was for both");
    let next = one.owner();
    let next = one.ask_for(&keys, next, party, Mode::Wait(None)).await.unwrap();
    assert!(matches!(next.body, AcquireReply::Queued { place: 0, .. }), "{:?}", next.body);
    assert_all_expire(&server).await;
}

/// Its process may be gone, and nothing has told the server of it: it still counts its subscriber.
async fn is_late(admin: &mut Admin, keys: &Keys, client: Uuid) {
    let (waiters, sign) = (keys.waiters().concat(), format!("c:{client}"));
    let promise = ask(admin, &["HGET", &waiters, &sign]).await.text();
    let (_, channel) = promise.split_once(' ').unwrap();
    ask(admin, &["HSET", &waiters, &sign, &format!("1000 {channel}")]).await;
}

#[tokio::test]
async fn who_did_not_look_in_time_is_not_counted_at_a_barrier() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "late").of_kind(Kind::Barrier);
    let party = permits(0, 3);
    let (mut gone, mut client) = (Client::of(&server).await, Client::of(&server).await);
    gone.listen().await;
    client.listen().await;
    let (late, ticket) = gone.want(&keys, party).await;
    is_late(&mut admin, &keys, late.client).await;
    let second = client.want(&keys, party).await.0;
    let third = client.want(&keys, party).await.0;
    // It was only slow: when it looks, all are there.
    held(&gone.ask_for(&keys, late, party, Mode::Wait(Some(ticket))).await.unwrap());
    assert_eq!(owners(&client.all_granted().await), [second, third]);
}

/// The party is so large that it leaves in two scripts.
#[tokio::test]
async fn who_did_not_look_in_time_does_not_leave_with_a_party_either() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "late").of_kind(Kind::Barrier);
    let party = permits(0, 70);
    let (mut slow, mut client) = (Client::of(&server).await, Client::of(&server).await);
    slow.listen().await;
    let (late, _) = slow.want(&keys, party).await;
    is_late(&mut admin, &keys, late.client).await;
    for _ in 0..69 {
        client.want(&keys, party).await;
    }
    let (last, nobody) = (client.owner(), client.owner());
    let reply = client.ask_for(&keys, last, party, Mode::Wait(None)).await.unwrap();
    assert_eq!((reply.grants.len(), reply.more), (64, true));
    let rest = client.release(&keys, nobody).await;
    assert_eq!((rest.grants.len(), rest.more), (6, false));
    assert_eq!(ask(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 1, "it is of the next one");
}

/// Each a process of its own, and more than a walk asks after elsewhere.
#[tokio::test]
async fn a_barrier_may_be_for_many_clients() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "crowd").of_kind(Kind::Barrier);
    let party = permits(0, 601);
    let mut client = Client::of(&server).await;
    for i in 1..=600 {
        let other = Uuid::new_v4();
        ask(&mut admin, &["ZADD", &keys.queue().concat(), &i.to_string(), &format!("{other}:1")]).await;
        let wish = format!("30000 5000 b 0/601 {other}");
        let sign = format!("9000000000000000 p nowhere:{other}");
        let (w, c) = (format!("w:{other}:1"), format!("c:{other}"));
        ask(&mut admin, &["HSET", &keys.waiters().concat(), &w, &wish, &c, &sign]).await;
    }
    let last = client.owner();
    assert!(client.ask_for(&keys, last, party, Mode::Wait(None)).await.unwrap().more);
    for _ in 0..9 {
        let nobody = client.owner();
        client.release(&keys, nobody).await;
    }
    assert_eq!(ask(&mut admin, &["ZCARD", &keys.queue().concat()]).await.int(), 0);
}

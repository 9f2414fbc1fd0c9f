//! Side keys of the wrong type, counters that cannot count, servers that refuse.

use super::*;
use crate::backend::api::BackendErrorKind;
use crate::backend::redis::tests::refusals::{empty, fill};

#[tokio::test]
async fn trap_f16_a_hold_ends_whatever_is_wrong_with_the_side_keys() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "types").of_kind(Kind::Semaphore);
    let mut client = Client::of(&server).await;
    for side in [keys.queue().concat(), keys.waiters().concat()] {
        let (one, _) = client.have(&keys, permits(1, 2)).await;
        let (two, _) = client.have(&keys, permits(1, 2)).await;
        let (granted, _) = client.want(&keys, permits(1, 2)).await;
        client.release(&keys, one).await;
        ask(&mut admin, &["DEL", &side]).await;
        ask(&mut admin, &["SET", &side, "x"]).await;
        let other = client.owner();
        for mode in [Mode::Try, Mode::Wait(None)] {
            let fault = client.ask_for(&keys, other, permits(1, 2), mode).await.unwrap_err();
            assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::WrongType, false), "{fault}");
            assert!(fault.text.contains(&side), "{fault}");
        }
        let fault = client.pass(&keys, Target::Own(other), None).await.unwrap_err();
        assert!(fault.text.contains(&side), "{fault}");
        // One that nobody claimed is over, and its client would be blamed for it.
        run_out(&mut admin, &keys, granted).await;
        let released = client.release(&keys, two).await.body;
        assert!(matches!(released, ReleaseReply::Released { broken: Some(broken), .. } if broken == side));
        assert_eq!(ask(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
        ask(&mut admin, &["DEL", &side, &keys.queue().concat(), &keys.waiters().concat()]).await;
    }
    // A size that is none counts for nobody.
    ask(&mut admin, &["RPUSH", &keys.size().concat(), "x"]).await;
    client.have(&keys, permits(2, 2)).await;
    assert_eq!(client.shares(&keys).await.set, None);
}

#[tokio::test]
async fn trap_f16_a_broken_counter_stops_no_release_and_is_told_to_the_waiter() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "counter");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let (writer, _) = a.have(&keys, Share::WRITER).await;
    let (reader, ticket) = b.want(&keys, Share::READER).await;
    ask(&mut admin, &["SET", &keys.fence().concat(), "x"]).await;
    assert!(matches!(a.release(&keys, writer).await.body, ReleaseReply::Released { .. }));
    let told = loop {
        match b.pushed().await {
            Push::Missed => {}
            push => break push,
        }
    };
    assert!(matches!(told, Push::CounterBroken { owner, .. } if owner == reader), "{told:?}");
    assert_eq!(ask(&mut admin, &["EXISTS", keys.name()]).await.int(), 0, "no holder without a token");
    let other = a.owner();
    for (client, owner, mode) in [(&b, reader, Mode::Wait(Some(ticket))), (&a, other, Mode::Try)] {
        let fault = client.ask_for(&keys, owner, Share::READER, mode).await.unwrap_err();
        assert_eq!(fault.kind, BackendErrorKind::Counter, "{fault}");
        assert!(fault.text.contains(&keys.fence().concat()), "{fault}");
    }
    ask(&mut admin, &["DEL", &keys.fence().concat()]).await;
    assert!(held(&b.ask_for(&keys, reader, Share::READER, Mode::Wait(Some(ticket))).await.unwrap()).2);
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn fault_f11_a_full_server_refuses_growth_and_serves_the_rest() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let (free, read, queued) = (rw(&server, "free"), rw(&server, "read"), rw(&server, "queued"));
    let (latch, barrier) =
        (keys(&server, "latch").of_kind(Kind::Latch), keys(&server, "barrier").of_kind(Kind::Barrier));
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let (reader, _) = a.have(&read, Share::READER).await;
    let (writer, _) = a.have(&queued, Share::WRITER).await;
    let (second, ticket) = b.want(&queued, Share::READER).await;
    let (third, _) = b.want(&queued, Share::WRITER).await;
    let (closer, counter, fresh) = (a.owner(), a.owner(), a.owner());
    a.change(&latch, closer, ChangeOp::Close(2, None)).await.unwrap();
    // The earliest end is behind us, and nothing is over.
    ask(&mut admin, &["HSET", read.name(), "first", "e1"]).await;
    fill(&mut admin).await;

    // Nothing new, and nothing written.
    for (keys, share) in [
        (&free, Share::READER),
        (&read, Share::READER),
        (&read, Share::WRITER),
        (&barrier, permits(0, 2)),
        (&latch, Share::NOTHING),
    ] {
        let fault = a.ask_for(keys, fresh, share, Mode::Wait(None)).await.unwrap_err();
        assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::Full, false), "{keys:?}: {fault}");
        assert_eq!(ask(&mut admin, &["EXISTS", &keys.queue().concat()]).await.int(), 0);
    }
    assert_eq!(a.change(&latch, counter, ChangeOp::Down(1)).await.unwrap_err().kind, BackendErrorKind::Full);
    assert_eq!(a.shares(&latch).await.used, 2);
    // What there is goes on.
    assert!(matches!(a.renew(&read, reader, LEASE * 2).await, Ok(Ownership::Yes { .. })));
    let reply = b.ask_for(&queued, second, Share::READER, Mode::Wait(Some(ticket))).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { missing: false, .. }));
    assert!(matches!(a.release(&queued, writer).await.body, ReleaseReply::Released { broken: None, .. }));
    assert_eq!(owners(&b.all_granted().await), [second]);
    // It does not come to claim it: whoever looks takes it out, and blames its client.
    run_out_on_full(&mut admin, &queued, second).await;
    let nobody = a.owner();
    a.release(&queued, nobody).await;
    assert_eq!(owners(&b.all_granted().await), [third]);
    assert!(matches!(b.claim(&queued, third, false).await, Ownership::Yes { remaining: LEASE, .. }));
    let less = b.change(&queued, third, ChangeOp::Share(Share::READER, 1)).await.unwrap();
    assert!(matches!(less.body, ChangeReply::Yes(_)));
    let reply = a.pass(&queued, Target::Own(fresh), Some(LEASE)).await.unwrap();
    assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: false, .. }));
    empty(&mut admin).await;
    a.change(&latch, counter, ChangeOp::Down(2)).await.unwrap();
    assert_all_expire(&server).await;
}

async fn run_out_on_full(admin: &mut Admin, keys: &Keys, owner: OwnerId) {
    empty(admin).await;
    run_out(admin, keys, owner).await;
    fill(admin).await;
}

/// Every answer that decides something is an error where nothing can be written: a replica that lags must not
/// give it.
#[tokio::test]
async fn fault_f7_a_demoted_primary_decides_nothing() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let keys = rw(&server, "demoted");
    let mut client = Client::of(&server).await;
    let (owner, token) = client.have(&keys, Share::READER).await;
    let other = client.owner();
    let reader = owner.to_string();
    ask(&mut admin, &["REPLICAOF", "127.0.0.1", "1"]).await;
    let mut faults = Vec::new();
    for owner in [owner, other] {
        faults.push(client.ask_for(&keys, owner, Share::READER, Mode::Try).await.unwrap_err());
        faults.push(client.renew(&keys, owner, LEASE).await.unwrap_err());
        faults.push(client.raise(&keys, owner, 1).await.unwrap_err());
        faults.push(client.pass(&keys, Target::Own(owner), None).await.unwrap_err());
        faults.push(client.change(&keys, owner, ChangeOp::Share(Share::WRITER, 1)).await.unwrap_err());
        let claim = Claim { keys: &keys, owner, lease: LEASE, fixed: false, who: "w" };
        faults.push(client.server.claim(claim, WITHIN.into()).await.unwrap_err());
    }
    for token in [token, 1] {
        let seen = Target::Seen { owner: &reader, token };
        faults.push(client.pass(&keys, seen, None).await.unwrap_err());
    }
    for fault in faults {
        assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::Refusing, false), "{fault}");
    }
    assert_eq!(client.shares(&keys).await.used, 1, "looking is a read");
}

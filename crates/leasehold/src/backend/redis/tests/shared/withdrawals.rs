//! The reply to a withdrawal describes what blocks the waiter at that moment.

use super::*;
use crate::types::{Busy, Holder, Remaining};

impl Client {
    async fn withdraw_share(&self, keys: &Keys, owner: OwnerId) -> Option<Busy> {
        let reply = self.release_target(keys, Target::Waiter(owner), None).await.unwrap();
        assert!(matches!(reply.body, ReleaseReply::NotHeld { queued: true, .. }), "{:?}", reply.body);
        reply.blocker.map(|busy| *busy)
    }
}

#[tokio::test]
async fn withdrawal_describes_the_current_holder_and_the_place() {
    let server = TestServer::start().await;
    for kind in [Kind::RwLock, Kind::Semaphore, Kind::NumberedPermits] {
        let keys = keys(&server, kind.letter()).of_kind(kind);
        let share = if kind == Kind::RwLock { Share::WRITER } else { permits(1, 1) };
        let mut client = Client::new(&server).await;
        let (first_holder, _) = client.hold_share(&keys, share).await;
        let (next_holder, _) = client.enqueue_share(&keys, share).await;
        client.enqueue_share(&keys, share).await;
        let (waiter, _) = client.enqueue_share(&keys, share).await;
        client.release(&keys, first_holder).await;
        client.claim(&keys, next_holder, false).await;

        let busy = client.withdraw_share(&keys, waiter).await.unwrap();
        assert_eq!(busy.holder().and_then(Holder::client).unwrap().owner(), next_holder.to_string());
        assert!(matches!(busy.remaining, Remaining::For(left) if left > CLAIM && left <= LEASE), "{busy:?}");
        assert_eq!(busy.place(), Some(2));
    }
}

#[tokio::test]
async fn reader_behind_a_waiting_writer_is_blocked() {
    let server = TestServer::start().await;
    let keys = rw(&server, "reserved");
    let mut client = Client::new(&server).await;
    for _ in 0..20 {
        client.hold_share(&keys, Share::READER).await;
    }
    client.enqueue_share(&keys, Share::WRITER).await;
    let (reader, _) = client.enqueue_share(&keys, Share::READER).await;
    let busy = client.withdraw_share(&keys, reader).await.unwrap();
    assert_eq!((busy.holder(), busy.place()), (Some(&Holder::Several), Some(2)));
}

#[tokio::test]
async fn withdrawal_describes_nothing_if_the_share_is_available() {
    let server = TestServer::start().await;
    let keys = rw(&server, "expired");
    let mut client = Client::new(&server).await;
    let (holder, _) = client.hold_share(&keys, Share::WRITER).await;
    let (waiter, _) = client.enqueue_share(&keys, Share::READER).await;
    client.enqueue_share(&keys, Share::READER).await;
    expire_hold(&mut server.admin().await, &keys, holder).await;
    assert!(client.withdraw_share(&keys, waiter).await.is_none());
}

#[tokio::test]
async fn paused_semaphore_latch_and_barrier_block_without_an_expiry() {
    let server = TestServer::start().await;
    for (kind, share, setup) in [
        (Kind::Semaphore, permits(1, 4), Some(ChangeOp::Resize(Some(0)))),
        (Kind::Latch, permits(0, 0), Some(ChangeOp::Close(1, None))),
        (Kind::Barrier, permits(0, 2), None),
    ] {
        let keys = keys(&server, kind.letter()).of_kind(kind);
        let mut client = Client::new(&server).await;
        if let Some(change) = setup {
            let owner = client.new_owner();
            client.change(&keys, owner, change).await.unwrap();
        }
        let (waiter, _) = client.enqueue_share(&keys, share).await;
        let busy = client.withdraw_share(&keys, waiter).await.unwrap();
        assert_eq!((busy.remaining, busy.place()), (Remaining::NoExpiry, Some(1)), "{kind:?}");
    }
}

#[tokio::test]
async fn withdrawal_serves_a_waiter_whose_client_has_a_larger_size() {
    let server = TestServer::start().await;
    let mut client = Client::new(&server).await;
    let keys = keys(&server, "pool").of_kind(Kind::Semaphore);
    client.hold_share(&keys, permits(1, 1)).await;
    let (first, _) = client.enqueue_share(&keys, permits(1, 1)).await;
    let (second, _) = client.enqueue_share(&keys, permits(1, 3)).await;
    let reply = client.release_target(&keys, Target::Waiter(first), None).await.unwrap();
    assert_eq!(owners(&reply.grants), [second]);
}

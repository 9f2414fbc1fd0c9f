//! Duplicates of a request that were delayed on an old connection and arrive after the state has changed.

use super::*;

#[tokio::test]
async fn delayed_downgrade_does_not_undo_an_upgrade() {
    let server = TestServer::start().await;
    let keys = rw(&server, "late");
    let mut client = Client::new(&server).await;
    let mut other = Client::new(&server).await;
    let (writer, token) = client.hold_share(&keys, Share::WRITER).await;
    let down = ChangeOp::Share(Share::READER, 2);
    let up = ChangeOp::Share(Share::WRITER, 3);
    for change in [down, down, up, up] {
        assert!(matches!(client.change(&keys, writer, change).await.unwrap().body, ChangeReply::Applied(_)));
    }
    // Renewing and raising the token preserve the hold's change sequence number.
    assert!(matches!(client.renew(&keys, writer, LEASE * 2).await, Ok(Ownership::Held { .. })));
    assert!(matches!(client.raise(&keys, writer, token + 1).await, Ok(Ownership::Held { .. })));
    assert_eq!(client.change(&keys, writer, down).await.unwrap().body, ChangeReply::Busy);
    assert_eq!(client.snapshot(&keys).await.used, Share::WRITER.count);
    let reader = other.new_owner();
    let reply = other.acquire_share(&keys, reader, Share::READER, Mode::Try).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Busy(_)));
}

/// The client would not know that it holds the write lock, and all others would wait for it.
#[tokio::test]
async fn rejected_upgrade_stays_rejected() {
    let server = TestServer::start().await;
    let keys = rw(&server, "refused");
    let mut client = Client::new(&server).await;
    let (one, _) = client.hold_share(&keys, Share::READER).await;
    let (two, _) = client.hold_share(&keys, Share::READER).await;
    let up = ChangeOp::Share(Share::WRITER, 3);
    assert_eq!(client.change(&keys, one, up).await.unwrap().body, ChangeReply::Busy);
    client.release(&keys, two).await;
    assert_eq!(client.change(&keys, one, up).await.unwrap().body, ChangeReply::Busy);
    assert_eq!(client.snapshot(&keys).await.used, 1);
    let retried = client.change(&keys, one, ChangeOp::Share(Share::WRITER, 4)).await.unwrap();
    assert!(matches!(retried.body, ChangeReply::Applied(_)));
}

#[tokio::test]
async fn delayed_resize_and_latch_close_have_no_effect() {
    let server = TestServer::start().await;
    let pool = keys(&server, "pool").of_kind(Kind::Semaphore);
    let latch = keys(&server, "latch").of_kind(Kind::Latch);
    let mut client = Client::new(&server).await;
    let [pause, resume, first, second, counter] = [(); 5].map(|()| client.new_owner());
    client.change(&pool, pause, ChangeOp::Resize(Some(0))).await.unwrap();
    client.change(&pool, resume, ChangeOp::Resize(None)).await.unwrap();
    assert_eq!(
        client.change(&pool, pause, ChangeOp::Resize(Some(0))).await.unwrap().body,
        ChangeReply::Applied(0)
    );
    assert_eq!(client.snapshot(&pool).await.size, None);

    client.change(&latch, first, ChangeOp::Close(1, None)).await.unwrap();
    assert_eq!(
        client.change(&latch, second, ChangeOp::Close(2, None)).await.unwrap().body,
        ChangeReply::Busy
    );
    client.change(&latch, counter, ChangeOp::CountDown(1)).await.unwrap();
    assert_eq!(
        client.change(&latch, second, ChangeOp::Close(2, None)).await.unwrap().body,
        ChangeReply::Busy
    );
    assert_eq!(client.snapshot(&latch).await.used, 0);
    assert_all_expire(&server).await;
}

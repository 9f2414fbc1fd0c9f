//! A repeated request reports the grants of its first reply, also with more holders than an ordinary request reads.

use super::*;

const SIZE: u64 = 100;

/// Returns a semaphore whose permits are all held by the client, and the holders.
async fn full_semaphore(server: &TestServer, client: &mut Client) -> (Keys, Vec<OwnerId>) {
    let keys = keys(server, "pool").of_kind(Kind::Semaphore);
    let mut holders = Vec::new();
    for _ in 0..SIZE {
        holders.push(client.hold_share(&keys, permits(1, SIZE)).await.0);
    }
    (keys, holders)
}

#[tokio::test]
async fn repeated_resize_and_recheck_report_the_grants_of_a_resize() {
    let server = TestServer::start().await;
    let mut client = Client::new(&server).await;
    let (keys, _) = full_semaphore(&server, &mut client).await;
    let (first, ticket) = client.enqueue_share(&keys, permits(1, SIZE)).await;
    let (second, _) = client.enqueue_share(&keys, permits(1, SIZE)).await;
    let resizer = client.new_owner();
    for _ in 0..2 {
        let reply = client.change(&keys, resizer, ChangeOp::Resize(Some(102))).await.unwrap();
        let granted = owners(&reply.grants);
        assert!(granted.len() == 2 && granted.contains(&first) && granted.contains(&second), "{granted:?}");
    }
    let recheck = client.acquire_share(&keys, first, permits(1, SIZE), Mode::Wait(Some(ticket))).await;
    assert_eq!(owners(&recheck.unwrap().grants), [second]);
}

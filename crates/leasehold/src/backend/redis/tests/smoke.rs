use super::*;

#[tokio::test]
async fn acquire_hand_over_renew_and_release() {
    let server = TestServer::start().await;
    let keys = keys(&server, "smoke");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    b.ensure_subscribed().await;
    let (first, token) = a.hold(&keys).await;
    let (second, _) = b.enqueue(&keys).await;
    assert!(matches!(a.release(&keys, first).await.body, ReleaseReply::Released { broken_key: None, .. }));
    let grant = b.next_grant().await;
    assert_eq!((grant.lock.as_str(), grant.owner), (keys.name(), second));
    assert!(grant.token > token);
    assert_eq!(grant.stamp.map(|stamp| stamp.run_id), b.status().run_id);
    assert!(grant.stamp.is_some());
    assert!(
        matches!(b.claim(&keys, second, false).await, Ownership::Held { token, .. } if token == grant.token)
    );
    assert!(matches!(b.renew(&keys, second, LEASE).await, Ok(Ownership::Held { .. })));
    assert!(b.server.inspect(&keys, TIMEOUT).await.unwrap().held().is_some());
    b.release(&keys, second).await;
    assert!(matches!(b.renew(&keys, second, LEASE).await, Ok(Ownership::NotHeld(Found::Absent))));
    b.server.close(TIMEOUT).await;
    assert!(b.acquire(&keys, second, Mode::Try).await.is_err());
}

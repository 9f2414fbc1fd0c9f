use super::*;

#[tokio::test]
async fn acquire_hand_over_renew_and_release() {
    let server = TestServer::start().await;
    let keys = keys(&server, "smoke");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    b.listen().await;
    let (first, token) = a.hold(&keys).await;
    let (second, _) = b.wait(&keys).await;
    assert!(matches!(a.release(&keys, first).await.body, ReleaseReply::Released { broken: None, .. }));
    let grant = b.granted().await;
    assert_eq!((grant.lock.as_str(), grant.owner), (keys.name(), second));
    assert!(grant.token > token);
    assert_eq!(grant.stamp.map(|stamp| stamp.process), b.status().run_id);
    assert!(grant.stamp.is_some());
    assert!(
        matches!(b.claim(&keys, second, false).await, Ownership::Yes { token, .. } if token == grant.token)
    );
    assert!(matches!(b.renew(&keys, second, LEASE).await, Ok(Ownership::Yes { .. })));
    assert!(b.server.inspect(&keys, WITHIN).await.unwrap().holder.is_some());
    b.release(&keys, second).await;
    assert!(matches!(b.renew(&keys, second, LEASE).await, Ok(Ownership::No(Found::Absent))));
    b.server.close(WITHIN).await;
    assert!(b.take(&keys, second, Mode::Try).await.is_err());
}

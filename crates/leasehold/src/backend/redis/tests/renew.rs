//! Renewing a hold and claiming a grant.

use super::*;

#[tokio::test]
async fn bad_key_does_not_fail_the_rest_of_the_batch() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let mut client = Client::new(&server).await;
    let mut other = Client::new(&server).await;
    let held = keys(&server, "a");
    let string = keys(&server, "b");
    let taken = keys(&server, "c");
    let absent = keys(&server, "d");
    let hash = keys(&server, "e");
    let (owner, token) = client.hold(&held).await;
    admin_call(&mut admin, &["SET", string.name(), "x"]).await;
    admin_call(&mut admin, &["HSET", hash.name(), "x", "1", "owner", "onobody"]).await;
    other.hold(&taken).await;
    let lease = Duration::from_secs(60);
    let batch: Vec<Renew> = [&string, &held, &taken, &absent, &hash, &held]
        .into_iter()
        .map(|keys| Renew { keys: keys.clone(), owner, lease, records_lease: false, track: true })
        .collect();
    let replies: Vec<Ownership> =
        client.server.renew(&batch, TIMEOUT.into()).await.unwrap().into_iter().map(Result::unwrap).collect();
    let renewed = Ownership::Held { token, remaining: lease, number: None };
    assert_eq!(replies[0], Ownership::NotHeld(Found::Foreign));
    assert_eq!(replies[1], renewed);
    assert_eq!(replies[2], Ownership::NotHeld(Found::Other));
    assert_eq!(replies[3], Ownership::NotHeld(Found::Absent));
    assert_eq!(replies[4], Ownership::NotHeld(Found::Foreign));
    assert!(matches!(replies[5], Ownership::Held { remaining, .. } if remaining <= lease));
    assert!(client.server.renew(&[], TIMEOUT.into()).await.unwrap().is_empty());
    assert_eq!(
        admin_call(&mut admin, &["PTTL", string.name()]).await.int(),
        -1,
        "a foreign key is not touched"
    );
}

#[tokio::test]
async fn never_shortens_the_lease_and_restores_a_missing_expiry() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "end");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    let reply = client.renew(&keys, owner, Duration::from_secs(1)).await;
    assert!(matches!(reply, Ok(Ownership::Held { remaining, .. }) if remaining > Duration::from_secs(20)));
    admin_call(&mut admin, &["PERSIST", keys.name()]).await;
    assert!(matches!(client.renew(&keys, owner, LEASE).await, Ok(Ownership::Held { remaining: LEASE, .. })));
    admin_call(&mut admin, &["PERSIST", keys.name()]).await;
    assert!(matches!(client.claim(&keys, owner, false).await, Ownership::Held { remaining: LEASE, .. }));
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn fixed_lease_counts_from_the_grant() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "fixed");
    let mut client = Client::new(&server).await;
    let (owner, token) = client.hold(&keys).await;
    let since = token - 10_000_000;
    admin_call(&mut admin, &["HSET", keys.name(), "f", &format!("t{token} s{since} l30000")]).await;
    admin_call(&mut admin, &["PEXPIRE", keys.name(), "5000"]).await;
    let Ownership::Held { remaining, .. } = client.claim(&keys, owner, true).await else { panic!() };
    assert!(remaining <= Duration::from_secs(20) && remaining > Duration::from_secs(15), "{remaining:?}");
    let holder_info = admin_call(&mut admin, &["HGET", keys.name(), "who"]).await.text();
    assert_eq!(holder_info, "wclaimed");
    // If the fixed lease has already ended, the claim neither shortens the remaining time nor deletes the key.
    admin_call(&mut admin, &["HSET", keys.name(), "f", &format!("t{token} s1 l30000")]).await;
    assert!(
        matches!(client.claim(&keys, owner, true).await, Ownership::Held { remaining, .. } if remaining > Duration::from_secs(9))
    );
    // If the expiry was removed as well, the key gets the shortest possible one.
    admin_call(&mut admin, &["PERSIST", keys.name()]).await;
    let shortest = Duration::from_millis(1);
    assert!(
        matches!(client.claim(&keys, owner, true).await, Ownership::Held { remaining, .. } if remaining == shortest)
    );
    client.release(&keys, owner).await;
    let (owner, _) = client.hold(&keys).await;
    // Only the holder can claim, and a claim never acquires the lock.
    let stranger = client.new_owner();
    assert_eq!(client.claim(&keys, stranger, false).await, Ownership::NotHeld(Found::Other));
    client.release(&keys, owner).await;
    assert_eq!(client.claim(&keys, owner, false).await, Ownership::NotHeld(Found::Absent));
    admin_call(&mut admin, &["SET", keys.name(), "x"]).await;
    assert_eq!(client.claim(&keys, owner, false).await, Ownership::NotHeld(Found::Foreign));
}

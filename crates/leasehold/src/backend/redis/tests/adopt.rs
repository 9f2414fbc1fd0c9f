//! Adopting a hold that was handed off.

use super::*;
use crate::backend::api::{BackendErrorKind, Holder};

#[tokio::test]
async fn replaces_owner_token_and_lease_but_keeps_the_start_time() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "given");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let (giver, given) = a.hold(&keys).await;
    ask(&mut admin, &["PEXPIRE", keys.name(), "5000"]).await;
    let owner = b.owner();
    let Ok(Ownership::Yes { token, remaining }) = b.adopt(&keys, giver, given, owner).await else { panic!() };
    assert!(token > given);
    assert_eq!(remaining, LEASE);
    let snapshot = b.server.inspect(&keys, WITHIN).await.unwrap().holder;
    let Some(Holder::Ours { owner: now, since: Some(since), who, .. }) = snapshot else {
        panic!("{snapshot:?}")
    };
    assert_eq!(
        (now, since.0, who.as_str()),
        (owner.to_string(), given, "wadopted"),
        "the start time is that of the giver's hold"
    );
    assert_eq!(ask(&mut admin, &["HLEN", keys.name()]).await.int(), 4, "the giver's field is removed");
    assert_eq!(a.renew(&keys, giver, LEASE).await.unwrap(), Ownership::No(Found::Other));

    // A repeated request returns the same hold and extends it again.
    ask(&mut admin, &["PEXPIRE", keys.name(), "5000"]).await;
    let again = b.adopt(&keys, giver, given, owner).await.unwrap();
    assert_eq!(again, Ownership::Yes { token, remaining: LEASE });
    // The lease is never shortened.
    ask(&mut admin, &["PEXPIRE", keys.name(), "60000"]).await;
    let again = b.adopt(&keys, giver, given, owner).await.unwrap();
    assert!(matches!(again, Ownership::Yes { remaining, .. } if remaining > LEASE), "{again:?}");
    // A removed expiry is restored.
    ask(&mut admin, &["PERSIST", keys.name()]).await;
    b.adopt(&keys, giver, given, owner).await.unwrap();
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn adopts_only_the_given_hold_and_only_once() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "once");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let (giver, given) = a.hold(&keys).await;
    let owner = b.owner();
    let other = b.owner();
    assert_eq!(
        b.adopt(&keys, giver, given + 1, owner).await.unwrap(),
        Ownership::No(Found::Other),
        "another token"
    );
    assert_eq!(
        b.adopt(&keys, other, given, owner).await.unwrap(),
        Ownership::No(Found::Other),
        "another owner"
    );
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Yes { .. })));
    assert_eq!(
        b.adopt(&keys, giver, given, other).await.unwrap(),
        Ownership::No(Found::Other),
        "already adopted"
    );
    b.release(&keys, owner).await;
    assert_eq!(b.adopt(&keys, giver, given, other).await.unwrap(), Ownership::No(Found::Absent));
    ask(&mut admin, &["SET", keys.name(), "x"]).await;
    assert_eq!(b.adopt(&keys, giver, given, other).await.unwrap(), Ownership::No(Found::Foreign));
}

/// Requests from owners that have ended may still arrive.
#[tokio::test]
async fn tombstones_reject_delayed_acquire_and_adoption() {
    let server = TestServer::start().await;
    let keys = keys(&server, "late");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let (giver, given) = a.hold(&keys).await;
    let (cancelled, owner) = (b.owner(), b.owner());
    // The adopter cancels before its request arrives.
    b.pass(&keys, Target::Own(cancelled), Some(LEASE)).await.unwrap();
    assert_eq!(b.adopt(&keys, giver, given, cancelled).await.unwrap(), Ownership::No(Found::Other));
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Yes { .. })));
    b.release(&keys, owner).await;
    assert!(matches!(a.take(&keys, giver, Mode::Try).await.unwrap().body, AcquireReply::Void));
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn can_be_retried_after_a_broken_side_key_is_fixed() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "broken");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let (giver, given) = a.hold(&keys).await;
    let owner = b.owner();
    for (side, kind) in [
        (keys.fence().concat(), BackendErrorKind::Counter),
        (keys.waiters().concat(), BackendErrorKind::WrongType),
    ] {
        ask(&mut admin, &["SET", &side, "x"]).await;
        let error = b.adopt(&keys, giver, given, owner).await.unwrap_err();
        assert!(error.kind == kind && error.text.contains(&side), "{error}");
        ask(&mut admin, &["DEL", &side]).await;
        assert!(
            matches!(a.renew(&keys, giver, LEASE).await, Ok(Ownership::Yes { token, .. }) if token == given)
        );
    }
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Yes { .. })));
}

/// Each adoption leaves a tombstone, and a shell script may renew its hold by adopting it repeatedly.
#[tokio::test]
async fn repeated_adoption_does_not_accumulate_tombstones() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "chain");
    let mut client = Client::of(&server).await;
    let (mut giver, mut given) = client.hold(&keys).await;
    for _ in 0..200 {
        let owner = client.owner();
        let adopt = Adopt {
            keys: &keys,
            giver,
            given,
            owner,
            lease: LEASE,
            tombstone: Duration::from_millis(1),
            who: "w",
        };
        let Ownership::Yes { token, .. } = client.server.adopt(adopt, WITHIN).await.unwrap().body else {
            panic!()
        };
        (giver, given) = (owner, token);
        // As if ten seconds had passed since the last sweep.
        ask(&mut admin, &["HDEL", &keys.waiters().concat(), "z"]).await;
    }
    let left = ask(&mut admin, &["HLEN", &keys.waiters().concat()]).await.int();
    assert!(left <= 66, "{left} fields");
}

/// The server raised the token, but the giver handed off before it received the new one.
#[tokio::test]
async fn accepts_the_token_from_before_a_raise() {
    let server = TestServer::start().await;
    let keys = keys(&server, "raised");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let (giver, given) = a.hold(&keys).await;
    let Ok(Ownership::Yes { token: raised, .. }) = a.raise(&keys, giver, given + 10).await else { panic!() };
    let owner = b.owner();
    let Ok(Ownership::Yes { token, .. }) = b.adopt(&keys, giver, given, owner).await else {
        panic!("refused")
    };
    assert!(token > raised && raised > given + 10);
}

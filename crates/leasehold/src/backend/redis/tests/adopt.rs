//! Adopting a hold that was handed off.

use super::*;
use crate::backend::api::BackendErrorKind;
use crate::types::ClientHolder;

#[tokio::test]
async fn replaces_owner_token_and_lease_but_keeps_the_start_time() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "given");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let (giver, given) = a.hold(&keys).await;
    admin_call(&mut admin, &["PEXPIRE", keys.name(), "5000"]).await;
    let owner = b.new_owner();
    let Ok(Ownership::Held { token, remaining, .. }) = b.adopt(&keys, giver, given, owner).await else {
        panic!()
    };
    assert!(token > given);
    assert_eq!(remaining, LEASE);
    let snapshot = b.server.inspect(&keys, TIMEOUT).await.unwrap();
    let Some(ClientHolder { owner: now, since: Some(since), holder_info, .. }) =
        snapshot.held().map(|hold| hold.holder.clone())
    else {
        panic!("{snapshot:?}")
    };
    assert_eq!(
        (now, since.0, holder_info.as_str()),
        (owner.to_string(), given, "wadopted"),
        "the start time is that of the giver's hold"
    );
    assert_eq!(admin_call(&mut admin, &["HLEN", keys.name()]).await.int(), 5, "the giver's field is removed");
    assert_eq!(a.renew(&keys, giver, LEASE).await.unwrap(), Ownership::NotHeld(Found::Other));

    // A repeated request returns the same hold and extends it again.
    admin_call(&mut admin, &["PEXPIRE", keys.name(), "5000"]).await;
    let again = b.adopt(&keys, giver, given, owner).await.unwrap();
    assert_eq!(again, Ownership::Held { token, remaining: LEASE, number: None });
    // The lease is never shortened.
    admin_call(&mut admin, &["PEXPIRE", keys.name(), "60000"]).await;
    let again = b.adopt(&keys, giver, given, owner).await.unwrap();
    assert!(matches!(again, Ownership::Held { remaining, .. } if remaining > LEASE), "{again:?}");
    // A removed expiry is restored.
    admin_call(&mut admin, &["PERSIST", keys.name()]).await;
    b.adopt(&keys, giver, given, owner).await.unwrap();
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn adopts_only_the_given_hold_and_only_once() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "once");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let (giver, given) = a.hold(&keys).await;
    let owner = b.new_owner();
    let other = b.new_owner();
    assert_eq!(
        b.adopt(&keys, giver, given + 1, owner).await.unwrap(),
        Ownership::NotHeld(Found::Other),
        "another token"
    );
    assert_eq!(
        b.adopt(&keys, other, given, owner).await.unwrap(),
        Ownership::NotHeld(Found::Other),
        "another owner"
    );
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Held { .. })));
    assert_eq!(
        b.adopt(&keys, giver, given, other).await.unwrap(),
        Ownership::NotHeld(Found::Other),
        "already adopted"
    );
    b.release(&keys, owner).await;
    assert_eq!(b.adopt(&keys, giver, given, other).await.unwrap(), Ownership::NotHeld(Found::Absent));
    admin_call(&mut admin, &["SET", keys.name(), "x"]).await;
    assert_eq!(b.adopt(&keys, giver, given, other).await.unwrap(), Ownership::NotHeld(Found::Foreign));
}

/// Requests from owners that have ended may still arrive.
#[tokio::test]
async fn tombstones_reject_delayed_acquire_and_adoption() {
    let server = TestServer::start().await;
    let keys = keys(&server, "late");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let (giver, given) = a.hold(&keys).await;
    let cancelled = b.new_owner();
    let owner = b.new_owner();
    // The adopter cancels before its request arrives.
    b.release_target(&keys, Target::Own(cancelled), Some(LEASE)).await.unwrap();
    assert_eq!(b.adopt(&keys, giver, given, cancelled).await.unwrap(), Ownership::NotHeld(Found::Other));
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Held { .. })));
    b.release(&keys, owner).await;
    assert!(matches!(a.acquire(&keys, giver, Mode::Try).await.unwrap().body, AcquireReply::OwnerEnded));
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn can_be_retried_after_a_broken_side_key_is_fixed() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "broken");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let (giver, given) = a.hold(&keys).await;
    let owner = b.new_owner();
    for (side, kind) in [
        (keys.fence().concat(), BackendErrorKind::BadCounter),
        (keys.waiters().concat(), BackendErrorKind::WrongType),
    ] {
        admin_call(&mut admin, &["SET", &side, "x"]).await;
        let error = b.adopt(&keys, giver, given, owner).await.unwrap_err();
        assert!(error.kind == kind && error.message.contains(&side), "{error}");
        admin_call(&mut admin, &["DEL", &side]).await;
        assert!(
            matches!(a.renew(&keys, giver, LEASE).await, Ok(Ownership::Held { token, .. }) if token == given)
        );
    }
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Held { .. })));
}

/// Each adoption leaves a tombstone, and a shell script may renew its hold by adopting it repeatedly.
#[tokio::test]
async fn repeated_adoption_does_not_accumulate_tombstones() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "chain");
    let mut client = Client::new(&server).await;
    let (mut giver, mut given) = client.hold(&keys).await;
    for _ in 0..200 {
        let owner = client.new_owner();
        let adopt = Adopt {
            keys: &keys,
            previous_owner: giver,
            previous_token: given,
            owner,
            lease: LEASE,
            cap: None,
            tombstone: Duration::from_millis(1),
            holder_info: "w",
        };
        let Ownership::Held { token, .. } = client.server.adopt(adopt, TIMEOUT).await.unwrap().body else {
            panic!()
        };
        giver = owner;
        given = token;
        // As if ten seconds had passed since the last sweep.
        admin_call(&mut admin, &["HDEL", &keys.waiters().concat(), "z"]).await;
    }
    let left = admin_call(&mut admin, &["HLEN", &keys.waiters().concat()]).await.int();
    assert!(left <= 66, "{left} fields");
}

/// The server raised the token, but the giver handed off before it received the new one.
#[tokio::test]
async fn accepts_the_token_from_before_a_raise() {
    let server = TestServer::start().await;
    let keys = keys(&server, "raised");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let (giver, given) = a.hold(&keys).await;
    let Ok(Ownership::Held { token: raised, .. }) = a.raise(&keys, giver, given + 10).await else { panic!() };
    let owner = b.new_owner();
    let Ok(Ownership::Held { token, .. }) = b.adopt(&keys, giver, given, owner).await else {
        panic!("refused")
    };
    assert!(token > raised && raised > given + 10);
}

use super::*;
use crate::backend::api::{BackendErrorKind, Holder};

#[tokio::test]
async fn a_hold_gets_a_new_owner_a_new_token_and_its_lease_and_keeps_its_age() {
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
    let looked = b.server.inspect(&keys, WITHIN).await.unwrap().holder;
    let Some(Holder::Ours { owner: now, since: Some(since), who, .. }) = looked else { panic!("{looked:?}") };
    assert_eq!(
        (now, since.0, who.as_str()),
        (owner.to_string(), given, "wadopted"),
        "held since the giver got it"
    );
    assert_eq!(ask(&mut admin, &["HLEN", keys.name()]).await.int(), 4, "the giver is gone from the record");
    assert_eq!(a.renew(&keys, giver, LEASE).await.unwrap(), Ownership::No(Found::Other));

    // Sent twice: the same hold, lengthened again.
    ask(&mut admin, &["PEXPIRE", keys.name(), "5000"]).await;
    let again = b.adopt(&keys, giver, given, owner).await.unwrap();
    assert_eq!(again, Ownership::Yes { token, remaining: LEASE });
    // Never shortened.
    ask(&mut admin, &["PEXPIRE", keys.name(), "60000"]).await;
    let again = b.adopt(&keys, giver, given, owner).await.unwrap();
    assert!(matches!(again, Ownership::Yes { remaining, .. } if remaining > LEASE), "{again:?}");
    // An end that somebody took away is put back.
    ask(&mut admin, &["PERSIST", keys.name()]).await;
    b.adopt(&keys, giver, given, owner).await.unwrap();
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn only_the_hold_that_was_given_is_taken_over_and_only_once() {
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
    assert_eq!(b.adopt(&keys, giver, given, other).await.unwrap(), Ownership::No(Found::Other), "too late");
    b.release(&keys, owner).await;
    assert_eq!(b.adopt(&keys, giver, given, other).await.unwrap(), Ownership::No(Found::Absent));
    ask(&mut admin, &["SET", keys.name(), "x"]).await;
    assert_eq!(b.adopt(&keys, giver, given, other).await.unwrap(), Ownership::No(Found::Foreign));
}

/// Requests of owners that have ended may still arrive.
#[tokio::test]
async fn trap_f19_neither_a_late_take_of_the_giver_nor_a_late_adoption_wins() {
    let server = TestServer::start().await;
    let keys = keys(&server, "late");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let (giver, given) = a.hold(&keys).await;
    let (gone, owner) = (b.owner(), b.owner());
    // Given up before its adoption arrives.
    b.pass(&keys, Target::Own(gone), Some(LEASE)).await.unwrap();
    assert_eq!(b.adopt(&keys, giver, given, gone).await.unwrap(), Ownership::No(Found::Other));
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Yes { .. })));
    b.release(&keys, owner).await;
    assert!(matches!(a.take(&keys, giver, Mode::Try).await.unwrap().body, AcquireReply::Void));
    assert_all_expire(&server).await;
}

#[tokio::test]
async fn a_broken_side_key_leaves_the_hold_to_be_adopted_later() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "broken");
    let (mut a, mut b) = (Client::of(&server).await, Client::of(&server).await);
    let (giver, given) = a.hold(&keys).await;
    let owner = b.owner();
    for (side, why) in [
        (keys.fence().concat(), BackendErrorKind::Counter),
        (keys.waiters().concat(), BackendErrorKind::WrongType),
    ] {
        ask(&mut admin, &["SET", &side, "x"]).await;
        let fault = b.adopt(&keys, giver, given, owner).await.unwrap_err();
        assert!(fault.kind == why && fault.text.contains(&side), "{fault}");
        ask(&mut admin, &["DEL", &side]).await;
        assert!(
            matches!(a.renew(&keys, giver, LEASE).await, Ok(Ownership::Yes { token, .. }) if token == given)
        );
    }
    assert!(matches!(b.adopt(&keys, giver, given, owner).await, Ok(Ownership::Yes { .. })));
}

/// Each adoption leaves a tombstone; a script that renews by adopting must not pile them up.
#[tokio::test]
async fn a_long_chain_of_adoptions_leaves_few_traces() {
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

/// The store was ahead of the giver, which did not have its new token yet when it handed off.
#[tokio::test]
async fn a_hold_that_was_given_a_new_token_meanwhile_is_adopted_by_the_old_one() {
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

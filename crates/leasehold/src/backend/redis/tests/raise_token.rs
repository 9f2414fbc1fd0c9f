//! Raising a holder's fencing token above the highest token that a store has seen (the mark).

use super::*;
use crate::backend::api::BackendErrorKind;

fn token(ownership: &Ownership) -> u64 {
    match ownership {
        Ownership::Held { token, .. } => *token,
        Ownership::NotHeld(found) => panic!("not the holder: {found:?}"),
    }
}

#[tokio::test]
async fn raises_past_the_mark_and_changes_nothing_else() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "raised");
    let mut client = Client::new(&server).await;
    let (owner, first) = client.hold(&keys).await;
    let metadata = admin_call(&mut admin, &["HGET", keys.name(), "f"]).await.text();
    admin_call(&mut admin, &["PEXPIRE", keys.name(), "9000"]).await;

    // A mark one hour ahead, as if the server's clock had been set back.
    let mark = first + 3_600_000_000;
    let raised = token(&client.raise(&keys, owner, mark).await.unwrap());
    assert_eq!(raised, mark + 1);
    let since = metadata.split_once(' ').unwrap().1;
    assert_eq!(
        admin_call(&mut admin, &["HGET", keys.name(), "f"]).await.text(),
        format!("t{raised} {since}")
    );
    let left = admin_call(&mut admin, &["PTTL", keys.name()]).await.int();
    assert!((1..=9000).contains(&left), "the lease must not be extended: {left}");
    assert_all_expire(&server).await;

    // A delayed duplicate, or another task that saw the same or a lower mark, gets the same token.
    assert_eq!(token(&client.raise(&keys, owner, mark).await.unwrap()), raised);
    assert_eq!(token(&client.raise(&keys, owner, 5).await.unwrap()), raised);
    assert_eq!(token(&client.renew(&keys, owner, LEASE).await.unwrap()), raised, "a renewal returns it");
    // If another holder has used the same token, it is raised by one.
    assert_eq!(token(&client.raise(&keys, owner, raised).await.unwrap()), raised + 1);
    client.release(&keys, owner).await;
    assert_eq!(client.hold(&keys).await.1, raised + 2, "the next holder gets a higher token");
}

#[tokio::test]
async fn former_holder_gets_no_token() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "zombie");
    let mut client = Client::new(&server).await;
    let (stale, first) = client.hold(&keys).await;
    client.release(&keys, stale).await;
    let far = first + 3_600_000_000;
    assert!(matches!(client.raise(&keys, stale, far).await, Ok(Ownership::NotHeld(Found::Absent))));
    let (_, second) = client.hold(&keys).await;
    assert!(matches!(client.raise(&keys, stale, far).await, Ok(Ownership::NotHeld(Found::Other))));
    assert_eq!(admin_call(&mut admin, &["GET", &keys.fence().concat()]).await.text(), second.to_string());
    admin_call(&mut admin, &["SET", keys.name(), "x"]).await;
    assert!(matches!(client.raise(&keys, stale, far).await, Ok(Ownership::NotHeld(Found::Foreign))));
    assert_eq!(
        admin_call(&mut admin, &["PTTL", keys.name()]).await.int(),
        -1,
        "a foreign key is not touched"
    );
}

#[tokio::test]
async fn rejected_raise_writes_nothing() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "absurd");
    let mut client = Client::new(&server).await;
    let (owner, first) = client.hold(&keys).await;
    let decade = 10 * 366 * 24 * 3_600_000_000;
    for mark in [first + decade + 60_000_000, (1 << 53) - 1, u64::MAX] {
        let error = client.raise(&keys, owner, mark).await.unwrap_err();
        assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::TokenOutOfRange, false), "{mark}");
        assert!(error.message.starts_with(&format!("mark {mark}: ")), "{}", error.message);
    }
    admin_call(&mut admin, &["CONFIG", "SET", "maxmemory", "1"]).await;
    assert_eq!(client.raise(&keys, owner, first + 7).await.unwrap_err().kind, BackendErrorKind::OutOfMemory);
    admin_call(&mut admin, &["CONFIG", "SET", "maxmemory", "0"]).await;
    assert_eq!(admin_call(&mut admin, &["GET", &keys.fence().concat()]).await.text(), first.to_string());
    assert_eq!(token(&client.renew(&keys, owner, LEASE).await.unwrap()), first);

    for broken in ["x", "-5", "99999999999999999"] {
        admin_call(&mut admin, &["SET", &keys.fence().concat(), broken]).await;
        let error = client.raise(&keys, owner, first + 7).await.unwrap_err();
        assert_eq!(error.kind, BackendErrorKind::BadCounter, "{broken}");
        assert!(error.message.contains(&keys.fence().concat()), "{}", error.message);
    }
    admin_call(&mut admin, &["DEL", &keys.fence().concat()]).await;
    admin_call(&mut admin, &["LPUSH", &keys.fence().concat(), "x"]).await;
    assert_eq!(client.raise(&keys, owner, first + 7).await.unwrap_err().kind, BackendErrorKind::BadCounter);
}

#[tokio::test]
async fn restores_a_deleted_counter_past_the_mark() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let config = NodeConfig { fence_ttl: Duration::ZERO, ..NodeConfig::default() };
    let mut plain = Client::connect(server.url(), server.prefix(), config).await.unwrap();
    let sequential = keys(&server, "plain");
    let (owner, first) = plain.hold(&sequential).await;
    admin_call(&mut admin, &["DEL", &sequential.fence().concat()]).await;
    assert_eq!(token(&plain.raise(&sequential, owner, first + 41).await.unwrap()), 43);
    assert_eq!(admin_call(&mut admin, &["PTTL", &sequential.fence().concat()]).await.int(), -1);

    let mut clock_based = Client::new(&server).await;
    let keys = keys(&server, "floored");
    let (owner, first) = clock_based.hold(&keys).await;
    admin_call(&mut admin, &["DEL", &keys.fence().concat()]).await;
    // The clock has already passed the mark, so the token comes from the clock.
    assert!(token(&clock_based.raise(&keys, owner, first).await.unwrap()) > first + 1);
}

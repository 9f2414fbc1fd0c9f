use super::*;
use crate::backend::api::BackendErrorKind;

fn token(mine: &Ownership) -> u64 {
    match mine {
        Ownership::Yes { token, .. } => *token,
        Ownership::No(found) => panic!("not the holder: {found:?}"),
    }
}

#[tokio::test]
async fn the_holder_gets_a_token_past_the_mark_and_nothing_else_changes() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "raised");
    let mut client = Client::of(&server).await;
    let (owner, first) = client.hold(&keys).await;
    let facts = ask(&mut admin, &["HGET", keys.name(), "f"]).await.text();
    ask(&mut admin, &["PEXPIRE", keys.name(), "9000"]).await;

    // An hour ahead: the server's clock went back by so much.
    let mark = first + 3_600_000_000;
    let raised = token(&client.raise(&keys, owner, mark).await.unwrap());
    assert_eq!(raised, mark + 1);
    let since = facts.split_once(' ').unwrap().1;
    assert_eq!(ask(&mut admin, &["HGET", keys.name(), "f"]).await.text(), format!("t{raised} {since}"));
    let left = ask(&mut admin, &["PTTL", keys.name()]).await.int();
    assert!((1..=9000).contains(&left), "it lengthens nothing: {left}");
    assert_all_expire(&server).await;

    // A late copy, and another task that met the same mark, are given the same token.
    assert_eq!(token(&client.raise(&keys, owner, mark).await.unwrap()), raised);
    assert_eq!(token(&client.raise(&keys, owner, 5).await.unwrap()), raised);
    assert_eq!(token(&client.renew(&keys, owner, LEASE).await.unwrap()), raised, "renewals tell it");
    // Its own number, from another holder: one more.
    assert_eq!(token(&client.raise(&keys, owner, raised).await.unwrap()), raised + 1);
    client.release(&keys, owner).await;
    assert_eq!(client.hold(&keys).await.1, raised + 2, "the next holder is past it too");
}

#[tokio::test]
async fn a_zombie_gets_none_and_changes_nothing() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "zombie");
    let mut client = Client::of(&server).await;
    let (zombie, first) = client.hold(&keys).await;
    client.release(&keys, zombie).await;
    let far = first + 3_600_000_000;
    assert!(matches!(client.raise(&keys, zombie, far).await, Ok(Ownership::No(Found::Absent))));
    let (_, second) = client.hold(&keys).await;
    assert!(matches!(client.raise(&keys, zombie, far).await, Ok(Ownership::No(Found::Other))));
    assert_eq!(ask(&mut admin, &["GET", &keys.fence().concat()]).await.text(), second.to_string());
    ask(&mut admin, &["SET", keys.name(), "x"]).await;
    assert!(matches!(client.raise(&keys, zombie, far).await, Ok(Ownership::No(Found::Foreign))));
    assert_eq!(ask(&mut admin, &["PTTL", keys.name()]).await.int(), -1, "a foreign key is not touched");
}

#[tokio::test]
async fn what_cannot_be_followed_is_refused_with_nothing_written() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "absurd");
    let mut client = Client::of(&server).await;
    let (owner, first) = client.hold(&keys).await;
    let decade = 10 * 366 * 24 * 3_600_000_000;
    for absurd in [first + decade + 60_000_000, (1 << 53) - 1, u64::MAX] {
        let refused = client.raise(&keys, owner, absurd).await.unwrap_err();
        assert_eq!((refused.kind, refused.may_have_run), (BackendErrorKind::Absurd, false), "{absurd}");
        assert!(refused.text.starts_with(&format!("mark {absurd}: ")), "{}", refused.text);
    }
    ask(&mut admin, &["CONFIG", "SET", "maxmemory", "1"]).await;
    assert_eq!(client.raise(&keys, owner, first + 7).await.unwrap_err().kind, BackendErrorKind::Full);
    ask(&mut admin, &["CONFIG", "SET", "maxmemory", "0"]).await;
    assert_eq!(ask(&mut admin, &["GET", &keys.fence().concat()]).await.text(), first.to_string());
    assert_eq!(token(&client.renew(&keys, owner, LEASE).await.unwrap()), first);

    for broken in ["x", "-5", "99999999999999999"] {
        ask(&mut admin, &["SET", &keys.fence().concat(), broken]).await;
        let refused = client.raise(&keys, owner, first + 7).await.unwrap_err();
        assert_eq!(refused.kind, BackendErrorKind::Counter, "{broken}");
        assert!(refused.text.contains(&keys.fence().concat()), "{}", refused.text);
    }
    ask(&mut admin, &["DEL", &keys.fence().concat()]).await;
    ask(&mut admin, &["LPUSH", &keys.fence().concat(), "x"]).await;
    assert_eq!(client.raise(&keys, owner, first + 7).await.unwrap_err().kind, BackendErrorKind::Counter);
}

#[tokio::test]
async fn a_lost_counter_comes_back_past_the_mark_in_either_numbering() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    let tuning = NodeConfig { fence_ttl: Duration::ZERO, ..NodeConfig::default() };
    let mut plain = Client::connect(server.url(), server.prefix(), tuning).await.unwrap();
    let counted = keys(&server, "plain");
    let (owner, first) = plain.hold(&counted).await;
    ask(&mut admin, &["DEL", &counted.fence().concat()]).await;
    assert_eq!(token(&plain.raise(&counted, owner, first + 41).await.unwrap()), 43);
    assert_eq!(ask(&mut admin, &["PTTL", &counted.fence().concat()]).await.int(), -1);

    let mut floored = Client::of(&server).await;
    let keys = keys(&server, "floored");
    let (owner, first) = floored.hold(&keys).await;
    ask(&mut admin, &["DEL", &keys.fence().concat()]).await;
    // The mark lies before the clock already: the clock alone is past it.
    assert!(token(&floored.raise(&keys, owner, first).await.unwrap()) > first + 1);
}

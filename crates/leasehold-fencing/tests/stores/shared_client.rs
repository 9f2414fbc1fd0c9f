//! Tests a fence and an issuer on the application's fred client, which can drop a reply.

use std::fmt::{Debug, Display};
use std::time::Duration;

use fred::clients::Client;
use fred::error::ErrorKind;
use fred::interfaces::ClientLike;
use fred::types::{ClusterHash, CustomCommand, Value};
use futures_util::FutureExt as _;
use futures_util::future::join;
use leasehold_fencing::{FenceError, FencedCommand, IssueError, Issuer, RedisClaim, RedisFence};
use leasehold_testdb::redis::{TIMEOUT, client, client_at};
use leasehold_testdb::tokens::token;
use leasehold_testkit::{Fault, Proxy, Server};

/// Queues a command of the application, without waiting for its reply.
fn send(client: &Client, words: &[&'static str]) {
    let command = CustomCommand::new_static(words[0], ClusterHash::FirstKey, false);
    assert!(client.custom::<Value, _>(command, words[1..].to_vec()).now_or_never().is_none());
}

/// Makes fred give `call` the reply of the command `next`.
async fn with_reply_of<T>(client: &Client, next: &[&'static str], call: impl Future<Output = T>) -> T {
    client.force_reconnection().await.unwrap();
    // fred drops this reply.
    send(client, &["EVAL", "return {'message', 'a', 'b'}", "0"]);
    let others = async {
        send(client, next);
        // Each further command of the call needs a later reply too.
        loop {
            tokio::time::sleep(Duration::from_millis(5)).await;
            send(client, &["PING"]);
        }
    };
    tokio::select! {
        biased;
        result = call => result,
        never = others => never,
    }
}

#[track_caller]
fn assert_detected(result: Result<impl Debug, impl Display>) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains("the reply of another call") && error.contains("reconnect"), "{error}");
}

async fn claim(client: &Client) -> RedisClaim {
    let fence = RedisFence::new(client.clone(), "stock").timeout(TIMEOUT);
    fence.claim(&token("stock", 7, 1), "mark").await.unwrap()
}

#[tokio::test]
async fn a_fenced_read_does_not_accept_the_reply_of_another() {
    let server = Server::dedicated().await;
    server.admin().await.call(&["MSET", "a", "1", "b", "2"]).await;
    let client = client(&server).await;
    let claim = claim(&client).await;
    let get = |key| claim.call(FencedCommand::new("GET").key(key));
    let both = join(get("a"), get("b"));
    let (first, second) = Box::pin(with_reply_of(&client, &["PING"], both)).await;
    assert_detected(first);
    assert_detected(second);

    client.force_reconnection().await.unwrap();
    assert_eq!(get("a").await.unwrap().as_u64(), Some(1));
}

#[tokio::test]
async fn a_fenced_write_does_not_accept_the_error_of_another_call_and_runs_once() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let claim = claim(&client).await;
    let unknown_script = ["EVALSHA", "0000000000000000000000000000000000000000", "0"];
    for next in [&unknown_script[..], &["LLEN", "mark"]] {
        let result = with_reply_of(&client, next, claim.call(FencedCommand::new("INCR").key("count"))).await;
        assert_eq!(admin.call(&["GET", "count"]).await.text(), "1");
        assert_detected(result);
        admin.call(&["DEL", "count"]).await;
    }
}

#[tokio::test]
async fn an_issuer_does_not_accept_the_reply_of_another_call() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let issuer = Issuer::new(client.clone()).timeout(TIMEOUT);
    for next in [&["INCR", "count"][..], &["EVAL", "return {err = 'COUNTER other is out of range'}", "0"]] {
        assert_detected(with_reply_of(&client, next, issuer.issue("job", [1; 16])).await);
        assert_detected(with_reply_of(&client, next, issuer.raise("job", 7)).await);
        assert_detected(with_reply_of(&client, next, issuer.current("job")).await);
    }
}

#[tokio::test]
async fn a_refusal_of_every_script_keeps_its_kind_and_code() {
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    let client = client_at(&proxy.url()).await;
    let fence = RedisFence::new(client.clone(), "stock").timeout(TIMEOUT);
    let issuer = Issuer::new(client).timeout(TIMEOUT);
    for (code, kind) in [
        ("LOADING", ErrorKind::Unknown),
        ("BUSY", ErrorKind::Unknown),
        ("NOPERM", ErrorKind::Unknown),
        ("NOAUTH", ErrorKind::Auth),
    ] {
        proxy.on_request(move |request| {
            request.script.map(|_| Fault::Answered(format!("-{code} refused\r\n")))
        });
        let errors = match (fence.claim(&token("stock", 7, 1), "mark").await, issuer.current("job").await) {
            (Err(FenceError::Store(fenced)), Err(IssueError::Server(issued))) => [fenced, issued],
            other => panic!("{other:?}"),
        };
        for error in errors {
            assert_eq!(*error.kind(), kind, "{error}");
            assert!(error.details().starts_with(code), "{error}");
        }
    }
}

#[tokio::test]
async fn a_lost_connection_during_the_check_of_an_error_is_reported_as_such() {
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    let issuer = Issuer::new(client_at(&proxy.url()).await).timeout(TIMEOUT);
    // The first script gets NOSCRIPT.
    proxy.on_request(|request| (request.script == Some(1)).then_some(Fault::Lost));
    let Err(IssueError::Server(error)) = issuer.current("job").await else { panic!("the call must fail") };
    assert_ne!(*error.kind(), ErrorKind::Protocol, "{error}");
}

/// `ElastiCache` Serverless and Envoy need the key to choose a shard.
#[tokio::test]
async fn scripts_are_loaded_through_a_proxy_that_requires_a_key() {
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    proxy.on_request(|request| {
        let has_no_key = request.script.is_some() && request.args[2] == b"0";
        has_no_key.then(|| Fault::Answered("-ERR a script needs a key\r\n".to_owned()))
    });
    let issuer = Issuer::new(client_at(&proxy.url()).await).timeout(TIMEOUT);
    assert_eq!(issuer.current(&format!("{}job", server.prefix())).await.unwrap(), None);
}

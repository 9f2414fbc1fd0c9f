//! Tests an issuer on the application's fred client, which can drop a reply.

use std::fmt::{Debug, Display};
use std::time::Duration;

use fred::clients::Client;
use fred::interfaces::ClientLike;
use fred::types::{ClusterHash, CustomCommand, Value};
use futures_util::FutureExt as _;
use leasehold_fencing::Issuer;
use leasehold_testdb::redis::{TIMEOUT, client, client_at};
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

#[tokio::test]
async fn an_issuer_does_not_accept_the_reply_of_another_call() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let issuer = Issuer::new(client.clone()).timeout(TIMEOUT);
    let next = ["INCR", "count"];
    assert_detected(with_reply_of(&client, &next, issuer.issue("job", [1; 16])).await);
    assert_detected(with_reply_of(&client, &next, issuer.raise("job", 7)).await);
    assert_detected(with_reply_of(&client, &next, issuer.current("job")).await);
}

#[tokio::test]
async fn an_error_tells_whether_it_is_temporary_and_whether_the_counter_may_have_changed() {
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    let issuer = Issuer::new(client_at(&proxy.url()).await).timeout(TIMEOUT);
    let refusal = |code| Fault::Answered(format!("-{code} refused\r\n"));
    for (fault, expected) in
        [(refusal("BUSY"), (true, false)), (refusal("NOPERM"), (false, true)), (Fault::Lost, (true, true))]
    {
        proxy.on_request(move |request| request.script.map(|_| fault.clone()));
        let error = issuer.issue("job", [1; 16]).await.unwrap_err();
        assert_eq!((error.is_temporary(), error.may_have_changed_server()), expected, "{error}");
    }
}

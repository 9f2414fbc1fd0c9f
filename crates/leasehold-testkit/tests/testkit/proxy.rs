//! Tests of the faults that `Proxy` injects.

use std::time::Duration;

use leasehold_testkit::{Admin, Fault, Proxy, PushFault, Reply, Restriction, Server, eventually};

const TIMEOUT: Duration = Duration::from_secs(10);

/// A script call that increments a counter, which shows how often it ran.
const INCREMENT: [&str; 4] = ["EVAL", "return redis.call('INCR', KEYS[1])", "1", "t:n"];

async fn login(server: &Server, proxy: &Proxy) -> Admin {
    server.login(&proxy.address()).await.unwrap_or_else(|error| panic!("{error}"))
}

struct Fixture {
    server: Server,
    proxy: Proxy,
    client: Admin,
}

impl Fixture {
    async fn start() -> Self {
        let server = Server::dedicated().await;
        let proxy = Proxy::to(&server);
        let client = login(&server, &proxy).await;
        Self { server, proxy, client }
    }

    /// Returns the value of the counter.
    async fn count(&self) -> i64 {
        let count = self.server.admin().await.call(&["GET", "t:n"]).await;
        if count.is_nil() { 0 } else { count.int() }
    }
}

#[tokio::test]
async fn drops_a_request_or_its_reply() {
    for (fault, ran) in [(Fault::Lost, 1), (Fault::ReplyLost, 2)] {
        let mut fixture = Fixture::start().await;
        // Affects the second script call. Other commands are not counted.
        fixture.proxy.inject(1, fault.clone());
        assert_eq!(fixture.client.call(&INCREMENT).await.int(), 1);
        assert_eq!(fixture.client.call(&["PING"]).await.text(), "PONG");
        assert!(fixture.client.try_call(&INCREMENT).await.is_err(), "{fault:?}: the connection must be cut");
        assert_eq!(fixture.count().await, ran, "{fault:?}");
        let mut reconnected = login(&fixture.server, &fixture.proxy).await;
        assert_eq!(
            reconnected.call(&INCREMENT).await.int(),
            ran + 1,
            "{fault:?}: the fault must be injected only once"
        );
        let counts = fixture.proxy.counts();
        assert_eq!((counts.scripts, counts.faults), (3, 1));
        assert!(counts.requests > 3);
    }
}

#[tokio::test]
async fn delayed_request_arrives_after_the_client_disconnects() {
    let mut fixture = Fixture::start().await;
    fixture.proxy.inject(0, Fault::Delayed(Duration::from_secs(2)));
    let result = tokio::time::timeout(Duration::from_millis(100), fixture.client.try_call(&INCREMENT)).await;
    assert!(result.is_err());
    assert_eq!(fixture.count().await, 0);
    let Fixture { server, proxy, client } = fixture;
    drop(client);
    let mut admin = server.admin().await;
    eventually("the request has run", TIMEOUT, async || admin.call(&["EXISTS", "t:n"]).await.int() == 1)
        .await;
    drop(proxy);
}

#[tokio::test]
async fn duplicated_request_gets_one_reply() {
    let mut fixture = Fixture::start().await;
    fixture.proxy.inject(0, Fault::Duplicated);
    assert_eq!(fixture.client.call(&INCREMENT).await.int(), 1);
    assert_eq!(fixture.client.call(&INCREMENT).await.int(), 3, "the duplicate reply must be discarded");
}

#[tokio::test]
async fn runs_a_command_before_a_request() {
    let mut fixture = Fixture::start().await;
    fixture.proxy.inject(0, Fault::PrecededBy(["SET", "t:n", "10"].map(str::to_owned).into()));
    assert_eq!(fixture.client.call(&INCREMENT).await.int(), 11);
}

#[tokio::test]
async fn drops_and_delays_pushes() {
    let mut fixture = Fixture::start().await;
    // Much longer than the last message needs to overtake the second.
    let faults = [PushFault::Lost, PushFault::Delayed(Duration::from_secs(2))];
    fixture.proxy.on_push(move |push| faults.get(push.nth).copied());
    fixture.client.call(&["HELLO", "3"]).await;
    fixture.client.call(&["SUBSCRIBE", "t:push:x"]).await;
    let mut admin = fixture.server.admin().await;
    for message in ["lost", "delayed", "prompt"] {
        assert_eq!(admin.call(&["PUBLISH", "t:push:x", message]).await.int(), 1);
    }
    for expected in ["prompt", "delayed"] {
        assert_eq!(fixture.client.next().await.array().last().map(Reply::text).unwrap(), expected);
    }
}

#[tokio::test]
async fn restrictions_reject_only_the_requests_that_violate_them() {
    let server = Server::start().await;
    let proxy =
        Proxy::restricted(&server, &[Restriction::OneSlot, Restriction::UnknownCommands(&["CLIENT ID"])]);
    let mut client = server.login(&proxy.address()).await.unwrap();
    let [a, b] = ["a", "b"].map(|name| format!("{}{name}", server.prefix()));
    let script = "return redis.call('INCR', KEYS[1])";
    assert!(client.call(&["EVAL", script, "2", &a, &b]).await.error().unwrap().starts_with("CROSSSLOT"));
    assert_eq!(client.call(&["EVAL", script, "2", &a, &format!("{{{a}}}:b"), &b]).await.int(), 1);
    assert_eq!(client.call(&["client", "id"]).await.error(), Some("ERR unknown command 'client id'"));
    assert_eq!(client.call(&["CLIENT", "SETNAME", "x"]).await.error(), None);
    assert_eq!(proxy.rejections(), 2);
}

#[tokio::test]
async fn hidden_subscribers_are_visible_to_clients_but_not_to_scripts() {
    let server = Server::start().await;
    let proxy = Proxy::restricted(&server, &[Restriction::HiddenSubscribers]);
    let mut subscriber = server.login(&proxy.address()).await.unwrap();
    let mut client = server.login(&proxy.address()).await.unwrap();
    let channel = format!("{}push:x", server.prefix());
    assert_eq!(subscriber.call(&["SUBSCRIBE", &channel]).await.array()[1].text(), channel);
    assert_eq!(client.call(&["PUBSUB", "NUMSUB", &channel]).await.array()[1].int(), 1);
    let script = "return redis.call('PUBLISH', ARGV[1], 'hello')";
    assert_eq!(client.call(&["EVAL", script, "0", &channel]).await.int(), 0);
}

//! The client replaces a connection on which a reply does not match its request, and no other.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures_util::future::join_all;
use leasehold::{Client, ErrorKind, Outcome, QuorumClient};
use leasehold_testkit::{Fault, Proxy, Relay, Server, eventually};
use leasehold_tests::log::Log;
use leasehold_tests::{COMMAND_TIMEOUT, builder_through, builder_via, client};

use super::SHIFT_WARNING;
use super::load::Load;
use crate::support::{LONG, TIMEOUT};
use crate::topology::quorum::support::servers;

/// A proxy, behind a relay that shows which of the client's connections are open.
struct Path {
    proxy: Proxy,
    relay: Relay,
}

impl Path {
    fn to(server: &Server) -> Self {
        let proxy = Proxy::to(server);
        let relay = Relay::to_address(&proxy.address());
        Self { proxy, relay }
    }

    fn url(&self, server: &Server) -> String {
        server.url_through(&self.relay.address())
    }

    fn closed_connections(&self) -> usize {
        self.relay.accepted() - self.relay.conns().len()
    }

    /// Injects `fault` into the next script call that has at least `min_args` arguments.
    fn inject(&self, fault: Fault, min_args: usize) {
        let mut fault = Some(fault);
        self.proxy.on_request(move |request| {
            request.script.filter(|_| request.args.len() >= min_args).and_then(|_| fault.take())
        });
    }

    /// Gives a script call of `calls` the reply to a renewal of two holds whose metadata is gone, and waits until the client
    /// has closed a connection.
    async fn assert_closes(&self, what: &str, min_args: usize, calls: impl Future) {
        let before = self.closed_connections();
        self.inject(Fault::Answered("$1\r\n\n\r\n".to_owned()), min_args);
        calls.await;
        eventually(&format!("{what} closes a connection"), TIMEOUT, async || {
            self.closed_connections() > before
        })
        .await;
    }
}

#[tokio::test]
async fn after_a_swallowed_reply_the_client_keeps_its_holds_and_refuses_a_taken_lock_again() {
    let log = Log::capture();
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    let other = client(&server).await;
    let builder = builder_through(proxy.detour(), &server).command_timeout(COMMAND_TIMEOUT);
    let client = builder.connect().await.unwrap();
    let guard = client.lock("kept").unwrap().acquire().await.unwrap();
    let load = Load::start(&client, &other).await;

    // The connections on which the client has asked for the taken lock.
    let used = Arc::new(Mutex::new(BTreeSet::new()));
    let mut fault = Some(Fault::ReplySwallowed);
    let seen = Arc::clone(&used);
    proxy.on_request(move |request| {
        request.args.iter().find(|arg| arg.ends_with(b":taken"))?;
        seen.lock().unwrap().insert(request.conn);
        fault.take()
    });
    eventually("the client uses a new connection", TIMEOUT, async || {
        // The first two are the client's original command connections.
        used.lock().unwrap().iter().any(|conn| *conn >= 2)
    })
    .await;
    load.until_refused().await;
    load.reset();
    load.assert_excluded().await;

    assert_eq!(log.containing(SHIFT_WARNING).len(), 1, "{:?}", log.warnings());
    guard.confirm().await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn acquisitions_releases_and_renewals_close_their_connection_at_a_wrong_reply_with_one_warning() {
    let log = Log::capture();
    let server = Server::dedicated().await;
    let path = Path::to(&server);
    let builder = Client::builder(&path.url(&server)).prefix(server.prefix()).lease(LONG);
    let client = builder.command_timeout(COMMAND_TIMEOUT).without_push().connect().await.unwrap();

    let acquire = async {
        let error = client.lock("a").unwrap().acquire().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Protocol, "{error}");
    };
    path.assert_closes("an acquisition", 0, acquire).await;
    // This also waits for the cleanup of that call, which must not receive the next fault.
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    path.assert_closes("a renewal", 0, guard.confirm()).await;
    path.assert_closes("a release", 0, guard.release()).await;
    // Only the calls for several locks have this many arguments.
    let many = 40;
    let names: Vec<_> = (0..many).map(|index| format!("{{b}}{index}")).collect();
    path.assert_closes("a multi-lock", many, client.all(&names).unwrap().acquire()).await;
    let locks: Vec<_> = (0..many).map(|index| client.lock(&format!("c{index}")).unwrap()).collect();
    path.assert_closes("a batch", many, join_all(locks.iter().map(leasehold::Lock::acquire))).await;
    assert_eq!(log.containing(SHIFT_WARNING).len(), 1, "{:?}", log.warnings());
}

#[tokio::test]
async fn a_vote_closes_its_connection_at_a_wrong_reply() {
    let servers = servers(3).await;
    let path = Path::to(&servers[0]);
    let builder = QuorumClient::builder([path.url(&servers[0]), servers[1].url(), servers[2].url()]);
    let builder = builder.prefix(servers[0].prefix()).settle(std::time::Duration::ZERO);
    let client = builder.command_timeout(COMMAND_TIMEOUT).connect().await.unwrap();
    // The client needs only a majority, so it may not have connected to this server yet.
    let lock = client.lock("a").unwrap().no_wait();
    eventually("the server votes", TIMEOUT, async || {
        lock.run(async |_| ()).await.is_ok() && path.proxy.counts().scripts > 0
    })
    .await;
    let mut fault = Some(Fault::Answered("+PONG\r\n".to_owned()));
    path.proxy.on_request(move |request| {
        request.args.iter().find(|arg| arg.ends_with(b":born")).and_then(|_| fault.take())
    });
    let _vote = client.lock("b").unwrap().no_wait().acquire().await;
    eventually("the connection is closed", TIMEOUT, async || path.closed_connections() > 0).await;
}

#[tokio::test]
async fn another_kind_a_foreign_value_and_a_damaged_record_close_no_connection() {
    let log = Log::capture();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let relay = Relay::to(&server);
    let builder = builder_via(&relay, &server).command_timeout(COMMAND_TIMEOUT).lease(LONG);
    let client = builder.connect().await.unwrap();
    let lock = |name| client.lock(name).unwrap().no_wait();
    let key = |name| format!("{}{name}", server.prefix());

    let _permit = client.semaphore("permits", 2).unwrap().acquire().await.unwrap();
    admin.call(&["SET", &key("text"), "released"]).await;
    admin.call(&["RPUSH", &key("list"), "subscribe", "a", "b"]).await;
    admin.call(&["SET", &format!("{{{}}}:fence", key("counter")), "x"]).await;
    let damaged = lock("damaged").acquire().await.unwrap();
    admin.call(&["HSET", &key("damaged"), "f", "x\n\u{ff}", "who", ""]).await;
    for (name, kind) in [
        ("permits", ErrorKind::WrongKind),
        ("text", ErrorKind::Foreign),
        ("list", ErrorKind::Foreign),
        ("counter", ErrorKind::WrongKind),
        ("damaged", ErrorKind::Busy),
    ] {
        assert_eq!(lock(name).acquire().await.unwrap_err().kind(), kind, "{name}");
        let all = client.all([name, "free"]).unwrap().no_wait();
        assert_eq!(all.acquire().await.unwrap_err().kind(), kind, "{name} in a multi-lock");
    }
    assert_eq!(damaged.release().await.unwrap(), Outcome::Released);
    assert_eq!(log.containing(SHIFT_WARNING), [""; 0]);
    assert_eq!(relay.conns().len(), relay.accepted());
}

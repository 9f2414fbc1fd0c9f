//! When the background tasks open, close and replace connections.

use leasehold_testkit::{Direction, Relay};

use super::connections::{SOON, wait_for_missed, wait_until_renewable};
use super::*;
use crate::backend::api::BackendErrorKind;
use crate::backend::redis::codec::error::ErrorDecoder;
use crate::backend::redis::conn::Purpose;
use crate::backend::redis::conn::connection::{Connection, kill};

/// The network delays a request, and the client continues on a new connection. There is no tombstone, so only
/// closing the old connection on the server can stop the request.
#[tokio::test]
async fn request_delayed_on_a_replaced_connection_never_runs() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    admin_call(&mut admin, &["ACL", "SETUSER", server.user(), "+client|kill"]).await;
    let relay = Relay::to(&server);
    let stuck = keys(&server, "stuck");
    let other = keys(&server, "other");
    let config = NodeConfig { push: false, ..NodeConfig::default() };
    let half = config.command_timeout / 2;
    let mut client = Client::connect(relay.url(), server.prefix(), config).await.unwrap();
    let (owner, _) = client.hold(&other).await;
    // Twice, to check that the first `CLIENT KILL` does not disable later ones.
    for _ in 0..2 {
        let old = relay.conns().pop().unwrap();
        old.pause(Direction::ToServer);
        let late = client.new_owner();
        let call = client.server.acquire(acquire_request(&stuck, late, Mode::Try), half).await;
        assert_eq!(call.unwrap_err().kind, BackendErrorKind::TimedOut);
        wait_until_renewable(&client, &other, owner).await;
        let addr = old.upstream_addr().unwrap().to_string();
        eventually("the old connection is closed on the server", SOON, async || {
            !admin_call(&mut admin, &["CLIENT", "LIST"]).await.text().contains(&format!(" addr={addr} "))
        })
        .await;
        old.resume();
        eventually("the relay has forwarded the delayed request", SOON, async || !old.is_open()).await;
        assert_eq!(
            admin_call(&mut admin, &["EXISTS", stuck.name()]).await.int(),
            0,
            "the delayed request ran"
        );
    }
}

#[tokio::test]
async fn kill_closes_only_the_previous_connection() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let endpoint = Endpoint::from_url(&server.url()).unwrap();
    let errors = ErrorDecoder {
        address: server.address().to_owned(),
        prefix: String::new(),
        uses_tls: false,
        version: std::sync::Arc::default(),
        loading: std::sync::Arc::default(),
    };
    let open = async || {
        let (connection, handshake) = Connection::open(
            &(Arc::new(crate::backend::redis::conn::fred_transport::FredDialer) as _),
            &endpoint,
            Purpose::Commands,
            "a",
            &errors,
            SOON,
        )
        .await
        .unwrap();
        (connection, handshake.identity.unwrap())
    };
    let (_previous, old) = open().await;
    let (connection, current) = open().await;
    assert!(!kill(&connection.client, &old, &current, SOON).await, "the user lacks the permission");
    admin_call(&mut admin, &["ACL", "SETUSER", server.user(), "+client|kill"]).await;
    for old in [&old, &old, &current] {
        assert!(kill(&connection.client, old, &current, SOON).await, "an unknown connection is not an error");
        assert!(is_open(&mut admin, current.client_id).await, "the current connection was closed");
    }
    // Checked as the administrator, because a request on the closed connection would hang.
    assert!(!is_open(&mut admin, old.client_id).await, "the previous connection is still open");
}

async fn is_open(admin: &mut Admin, client_id: i64) -> bool {
    let clients = admin_call(admin, &["CLIENT", "LIST"]).await.text();
    clients.lines().any(|line| line.starts_with(&format!("id={client_id} ")))
}

/// Permissions can change while a client is connected.
#[tokio::test]
async fn polls_while_subscribing_is_denied() {
    const LONG: Duration = Duration::from_secs(30);
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "may");
    let user = server.user().to_owned();
    admin_call(&mut admin, &["ACL", "SETUSER", &user, "-subscribe"]).await;
    let config = NodeConfig { resubscribe_delay: Duration::from_millis(100), ..NodeConfig::default() };
    let mut holder = Client::new(&server).await;
    let mut client = Client::connect(server.url(), server.prefix(), config).await.unwrap();
    client.ensure_subscribed().await;
    assert!(client.polls() && client.subscribe().is_none());
    let (owner, _) = holder.hold(&keys).await;
    let (waiter, ticket) = client.enqueue(&keys).await;

    admin_call(&mut admin, &["ACL", "SETUSER", &user, "+subscribe"]).await;
    wait_for_missed(&mut client).await;
    eventually("the client subscribes", LONG, async || !client.polls()).await;
    wait_for_missed(&mut client).await;
    client.acquire(&keys, waiter, Mode::Wait(Some(ticket))).await.unwrap();
    holder.release(&keys, owner).await;
    assert_eq!(client.next_grant().await.owner, waiter, "grants are pushed again");

    if server.lacks("channel permissions", (6, 2)) {
        return;
    }
    // The server ends the connections of a user who loses a channel.
    admin_call(&mut admin, &["ACL", "SETUSER", &user, "resetchannels"]).await;
    eventually("the client polls again", LONG, async || client.polls()).await;
    wait_for_missed(&mut client).await;
}

#[tokio::test]
async fn keeps_polling_when_a_resubscribe_attempt_cannot_connect() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    admin_call(&mut admin, &["ACL", "SETUSER", server.user(), "-subscribe"]).await;
    let config = NodeConfig { resubscribe_delay: Duration::from_millis(50), ..NodeConfig::default() };
    let client = Client::connect(server.url(), server.prefix(), config).await.unwrap();
    client.ensure_subscribed().await;
    admin_call(&mut admin, &["CONFIG", "SET", "maxclients", "2"]).await;
    // A second attempt shows that the client has handled the first failure.
    eventually("two connections were rejected", SOON, async || {
        let stats = admin_call(&mut admin, &["INFO", "stats"]).await.text();
        let rejected = stats.lines().find_map(|line| line.strip_prefix("rejected_connections:"));
        rejected.unwrap().parse::<u32>().unwrap() >= 2
    })
    .await;
    assert!(client.polls());
}

#[tokio::test]
async fn tracking_stops_when_it_is_denied() {
    let server = TestServer::dedicated().await;
    admin_call(&mut server.admin().await, &["ACL", "SETUSER", server.user(), "-client", "+client|id"]).await;
    let keys = keys(&server, "unwatched");
    let mut client = Client::new(&server).await;
    let (owner, _) = client.hold(&keys).await;
    assert_eq!(client.status().tracks_changes, server.version_number() >= (7, 0), "Redis 6 is never tracked");
    eventually("the client stops tracking", SOON, async || {
        client.renew(&keys, owner, LEASE).await.unwrap();
        !client.status().tracks_changes
    })
    .await;
}

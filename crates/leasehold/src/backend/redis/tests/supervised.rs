//! Connections that are closed when nobody needs them, ended on the server, and left when they lead nowhere.

use std::time::Instant;

use leasehold_testkit::{Direction, Relay};

use super::connections::{PATIENT, SHORT, connections, missed, quick, served};
use super::*;
use crate::backend::api::BackendErrorKind;
use crate::backend::redis::codec::error::ErrorDecoder;
use crate::backend::redis::conn::connection::{Connection, Purpose, kill};

#[tokio::test]
async fn trap_f29_case_p5_the_push_connection_is_closed_when_nobody_waits_and_opened_by_the_next_who_does() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "idle");
    let tuning = NodeConfig { push_idle_timeout: Duration::from_millis(300), ..quick() };
    let mut holder = Client::of(&server).await;
    let mut client = Client::connect(server.url(), server.prefix(), tuning).await.unwrap();
    for _ in 0..2 {
        client.listen().await;
        eventually("nobody listens any more", PATIENT, async || {
            ask(&mut admin, &["PUBSUB", "CHANNELS"]).await.array().is_empty()
        })
        .await;
        eventually("the connection is gone", PATIENT, async || connections(&mut admin).await == 2).await;
        assert!(!client.subscribe().is_none(), "whoever waits next has to open it");
    }
    client.listen().await;
    let (owner, _) = holder.hold(&keys).await;
    let (waiter, _) = client.wait(&keys).await;
    holder.release(&keys, owner).await;
    assert_eq!(client.granted().await.owner, waiter);
}

#[tokio::test]
async fn the_push_connection_stays_while_somebody_waits() {
    const IDLE: Duration = Duration::from_secs(1);
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "busy");
    let mut holder = Client::of(&server).await;
    let tuning = NodeConfig { push_idle_timeout: IDLE, ..quick() };
    let mut client = Client::connect(server.url(), server.prefix(), tuning).await.unwrap();
    client.listen().await;
    holder.hold(&keys).await;
    let (waiter, _) = client.wait(&keys).await;
    let (mut began, mut asked) = (Instant::now(), Instant::now());
    while began.elapsed() < IDLE * 2 {
        let late = asked.elapsed() > IDLE / 2;
        asked = Instant::now();
        client.take(&keys, waiter, Mode::Wait(None)).await.unwrap();
        if late {
            // The machine is busy, and the client may have looked idle.
            client.listen().await;
            began = Instant::now();
        }
        assert_eq!(ask(&mut admin, &["PUBSUB", "CHANNELS"]).await.array().len(), 1);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// The path holds the request back; the client goes on over another connection, and gives the lock up.
/// Without a tombstone, so that only the end of the old connection can keep the late request out.
#[tokio::test]
async fn trap_f19_what_is_stuck_on_an_old_connection_never_runs() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    ask(&mut admin, &["ACL", "SETUSER", server.user(), "+client|kill"]).await;
    let relay = Relay::to(&server);
    let (stuck, other) = (keys(&server, "stuck"), keys(&server, "other"));
    let tuning = NodeConfig { push: false, ..NodeConfig::default() };
    let half = tuning.command_timeout / 2;
    let mut client = Client::connect(relay.url(), server.prefix(), tuning).await.unwrap();
    let (owner, _) = client.hold(&other).await;
    // Twice: having ended one connection says nothing against ending the next.
    for _ in 0..2 {
        let old = relay.conns().pop().unwrap();
        old.hold(Direction::ToServer);
        let late = client.owner();
        let call = client.server.acquire(asks(&stuck, late, Mode::Try), half).await;
        assert_eq!(call.unwrap_err().kind, BackendErrorKind::TimedOut);
        served(&client, &other, owner).await;
        let addr = old.server_side().unwrap().to_string();
        eventually("the old connection is ended on the server", PATIENT, async || {
            !ask(&mut admin, &["CLIENT", "LIST"]).await.text().contains(&format!(" addr={addr} "))
        })
        .await;
        old.let_go();
        eventually("the relay has passed on what it had", PATIENT, async || !old.is_open()).await;
        assert_eq!(ask(&mut admin, &["EXISTS", stuck.name()]).await.int(), 0, "a lock of nobody");
    }
}

#[tokio::test]
async fn only_a_connections_own_predecessor_is_ended() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let config = Endpoint::from_url(&server.url()).unwrap().config().unwrap();
    let errors =
        ErrorDecoder { address: server.address().to_owned(), prefix: String::new(), uses_tls: false };
    let open = async || {
        let (connection, greeting) =
            Connection::open(&config, Purpose::Commands, "a", &errors, PATIENT).await.unwrap();
        (connection, greeting.identity.unwrap())
    };
    let ((_past, old), (stands, now)) = (open().await, open().await);
    assert!(!kill(&stands.client, &old, &now, PATIENT).await, "it may not");
    ask(&mut admin, &["ACL", "SETUSER", server.user(), "+client|kill"]).await;
    for old in [&old, &old, &now] {
        assert!(kill(&stands.client, old, &now, PATIENT).await, "also where it has ended by itself");
        let own = ask(&mut admin, &["CLIENT", "LIST", "ID", &now.client_id.to_string()]).await.text();
        assert_ne!(own, "", "it ended itself");
    }
    // Not asked through itself, which would wait for an answer.
    let left = ask(&mut admin, &["CLIENT", "LIST", "ID", &old.client_id.to_string()]).await.text();
    assert_eq!(left, "", "it stands");
}

/// It keeps its connections, and would be asked for ever; the address may lead to another server by now.
#[tokio::test]
async fn fault_f7_a_client_connects_again_when_its_server_takes_no_writes() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let relay = Relay::to(&server);
    let keys = keys(&server, "demoted");
    let mut client = Client::connect(relay.url(), server.prefix(), quick()).await.unwrap();
    let (owner, _) = client.hold(&keys).await;
    ask(&mut admin, &["REPLICAOF", "127.0.0.1", "1"]).await;
    let fault = client.renew(&keys, owner, LEASE).await.unwrap_err();
    assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::Refusing, false), "{fault}");
    eventually("it connects again", PATIENT, async || relay.accepted() == 2).await;
    ask(&mut admin, &["REPLICAOF", "NO", "ONE"]).await;
    served(&client, &keys, owner).await;
}

/// Permissions are given and taken while clients live.
#[tokio::test]
async fn case_p8_a_client_polls_for_as_long_as_it_may_not_subscribe() {
    const LONG: Duration = Duration::from_secs(30);
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "may");
    let user = server.user().to_owned();
    ask(&mut admin, &["ACL", "SETUSER", &user, "-subscribe"]).await;
    let tuning = NodeConfig { resubscribe_delay: Duration::from_millis(100), ..NodeConfig::default() };
    let mut holder = Client::of(&server).await;
    let mut client = Client::connect(server.url(), server.prefix(), tuning).await.unwrap();
    client.listen().await;
    assert!(client.polls() && client.subscribe().is_none());
    let (owner, _) = holder.hold(&keys).await;
    let (waiter, ticket) = client.wait(&keys).await;

    ask(&mut admin, &["ACL", "SETUSER", &user, "+subscribe"]).await;
    missed(&mut client).await;
    eventually("it subscribes", LONG, async || !client.polls()).await;
    missed(&mut client).await;
    client.take(&keys, waiter, Mode::Wait(Some(ticket))).await.unwrap();
    holder.release(&keys, owner).await;
    assert_eq!(client.granted().await.owner, waiter, "it is told again");

    // The server ends the connections of a user who loses a channel.
    ask(&mut admin, &["ACL", "SETUSER", &user, "resetchannels"]).await;
    eventually("it polls again", LONG, async || client.polls()).await;
    missed(&mut client).await;
}

#[tokio::test]
async fn a_client_goes_on_polling_when_it_cannot_ask_whether_it_may_subscribe() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    ask(&mut admin, &["ACL", "SETUSER", server.user(), "-subscribe"]).await;
    let tuning = NodeConfig { resubscribe_delay: Duration::from_millis(50), ..NodeConfig::default() };
    let client = Client::connect(server.url(), server.prefix(), tuning).await.unwrap();
    client.listen().await;
    ask(&mut admin, &["CONFIG", "SET", "maxclients", "2"]).await;
    // Behind the second attempt, the first is known to have been dealt with.
    eventually("it was turned away twice", PATIENT, async || {
        let stats = ask(&mut admin, &["INFO", "stats"]).await.text();
        let rejected = stats.lines().find_map(|line| line.strip_prefix("rejected_connections:"));
        rejected.unwrap().parse::<u32>().unwrap() >= 2
    })
    .await;
    assert!(client.polls());
}

#[tokio::test]
async fn a_client_polls_while_the_push_connection_cannot_log_in() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let client = Client::of(&server).await;
    // Open connections stay logged in.
    ask(&mut admin, &["ACL", "SETUSER", server.user(), "off"]).await;
    client.listen().await;
    assert!(client.polls());
    ask(&mut admin, &["ACL", "SETUSER", server.user(), "on"]).await;
    eventually("it subscribes", PATIENT, async || !client.polls()).await;
}

#[tokio::test]
async fn a_server_that_refuses_is_not_taken_for_a_silent_one() {
    let server = TestServer::own().await;
    let relay = Relay::to(&server);
    let keys = keys(&server, "refused");
    let tuning = NodeConfig { connect_timeout: WITHIN, ..quick() };
    let mut client = Client::connect(relay.url(), server.prefix(), tuning).await.unwrap();
    ask(&mut server.admin().await, &["ACL", "SETUSER", server.user(), "-evalsha"]).await;
    let (owner, began) = (client.owner(), Instant::now());
    while began.elapsed() < quick().command_timeout * 2 {
        assert_eq!(client.take(&keys, owner, Mode::Try).await.unwrap_err().kind, BackendErrorKind::Denied);
    }
    assert_eq!(relay.accepted(), 1);
}

#[tokio::test]
async fn a_client_that_may_not_have_its_holds_watched_stops_asking_for_it() {
    let server = TestServer::own().await;
    ask(&mut server.admin().await, &["ACL", "SETUSER", server.user(), "-client|tracking"]).await;
    let keys = keys(&server, "unwatched");
    let mut client = Client::of(&server).await;
    let (owner, _) = client.hold(&keys).await;
    assert!(client.status().tracks_changes);
    eventually("it gives up", PATIENT, async || {
        client.renew(&keys, owner, LEASE).await.unwrap();
        !client.status().tracks_changes
    })
    .await;
}

#[tokio::test]
async fn in_a_long_outage_a_call_knows_that_it_was_not_sent() {
    let server = TestServer::own().await;
    let relay = Relay::to(&server);
    let keys = keys(&server, "away");
    let tuning = NodeConfig { connect_timeout: WITHIN, ..quick() };
    let mut client = Client::connect(relay.url(), server.prefix(), tuning).await.unwrap();
    let (owner, _) = client.hold(&keys).await;
    assert!(client.server.ready(any_key(), SHORT).is_none());
    relay.refuse();
    relay.cut();
    eventually("calls are kept back", PATIENT, async || client.server.ready(any_key(), SHORT).is_some())
        .await;
    for within in [SHORT, quick().command_timeout] {
        let fault = client.server.acquire(asks(&keys, owner, Mode::Try), within).await.unwrap_err();
        assert_eq!((fault.kind, fault.may_have_run), (BackendErrorKind::Unavailable, false), "{fault}");
    }
    relay.accept();
    served(&client, &keys, owner).await;
}

/// With the number of the old one, every hand-over would have to be claimed first.
#[tokio::test]
async fn a_client_learns_that_its_server_is_another_process() {
    let server = TestServer::own().await;
    let client = Client::of(&server).await;
    let old = client.status().run_id;
    server.restart().await;
    let expected = Client::of(&server).await.status().run_id;
    assert!(expected.is_some() && expected != old);
    eventually("it knows the new one", PATIENT, async || client.status().run_id == expected).await;
}

#[tokio::test]
async fn the_push_connection_outlives_a_command_connection_to_the_same_server() {
    let server = TestServer::own().await;
    let mut admin = server.admin().await;
    let relay = Relay::to(&server);
    let tuning = NodeConfig { connect_timeout: PATIENT, command_timeout: PATIENT, ..NodeConfig::default() };
    let mut client = Client::connect(relay.url(), server.prefix(), tuning).await.unwrap();
    client.listen().await;
    ask(&mut admin, &["CLIENT", "KILL", "TYPE", "normal", "USER", server.user()]).await;
    missed(&mut client).await;
    eventually("the new one has its name, which it gets last", PATIENT, async || {
        ask(&mut admin, &["CLIENT", "LIST", "TYPE", "normal"]).await.text().contains("name=leasehold-")
    })
    .await;
    client.listen().await;
    assert_eq!(relay.accepted(), 3);
}

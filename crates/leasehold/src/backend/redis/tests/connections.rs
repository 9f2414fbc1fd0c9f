//! Connections that break, stall or are closed.

use std::pin::Pin;
use std::task::{Context, Waker};

use leasehold_testkit::{ACL_RULE, Direction, Relay};

use super::*;
use crate::backend::api::BackendErrorKind;

/// Returns a configuration with short timeouts and frequent pings.
fn fast_config() -> NodeConfig {
    NodeConfig {
        command_timeout: Duration::from_millis(200),
        push_ping_interval: Duration::from_millis(100),
        ..NodeConfig::default()
    }
}

const SHORT: Duration = Duration::from_millis(150);
pub(super) const SOON: Duration = Duration::from_secs(30);

/// Polls a call once, which sends its request.
fn start<F: Future + ?Sized>(call: &mut Pin<Box<F>>) {
    let mut context = Context::from_waker(Waker::noop());
    assert!(call.as_mut().poll(&mut context).is_pending());
}

pub(super) async fn wait_for_missed(client: &mut Client) {
    loop {
        if matches!(client.next_push().await, Push::Missed) {
            return;
        }
    }
}

pub(super) async fn wait_until_renewable(client: &Client, keys: &Keys, owner: OwnerId) {
    eventually("a renewal succeeds again", SOON, async || client.renew(keys, owner, LEASE).await.is_ok())
        .await;
}

/// Counts this library's connections on the server.
async fn connections(admin: &mut Admin) -> usize {
    admin_call(admin, &["CLIENT", "LIST"]).await.text().matches(" name=leasehold-").count()
}

#[tokio::test]
async fn calls_run_in_the_order_of_their_first_poll() {
    let server = TestServer::start().await;
    let keys = keys(&server, "order");
    let mut a = Client::new(&server).await;
    let mut b = Client::new(&server).await;
    let _ = a.hold(&keys).await;
    let owners: Vec<OwnerId> = (0..300).map(|_| b.new_owner()).collect();
    let mut calls: Vec<_> = owners
        .iter()
        .map(|owner| {
            let request = acquire_request(&keys, *owner, Mode::Wait(None));
            b.server.acquire(request, TIMEOUT)
        })
        .collect();
    calls.iter_mut().for_each(start);
    for (index, call) in calls.into_iter().enumerate() {
        let AcquireReply::Queued { position, .. } = call.await.unwrap().body else { panic!() };
        assert_eq!(position, index as u64);
    }
}

/// The engine undoes a dropped acquire request with a release. That must also work if the server's script cache
/// lacks one of the two scripts.
#[tokio::test]
async fn release_runs_after_a_dropped_acquire() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "undo");
    let mut client = Client::new(&server).await;
    for flush in [false, true, true] {
        let owner = client.new_owner();
        if flush {
            admin_call(&mut admin, &["SCRIPT", "FLUSH"]).await;
        }
        let request = acquire_request(&keys, owner, Mode::Try);
        let mut call = client.server.acquire(request, TIMEOUT);
        start(&mut call);
        drop(call);
        client.release_target(&keys, Target::Own(owner), Some(LEASE)).await.unwrap();
        assert_eq!(admin_call(&mut admin, &["EXISTS", keys.name()]).await.int(), 0);
        assert!(matches!(
            client.acquire(&keys, owner, Mode::Try).await.unwrap().body,
            AcquireReply::OwnerEnded
        ));
    }
}

#[tokio::test]
async fn close_and_drop_end_all_connections() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "close");
    for close in [true, false] {
        let mut client = Client::new(&server).await;
        client.ensure_subscribed().await;
        let (owner, _) = client.hold(&keys).await;
        client.release(&keys, owner).await;
        assert_eq!(connections(&mut admin).await, 2);
        if close {
            client.server.close(TIMEOUT).await;
            assert_eq!(
                client.acquire(&keys, owner, Mode::Try).await.unwrap_err().kind,
                BackendErrorKind::Closed
            );
            assert_eq!(client.subscribe().unwrap().await.unwrap_err().kind, BackendErrorKind::Closed);
            eventually("closing ends both connections", SOON, async || connections(&mut admin).await == 0)
                .await;
            client.server.close(TIMEOUT).await;
        }
        // The tasks share the push handler, so the stream ends once all of them have.
        let mut pushes = std::mem::replace(&mut client.pushes, tokio::sync::mpsc::unbounded_channel().1);
        drop(client);
        let ended = async { while pushes.recv().await.is_some() {} };
        tokio::time::timeout(SOON, ended).await.expect("the push handler was not dropped");
        eventually("both connections are gone", SOON, async || connections(&mut admin).await == 0).await;
    }
}

#[tokio::test]
async fn frozen_server_does_not_block_close() {
    let server = TestServer::dedicated().await;
    let mut client = Client::new(&server).await;
    let keys = keys(&server, "frozen");
    client.ensure_subscribed().await;
    let (owner, _) = client.hold(&keys).await;
    server.pause().await;
    let batch = [Renew { keys: keys.clone(), owner, lease: LEASE, records_lease: false, track: true }];
    let mut call = client.server.renew(&batch, TIMEOUT.into());
    start(&mut call);
    client.server.close(TIMEOUT).await;
    let error = call.await.unwrap_err();
    assert_eq!((error.kind, error.may_have_run), (BackendErrorKind::Closed, true));
    server.resume().await;
}

#[tokio::test]
async fn fault_f19_killed_command_connection_reconnects_and_reports_missed_pushes() {
    let server = TestServer::dedicated().await;
    let mut admin = server.admin().await;
    let keys = keys(&server, "killed");
    let mut client = Client::new(&server).await;
    client.ensure_subscribed().await;
    let (owner, _) = client.hold(&keys).await;
    admin_call(&mut admin, &["CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"]).await;
    wait_for_missed(&mut client).await;
    wait_until_renewable(&client, &keys, owner).await;
    eventually("both connections have their name again", SOON, async || connections(&mut admin).await == 2)
        .await;
}

/// Sends more than the socket buffers can hold, so that fred blocks in the middle of a command.
#[tokio::test]
async fn command_connection_with_full_buffers_is_replaced() {
    let server = TestServer::start().await;
    let relay = Relay::to(&server);
    let keys = keys(&server, "stuck");
    let mut client = Client::connect(relay.url(), server.prefix(), fast_config()).await.unwrap();
    let (owner, _) = client.hold(&keys).await;
    relay.conn(0).pause(Direction::Both);
    let long = super::keys(&server, &"n".repeat(400));
    let renewal =
        |keys: &Keys| Renew { keys: keys.clone(), owner, lease: LEASE, records_lease: false, track: true };
    let batch: Vec<Renew> = (0..1_000).map(|_| renewal(&long)).collect();
    futures_util::future::join_all((0..60).map(|_| client.server.renew(&batch, SHORT.into()))).await;
    wait_until_renewable(&client, &keys, owner).await;
}

#[tokio::test]
async fn repeated_requests_reopen_the_push_connection_once() {
    let server = TestServer::start().await;
    let relay = Relay::to(&server);
    let keys = keys(&server, "repair");
    let mut a = Client::new(&server).await;
    let mut b = Client::connect(relay.url(), server.prefix(), NodeConfig::default()).await.unwrap();
    let _ = a.hold(&keys).await;
    let (waiter, _) = b.enqueue(&keys).await;
    let reply = b.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { subscribers: Some(0), .. }));
    b.ensure_subscribed().await;
    b.discard_pushes();
    for _ in 0..100 {
        b.server.reopen_push();
    }
    wait_for_missed(&mut b).await;
    b.ensure_subscribed().await;
    let reply = b.acquire(&keys, waiter, Mode::Wait(None)).await.unwrap();
    assert!(matches!(reply.body, AcquireReply::Queued { subscribers: Some(1), .. }));
    assert_eq!(relay.accepted(), 3, "expected one command connection and two push connections");
}

#[tokio::test]
async fn a_client_polls_until_the_push_connection_is_accepted() {
    let server = TestServer::start().await;
    let relay = Relay::to(&server);
    let client = Client::connect(relay.url(), server.prefix(), fast_config()).await.unwrap();
    relay.refuse();
    client.ensure_subscribed().await;
    assert!(client.polls());
    relay.accept();
    eventually("the client subscribes", SOON, async || !client.polls()).await;
}

#[test]
fn refused_subscription_is_noticed_on_a_busy_thread() {
    // The runtime checks its sockets after every task, and a blocking task gives each reply time to arrive.
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().event_interval(1).build().unwrap();
    runtime.block_on(async {
        let server = TestServer::builder().acl(&format!("{ACL_RULE} -subscribe")).start().await;
        let client = Client::new(&server).await;
        tokio::spawn(async {
            loop {
                std::thread::sleep(Duration::from_millis(1));
                tokio::task::yield_now().await;
            }
        });
        client.ensure_subscribed().await;
        assert!(client.polls());
    });
}

#[tokio::test]
async fn a_burst_of_push_messages_is_delivered_whole() {
    let server = TestServer::start().await;
    let mut admin = server.admin().await;
    // Under emulation, the burst can take minutes. The check at each ping would close the connection as idle or broken.
    let config = NodeConfig { push_ping_interval: Duration::from_hours(1), ..NodeConfig::default() };
    let mut client = Client::connect(server.url(), server.prefix(), config).await.unwrap();
    client.ensure_subscribed().await;
    client.discard_pushes();
    let channel = client.channel(&server);
    // The server writes none of the messages until the script has ended.
    let script = "for i = 1, 20000 do redis.call('PUBLISH', ARGV[1], 'g ' .. ARGV[2] .. ':1 ' .. i .. ' 7 5000 1 a') end";
    admin.call(&["EVAL", script, "0", &channel, &client.id.to_string()]).await;
    for token in 1..=20_000 {
        let push = client.next_push().await;
        assert!(matches!(&push, Push::Grants(grants) if grants[0].token == token), "{token}: {push:?}");
    }
    // Malformed messages are dropped, and later ones still arrive.
    for malformed in ["", "g", "nonsense", "g x 1 1 1 99 a", "\u{fffd}"] {
        admin.call(&["PUBLISH", &channel, malformed]).await;
    }
    admin.call(&["PUBLISH", &channel, &format!("e {}:9 7 7 0 1 a", client.id)]).await;
    loop {
        if let Push::Evicted { owner, .. } = client.next_push().await {
            assert_eq!(owner.count, 9);
            break;
        }
    }
}

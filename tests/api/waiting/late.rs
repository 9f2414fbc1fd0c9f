//! Pushes that come late, too early, from elsewhere, or that mean nothing.

use std::time::Duration;

use leasehold::{Client, Outcome};
use leasehold_testkit::{Direction, Proxy, PushFault, Relay, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, command_connections, holder, push_connection, take};
use tokio::task::JoinSet;

use crate::waiting::{LONG, line_up, within};

/// Sooner than the check that the waiter was told, 30 s.
const BEFORE_ITS_CHECK: Duration = Duration::from_secs(15);

/// A client whose push connection has stood before, by the second connection of a relay.
async fn warm(server: &Server, inspector: &mut Inspector) -> (Relay, Client) {
    let relay = Relay::to(server);
    let options = Client::builder(&relay.url()).prefix(server.prefix());
    let waiting = options.command_timeout(LONG).connect().await.unwrap();
    let guard = take(&client(server).await.lock("warm").unwrap()).await;
    let waiter = line_up(inspector, "warm", &waiting.lock("warm").unwrap(), 1).await;
    let _ = guard.release().await.unwrap();
    drop(within("it is warm", LONG, waiter).await.unwrap());
    inspector.nothing_left(LONG).await;
    (relay, waiting)
}

/// The grant arrives before the answer that says that the waiter stands in the queue.
#[tokio::test]
async fn trap_f34_a_grant_that_overtakes_the_enqueues_answer_is_taken() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, waiting) = warm(&server, &mut inspector).await;
    let guard = take(&client(&server).await.lock("a").unwrap()).await;
    for connection in command_connections(&relay) {
        connection.hold(Direction::ToClient);
    }
    let waiter = line_up(&mut inspector, "a", &waiting.lock("a").unwrap(), 1).await;
    let pushed = push_connection(&relay).to_client();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    eventually("the grant has passed", LONG, async || push_connection(&relay).to_client() > pushed).await;
    relay.let_go();
    let guard = within("it is taken", BEFORE_ITS_CHECK, waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.nothing_left(LONG).await;
}

/// The push connection was made anew while the address led to a replica. It looks healthy there, and the
/// primary that commands go to sees nobody: the first answer to a waiter says so.
#[tokio::test]
async fn trap_f31_a_push_connection_to_another_server_is_built_anew() {
    let server = Server::own().await;
    if server.shut_in() {
        return;
    }
    let mut inspector = Inspector::on(&server).await;
    let (relay, waiting) = warm(&server, &mut inspector).await;
    let replica = server.replica().await;
    let mut there = Inspector::on(&replica).await;
    relay.lead_to(&replica);
    push_connection(&relay).cut();
    eventually("it listens elsewhere", LONG, async || there.channels().await.len() == 1).await;
    relay.lead_to(&server);
    let guard = take(&holder(&server).await.lock("a").unwrap()).await;
    let lock = waiting.lock("a").unwrap();
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    eventually("it listens here", LONG, async || inspector.channels().await.len() == 1).await;
    inspector.queue_is("a", 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let guard = within("it is told", BEFORE_ITS_CHECK, waiter).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Every push takes longer than a grant is kept for its claim: the lock does not go round for ever.
#[tokio::test]
async fn trap_small_pushes_that_always_come_too_late_starve_nobody() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let proxy = Proxy::to(&server);
    proxy.on_push(|_| Some(PushFault::Late(Duration::from_millis(1_500))));
    // Its claim time is 1 s.
    let lease = Duration::from_secs(2);
    let guard = take(&client(&server).await.lock("a").unwrap().renewed(lease).unwrap()).await;
    let (mut clients, mut waiters) = (Vec::new(), Vec::new());
    for place in 1..=3 {
        let waiting = Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
        let lock = waiting.lock("a").unwrap().renewed(lease).unwrap();
        clients.push(waiting);
        waiters.push(line_up(&mut inspector, "a", &lock, place).await);
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let mut served = JoinSet::new();
    for waiter in waiters {
        served.spawn(async move { waiter.await.unwrap().release().await });
    }
    assert_eq!(within("all are served", LONG * 2, served.join_all()).await.len(), 3);
    inspector.nothing_left(LONG).await;
}

/// A thousand messages that mean nothing, everything deleted, both connections killed: the waiter sends no
/// more than it has to, and goes on waiting; and it leaves at once when it is dropped.
#[tokio::test]
async fn case_x40_noise_and_losses_make_a_waiter_neither_busy_nor_deaf() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (holder(&server).await, client(&server).await);
    let lease = Duration::from_secs(2);
    let guard = take(&one.lock("a").unwrap().renewed(lease).unwrap()).await;
    let waiter = line_up(&mut inspector, "a", &two.lock("a").unwrap(), 1).await;
    inspector.none_polls("a").await;
    let channel = inspector.channels().await.remove(0);
    let before = inspector.stats().await.scripts();
    for n in 0..1_000 {
        let noise = ["", "g", "g x", "\0\u{1f512}", "e 1 2 3 4 5 6 7 8 9"][n % 5];
        assert_eq!(inspector.admin.call(&["PUBLISH", &channel, noise]).await.int(), 1);
    }
    let ran = inspector.stats().await.scripts() - before;
    assert!(ran < 100, "{ran} script calls for noise");
    assert!(guard.is_held() && !waiter.is_finished());

    inspector.admin.call(&["FLUSHALL"]).await;
    let user = server.user();
    assert!(inspector.admin.call(&["CLIENT", "KILL", "USER", user]).await.int() >= 3);
    let next = within("it is served when its check is due", LONG, waiter).await.unwrap();
    assert!(!guard.is_held() || guard.confirm().await.is_err(), "two holders");
    let leaves = line_up(&mut inspector, "a", &one.lock("a").unwrap(), 1).await;
    leaves.abort();
    inspector.queue_is("a", 0).await;
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
}

//! Many clients connect at once, to a server for which each new connection is expensive.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::{Duration, Instant};

use futures_util::future::{join_all, try_join_all};
use futures_util::{StreamExt as _, stream};
use leasehold::{Client, Lock};
use leasehold_testkit::{Builder, Direction, Fault, Proxy, Relay, Server, eventually, scale_timeout};
use leasehold_tests::{acquire_free, builder_via, client, client_builder, ms, own_process, until_push_works};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::time::{sleep, timeout};

use super::support::acquire_eventually;

const PATIENCE: Duration = Duration::from_secs(60);

fn allow_many_sockets() {
    let limit = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}

/// Waits until `clients` holders have their three connections each.
async fn until_all_are_connected(server: &Server, clients: usize) {
    let mut admin = server.admin().await;
    while admin.call(&["CLIENT", "LIST"]).await.text().matches("name=leasehold-").count() < 3 * clients {
        sleep(ms(250)).await;
    }
}

/// Returns a proxy that blocks the server for 10 ms at each login, and the number of logins.
fn expensive_logins(server: &Server) -> (Proxy, Arc<AtomicUsize>) {
    let (proxy, logins) = (Proxy::to(server), Arc::new(AtomicUsize::new(0)));
    let count = Arc::clone(&logins);
    proxy.on_request(move |request| {
        (request.args[0] == b"AUTH").then(|| {
            count.fetch_add(1, SeqCst);
            Fault::PrecededBy(["DEBUG", "SLEEP", "0.01"].map(str::to_owned).into())
        })
    });
    (proxy, logins)
}

#[tokio::test]
async fn clients_that_start_together_are_all_served() {
    own_process!();
    allow_many_sockets();
    let server = Server::builder().arg("enable-debug-command", "yes").start().await;
    let holder = acquire_free(&client(&server).await.lock("held").unwrap()).await;
    let (proxy, logins) = expensive_logins(&server);
    let started = Instant::now();
    let clients: Vec<_> = (0..100)
        .map(|_| Client::builder(&proxy.url()).prefix(server.prefix()).connect_lazy().unwrap())
        .collect();
    let locks: Vec<_> =
        clients.iter().enumerate().map(|(n, client)| client.lock(&format!("a{n}")).unwrap()).collect();
    let served = timeout(scale_timeout(PATIENCE), async {
        let guards = try_join_all(locks.iter().map(Lock::acquire)).await.unwrap();
        println!("100 clients were served after {:?}", started.elapsed());
        until_all_are_connected(&server, 101).await;
        guards
    })
    .await;
    let opened = logins.load(SeqCst);
    println!("100 clients opened {opened} connections in {:?}", started.elapsed());
    assert!(served.is_ok(), "not all clients were served");
    // They need 300. A slow machine adds one parallel attempt and one replacement per client.
    assert!(opened <= 500, "{opened} connections");
    assert!(holder.is_held());
}

/// Only one connection of a client keeps trying while the server is unreachable.
#[tokio::test]
async fn an_outage_costs_the_attempts_of_one_connection() {
    let server = Server::builder().arg("appendonly", "yes").start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    until_push_works(&client).await;
    server.kill().await;
    let (before, started) = (relay.accepted(), Instant::now());
    let _ = timeout(ms(3_000), async {
        loop {
            let _ = guard.confirm().await;
        }
    })
    .await;
    // Six delays lead up to the cap, which allows two attempts a second. Each other connection may try twice.
    let (attempts, allowed) = (relay.accepted() - before, 10 + 2 * started.elapsed().as_secs());
    assert!(attempts as u64 <= allowed, "{attempts} attempts");
    server.restart().await;
    eventually("every connection is open again", PATIENCE, async || {
        guard.confirm().await.is_ok() && relay.conns().len() == 3
    })
    .await;
}

#[tokio::test]
async fn attempts_do_not_pile_up_on_a_server_that_does_not_reply() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    relay.pause(Direction::Both);
    let client = builder_via(&relay, &server).connect_lazy().unwrap();
    let started = Instant::now();
    sleep(ms(6_500)).await;
    let (attempts, allowed) = (relay.accepted(), 2 + started.elapsed().as_secs() / 4);
    assert!(attempts as u64 <= allowed, "{attempts} attempts");
    relay.resume();
    drop(acquire_eventually(&client.lock("a").unwrap()).await);
}

/// A server that is slow because of new connections must not get a new one at each stall.
#[tokio::test]
async fn repeated_stalls_do_not_each_open_a_connection() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).command_timeout(ms(100)).connect().await.unwrap();
    let (lock, before) = (client.lock("a").unwrap(), relay.accepted());
    for _ in 0..8 {
        relay.pause(Direction::Both);
        let _ = tokio::join!(lock.inspect(), sleep(ms(500)));
        relay.resume();
        eventually("the server replies", PATIENCE, async || lock.inspect().await.is_ok()).await;
    }
    let opened = relay.accepted() - before;
    assert!(opened <= 10, "{opened} connections");
}

/// The push connection has its own ping, which a slow server fails too.
#[tokio::test]
async fn slow_server_does_not_cost_the_push_connection() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    until_push_works(&client).await;
    let push = relay.find_conn(&mut server.admin().await, "sub=1").await.unwrap();
    relay.pause(Direction::Both);
    sleep(ms(6_500)).await;
    relay.resume();
    until_push_works(&client).await;
    assert!(push.is_open());
}

async fn statistic(server: &Server, name: &str) -> usize {
    let info = server.admin().await.call(&["INFO"]).await.text();
    info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')?.parse().ok()).unwrap()
}

/// Restarts a TLS server under `count` clients with one hold each. `authority` overrides the generated one.
async fn survive_a_restart(count: usize, server: Builder, authority: Option<&[u8]>) {
    allow_many_sockets();
    let server = server.arg("appendonly", "yes").start().await;
    let authority = authority.unwrap_or(server.ca_certificate().unwrap().as_bytes());
    let start_holder = async |n| {
        let builder = client_builder(&server).authorities(authority).wait_for_server(PATIENCE);
        let client = builder.connect().await.unwrap();
        let guard = client.lock(&format!("held{n}")).unwrap().acquire().await.unwrap();
        (client.lock(&format!("new{n}")).unwrap(), guard)
    };
    let holders: Vec<_> = stream::iter(0..count).map(start_holder).buffered(10).collect().await;
    timeout(scale_timeout(PATIENCE), until_all_are_connected(&server, count)).await.unwrap();
    assert!(holders.iter().all(|(_, guard)| guard.is_held()));
    println!("restarting the server");
    server.kill().await;
    sleep(ms(2_000)).await;
    server.restart().await;
    let restarted = Instant::now();
    let work = join_all(holders.iter().map(async |(lock, _)| drop(lock.acquire().await)));
    let served = timeout(scale_timeout(PATIENCE * 2), work).await.map(|_| restarted.elapsed());
    let settled = timeout(scale_timeout(PATIENCE), until_all_are_connected(&server, count)).await;
    let settled = settled.map(|()| restarted.elapsed());
    let opened = statistic(&server, "total_connections_received").await;
    let kept = holders.iter().filter(|(_, guard)| guard.is_held()).count();
    println!(
        "{count} clients: all served after {served:?}, all connections open after {settled:?}, \
         {opened} connections opened, {kept} holds kept"
    );
    assert!(served.is_ok() && settled.is_ok());
    assert!(opened <= 6 * count, "{opened} connections");
    assert_eq!(kept, count);
}

#[tokio::test]
async fn clients_survive_the_restart_of_a_tls_server() {
    survive_a_restart(20, Server::builder().tls(), None).await;
}

/// The key is RSA with 4,096 bits, which makes a handshake as expensive as on a small server.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute of CPU time, and needs openssl"]
async fn five_hundred_clients_survive_the_restart_of_a_tls_server() {
    let path = |name| format!("{}/storm-{}-{name}.pem", env!("CARGO_TARGET_TMPDIR"), std::process::id());
    let (certificate, key) = (path("certificate"), path("key"));
    let generated = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "rsa:4096", "-nodes", "-subj", "/CN=storm"])
        .args(["-out", &certificate, "-keyout", &key])
        .output();
    assert!(generated.unwrap().status.success());
    let server = Server::builder().tls().arg("tls-cert-file", &certificate).arg("tls-key-file", &key);
    survive_a_restart(500, server, Some(&std::fs::read(&certificate).unwrap())).await;
}

//! Many clients connect at once, to a server for which each new connection is expensive.

use std::process::Command;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use leasehold_testkit::{Builder, Server, scale_timeout};
use leasehold_tests::{client_builder, ms};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::time::{sleep, timeout};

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
    let certificate = path("certificate");
    let key = path("key");
    let generated = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "rsa:4096", "-nodes", "-subj", "/CN=storm"])
        .args(["-out", &certificate, "-keyout", &key])
        .output();
    assert!(generated.unwrap().status.success());
    let server = Server::builder().tls().arg("tls-cert-file", &certificate).arg("tls-key-file", &key);
    survive_a_restart(500, server, Some(&std::fs::read(&certificate).unwrap())).await;
}

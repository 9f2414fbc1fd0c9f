//! Drops real packets with nftables, in a network namespace of the test's own.

use std::process::Command;
use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Server, eventually};
use leasehold_tests::ms;
use leasehold_tests::own_process::rerun_in_network_namespace;
use tokio::time::sleep;

/// The longest delay that a client accepts.
const RETRY_DELAY: Duration = ms(60_000);

fn run(program: &str, arguments: &[&str]) {
    let status = Command::new(program).args(arguments).status();
    assert!(
        status.as_ref().is_ok_and(std::process::ExitStatus::success),
        "{program} {arguments:?}: {status:?}"
    );
}

/// Drops all packets from and to these ports, until the nftables table `table` is deleted.
fn drop_packets(table: &str, ports: &str) {
    let rules = format!("tcp sport {{ {ports} }} drop; tcp dport {{ {ports} }} drop;");
    run(
        "nft",
        &[&format!("table inet {table} {{ chain input {{ type filter hook input priority 0; {rules} }}; }}")],
    );
}

/// Returns the ports of the clients' open connections, separated by commas.
async fn client_ports(server: &Server) -> String {
    let list = server.admin().await.call(&["CLIENT", "LIST"]).await.text();
    let connections = list.lines().filter(|line| line.contains(" name=leasehold-"));
    let addresses = connections.filter_map(|line| line.split(' ').find(|field| field.starts_with("addr=")));
    addresses.filter_map(|address| address.rsplit(':').next()).collect::<Vec<_>>().join(", ")
}

/// The old connections stay dead, and the delay after a failed attempt outlasts the test. Only a probe can therefore
/// start the attempt that succeeds.
#[tokio::test]
#[ignore = "needs root, nftables and an installed server"]
async fn a_client_reconnects_when_its_packets_get_through_again() {
    if rerun_in_network_namespace() {
        return;
    }
    run("ip", &["link", "set", "lo", "up"]);
    let server = Server::builder().dedicated().source("binary").start().await;
    let mut clients = Vec::new();
    for host in ["127.0.0.1", "localhost"] {
        let builder = Client::builder(&server.url_through(&format!("{host}:{}", server.port())));
        let builder = builder.prefix(server.prefix()).connect_timeout(ms(2_000));
        clients.push(builder.retry(RETRY_DELAY, RETRY_DELAY, ms(0)).connect().await.unwrap());
    }

    drop_packets("old_connections", &client_ports(&server).await);
    drop_packets("outage", &server.port().to_string());
    for client in &clients {
        assert!(!client.health().await.is_reachable());
    }
    // Lets the first attempts fail.
    sleep(ms(8_000)).await;

    run("nft", &["delete table inet outage"]);
    for client in &clients {
        eventually("the client has reconnected", RETRY_DELAY / 2, async || client.health().await.is_ready())
            .await;
    }
}

//! A host name with several addresses.

use std::net::SocketAddr;
use std::process::Command;

use leasehold::Client;
use leasehold_testkit::{Server, skip_optional};
use leasehold_tests::{acquire_free, ms};
use tokio::net::{TcpListener, TcpSocket, TcpStream, lookup_host};
use tokio::time::timeout;

const IN_NAMESPACE: &str = "LEASEHOLD_TEST_OWN_HOSTS";

/// Runs the test `name` again, in a mount namespace in which `localhost` has two addresses.
fn rerun_with_two_addresses(name: &str) {
    let hosts = format!("{}/hosts-{}", env!("CARGO_TARGET_TMPDIR"), std::process::id());
    std::fs::write(&hosts, "127.0.0.2 localhost\n127.0.0.3 localhost\n").unwrap();
    let in_namespace = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c"]);
        command.args([r#"mount --bind "$0" /etc/hosts && exec "$@""#, &hosts]);
        command
    };
    if !in_namespace().arg("true").output().is_ok_and(|output| output.status.success()) {
        return skip_optional("cannot create a mount namespace with `unshare`");
    }
    let mut test = in_namespace();
    test.arg(std::env::current_exe().unwrap()).args(["--exact", name]);
    let output = test.env(IN_NAMESPACE, "1").env("RESOLV_MULTI", "on").output().unwrap();
    std::fs::remove_file(&hosts).unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("1 passed"), "{report}");
}

/// Returns a listener whose queue is full, so that the kernel drops further connection requests.
async fn drop_packets(address: SocketAddr) -> (TcpListener, Vec<TcpStream>) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(address).unwrap();
    let listener = socket.listen(1).unwrap();
    let mut queued = Vec::new();
    while let Ok(stream) = timeout(ms(500), TcpStream::connect(address)).await {
        queued.push(stream.unwrap());
    }
    (listener, queued)
}

/// The certificate lists the name, but neither address.
#[tokio::test]
async fn next_address_is_tried_when_the_first_drops_packets() {
    if std::env::var_os(IN_NAMESPACE).is_none() {
        return rerun_with_two_addresses(std::thread::current().name().unwrap());
    }
    let addresses: Vec<_> = lookup_host("localhost:0").await.unwrap().map(|address| address.ip()).collect();
    let server = Server::builder().tls().arg("bind", &format!("127.0.0.1 {}", addresses[1])).start().await;
    let _first = drop_packets(SocketAddr::new(addresses[0], server.port())).await;
    let builder = Client::builder(&server.url_through(&format!("localhost:{}", server.port())));
    let builder = builder.prefix(server.prefix()).authorities(server.ca_certificate().unwrap().as_bytes());
    drop(acquire_free(&builder.connect().await.unwrap().lock("a").unwrap()).await);
}

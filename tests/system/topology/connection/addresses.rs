//! A host name with several addresses, or whose addresses change.

use std::net::SocketAddr;
use std::process::Command;

use leasehold::{Client, ErrorKind, LostReason};
use leasehold_testkit::{Server, skip_optional};
use leasehold_tests::{acquire_free, ms};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpSocket, TcpStream, lookup_host};
use tokio::time::timeout;

/// Set in the mount namespace, to the file that stands in for `/etc/hosts`.
const IN_NAMESPACE: &str = "LEASEHOLD_TEST_OWN_HOSTS";

/// Runs the test `name` again, in a mount namespace in which `localhost` has two addresses.
fn rerun_with_two_addresses(name: &str) {
    let hosts =
        format!("{}/hosts-{}-{}", env!("CARGO_TARGET_TMPDIR"), std::process::id(), name.replace(':', "-"));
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
    let output = test.env(IN_NAMESPACE, &hosts).env("RESOLV_MULTI", "on").output().unwrap();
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

/// Forwards the connections of `listener` to `server`.
fn forward(listener: TcpListener, server: &Server) {
    let target = server.address().to_owned();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut server = TcpStream::connect(&target).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
}

/// The certificates list the name, but no address. One of the name's new addresses refuses connections.
#[tokio::test]
async fn a_client_follows_its_host_name_while_the_old_server_keeps_running() {
    let Some(hosts) = std::env::var_os(IN_NAMESPACE) else {
        return rerun_with_two_addresses(std::thread::current().name().unwrap());
    };
    let start = || Server::builder().tls().prefix("t:").password("secret").start();
    let (old, new) = tokio::join!(start(), start());
    let listener = TcpListener::bind("127.0.0.2:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    forward(listener, &old);
    forward(TcpListener::bind(("127.0.0.5", port)).await.unwrap(), &new);
    let authorities = [&old, &new].map(|server| server.ca_certificate().unwrap()).join("\n");
    let builder = Client::builder(&format!("rediss://:secret@localhost:{port}"))
        .prefix("t:")
        .authorities(authorities.as_bytes());
    let client = builder.clone().connect().await.unwrap();
    let guard = acquire_free(&client.lock("a").unwrap()).await;

    std::fs::write(hosts, "127.0.0.4 localhost\n127.0.0.5 localhost\n").unwrap();
    assert_eq!(timeout(ms(60_000), guard.lost()).await.unwrap(), LostReason::Gone);
    let _rival = acquire_free(&builder.connect().await.unwrap().lock("b").unwrap()).await;
    let error = client.lock("b").unwrap().max_wait(ms(5_000)).acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Busy);
}

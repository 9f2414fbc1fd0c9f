//! Connection errors state the cause, the server and what to do, without Rust debug text.

use std::io;

use leasehold::{Client, ClientBuilder, Error, ErrorKind, QuorumClient};
use leasehold_testkit::{Direction, Relay, Server};
use leasehold_tests::{builder_via, client, client_builder, ms};
use rcgen::{CertificateParams, KeyPair};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::topology::quorum::support::{SOON, builder as quorum_builder, servers};

#[track_caller]
pub(super) fn assert_message(error: &Error, expected: &str) {
    let message = error.to_string();
    assert!(message.contains(expected), "{expected:?} is missing from {message:?}");
    for forbidden in [" { ", "kind:", "Error", "Invalid", "s3cret"] {
        assert!(!message.contains(forbidden), "{forbidden:?} is in {message:?}");
    }
}

#[track_caller]
fn io_cause(error: &Error) -> &io::Error {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref());
    cause.unwrap_or_else(|| panic!("{error:?} has no I/O error as its source"))
}

async fn connect_error(builder: ClientBuilder) -> Error {
    let error = builder.connect().await.unwrap_err();
    assert!(!error.may_have_changed_server(), "{error}");
    error
}

/// Returns a builder that trusts an unrelated CA. The system's trust store may be empty.
fn with_unrelated_ca(url: &str) -> ClientBuilder {
    let certificate = CertificateParams::default().self_signed(&KeyPair::generate().unwrap()).unwrap();
    Client::builder(url).authorities(certificate.pem().as_bytes())
}

/// Starts a web server that rejects every request, and returns its address.
async fn web_server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.read(&mut [0; 4096]).await;
            let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
            open.push(stream);
        }
    });
    address
}

#[tokio::test]
async fn the_source_of_a_refused_connection_is_its_io_error() {
    let server = Server::dedicated().await;
    server.kill().await;
    let address = server.address();
    let urls = [
        format!("redis://{address}"),
        format!("redis-cluster://{address}"),
        format!("redis-sentinel://{address}?sentinelServiceName=main"),
    ];
    futures_util::future::join_all(urls.map(async |url| {
        let lazy = Client::builder(&url).connect_lazy().unwrap().lock("a").unwrap().max_wait(ms(3_000));
        let (at_connect, at_call) = tokio::join!(Client::connect(&url), lazy.acquire());
        for error in [at_connect.unwrap_err(), at_call.unwrap_err()] {
            assert_eq!(io_cause(&error).kind(), io::ErrorKind::ConnectionRefused, "{url}: {error}");
        }
    }))
    .await;
}

#[tokio::test]
async fn missing_unix_socket() {
    let path = format!("{}/missing.sock", env!("CARGO_TARGET_TMPDIR"));
    let error = connect_error(Client::builder(&path)).await;
    assert_message(&error, &format!("cannot connect to {path}: no such file or directory"));
}

#[tokio::test]
async fn connect_timeout() {
    let server = Server::dedicated().await;
    server.pause().await;
    let error = connect_error(client_builder(&server).connect_timeout(ms(200))).await;
    assert_message(&error, &format!("cannot connect to {}: timed out", server.address()));
    server.resume().await;
}

#[tokio::test]
async fn command_timeout() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    relay.pause(Direction::Both);
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_message(&error, &format!("{} did not reply in time; check", relay.address()));
}

#[tokio::test]
async fn lost_connection() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    relay.refuse();
    relay.cut();
    // The first request may be sent before the client notices.
    let first = lock.inspect().await.unwrap_err();
    assert_message(&first, &relay.address());
    let later = lock.inspect().await.unwrap_err();
    assert_message(&later, &format!("cannot connect to {}: connection ", relay.address()));
}

#[tokio::test]
async fn missing_and_wrong_passwords() {
    let server = Server::builder().password("s3cret").start().await;
    let address = server.address();
    let missing = connect_error(Client::builder(&format!("redis://{address}"))).await;
    assert_message(&missing, &format!("{address} requires a password; put it in the URL"));
    let wrong = connect_error(Client::builder(&format!("redis://:not-s3cret@{address}"))).await;
    assert_message(&wrong, &format!("{address} rejected the user name or password"));
}

#[tokio::test]
async fn untrusted_certificate() {
    let server = Server::builder().tls().start().await;
    let error = connect_error(with_unrelated_ca(&server.url())).await;
    let expected =
        format!("the certificate of {} is not trusted; supply the certificate of its CA", server.address());
    assert_message(&error, &expected);
    assert_eq!(io_cause(&error).kind(), io::ErrorKind::InvalidData);
    assert!(io_cause(&error).to_string().starts_with("InvalidCertificate("), "{}", io_cause(&error));
}

#[tokio::test]
async fn tls_to_a_plain_port() {
    let server = Server::dedicated().await;
    let builder = with_unrelated_ca(&format!("rediss://{}", server.address())).connect_timeout(ms(300));
    let error = connect_error(builder).await;
    let expected = format!(
        "cannot connect to {}: timed out; check the address, and that the port uses TLS",
        server.address()
    );
    assert_message(&error, &expected);
}

#[tokio::test]
async fn plain_text_to_a_tls_port() {
    let server = Server::builder().tls().start().await;
    let error = connect_error(Client::builder(&format!("redis://{}", server.address()))).await;
    assert_message(&error, server.address());
    assert_message(&error, "uses TLS");
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut | ErrorKind::Protocol));
    assert_eq!(error.address(), Some(server.address()));
}

#[tokio::test]
async fn port_of_another_service() {
    let address = web_server().await;
    let plain = connect_error(Client::builder(&format!("redis://{address}"))).await;
    assert_message(&plain, &format!("{address} did not reply in the Redis protocol"));
    let tls = connect_error(with_unrelated_ca(&format!("rediss://{address}"))).await;
    assert_message(&tls, &format!("{address} did not reply in TLS"));
}

#[tokio::test]
async fn server_out_of_memory() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    assert_eq!(server.admin().await.call(&["CONFIG", "SET", "maxmemory", "1"]).await.error(), None);
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_message(&error, &format!("{} is out of memory (OOM); free some memory", server.address()));
}

#[tokio::test]
async fn quorum_lists_its_unreachable_servers() {
    let servers = servers(5).await;
    for server in &servers[2..] {
        server.kill().await;
    }
    let down: Vec<_> = servers[2..].iter().map(Server::address).collect();
    let expected = format!("3 of 5 servers are unreachable ({}), and 3 are needed", down.join(", "));

    let error = quorum_builder(&servers).connect().await.unwrap_err();
    assert_eq!(error.to_string(), format!("{expected}; cannot connect to {}: connection refused", down[0]));
    assert_eq!(io_cause(&error).kind(), io::ErrorKind::ConnectionRefused);
}

#[tokio::test]
async fn quorum_states_each_cause_once() {
    let servers = servers(3).await;
    let [a, b, c] = [0, 1, 2].map(|index| servers[index].address());
    servers[2].kill().await;
    let urls = [a, b, c].map(|address| format!("redis://nobody:s3cret@{address}"));
    let error = QuorumClient::connect(urls).await.unwrap_err();
    let expected = format!(
        "1 of 3 servers is unreachable ({c}), 2 refused the request ({a}, {b}), and 2 are needed; \
         cannot connect to {c}: connection refused; {a} rejected the user name or password"
    );
    assert_message(&error, &expected);
    assert_eq!(error.to_string().matches("rejected").count(), 1, "{error}");
}

#[tokio::test]
async fn quorum_reports_servers_that_cannot_vote_yet() {
    let servers = servers(3).await;
    let client = quorum_builder(&servers).settle(SOON).connect().await.unwrap();
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_message(&error, "3 of 3 servers cannot vote yet");
    assert_message(&error, "was started or emptied recently, so try again in");
}

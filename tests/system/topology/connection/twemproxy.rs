//! twemproxy, which cannot be used, and dropped connections, which must not be mistaken for it.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use leasehold::{Client, Error, ErrorKind, blocking};
use leasehold_testkit::{Relay, Server, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::support::SOON;

/// A running twemproxy with three pools: on a TCP port, on a TCP port with a password, and on a Unix socket.
struct Twemproxy {
    process: Child,
    directory: PathBuf,
    open: String,
    with_password: String,
    socket: String,
}

impl Twemproxy {
    /// Returns `None` if the program is not installed.
    async fn start(server: &Server) -> Option<Self> {
        let is_installed = |program: &&str| Command::new(program).arg("--version").output().is_ok();
        let Some(program) = ["nutcracker", "/usr/sbin/nutcracker"].into_iter().find(is_installed) else {
            leasehold_testkit::skip_missing("twemproxy is missing; install the package `nutcracker`");
            return None;
        };
        let [open, with_password, stats] =
            [(); 3].map(|()| SocketAddr::from(([127, 0, 0, 1], leasehold_testkit::free_port())));
        let directory = std::env::temp_dir().join(format!("leasehold-twemproxy-{}", open.port()));
        std::fs::create_dir_all(&directory).unwrap();
        let socket = directory.join("socket").to_str().unwrap().to_owned();
        let pool = format!("  redis: true\n  servers:\n   - {}:1\n", server.address());
        let config = format!(
            "open:\n  listen: {open}\n{pool}\
             password:\n  listen: {with_password}\n  redis_auth: s3cret\n{pool}\
             socket:\n  listen: {socket}\n{pool}"
        );
        std::fs::write(directory.join("config.yml"), config).unwrap();
        let process = Command::new(program)
            .args(["--conf-file=config.yml", "--stats-addr=127.0.0.1"])
            // Only root can write to the default paths of Debian's build.
            .args(["--output=log", "--pid-file=pid"])
            .arg(format!("--stats-port={}", stats.port()))
            .current_dir(&directory)
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let open = open.to_string();
        let with_password = with_password.to_string();
        let proxy = Self { process, directory, open, with_password, socket };
        eventually("twemproxy listens", SOON, async || {
            TcpStream::connect(&proxy.open).await.is_ok()
                && TcpStream::connect(&proxy.with_password).await.is_ok()
                && tokio::net::UnixStream::connect(&proxy.socket).await.is_ok()
        })
        .await;
        Some(proxy)
    }
}

impl Drop for Twemproxy {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait(), std::fs::remove_dir_all(&self.directory));
    }
}

#[track_caller]
fn assert_explained(error: &Error) {
    assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    assert!(error.to_string().contains("on the command CLIENT ID, as twemproxy"), "{error}");
}

#[tokio::test]
async fn connect_to_twemproxy_fails_with_the_reason() {
    let server = Server::start().await;
    let Some(proxy) = Twemproxy::start(&server).await else { return };
    let Twemproxy { open, with_password, socket, .. } = &proxy;
    for url in [
        format!("redis://{open}"),
        format!("redis://{open}/1"),
        format!("redis://:s3cret@{with_password}"),
        format!("redis://user:s3cret@{with_password}"),
        socket.clone(),
    ] {
        // Where fred notices the end of the connection varies from one attempt to the next.
        for _ in 0..10 {
            let connect = Client::builder(&url).wait_for_server(Duration::MAX).connect();
            assert_explained(&timeout(SOON, connect).await.expect("connect kept trying").expect_err(&url));
        }
    }
    // twemproxy refuses a login with a plain `ERR`, as some hosted services do.
    let error = Client::connect(&format!("redis://:wrong@{with_password}")).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    assert!(error.to_string().contains("rejected the login (ERR invalid password)"), "{error}");
}

#[tokio::test]
async fn lazy_client_reports_twemproxy_and_opens_few_connections() {
    let server = Server::start().await;
    let Some(proxy) = Twemproxy::start(&server).await else { return };
    let relay = Relay::to_address(&proxy.open);
    let client = Client::builder(&format!("redis://{}", relay.address())).connect_lazy().unwrap();
    let lock = client.lock("a").unwrap();
    assert_explained(&timeout(SOON, lock.acquire()).await.expect("the wait did not end").unwrap_err());
    // The usual backoff would make six more attempts in this time.
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    assert_explained(&lock.no_wait().acquire().await.unwrap_err());
    // Each of the two command connections makes one attempt and three probes.
    assert!(relay.accepted() <= 8, "{} connections", relay.accepted());
}

/// Starts a server that replies to as many commands on its nth connection as `replies(n)` says, and then hangs up.
async fn failing_server(replies: fn(usize) -> usize) -> (String, Arc<AtomicUsize>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("redis://{}", listener.local_addr().unwrap());
    let accepted = Arc::<AtomicUsize>::default();
    let count = Arc::clone(&accepted);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut remaining = replies(count.fetch_add(1, SeqCst));
            tokio::spawn(async move {
                while stream.read(&mut [0; 1_024]).await.is_ok_and(|read| read > 0) && remaining > 0 {
                    let _ = stream.write_all(b"+PONG\r\n").await;
                    remaining -= 1;
                }
            });
        }
    });
    (url, accepted)
}

#[tokio::test]
async fn dropped_connections_are_not_mistaken_for_twemproxy() {
    // With one reply, a connection ends exactly at `CLIENT ID`. In the last case, only the final probe shows that other
    // commands fail too.
    for replies in [|_| 0, |_| 1, |_| 2, |nth| if nth == 1 { 2 } else { 1 }] {
        let (url, accepted) = failing_server(replies).await;
        // A blocking client has one command connection, so the order of the connections is fixed.
        let connect = tokio::task::spawn_blocking(move || blocking::Client::connect(&url));
        let error = connect.await.unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
        assert!(accepted.load(SeqCst) > 1, "the client did not probe the server: {error}");
    }
}

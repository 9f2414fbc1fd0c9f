//! The pause of a new client whose server has loaded a snapshot. The simulation has the times and the running clients.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Builder, Server, eventually};
use leasehold_tests::log::Log;
use leasehold_tests::{acquire_free, client};
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::support::TIMEOUT;

const PAUSE: Duration = Duration::from_secs(3);

async fn save_keys(server: &Server, count: &str) {
    let script = "for n = 1, tonumber(ARGV[1]) do redis.call('SET', n, n) end";
    let mut admin = server.admin().await;
    admin.call(&["EVAL", script, "0", count]).await;
    assert_eq!(admin.call(&["SAVE"]).await.error(), None);
}

/// Returns `None` until the server listens.
async fn uptime(server: &Server) -> Option<u64> {
    TcpStream::connect(server.address()).await.ok()?;
    let info = server.admin().await.call(&["INFO", "server"]).await.text();
    info.lines().find_map(|line| line.strip_prefix("uptime_in_seconds:")?.parse().ok())
}

/// Connects while the server loads for longer than the pause, and sends no call until it has finished.
async fn check_pause_after_loading(builder: Builder, url: fn(&Server) -> String) {
    // Loading takes 1 ms per key until the delay is reset, and the server replies to clients meanwhile.
    let builder = builder.arg("key-load-delay", "1000").arg("loading-process-events-interval-bytes", "1024");
    let server = builder.start().await;
    save_keys(&server, "60000").await;
    server.kill().await;
    let builder = Client::builder(&url(&server)).prefix(server.prefix()).wait_for_server(TIMEOUT * 2);
    let finish_loading = async {
        eventually("the server has loaded for long", TIMEOUT, async || uptime(&server).await > Some(4)).await;
        let still_loading = Instant::now();
        server.admin().await.call(&["CONFIG", "SET", "key-load-delay", "0"]).await;
        still_loading
    };
    let (client, (), still_loading) = tokio::join!(builder.connect(), server.restart(), finish_loading);
    let _guard = client.unwrap().lock("a").unwrap().acquire().await.unwrap();
    assert!(still_loading.elapsed() >= PAUSE, "acquired after {:?}", still_loading.elapsed());
}

#[tokio::test]
async fn client_that_has_connected_to_a_loading_server_pauses_afterwards() {
    check_pause_after_loading(Server::builder(), Server::url).await;
}

/// Without a password, fred begins with `PING`, which a loading server refuses.
#[tokio::test]
async fn client_that_a_loading_server_has_turned_away_pauses_afterwards() {
    let open = Server::builder().password("unused").acl("nopass ~* &* +@all");
    check_pause_after_loading(open, |server| format!("redis://{}", server.address())).await;
}

#[tokio::test]
async fn new_server_on_loopback_causes_a_pause_only_if_it_has_loaded_keys() {
    const WAITING: &str = "the server has just started";
    let server = Server::dedicated().await;
    if server.lacks("rdb_last_load_keys_loaded", (7, 0)) {
        return;
    }
    let log = Log::capture();
    let empty = client(&server).await;
    drop(acquire_free(&empty.lock("a").unwrap()).await);
    empty.close_within(TIMEOUT).await;
    assert_eq!(log.containing(WAITING), [""; 0]);

    save_keys(&server, "1").await;
    server.restart().await;
    let started = Instant::now();
    let lock = client(&server).await.lock("a").unwrap();
    // A busy machine can take so long to connect that the server is no longer new.
    let is_new = uptime(&server).await < Some(3);
    let _guard = lock.no_wait().acquire().await.unwrap();
    assert!(!is_new || started.elapsed() >= PAUSE, "acquired after {:?}", started.elapsed());
}

#[tokio::test]
async fn server_on_loopback_stays_new_for_longer_after_it_has_loaded_much_data() {
    let server = Server::dedicated().await;
    if server.lacks("rdb_last_load_keys_loaded", (7, 0)) {
        return;
    }
    save_keys(&server, "1").await;
    server.restart().await;
    // The client estimates the time of loading from the used memory. This counts as 10 s.
    let mut admin = server.admin().await;
    assert_eq!(admin.call(&["SETRANGE", "large", "200000000", "x"]).await.error(), None);
    eventually("the server has run for 3 s", TIMEOUT, async || uptime(&server).await > Some(3)).await;

    let started = Instant::now();
    let lock = client(&server).await.lock("a").unwrap();
    let is_new = uptime(&server).await < Some(13);
    let _guard = lock.no_wait().acquire().await.unwrap();
    assert!(!is_new || started.elapsed() >= PAUSE, "acquired after {:?}", started.elapsed());
}

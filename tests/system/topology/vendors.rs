//! The replies and settings of particular servers, proxies and hosted services.

use std::time::Duration;

use leasehold::{Client, ClientBuilder, ErrorKind, Outcome, Topology};
use leasehold_testkit::{ACL_RULE, Fault, Proxy, Server, eventually, stats};
use leasehold_tests::log::Log;
use leasehold_tests::{acquire_free, client, ms, wait_for_waiters};

const TIMEOUT: Duration = Duration::from_secs(20);

fn builder(proxy: &Proxy, server: &Server) -> ClientBuilder {
    Client::builder(&proxy.url()).prefix(server.prefix())
}

/// Answers the first `times` requests whose arguments begin with the words of `command` with the frame `reply`.
fn answer(proxy: &Proxy, command: &'static [&str], reply: &str, mut times: usize) {
    let reply = reply.to_owned();
    proxy.on_request(move |request| {
        let is_match = request.args.iter().zip(command).all(|(arg, word)| arg.starts_with(word.as_bytes()));
        times = times.checked_sub(usize::from(is_match))?;
        is_match.then(|| Fault::Answered(reply.clone()))
    });
}

fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

#[tokio::test]
async fn connection_limit_of_upstash_is_temporary() {
    const LIMIT: &str = "-ERR max concurrent connections exceeded\r\n";
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    answer(&proxy, &["AUTH"], LIMIT, usize::MAX);
    let error = builder(&proxy, &server).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    assert!(error.to_string().contains("too many connections"), "{error}");

    answer(&proxy, &["AUTH"], LIMIT, 4);
    let client = builder(&proxy, &server).connect_lazy().unwrap();
    drop(client.lock("a").unwrap().acquire().await.unwrap());
}

#[tokio::test]
async fn unsupported_command_of_envoy_is_a_refusal() {
    let server = Server::start().await;
    let log = Log::capture();
    let proxy = Proxy::to(&server);
    answer(&proxy, &["SUBSCRIBE"], "-unsupported command 'SUBSCRIBE'\r\n", usize::MAX);
    let guard = acquire_free(&client(&server).await.lock("a").unwrap()).await;
    let lock = builder(&proxy, &server).connect().await.unwrap().lock("a").unwrap();
    let (acquired, ()) = tokio::join!(lock.acquire(), async {
        wait_for_waiters(&lock, 1, TIMEOUT).await;
        log.wait_for_count("this client cannot subscribe", 1).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    });
    assert!(acquired.unwrap().is_held());
    assert_eq!(proxy.counts().faults, 1, "the client subscribed again");
}

/// Returns a proxy that reports cluster mode, as Envoy does whatever its servers are.
fn claim_cluster_mode(server: &Server) -> Proxy {
    let proxy = Proxy::to(server);
    let info = format!("redis_version:7.0.15\r\nredis_mode:cluster\r\nrun_id:{}\r\n", "a".repeat(40));
    answer(&proxy, &["INFO", "server"], &bulk(&info), usize::MAX);
    proxy
}

#[tokio::test]
async fn envoy_that_reports_cluster_mode_without_slots_is_a_proxy() {
    let server = Server::start().await;
    let proxy = claim_cluster_mode(&server);
    let eager = builder(&proxy, &server).connect().await.unwrap();
    let lazy = builder(&proxy, &server).connect_lazy().unwrap();
    for client in [eager, lazy] {
        eventually("the client detects the proxy", TIMEOUT, async || client.topology() == Topology::Proxy)
            .await;
        // The waiter opens another connection, on which the proxy reports cluster mode again.
        let lock = client.lock("a").unwrap();
        let guard = acquire_free(&lock).await;
        let other = builder(&proxy, &server).connect().await.unwrap();
        let waiting = other.lock("a").unwrap();
        let (acquired, ()) = tokio::join!(waiting.acquire(), async {
            wait_for_waiters(&lock, 1, TIMEOUT).await;
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        });
        assert_eq!(acquired.unwrap().release().await.unwrap(), Outcome::Released);
        assert_eq!(other.topology(), Topology::Proxy);
        assert_eq!(client.primaries().await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn cluster_that_denies_its_slot_map_is_not_a_proxy() {
    let server = Server::builder().acl(&ACL_RULE.replace("+cluster|slots", "")).start().await;
    let error = builder(&claim_cluster_mode(&server), &server).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
}

/// fred gives the refusal of a renewed login to every call in flight on that connection.
#[tokio::test]
async fn call_that_gets_the_refusal_of_a_login_is_retried() {
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let client = builder(&proxy, &server).command_timeout(TIMEOUT).connect().await.unwrap();
    answer(&proxy, &["EVAL"], "-WRONGPASS invalid username-password pair\r\n", 1);
    drop(acquire_free(&client.lock("a").unwrap()).await);
}

#[tokio::test]
async fn call_that_gets_noauth_may_have_run() {
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let client = builder(&proxy, &server).command_timeout(TIMEOUT).connect().await.unwrap();
    answer(&proxy, &["EVAL"], "-NOAUTH Authentication required.\r\n", 1);
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::Denied, true), "{error}");
}

#[tokio::test]
async fn server_that_evicts_keys_is_reported_once() {
    let server = Server::builder().arg("maxmemory", "100mb").arg("maxmemory-policy", "volatile-lru");
    let server = server.start().await;
    let log = Log::capture();
    let lock = client(&server).await.lock("a").unwrap();
    log.wait_for_count("maxmemory-policy is volatile-lru", 1).await;
    server.restart().await;
    drop(lock.acquire().await.unwrap());
    tokio::time::sleep(ms(300)).await;
    assert_eq!(log.containing("maxmemory-policy").len(), 1);
}

#[tokio::test]
async fn server_that_cannot_evict_is_not_reported() {
    let log = Log::capture();
    for (setting, value) in [("maxmemory", "100mb"), ("maxmemory-policy", "allkeys-lru")] {
        let server = Server::builder().arg(setting, value).start().await;
        let mut admin = server.admin().await;
        let before = stats(&mut admin).await.of("info");
        let client = client(&server).await;
        // Six in the handshakes and two in the check. Each poll adds one.
        let mut polls = 0;
        eventually("the client has checked the server", TIMEOUT, async || {
            polls += 1;
            stats(&mut admin).await.of("info") >= before + polls + 8
        })
        .await;
        client.close_within(TIMEOUT).await;
    }
    assert_eq!(log.containing("maxmemory-policy"), [""; 0]);
}

#[tokio::test]
async fn garnet_and_active_active_databases_are_reported() {
    let server = Server::start().await;
    let log = Log::capture();
    let imitations: [(&[&str], _, _); 2] = [
        (&["INFO", "server"], "garnet_version:1.0.64\r\nredis_version:7.4.3\r\n", "--lua-transaction-mode"),
        (&["INFO", "crdt"], "# CRDT Context\r\ncrdt_config_version:1\r\n", "Active-Active"),
    ];
    for (command, info, warning) in imitations {
        let proxy = Proxy::to(&server);
        answer(&proxy, command, &bulk(info), usize::MAX);
        let _client = builder(&proxy, &server).connect().await.unwrap();
        log.wait_for_count(warning, 1).await;
    }
    assert_eq!(log.containing("--lua-transaction-mode").len(), 1);
}

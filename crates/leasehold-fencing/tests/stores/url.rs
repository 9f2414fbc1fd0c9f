//! `connect_url`. `tests/libraries` tests it without a TLS feature, and `tests/manual` with a trusted certificate.

use std::path::Path;
use std::time::Duration;

use fred::error::ErrorKind;
use leasehold_fencing::{FenceError, FencedCommand, Issuer, RedisFence};
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testkit::{Cluster, Relay, Sentinel, Server, eventually, free_port};

/// Issues two tokens for each of several hash slots, and checks that only the newer one can write.
async fn assert_fences_writes(url: &str) {
    let timeout = Duration::from_secs(30);
    let issuer = Issuer::connect_url(url).await.unwrap().timeout(timeout);
    let fence = RedisFence::connect_url(url, "stock").await.unwrap().timeout(timeout);
    for tag in ["a", "b", "c"] {
        let old = issuer.issue(format!("stock:{tag}"), [1; 16]).await.unwrap();
        let new = issuer.issue(format!("stock:{tag}"), [2; 16]).await.unwrap();
        let mark = format!("mark:{{{tag}}}");
        let write = FencedCommand::new("INCR").key(format!("count:{{{tag}}}"));
        assert_eq!(fence.claim_and_call(&new, &mark, write.clone()).await.unwrap().1.as_u64(), Some(1));
        assert!(matches!(fence.claim_and_call(&old, &mark, write).await, Err(FenceError::Stale { .. })));
    }
}

/// Returns a URL with the login of `node`, and a list of `hosts`.
fn list_url(scheme: &str, node: &Server, hosts: [&Server; 2]) -> String {
    node.admin_url()
        .replacen("redis", scheme, 1)
        .replace(node.address(), &hosts.map(Server::address).join(","))
}

#[tokio::test]
async fn a_list_of_cluster_nodes_works_if_the_first_is_down() {
    let Some(cluster) = Cluster::start(2, 1).await else { return };
    let [primary, .., replica] = cluster.nodes() else { unreachable!() };
    replica.kill().await;
    // fred tries the hosts in the order of their names.
    let url = list_url("redis-cluster", primary, [replica, primary]).replace(",127.0.0.1", ",localhost");
    assert_fences_writes(&url).await;
}

#[tokio::test]
async fn a_list_of_sentinels_works_if_the_first_is_down() {
    let Some(group) = Sentinel::start(0).await else { return };
    let [first, second, _] = group.sentinels() else { unreachable!() };
    // Without a further feature, fred cannot log in to a Sentinel.
    second.admin().await.call(&["ACL", "SETUSER", "default", "on", "nopass", "+@all"]).await;
    first.kill().await;
    let url = list_url("redis-sentinel", &group.nodes()[0], [first, second]);
    assert_fences_writes(&format!("{url}?sentinelServiceName={}", Sentinel::SERVICE)).await;
}

#[tokio::test]
async fn an_untrusted_certificate_is_refused() {
    let server = Server::builder().tls().start().await;
    let error = Issuer::connect_url(&server.url()).await.unwrap_err();
    assert!(error.to_string().to_lowercase().contains("certificate"), "{error}");
}

/// Such a server issues session tickets for TLS 1.2, but ends the handshake if a client offers one.
#[tokio::test]
async fn reconnects_to_a_server_that_refuses_its_session_tickets() {
    const NAME: &str = "url::reconnects_to_a_server_that_refuses_its_session_tickets";
    const URL_VARIABLE: &str = "LEASEHOLD_TEST_TLS_URL";
    if let Ok(url) = std::env::var(URL_VARIABLE) {
        return assert_reconnects(&url).await;
    }
    let builder = Server::builder().prefix("app:").tls().arg("tls-protocols", "TLSv1.2");
    let server = builder.arg("tls-session-caching", "no").arg("tls-auth-clients", "optional").start().await;
    let authority = Path::new(env!("CARGO_TARGET_TMPDIR")).join(unique_name("authority"));
    std::fs::write(&authority, server.ca_certificate().unwrap()).unwrap();

    // Only the environment can make `connect_url` trust the certificate, so this test runs again in a child process.
    let mut child = tokio::process::Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", NAME]).env(URL_VARIABLE, server.url()).env("SSL_CERT_FILE", &authority);
    let output = String::from_utf8(child.output().await.unwrap().stdout).unwrap();
    std::fs::remove_file(authority).unwrap();
    assert!(output.contains("1 passed"), "{output}");
}

async fn assert_reconnects(url: &str) {
    let (login, address) = url.rsplit_once('@').unwrap();
    let relay = Relay::to_address(address);
    let fence = RedisFence::connect_url(&format!("{login}@{}", relay.address()), "stock").await.unwrap();
    relay.cut();
    let claims = async || fence.claim(&token("stock", 7, 1), "app:mark").await.is_ok();
    eventually("the fence has reconnected", Duration::from_secs(20), claims).await;
}

#[tokio::test]
async fn an_invalid_url_is_refused_without_quoting_its_password() {
    let address = format!("127.0.0.1:{}", free_port());
    for (url, cause) in [
        (format!("redis+tls://:secret@{address}"), "scheme"),
        (format!("secret:secret@{address}"), "scheme"),
        ("rediss+unix://:secret@localhost/missing.sock".to_owned(), "scheme"),
        (format!("redis://:secret@{address}?ssl=true"), "rediss://"),
        (format!("redis://:secret@{address}?db=5"), "in the path"),
        (format!("redis://user:secret/secret@{address}"), "invalid port"),
        (format!("redis-cluster://{address}?node=:secret@{address}"), "cluster node"),
    ] {
        let error = Issuer::connect_url(&url).await.unwrap_err();
        let text = format!("{error:?}");
        assert!(*error.kind() == ErrorKind::Config && text.contains(cause), "{url}: {text}");
        assert!(!text.contains("secret"), "{text}");
    }
}

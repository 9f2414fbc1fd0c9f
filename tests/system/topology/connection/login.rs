//! Passwords, TLS, Unix sockets, URL schemes and `fred` clients. Also checks that no output reveals a
//! password.

use fred::types::Builder as FredBuilder;
use fred::types::config::Config;
use leasehold::{Client, ErrorKind, Outcome, Phase};
use leasehold_testkit::{Relay, Server};
use leasehold_tests::{Limited, acquire_free, client_builder, ms, until_push_works, wait_for_waiters};

use super::support::SOON;

const SECRET: &str = "hunter2/s3cret@: é'\"\\";
/// `SECRET`, percent-encoded.
const ESCAPED: &str = "hunter2%2Fs3cret%40%3A%20%C3%A9%27%22%5C";

async fn assert_hand_over_works(client: &Client) {
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    wait_for_waiters(&client.lock("a").unwrap(), 1, SOON).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let next = tokio::time::timeout(SOON, waiter).await.expect("the grant was not pushed").unwrap();
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn correct_wrong_and_missing_passwords() {
    let server = Server::builder().password(SECRET).start().await;
    assert_hand_over_works(&client_builder(&server).connect().await.unwrap()).await;
    let bare = format!("redis://{}", server.address());
    let prefix = server.prefix();
    assert_hand_over_works(
        &Client::builder(&bare).prefix(prefix).credentials("", SECRET).connect().await.unwrap(),
    )
    .await;
    assert_hand_over_works(
        &Client::builder(&bare).prefix(prefix).credentials("default", SECRET).connect().await.unwrap(),
    )
    .await;
    // The builder's credentials override those in the URL.
    let url = format!("redis://:wrong@{}", server.address());
    assert_hand_over_works(
        &Client::builder(&url).prefix(prefix).credentials("", SECRET).connect().await.unwrap(),
    )
    .await;

    let wrong = format!("redis://:not-{ESCAPED}@{}", server.address());
    let unknown = format!("redis://unknown:{ESCAPED}@{}", server.address());
    for (case, url) in [("wrong", wrong), ("unknown user", unknown), ("none", bare)] {
        let result = tokio::time::timeout(SOON, Client::connect(&url)).await.expect("connect timed out");
        let error = match result {
            Err(error) => error,
            // A server may report a missing login only at the first command.
            Ok(client) => client.lock("a").unwrap().no_wait().acquire().await.unwrap_err(),
        };
        assert_eq!(error.kind(), ErrorKind::Denied, "{case}: {error}");
        assert!(!error.may_have_changed_server(), "{case}: {error}");
        assert_eq!(error.address(), Some(server.address()), "{case}");
        assert_no_secret(&format!("{error} {error:?}"));
    }
}

#[track_caller]
fn assert_no_secret(text: &str) {
    for secret in [SECRET, ESCAPED, "hunter2", "s3cret"] {
        assert!(!text.contains(secret), "{text}");
    }
}

#[tokio::test]
async fn debug_output_and_errors_omit_the_password() {
    let server = Server::builder().password(SECRET).start().await;
    let relay = Relay::to(&server);
    let url = relay.url();
    assert!(url.contains("hunter2"), "the URL must contain the password for this test to be meaningful");
    let builder = Client::builder(&url).prefix(server.prefix());
    assert_no_secret(&format!("{builder:?}"));
    let client = builder.connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    assert_no_secret(&format!("{client:?} {lock:?} {guard:?} {:?} {:?}", guard.held(), guard.owner()));
    assert_no_secret(&format!(
        "{:?} {:?}",
        lock.inspect().await.unwrap(),
        lock.no_wait().acquire().await.or_busy()
    ));
    assert_no_secret(client.address());

    let impatient = Client::builder(&url).prefix(server.prefix()).command_timeout(ms(100));
    let lock = impatient.connect().await.unwrap().lock("a").unwrap();
    relay.pause(leasehold_testkit::Direction::Both);
    let late = lock.no_wait().acquire().await.unwrap_err();
    assert_no_secret(&format!("{late} {late:?}"));
    relay.refuse();
    relay.cut();
    let down = lock.no_wait().acquire().await.unwrap_err();
    assert_no_secret(&format!("{down} {down:?}"));
    let refused = Client::connect(&url).await.unwrap_err();
    assert_no_secret(&format!("{refused} {refused:?}"));
    assert_eq!(refused.kind(), ErrorKind::Unavailable, "{refused}");

    for url in [
        format!("redis://u:{ESCAPED}@host:port"),
        format!("redis://u:{SECRET}@host"),
        format!("redis://u:{ESCAPED}@host/database"),
        format!("redis://u:{ESCAPED}@"),
        format!("redis-cluster://u:{ESCAPED}@host:1,host:port"),
        format!("http://u:{ESCAPED}@host"),
        format!("redis://u:{ESCAPED}@no-such-host.invalid"),
        ESCAPED.to_owned(),
    ] {
        let builder = Client::builder(&url);
        assert_no_secret(&format!("{builder:?}"));
        let error = builder.connect().await.unwrap_err();
        assert_no_secret(&format!("{error} {error:?}"));
    }
    let fred = FredBuilder::from_config(Config::from_url(&url).unwrap()).build().unwrap();
    assert_no_secret(&format!("{:?}", Client::builder_from_fred(&fred)));
}

#[tokio::test]
async fn tls_requires_a_trusted_authority() {
    let server = Server::builder().tls().start().await;
    let authority = server.ca_certificate().unwrap();
    assert_hand_over_works(
        &client_builder(&server).authorities(authority.as_bytes()).connect().await.unwrap(),
    )
    .await;
    let other_scheme = server.url().replacen("rediss://", "valkeys://", 1);
    let client = Client::builder(&other_scheme).prefix(server.prefix()).authorities(authority.as_bytes());
    assert_hand_over_works(&client.connect().await.unwrap()).await;

    let other = Server::builder().tls().start().await;
    let wrong_authority = other.ca_certificate().unwrap();
    for (case, builder) in [
        ("the system's authorities", client_builder(&server)),
        ("another authority", client_builder(&server).authorities(wrong_authority.as_bytes())),
    ] {
        let result = tokio::time::timeout(SOON, builder.connect()).await.expect("connect timed out");
        let error = result.expect_err(case);
        assert_eq!(error.phase(), Some(Phase::Connect), "{case}: {error}");
        assert!(error.to_string().to_lowercase().contains("certificate"), "{case}: {error}");
        assert!(!error.may_have_changed_server(), "{case}: {error}");
    }
    let error = client_builder(&server).authorities(b"no certificate").connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    assert!(error.to_string().contains("certificate"), "{error}");
}

#[tokio::test]
async fn unix_socket_by_url_and_by_path() {
    let server = Server::builder().unix().start().await;
    let url = server.url();
    assert!(url.starts_with("redis+unix://"), "{url}");
    let client = client_builder(&server).connect().await.unwrap();
    assert_hand_over_works(&client).await;
    let path = client.address().to_owned();
    assert!(path.starts_with('/'), "the address must be a plain path: {path}");
    let (_, rest) = url.split_once("://").unwrap();
    let (login, _) = rest.split_once('@').unwrap();
    let (user, password) = login.split_once(':').unwrap();
    for url in [path.clone(), format!("unix://{path}"), format!("valkey+unix://{path}")] {
        let builder = Client::builder(&url).prefix(server.prefix()).credentials(user, password);
        let client = builder.connect().await.unwrap_or_else(|error| panic!("{url}: {error}"));
        assert_eq!(client.address(), path, "{url}");
        assert_hand_over_works(&client).await;
    }
    let missing = format!("{path}.missing");
    let error = Client::connect(&missing).await.unwrap_err();
    assert_eq!((error.kind(), error.address()), (ErrorKind::Unavailable, Some(&*missing)), "{error}");
}

#[tokio::test]
async fn redis_and_valkey_urls_work_and_unsupported_urls_are_explained() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let url = server.url();
    assert_hand_over_works(
        &Client::builder(&url.replacen("redis", "valkey", 1)).prefix("t:").connect().await.unwrap(),
    )
    .await;
    let database_3 = Client::builder(&format!("{url}/3")).prefix("t:").connect().await.unwrap();
    let guard = acquire_free(&database_3.lock("a").unwrap()).await;
    assert_eq!(admin.call(&["EXISTS", "t:a"]).await.int(), 0);
    assert_eq!(admin.call(&["SELECT", "3"]).await.error(), None);
    assert_eq!(admin.call(&["EXISTS", "t:a"]).await.int(), 1, "the lock must be in the URL's database");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_hand_over_works(&database_3).await;

    let relay = Relay::to(&server);
    let address = relay.address();
    for (url, expected) in [
        (format!("redis-sentinel://{address}"), "sentinelServiceName"),
        (format!("redis-cluster://{address}?topology=proxy"), "contradicts"),
        (format!("http://{address}"), "unknown scheme"),
        ("localhost".to_owned(), "no scheme"),
        (format!("redis://{address}/database"), "database"),
        ("redis+unix://".to_owned(), "socket"),
    ] {
        let error = Client::connect(&url).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{url}: {error}");
        assert!(error.to_string().contains(expected), "{url}: {error}");
    }
    assert_eq!(relay.accepted(), 0, "an invalid URL must not open a connection");
}

#[tokio::test]
async fn fred_client_supplies_only_its_configuration() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let fred = FredBuilder::from_config(Config::from_url(&relay.url()).unwrap()).build().unwrap();
    let client = Client::builder_from_fred(&fred)
        .prefix(server.prefix())
        .command_timeout(SOON)
        .connect()
        .await
        .unwrap();
    until_push_works(&client).await;
    assert_hand_over_works(&client).await;
    assert_eq!(client.address(), relay.address());
    assert_eq!(relay.accepted(), 3, "expected two command connections and one push connection");
    client.close_within(SOON).await;
    assert!(!matches!(fred::interfaces::ClientLike::state(&fred), fred::types::ClientState::Connected));

    let cluster = Config::from_url(&relay.url().replacen("://", "-cluster://", 1)).unwrap();
    let fred = FredBuilder::from_config(cluster).build().unwrap();
    let error = Client::builder_from_fred(&fred).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert!(error.to_string().contains("cluster"), "{error}");
}

/// The URLs are valid, so only the server's replies reveal the problem.
#[tokio::test]
async fn unwanted_cluster_node_and_missing_database_are_rejected() {
    let server = Server::builder().arg("cluster-enabled", "yes").start().await;
    let error =
        client_builder(&server).topology(leasehold::Topology::Standalone).connect().await.unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Invalid, Some(Phase::Connect)), "{error}");
    assert!(error.to_string().contains("is a cluster node"), "{error}");
    assert!(!error.may_have_changed_server());

    let server = Server::start().await;
    let error = Client::connect(&format!("{}/77", server.url())).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    assert!(error.to_string().contains("no database with that number"), "{error}");
}

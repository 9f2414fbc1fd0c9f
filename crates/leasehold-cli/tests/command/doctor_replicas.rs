//! What `doctor` reports about replicas and their acknowledgement.

use std::time::Duration;

use leasehold_testkit::{
    Direction, Fault, Proxy, Relay, Replicated, Restriction, Sentinel, Server, eventually,
};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::support::{Output, TIMEOUT, execute, inspectable, leasehold_at, read_until};

const GUARANTEE: &str = "a failover gives no second holder if all replicas have kept up for the last 10 s";
const NO_GUARANTEE: &str = "warn: none: a failover can give a second holder";

async fn start() -> Option<Replicated> {
    Replicated::builder().nodes(inspectable()).start().await
}

/// Runs `doctor --json` with the default lease.
async fn doctor(url: &str, prefix: &str, options: &[&str]) -> Output {
    execute(leasehold_at(url, prefix, &["doctor", "--json"]).args(options).env_remove("LEASEHOLD_TTL")).await
}

pub(crate) async fn call(server: &Server, command: &[&str]) {
    assert_eq!(server.admin().await.call(command).await.error(), None, "{command:?}");
}

/// Waits until the primary's `INFO replication` contains `text`.
pub(crate) async fn wait_for_info(primary: &Server, text: &str) {
    let mut admin = primary.admin().await;
    eventually(text, TIMEOUT, async || admin.call(&["INFO", "replication"]).await.text().contains(text))
        .await;
}

/// Connects to the primary as `redis-cli --replica` does.
pub(crate) async fn read_replication_stream(primary: &Server) -> TcpStream {
    let (user, password) = primary.credentials();
    call(primary, &["ACL", "SETUSER", user, "+sync"]).await;
    let mut reader = TcpStream::connect(primary.address()).await.unwrap();
    reader.write_all(format!("AUTH {user} {password}\r\n").as_bytes()).await.unwrap();
    read_until(&mut Some(&mut reader), "+OK\r\n").await;
    reader.write_all(b"SYNC\r\n").await.unwrap();
    wait_for_info(primary, "port=0,state=online").await;
    reader
}

#[tokio::test]
async fn a_healthy_primary_with_a_replica_gets_no_warning_by_default() {
    let nodes = inspectable().arg("appendonly", "yes");
    let Some(group) = Replicated::builder().nodes(nodes).start().await else { return };
    let url = group.primary().admin_url();
    let output = doctor(&url, group.prefix(), &[]).await;
    // Redis 6 always gets a warning.
    let is_problem = |finding: &serde_json::Value| finding["grade"] != "ok" && finding["what"] != "version";
    assert!(!output.json_lines().iter().any(is_problem) && output.err.is_empty(), "{output:?}");
    assert_eq!(output.finding("replicas", None), "ok: 1, and locks wait for every replica");
    assert_eq!(
        output.finding("guarantee", None),
        format!("ok: behind one address, {GUARANTEE}, and the old primary stops its writes first")
    );

    let off = doctor(&url, group.prefix(), &["--replicas", "0"]).await;
    assert_eq!(off.finding("replicas", None), "warn: 1, but acknowledgement is off");
    assert_eq!(off.finding("guarantee", None), NO_GUARANTEE);

    let short = doctor(&url, group.prefix(), &["--ttl", "8s"]).await;
    assert!(
        short.finding("lease", None).starts_with("warn: ") && short.out.contains("--ttl 9s"),
        "{short:?}"
    );
    let advised = doctor(&url, group.prefix(), &["--ttl", "9s"]).await;
    assert!(advised.finding("lease", None).starts_with("ok: "), "{advised:?}");
}

#[tokio::test]
async fn a_replica_that_is_frozen_or_synchronising_gives_no_guarantee() {
    let Some(group) = start().await else { return };
    let (primary, replica) = (group.primary(), &group.replicas()[0]);
    let check = async || {
        // The timeout ends the attempt to read the frozen replica's settings.
        let output = doctor(&group.url(), group.prefix(), &["--timeout", "3s"]).await;
        assert_eq!(output.finding("replicas", None), "warn: 0 of 1 acknowledged a test write");
        assert_eq!(output.finding("guarantee", None), NO_GUARANTEE);
    };
    replica.pause().await;
    check().await;
    replica.resume().await;

    call(primary, &["CONFIG", "SET", "repl-diskless-sync", "yes"]).await;
    call(primary, &["CONFIG", "SET", "repl-diskless-sync-delay", "600"]).await;
    // A promoted replica needs a full synchronisation when it returns.
    replica.promote().await;
    call(replica, &["REPLICAOF", "127.0.0.1", &primary.port().to_string()]).await;
    wait_for_info(primary, "state=wait_bgsave").await;
    check().await;
}

#[tokio::test]
async fn a_client_that_only_reads_the_replication_stream_is_not_a_replica() {
    let Some(group) = start().await else { return };
    let _reader = read_replication_stream(group.primary()).await;
    let output = doctor(&group.url(), group.prefix(), &["--replicas", "1"]).await;
    assert_eq!(output.finding("replicas", None), "ok: 1, and 1 must acknowledge a lock");
    assert!(!output.out.contains("127.0.0.1:0"), "{output:?}");
}

#[tokio::test]
async fn a_replica_without_a_port_does_not_hide_a_frozen_one() {
    let Some(group) = Replicated::builder().replicas(2).nodes(inspectable()).start().await else { return };
    if group.primary().lacks("CONFIG SET port", (6, 2)) {
        return;
    }
    group.replicas()[0].close_port().await;
    wait_for_info(group.primary(), "port=0,state=online").await;
    group.wait_until_settled().await;
    group.replicas()[1].pause().await;
    let output = doctor(&group.url(), group.prefix(), &["--timeout", "3s"]).await;
    assert_eq!(output.finding("replicas", None), "warn: 1 of 2 acknowledged a test write");
}

#[tokio::test]
async fn info_that_is_not_utf_8_is_read() {
    let server = inspectable().dedicated().start().await;
    // `INFO` repeats the first word of each error.
    let reply = server.admin().await.try_call(&["EVAL", r"return {err = 'BAD\255 byte'}", "0"]).await;
    assert!(reply.is_err_and(|error| error.to_string().contains("utf-8")));
    let output = doctor(&server.url(), server.prefix(), &[]).await;
    assert_eq!(output.finding("role", None), "ok: primary");
}

#[tokio::test]
async fn a_test_write_finds_the_replicas_that_info_hides() {
    let Some(group) = start().await else { return };
    let hiding = Proxy::to(group.primary());
    hiding.on_request(|request| {
        let info = "redis_version:7.0.15\r\nrole:master\r\n";
        (request.args == [b"INFO"]).then(|| Fault::Answered(format!("${}\r\n{info}\r\n", info.len())))
    });
    let without_info = Proxy::restricted(group.primary(), &[Restriction::UnknownCommands(&["INFO"])]);
    for proxy in [&hiding, &without_info] {
        let output = doctor(&proxy.url(), group.prefix(), &[]).await;
        assert_eq!(output.finding("replicas", None), "ok: 1, and locks wait for every replica");
    }

    group.replicas()[0].kill().await;
    wait_for_info(group.primary(), "connected_slaves:0").await;
    let output = doctor(&hiding.url(), group.prefix(), &[]).await;
    assert_eq!(output.finding("replicas", None), "ok: none visible, and none acknowledged a test write");
    let output = doctor(&group.url(), group.prefix(), &[]).await;
    assert_eq!(output.finding("replicas", None), "ok: none connected");
}

#[tokio::test]
async fn a_server_that_refuses_wait_gives_no_guarantee() {
    let Some(group) = start().await else { return };
    call(group.primary(), &["ACL", "SETUSER", group.primary().user(), "-wait"]).await;
    let output = doctor(&group.url(), group.prefix(), &[]).await;
    assert_eq!(output.code, Some(0), "{output:?}");
    assert!(output.finding("replicas", None).starts_with("warn: WAIT failed"), "{output:?}");
    assert_eq!(output.finding("guarantee", None), NO_GUARANTEE);
    let strict = doctor(&group.url(), group.prefix(), &["--replicas", "1"]).await;
    assert!(strict.finding("replicas", None).starts_with("fail: WAIT failed"), "{strict:?}");
}

#[tokio::test]
async fn a_distant_replica_gets_a_warning() {
    let Some(group) = start().await else { return };
    let relay = Relay::to(group.primary());
    relay.delay(Direction::Both, Duration::from_millis(25));
    let address = relay.address();
    let (host, port) = address.split_once(':').unwrap();
    let replica = &group.replicas()[0];
    call(replica, &["REPLICAOF", host, port]).await;
    wait_for_info(replica, "master_link_status:up").await;
    group.wait_until_settled().await;
    let output = doctor(&group.url(), group.prefix(), &[]).await;
    assert!(output.finding("replica delay", None).starts_with("warn: "), "{output:?}");
    // The round trip to the replica takes at least 50 ms.
    let limit =
        output.out.split_once("serves at most ").and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    assert!(matches!(limit, Some(1..=25_u32)), "{output:?}");
}

#[tokio::test]
async fn the_guarantee_depends_on_the_listed_sentinels_and_the_replicas_that_they_know() {
    let builder = Sentinel::builder().replicas(1).down_after(Duration::from_secs(5));
    let Some(group) = builder.nodes(inspectable()).start().await else { return };
    let output = doctor(&group.url(), group.prefix(), &[]).await;
    assert_eq!(output.finding("guarantee", None), format!("ok: {GUARANTEE}"));
    // Only a strict count has to wait for the old primary.
    assert!(output.finding("failover", None).starts_with("ok: "), "{output:?}");
    assert!(!output.out.contains("pause"), "{output:?}");

    let one_sentinel = doctor(&group.url_through(group.sentinels()[0].address()), group.prefix(), &[]).await;
    assert!(
        one_sentinel.finding("guarantee", None).starts_with("ok: with only some of the Sentinels"),
        "{one_sentinel:?}"
    );

    group.nodes()[1].cut_replication().await;
    wait_for_info(&group.nodes()[0], "connected_slaves:0").await;
    let cut_off = doctor(&group.url(), group.prefix(), &[]).await;
    assert_eq!(cut_off.finding("replicas", None), "warn: 0 of 1 acknowledged a test write");
    assert_eq!(cut_off.finding("guarantee", None), NO_GUARANTEE);
}

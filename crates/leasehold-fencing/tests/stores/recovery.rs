//! Tests the connections of `RedisFence::connect` and `Issuer::connect`.

use std::time::{Duration, Instant};

use fred::types::config::{Config, ServerConfig};
use futures_util::FutureExt;
use futures_util::future::join_all;
use leasehold_fencing::{FencedCommand, Issuer, RedisClaim, RedisFence};
use leasehold_testdb::redis::client_at;
use leasehold_testdb::tokens::token;
use leasehold_testkit::{Cluster, Direction, Failover, Fault, Proxy, Relay, Sentinel, Server, eventually};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Much longer than a failover and the replacement of a connection take.
const RECOVERY: Duration = Duration::from_secs(60);

fn url(server: &Server, address: &str) -> String {
    server.admin_url().replace(server.address(), address)
}

fn config(server: &Server, address: &str) -> Config {
    Config::from_url(&url(server, address)).unwrap()
}

async fn claim(config: Config) -> RedisClaim {
    let fence = RedisFence::connect(config, "stock").await.unwrap().timeout(TIMEOUT);
    fence.claim(&token("stock:1", 7, 1), "mark").await.unwrap()
}

async fn issuer(config: Config) -> Issuer {
    Issuer::connect(config).await.unwrap().timeout(TIMEOUT)
}

fn increment() -> FencedCommand {
    FencedCommand::new("INCR").key("count")
}

async fn assert_read_only(issuer: &Issuer) {
    let error = issuer.issue("stock:1", [1; 16]).await.unwrap_err();
    assert!(error.to_string().contains("READONLY"), "{error}");
}

#[tokio::test]
async fn calls_recover_from_a_closed_connection() {
    let server = Server::dedicated().await;
    let claim = claim(config(&server, server.address())).await;
    let issuer = issuer(config(&server, server.address())).await;
    server.admin().await.call(&["CLIENT", "KILL", "TYPE", "normal"]).await;
    eventually("a write succeeds", TIMEOUT, async || claim.call(increment()).await.is_ok()).await;
    eventually("a token is issued", TIMEOUT, async || issuer.issue("stock:1", [1; 16]).await.is_ok()).await;
}

#[tokio::test]
async fn calls_follow_an_address_that_moves_to_the_new_primary() {
    let old = Server::dedicated().await;
    let relay = Relay::to(&old);
    let claim = claim(config(&old, &relay.address())).await;
    let issuer = issuer(config(&old, &relay.address())).await;
    let new = old.replica().await;
    new.promote().await;
    old.admin().await.call(&["REPLICAOF", "127.0.0.1", &new.port().to_string()]).await;

    // The issuer's first reconnection comes too early.
    assert_read_only(&issuer).await;
    assert_read_only(&issuer).await;
    relay.redirect_to(&new);
    eventually("a token is issued", TIMEOUT, async || issuer.issue("stock:1", [1; 16]).await.is_ok()).await;

    let error = claim.call(increment()).await.unwrap_err();
    assert!(error.to_string().contains("READONLY"), "{error}");
    assert_eq!(claim.call(increment()).await.unwrap().as_u64(), Some(1));
}

#[tokio::test]
async fn the_wrapped_error_of_redis_6_causes_a_reconnection() {
    let server = Server::dedicated().await;
    let proxy = Proxy::to(&server);
    let relay = Relay::to_address(&proxy.address());
    let issuer = issuer(config(&server, &relay.address())).await;
    let reply = "-ERR Error running script: @user_script:1: -READONLY You can't write against a read only replica.\r\n";
    let mut fault = Some(Fault::Answered(reply.to_owned()));
    proxy.on_request(move |_| fault.take());
    assert_read_only(&issuer).await;
    issuer.issue("stock:1", [1; 16]).await.unwrap();
    assert_eq!(relay.accepted(), 2);
}

#[tokio::test]
async fn only_an_owned_client_is_reconnected_and_at_most_once_a_second() {
    let primary = Server::dedicated().await;
    let replica = primary.replica().await;
    let to_owned = Relay::to(&replica);
    let to_borrowed = Relay::to(&replica);
    let owned = issuer(config(&replica, &to_owned.address())).await;
    let borrowed = Issuer::new(client_at(&url(&replica, &to_borrowed.address())).await).timeout(TIMEOUT);
    let start = Instant::now();
    for _ in 0..20 {
        assert_read_only(&owned.clone()).await;
        assert_read_only(&borrowed).await;
    }
    let reconnections = u64::try_from(to_owned.accepted() - 1).unwrap();
    assert!((1..=start.elapsed().as_secs() + 1).contains(&reconnections), "{reconnections}");
    assert_eq!(to_borrowed.accepted(), 1);
}

#[tokio::test]
async fn the_connection_closes_with_its_last_user_or_a_cancelled_connect() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    drop(claim(config(&server, &relay.address())).await);
    eventually("the connection closes", TIMEOUT, async || !relay.conn(0).is_open()).await;

    relay.pause(Direction::ToClient);
    tokio::select! {
        result = Issuer::connect(config(&server, &relay.address())) => panic!("{result:?}"),
        () = eventually("the handshake starts", TIMEOUT, async || relay.accepted() == 2) => {}
    }
    relay.resume();
    eventually("the connection closes", TIMEOUT, async || !relay.conn(1).is_open()).await;
}

#[tokio::test]
async fn connect_fails_with_a_wrong_password_or_without_a_runtime() {
    let server = Server::dedicated().await;
    let valid = config(&server, server.address());
    let wrong = Config { password: Some("wrong".to_owned()), fail_fast: false, ..valid.clone() };
    tokio::time::timeout(TIMEOUT, Issuer::connect(wrong)).await.unwrap().unwrap_err();

    let outside = std::thread::spawn(|| Issuer::connect(valid).now_or_never());
    outside.join().unwrap().unwrap().unwrap_err();
}

/// Returns a claim whose calls time out quickly, so that a test of a hanging server makes many of them.
async fn hasty_claim(config: Config, mark: &str) -> RedisClaim {
    let fence = RedisFence::connect(config, "stock").await.unwrap().timeout(Duration::from_secs(1));
    let mut claim = None;
    eventually("the mark is claimed", TIMEOUT, async || {
        claim = fence.claim(&token("stock:1", 7, 1), mark).await.ok();
        claim.is_some()
    })
    .await;
    claim.unwrap()
}

async fn write_eventually(claim: &RedisClaim, key: &str) {
    let write = async || claim.call(FencedCommand::new("INCR").key(key)).await.is_ok();
    eventually("a write succeeds", RECOVERY, write).await;
}

/// Waits until `replica` has the only key, which is a mark.
async fn wait_for_mark(replica: &Server) {
    let mut admin = replica.admin().await;
    eventually("the mark is replicated", TIMEOUT, async || admin.call(&["DBSIZE"]).await.int() == 1).await;
}

#[tokio::test]
async fn calls_follow_a_moved_address_although_a_write_to_the_old_primary_is_blocked() {
    let old = Server::dedicated().await;
    let relay = Relay::to(&old);
    let claim = hasty_claim(config(&old, &relay.address()), "mark").await;
    let new = old.replica().await;
    wait_for_mark(&new).await;
    relay.conn(0).pause(Direction::Both);
    new.promote().await;
    relay.redirect_to(&new);
    // The socket's buffers cannot hold this.
    claim.call(FencedCommand::new("SET").key("large").arg(vec![0; 50_000_000])).await.unwrap_err();
    write_eventually(&claim, "count").await;
}

#[tokio::test]
async fn a_silent_connection_is_replaced_without_cutting_off_a_call_with_a_longer_timeout() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let fence =
        RedisFence::connect(config(&server, &relay.address()), "stock").await.unwrap().timeout(RECOVERY);
    let token = token("stock:1", 7, 1);
    let patient = fence.claim(&token, "mark").await.unwrap();
    let hasty = fence.timeout(Duration::from_secs(1));
    relay.conn(0).pause(Direction::Both);
    let recover = async {
        eventually("a call succeeds", RECOVERY, async || hasty.claim(&token, "mark").await.is_ok()).await;
        relay.conn(0).resume();
    };
    let (reply, ()) = tokio::join!(biased; patient.call(increment()), recover);
    assert_eq!(reply.unwrap().as_u64(), Some(1));
    eventually("the old connection closes", TIMEOUT, async || !relay.conn(0).is_open()).await;
}

#[tokio::test]
async fn calls_follow_the_sentinels_if_the_primary_hangs() {
    let Some(group) = Sentinel::builder().down_after(Duration::from_secs(5)).start().await else { return };
    let [primary, replica] = group.nodes() else { unreachable!() };
    let mut hosts = Vec::new();
    for sentinel in group.sentinels() {
        // Without a further feature, fred cannot log in to a Sentinel.
        sentinel.admin().await.call(&["ACL", "SETUSER", "default", "on", "nopass", "+@all"]).await;
        hosts.push(("127.0.0.1", sentinel.port()));
    }
    let server = ServerConfig::new_sentinel(hosts, Sentinel::SERVICE);
    let claim = hasty_claim(Config { server, ..config(primary, primary.address()) }, "mark").await;
    wait_for_mark(replica).await;
    primary.pause().await;
    write_eventually(&claim, "count").await;
}

#[tokio::test]
async fn calls_follow_a_cluster_if_the_only_node_in_the_url_hangs_or_crashes() {
    join_all([true, false].map(async |hangs| {
        let builder = Cluster::builder().primaries(2).replicas(1).node_timeout(RECOVERY);
        let Some(cluster) = builder.start().await else { return };
        let seed = cluster.primary_of("a").await;
        let replica = cluster.replicas_of(seed).await[0];
        // The restricted user may not run `CLUSTER INFO`.
        let config = Config::from_url(&seed.url().replacen("redis", "redis-cluster", 1)).unwrap();
        let key = format!("{}{{a}}", cluster.prefix());
        let claim = hasty_claim(config, &format!("{key}:mark")).await;
        wait_for_mark(replica).await;
        if hangs {
            seed.pause().await;
        } else {
            seed.kill().await;
        }
        cluster.fail_over(replica, Failover::Takeover).await;
        write_eventually(&claim, &key).await;
    }))
    .await;
}

#[tokio::test]
async fn a_connection_that_recovers_is_kept_if_a_new_login_is_refused() {
    let server = Server::dedicated().await;
    let relay = Relay::to(&server);
    let mark = format!("{}mark", server.prefix());
    let claim = hasty_claim(Config::from_url(&relay.url()).unwrap(), &mark).await;
    server.admin().await.call(&["ACL", "SETUSER", server.user(), "resetpass", ">rotated"]).await;
    relay.conn(0).pause(Direction::Both);
    eventually("the error names the login", RECOVERY, async || {
        claim.call(FencedCommand::new("PING")).await.unwrap_err().to_string().contains("WRONGPASS")
    })
    .await;
    relay.conn(0).resume();
    write_eventually(&claim, &format!("{}count", server.prefix())).await;
}

#[tokio::test]
async fn calls_do_not_wait_for_a_connection_whose_runtime_has_ended() {
    let server = Server::dedicated().await;
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let issuer = runtime.spawn(issuer(config(&server, server.address()))).await.unwrap();
    server.kill().await;
    let hasty = issuer.clone().timeout(Duration::from_millis(100));
    eventually("calls wait for a connection", TIMEOUT, async || {
        hasty.issue("stock:1", [1; 16]).await.unwrap_err().to_string().contains("no working connection")
    })
    .await;

    let patient = issuer.timeout(Duration::MAX);
    let call = || tokio::time::timeout(TIMEOUT, patient.issue("stock:1", [1; 16]));
    let (waiting, ()) = tokio::join!(biased; call(), async { runtime.shutdown_background() });
    for result in [waiting, call().await] {
        let error = result.expect("the call still waits").unwrap_err();
        assert!(error.to_string().contains("runtime"), "{error}");
    }
}

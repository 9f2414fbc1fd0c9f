//! Tests marks in a hash field.

use std::time::{Duration, UNIX_EPOCH};

use fred::error::Error;
use futures_util::StreamExt as _;
use leasehold::{Client, Token};
use leasehold_fencing::{FenceError, FencedCommand, FencedStore, RedisClaim, RedisFence, conformance, lua};
use leasehold_testdb::redis::{fence, fence_at};
use leasehold_testdb::tokens::token;
use leasehold_testkit::{Admin, Builder, Replicated, Server, eventually, stats};

use crate::support::TIMEOUT;

const FIELD: &str = "leasehold:mark";
const TOUCH: &str = include_str!("../../../crates/leasehold/src/backend/redis/scripts/lock/touch.lua");

const HOUR: Duration = Duration::from_hours(1);
const DAY_SECONDS: i64 = 86_400;

/// The expiry in seconds that [`create_mark`] sets. It is shorter than any that a fence sets here.
const FIRST_TTL: i64 = 1_000;

/// Configures a server that has expiry for fields, and the default policy of most hosted services.
async fn builder() -> Builder {
    let probe = Server::start().await;
    let has_field_expiry =
        !probe.admin().await.call(&["COMMAND", "INFO", "HPEXPIRE"]).await.array()[0].is_nil();
    let builder = if has_field_expiry { Server::builder() } else { Server::builder().source("conda") };
    builder.arg("maxmemory-policy", "volatile-lru").arg("enable-debug-command", "yes")
}

async fn start() -> Server {
    builder().await.start().await
}

async fn run(admin: &mut Admin, command: &[&str]) {
    assert_eq!(admin.call(command).await.error(), None, "{command:?}");
}

async fn create_mark(admin: &mut Admin, key: &str, token: &Token) {
    run(admin, &["HSET", key, FIELD, &format!("{token} 0123456789abcdef")]).await;
    run(admin, &["HEXPIRE", key, &FIRST_TTL.to_string(), "FIELDS", "1", FIELD]).await;
}

/// Returns the expiry of a mark's field in seconds, and checks that its key has none.
async fn field_ttl(admin: &mut Admin, key: &str) -> i64 {
    assert_eq!(admin.call(&["TTL", key]).await.int(), -1, "{key}");
    admin.call(&["HTTL", key, "FIELDS", "1", FIELD]).await.array()[0].int()
}

/// Returns a clock-based token, to which the default retention applies.
fn order_token(age: Duration, holder: u8) -> Token {
    let issued = UNIX_EPOCH.elapsed().unwrap().saturating_sub(age);
    token("orders:1", issued.as_micros().try_into().unwrap(), holder)
}

fn set(key: &str) -> FencedCommand {
    FencedCommand::new("SET").key(key).arg("1")
}

struct HashStore {
    fence: RedisFence,
    prefix: String,
}

impl HashStore {
    fn value_key(&self, claim: &RedisClaim) -> String {
        format!("{}value:{}", self.prefix, claim.token().resource())
    }
}

impl FencedStore for HashStore {
    type Error = Error;
    type Claim = RedisClaim;

    async fn claim(&self, token: &Token) -> Result<RedisClaim, FenceError<Error>> {
        self.fence.claim(token, format!("{}mark:{}", self.prefix, token.resource())).await
    }

    async fn read(&self, claim: &RedisClaim) -> Result<Option<Vec<u8>>, FenceError<Error>> {
        let value = claim.call(FencedCommand::new("GET").key(self.value_key(claim))).await?;
        Ok(value.into_bytes().map(|bytes| bytes.to_vec()))
    }

    async fn write(&self, claim: &RedisClaim, value: &[u8]) -> Result<(), FenceError<Error>> {
        claim.call(FencedCommand::new("SET").key(self.value_key(claim)).arg(value)).await.map(drop)
    }
}

/// The user has the rules of the ACL page.
#[tokio::test]
async fn marks_in_a_hash_conform_with_a_replica() {
    let Some(servers) = Replicated::builder().nodes(builder().await).start().await else {
        return;
    };
    let mut admin = servers.primary().admin().await;
    run(&mut admin, &["ACL", "SETUSER", servers.primary().user(), "+hpexpire", "+hpersist", "+hpttl"]).await;
    let fence = fence_at(&servers.url(), "run").await.keep_marks(HOUR);
    conformance(&HashStore { fence, prefix: servers.prefix().into() }, "run").await.unwrap();

    let keys = admin.call(&["KEYS", &format!("{}mark:*", servers.prefix())]).await.texts();
    let mut replica = servers.replicas()[0].admin().await;
    assert_ne!(keys.len(), 0);
    for key in &keys {
        assert!(field_ttl(&mut admin, key).await > FIRST_TTL, "{key}");
        assert!(field_ttl(&mut replica, key).await > FIRST_TTL, "{key}");
        assert_eq!(replica.call(&["HGETALL", key]).await, admin.call(&["HGETALL", key]).await);
    }
}

#[tokio::test]
async fn a_new_mark_is_a_hash_only_if_the_server_could_evict_a_string_with_an_expiry() {
    let server = start().await;
    let mut admin = server.admin().await;
    for (policy, expiring) in [("noeviction", "string"), ("volatile-lru", "hash"), ("allkeys-lru", "hash")] {
        run(&mut admin, &["CONFIG", "SET", "maxmemory-policy", policy]).await;
        let fence = fence(&server, "orders").await;
        let recent = order_token(HOUR, 1);
        let plain = token("orders:1", 7, 1);
        for (fence, token, form) in [
            (fence.clone(), &recent, expiring),
            (fence.clone().keep_marks(HOUR), &plain, expiring),
            (fence.clone(), &plain, "string"),
        ] {
            fence.claim(token, "mark").await.unwrap();
            assert_eq!(admin.call(&["TYPE", "mark"]).await.text(), form, "{token} under {policy}");
            run(&mut admin, &["DEL", "mark"]).await;
        }

        fence.keep_marks(Duration::MAX).claim(&recent, "mark").await.unwrap();
        assert_eq!(admin.call(&["TTL", "mark"]).await.int(), -1, "under {policy}");
        assert!(!admin.call(&["GETDEL", "mark"]).await.text().is_empty());
    }
}

#[tokio::test]
async fn a_string_keeps_its_form() {
    let server = start().await;
    let mut admin = server.admin().await;
    run(&mut admin, &["EVAL", lua::CLAIM, "1", "mark", &order_token(HOUR, 1).to_string()]).await;
    let newer = order_token(Duration::ZERO, 2);
    fence(&server, "orders").await.claim(&newer, "mark").await.unwrap();
    assert!(admin.call(&["GET", "mark"]).await.text().starts_with(&newer.to_string()));
    assert_eq!(admin.call(&["TTL", "mark"]).await.int(), -1);
}

#[tokio::test]
async fn a_user_that_lacks_a_permission_creates_a_string_without_an_expiry() {
    let server = start().await;
    let mut admin = server.admin().await;
    let fence = fence_at(&server.url(), "orders").await;
    run(&mut admin, &["ACL", "LOG", "RESET"]).await;
    for command in ["type", "hlen", "hget", "hset", "hpexpire", "hpersist", "hpttl"] {
        run(&mut admin, &["ACL", "SETUSER", server.user(), "+type", "+@hash", &format!("-{command}")]).await;
        let mark = format!("{}{command}", server.prefix());
        fence.claim(&order_token(HOUR, 1), &mark).await.unwrap();
        assert_eq!(admin.call(&["TYPE", &mark]).await.text(), "string", "{command}");
        assert_eq!(admin.call(&["TTL", &mark]).await.int(), -1, "{command}");
    }
    assert_eq!(admin.call(&["ACL", "LOG"]).await.array(), []);
}

#[tokio::test]
async fn a_new_mark_survives_eviction_and_a_restart_and_refuses_a_stale_token() {
    let nodes = builder().await.arg("appendonly", "yes").arg("appendfsync", "always");
    let Some(servers) = Replicated::builder().nodes(nodes).start().await else { return };
    let primary = servers.primary();
    let mut admin = primary.admin().await;
    let stale = order_token(HOUR, 1);
    let valid = order_token(Duration::ZERO, 2);
    let claim = fence(primary, "orders").await.claim(&valid, "mark").await.unwrap();
    run(&mut admin, &["SET", "cached", "x", "EX", "3600"]).await;

    run(&mut admin, &["CONFIG", "SET", "maxmemory", "1"]).await;
    assert!(claim.call(set("value")).await.unwrap_err().to_string().contains("OOM"));
    assert_eq!(admin.call(&["EXISTS", "cached"]).await.int(), 0);
    claim.call(FencedCommand::new("GET").key("value")).await.unwrap();

    let replica = &servers.replicas()[0];
    replica.promote().await;
    primary.restart().await;
    for server in [primary, replica] {
        assert!(field_ttl(&mut server.admin().await, "mark").await > 40 * DAY_SECONDS);
        let refused = fence(server, "orders").await.claim(&stale, "mark").await;
        assert!(matches!(refused, Err(FenceError::Stale { .. })), "{refused:?}");
    }
}

#[tokio::test]
async fn the_replay_of_the_append_only_file_keeps_a_mark_whose_first_expiry_has_passed() {
    let server = builder().await.arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    let mut admin = server.admin().await;
    let ours = order_token(HOUR, 1).to_string();
    let soon = ["50", "FIELDS", "1", FIELD];
    // The server's clock does not advance during a transaction, so the field cannot expire before the script.
    run(&mut admin, &["MULTI"]).await;
    for key in ["permanent", "renewed"] {
        run(&mut admin, &["HSET", key, FIELD, &ours]).await;
        run(&mut admin, &[&["HPEXPIRE", key][..], &soon].concat()).await;
    }
    run(&mut admin, &["EVAL", lua::CALL, "1", "permanent", &ours]).await;
    run(&mut admin, &["HEXPIRE", "renewed", "3600", "FIELDS", "1", FIELD]).await;
    run(&mut admin, &["EXEC"]).await;
    run(&mut admin, &["DEBUG", "SLEEP", "0.1"]).await;

    server.restart().await;
    let mut admin = server.admin().await;
    assert_eq!(field_ttl(&mut admin, "permanent").await, -1);
    assert!(field_ttl(&mut admin, "renewed").await > 0);
}

/// Operators alert on the server's count of errors.
#[tokio::test]
async fn calls_on_a_hash_cause_no_error_on_the_server() {
    let server = start().await;
    let mut admin = server.admin().await;
    let claim = fence(&server, "orders").await.claim(&order_token(HOUR, 1), "mark").await.unwrap();
    claim.call(set("value")).await.unwrap();
    run(&mut admin, &["EVAL", TOUCH, "1", "mark"]).await;
    assert_eq!(admin.call(&["TYPE", "mark"]).await.text(), "hash");
    assert!(!admin.call(&["INFO", "errorstats"]).await.text().contains("WRONGTYPE"));
}

#[tokio::test]
async fn the_field_gets_the_default_expiry_under_every_policy() {
    let server = start().await;
    let mut admin = server.admin().await;
    for policy in ["noeviction", "volatile-lru"] {
        run(&mut admin, &["CONFIG", "SET", "maxmemory-policy", policy]).await;
        let fence = fence(&server, "orders").await;
        let first = order_token(HOUR, 1);
        create_mark(&mut admin, policy, &first).await;
        fence.claim(&first, policy).await.unwrap();
        assert!(field_ttl(&mut admin, policy).await > 40 * DAY_SECONDS, "renewed under {policy}");

        let claim = fence.claim(&order_token(Duration::ZERO, 2), policy).await.unwrap();
        assert!(field_ttl(&mut admin, policy).await > 40 * DAY_SECONDS, "raised under {policy}");

        let expires_at = ["HPEXPIRETIME", policy, "FIELDS", "1", FIELD];
        let before = admin.call(&expires_at).await;
        run(&mut admin, &["DEBUG", "SLEEP", "0.002"]).await;
        claim.call(set("value")).await.unwrap();
        assert_eq!(admin.call(&expires_at).await, before, "no renewal is due under {policy}");

        // Another program's expiry would expose the mark to eviction.
        run(&mut admin, &["EXPIRE", policy, "1000"]).await;
        claim.call(set("value")).await.unwrap();
        assert!(field_ttl(&mut admin, policy).await > 40 * DAY_SECONDS);
    }
}

/// Valkey keeps the key until a background task removes the field.
#[tokio::test]
async fn an_expired_field_is_a_missing_mark() {
    let server = start().await;
    let mut admin = server.admin().await;
    run(&mut admin, &["DEBUG", "SET-ACTIVE-EXPIRE", "0"]).await;
    let fence = fence(&server, "orders").await;
    let old = order_token(HOUR * 24 * 50, 1);
    create_mark(&mut admin, "mark", &old).await;
    let claim = fence.claim(&old, "mark").await.unwrap();
    run(&mut admin, &["HPEXPIRE", "mark", "1", "FIELDS", "1", FIELD]).await;
    eventually("the field expires", TIMEOUT, async || admin.call(&["HGET", "mark", FIELD]).await.is_nil())
        .await;

    let lost = claim.call(set("value")).await;
    assert!(matches!(lost, Err(FenceError::NoClaim { .. })), "{lost:?}");
    let refused = fence.claim(&old, "mark").await;
    assert!(matches!(refused, Err(FenceError::TooOld { .. })), "{refused:?}");
    fence.claim(&order_token(Duration::ZERO, 2), "mark").await.unwrap().call(set("value")).await.unwrap();
    assert!(field_ttl(&mut admin, "mark").await > 40 * DAY_SECONDS);
}

/// These scripts have no floor, so a mark that they use must not expire.
#[tokio::test]
async fn the_scripts_for_other_clients_use_the_field_and_remove_its_expiry() {
    let server = start().await;
    let mut admin = server.admin().await;
    let (old, new) = (token("stock", 7, 1), token("stock", 8, 2));
    for (script, ours) in [(lua::CALL, &old), (lua::CLAIM, &new)] {
        create_mark(&mut admin, "mark", &old).await;
        run(&mut admin, &["EVAL", script, "2", "mark", "sales", &ours.to_string(), "INCR", "sales"]).await;
        assert_eq!(field_ttl(&mut admin, "mark").await, -1);
    }
    let stale =
        admin.call(&["EVAL", lua::CALL, "2", "mark", "sales", &old.to_string(), "INCR", "sales"]).await;
    assert!(stale.error().is_some_and(|error| error.starts_with("STALE")), "{stale:?}");
    assert_eq!(admin.call(&["GET", "sales"]).await.text(), "2");
}

#[tokio::test]
async fn a_hash_with_other_data_is_refused_and_left_unchanged() {
    let server = start().await;
    let mut admin = server.admin().await;
    let fence = fence(&server, "stock").await.keep_marks(HOUR);
    let mark = token("stock", 7, 1).to_string();
    for (fields, expected) in [
        (&["name", &mark][..], "WRONGTYPE"),
        (&["name", "x", FIELD, &mark], "WRONGTYPE"),
        (&[FIELD, "x"], "not a fencing mark"),
    ] {
        run(&mut admin, &["DEL", "mark"]).await;
        run(&mut admin, &[&["HSET", "mark"], fields].concat()).await;
        let before = admin.call(&["DUMP", "mark"]).await;
        let error = fence.claim_and_call(&token("stock", 8, 2), "mark", set("value")).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{fields:?}: {error}");
        assert_eq!(admin.call(&["DUMP", "mark"]).await, before);
        assert_eq!(admin.call(&["TTL", "mark"]).await.int(), -1);
    }
    assert_eq!(admin.call(&["EXISTS", "value"]).await.int(), 0);
}

#[tokio::test]
async fn a_missing_permission_is_named_and_nothing_runs() {
    let server = start().await;
    let mut admin = server.admin().await;
    let [mark, value] = ["mark", "value"].map(|key| format!("{}{key}", server.prefix()));
    let fence = fence_at(&server.url(), "orders").await;
    let (first, second) = (order_token(HOUR, 1), order_token(Duration::ZERO, 2));
    create_mark(&mut admin, &mark, &first).await;
    let before = admin.call(&["DUMP", &mark]).await;
    for command in ["hlen", "hget", "hset", "hpexpire", "hpersist", "hpttl"] {
        run(&mut admin, &["ACL", "SETUSER", server.user(), "+@hash", &format!("-{command}")]).await;
        for ours in [&first, &second] {
            let error = fence.claim_and_call(ours, &mark, set(&value)).await.unwrap_err().to_string();
            assert!(error.contains("NOPERM") && error.contains(&format!("rules +{command} and")), "{error}");
        }
    }
    assert_eq!(admin.call(&["DUMP", &mark]).await, before);
    assert_eq!(admin.call(&["EXISTS", &value]).await.int(), 0);
}

#[tokio::test]
async fn a_full_server_refuses_writes_and_renews_the_field() {
    let server = start().await;
    let mut admin = server.admin().await;
    let ours = token("stock", 7, 1);
    create_mark(&mut admin, "mark", &ours).await;
    let fence = fence(&server, "stock").await;
    let claim = fence.clone().keep_marks(HOUR).claim(&ours, "mark").await.unwrap();
    create_mark(&mut admin, "mark", &ours).await;
    run(&mut admin, &["CONFIG", "SET", "maxmemory", "1"]).await;
    let write = claim.call(set("value")).await.unwrap_err();
    let raise = fence.claim(&token("stock", 8, 2), "mark").await.unwrap_err();
    assert!(write.to_string().contains("OOM") && raise.to_string().contains("OOM"), "{write}, {raise}");
    assert!(field_ttl(&mut admin, "mark").await > FIRST_TTL);

    claim.call(FencedCommand::new("GET").key("value")).await.unwrap();
    fence.claim(&ours, "mark").await.unwrap();
    assert_eq!(field_ttl(&mut admin, "mark").await, -1);
}

#[tokio::test]
async fn a_touch_reaches_the_replica_of_a_full_server_and_leaves_the_field_as_it_was() {
    let Some(servers) = Replicated::builder().nodes(builder().await).start().await else {
        return;
    };
    let mut admin = servers.primary().admin().await;
    let ours = token("stock", 7, 1);
    create_mark(&mut admin, "expiring", &ours).await;
    run(&mut admin, &["HSET", "permanent", FIELD, &ours.to_string()]).await;
    run(&mut admin, &["HSET", "foreign", "name", "x"]).await;
    servers.wait_until_settled().await;
    run(&mut admin, &["CONFIG", "SET", "maxmemory", "1"]).await;
    let mut replica = servers.replicas()[0].admin().await;
    for (key, write) in [("expiring", "hpexpireat"), ("permanent", "hset")] {
        let expires_at = ["HPEXPIRETIME", key, "FIELDS", "1", FIELD];
        let before = admin.call(&expires_at).await;
        run(&mut replica, &["CONFIG", "RESETSTAT"]).await;
        assert_eq!(admin.call(&["EVAL", TOUCH, "1", key]).await.int(), 1);
        assert_eq!(admin.call(&["WAIT", "1", "0"]).await.int(), 1);
        assert_eq!(stats(&mut replica).await.of(write), 1, "{key}");
        assert_eq!(admin.call(&expires_at).await, before, "{key}");
        assert_eq!(admin.call(&["TTL", key]).await.int(), -1, "{key}");
    }
    let foreign = admin.call(&["EVAL", TOUCH, "1", "foreign"]).await;
    assert!(foreign.error().is_some_and(|error| error.starts_with("WRONGTYPE")), "{foreign:?}");
}

#[tokio::test]
async fn a_mark_in_a_hash_is_not_listed_as_a_lock() {
    let server = start().await;
    create_mark(&mut server.admin().await, "mark", &token("stock", 7, 1)).await;
    let client = Client::builder(&server.admin_url()).connect().await.unwrap();
    let listed: Vec<_> = client.list(None).collect().await;
    assert!(listed.is_empty(), "{listed:?}");
}

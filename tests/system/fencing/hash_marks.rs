//! Tests marks in a hash field. The fences create none, so each test does.

use std::collections::HashSet;
use std::time::{Duration, UNIX_EPOCH};

use fred::error::Error;
use futures_util::StreamExt as _;
use leasehold::{Client, Token};
use leasehold_fencing::{FenceError, FencedCommand, FencedStore, RedisClaim, RedisFence, conformance, lua};
use leasehold_testdb::redis::{fence, fence_at};
use leasehold_testdb::tokens::token;
use leasehold_testkit::{Admin, Replicated, Server, eventually, stats};
use tokio::sync::Mutex;

use crate::support::TIMEOUT;

const FIELD: &str = "leasehold:mark";
const TOUCH: &str = include_str!("../../../crates/leasehold/src/backend/redis/scripts/lock/touch.lua");

const HOUR: Duration = Duration::from_hours(1);
const DAY_SECONDS: i64 = 86_400;

/// The expiry in seconds that [`create_mark`] sets. It is shorter than any that a fence sets here.
const FIRST_TTL: i64 = 1_000;

/// Starts Valkey 9, because the default server may have no expiry for fields.
async fn valkey() -> Server {
    Server::builder().source("conda").arg("enable-debug-command", "yes").start().await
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

/// Creates the mark of each resource in a hash, before its first claim.
struct HashStore {
    fence: RedisFence,
    prefix: String,
    /// The connection that creates the marks, and their keys.
    marks: Mutex<(Admin, HashSet<String>)>,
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
        let key = format!("{}mark:{}", self.prefix, token.resource());
        {
            let (admin, keys) = &mut *self.marks.lock().await;
            if keys.insert(key.clone()) {
                create_mark(admin, &key, token).await;
            }
        }
        self.fence.claim(token, key).await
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
    let Some(servers) = Replicated::builder().nodes(Server::builder().source("conda")).start().await else {
        return;
    };
    let mut admin = servers.primary().admin().await;
    run(&mut admin, &["ACL", "SETUSER", servers.primary().user(), "+hpexpire", "+hpersist", "+hpttl"]).await;
    let fence = fence_at(&servers.url(), "run").await.keep_marks(HOUR);
    let store =
        HashStore { fence, prefix: servers.prefix().into(), marks: Mutex::new((admin, HashSet::new())) };
    conformance(&store, "run").await.unwrap();

    let (mut admin, keys) = store.marks.into_inner();
    let mut replica = servers.replicas()[0].admin().await;
    assert_ne!(keys.len(), 0);
    for key in &keys {
        assert!(field_ttl(&mut admin, key).await > FIRST_TTL, "{key}");
        assert!(field_ttl(&mut replica, key).await > FIRST_TTL, "{key}");
        assert_eq!(replica.call(&["HGETALL", key]).await, admin.call(&["HGETALL", key]).await);
    }
}

#[tokio::test]
async fn the_field_gets_the_default_expiry_under_every_policy() {
    let server = valkey().await;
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
async fn an_expired_field_is_a_missing_mark_and_the_next_one_is_a_string() {
    let server = valkey().await;
    let mut admin = server.admin().await;
    run(&mut admin, &["DEBUG", "SET-ACTIVE-EXPIRE", "0"]).await;
    let fence = fence(&server, "orders").await;
    let old = order_token(HOUR * 24 * 50, 1);
    create_mark(&mut admin, "mark", &old).await;
    let claim = fence.claim(&old, "mark").await.unwrap();
    run(&mut admin, &["HPEXPIRE", "mark", "1", "FIELDS", "1", FIELD]).await;
    eventually("the field expires", TIMEOUT, async || admin.call(&["HGET", "mark", FIELD]).await.is_nil())
        .await;
    assert_eq!(admin.call(&["TYPE", "mark"]).await.text(), "hash");

    let lost = claim.call(set("value")).await;
    assert!(matches!(lost, Err(FenceError::NoClaim { .. })), "{lost:?}");
    let refused = fence.claim(&old, "mark").await;
    assert!(matches!(refused, Err(FenceError::TooOld { .. })), "{refused:?}");
    fence.claim(&order_token(Duration::ZERO, 2), "mark").await.unwrap();
    assert_eq!(admin.call(&["TYPE", "mark"]).await.text(), "string");
}

/// These scripts have no floor, so a mark that they use must not expire.
#[tokio::test]
async fn the_scripts_for_other_clients_use_the_field_and_remove_its_expiry() {
    let server = valkey().await;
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
    let server = valkey().await;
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
    let server = valkey().await;
    let mut admin = server.admin().await;
    let [mark, string_mark, value] =
        ["mark", "string", "value"].map(|key| format!("{}{key}", server.prefix()));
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

    run(&mut admin, &["ACL", "SETUSER", server.user(), "-@hash"]).await;
    fence.claim(&first, &string_mark).await.unwrap().call(set(&value)).await.unwrap();
}

#[tokio::test]
async fn a_full_server_refuses_writes_and_renews_the_field() {
    let server = valkey().await;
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
}

#[tokio::test]
async fn a_touch_reaches_the_replica_of_a_full_server_and_leaves_the_field_as_it_was() {
    let Some(servers) = Replicated::builder().nodes(Server::builder().source("conda")).start().await else {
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
    for key in ["expiring", "permanent"] {
        let expires_at = ["HPEXPIRETIME", key, "FIELDS", "1", FIELD];
        let before = admin.call(&expires_at).await;
        run(&mut replica, &["CONFIG", "RESETSTAT"]).await;
        assert_eq!(admin.call(&["EVAL", TOUCH, "1", key]).await.int(), 1);
        assert_eq!(admin.call(&["WAIT", "1", "0"]).await.int(), 1);
        assert_eq!(stats(&mut replica).await.of("hpexpireat"), 1, "{key}");
        assert_eq!(admin.call(&expires_at).await, before, "{key}");
        assert_eq!(admin.call(&["TTL", key]).await.int(), -1, "{key}");
    }
    let foreign = admin.call(&["EVAL", TOUCH, "1", "foreign"]).await;
    assert!(foreign.error().is_some_and(|error| error.starts_with("WRONGTYPE")), "{foreign:?}");
}

#[tokio::test]
async fn a_mark_in_a_hash_is_not_listed_as_a_lock() {
    let server = valkey().await;
    create_mark(&mut server.admin().await, "mark", &token("stock", 7, 1)).await;
    let client = Client::builder(&server.admin_url()).connect().await.unwrap();
    let listed: Vec<_> = client.list(None).collect().await;
    assert!(listed.is_empty(), "{listed:?}");
}

//! Tests fenced commands on a real server.

use std::time::Duration;

use leasehold_fencing::{FenceError, FencedCommand, RedisFence, Token, conformance};
use leasehold_testdb::redis::{fence, fence_at};
use leasehold_testdb::redis_store::RedisStore;
use leasehold_testdb::tokens::token;
use leasehold_testkit::{Server, stats};

async fn stock_fence(server: &Server) -> RedisFence {
    fence(server, "stock").await
}

fn get(key: &str) -> FencedCommand {
    FencedCommand::new("GET").key(key)
}

fn set(key: &str, value: impl AsRef<[u8]>) -> FencedCommand {
    FencedCommand::new("SET").key(key).arg(value)
}

#[tokio::test]
async fn redis_conforms() {
    let server = Server::dedicated().await;
    conformance(&RedisStore::new(&server, "run").await, "run").await.unwrap();
}

#[tokio::test]
async fn rejects_missing_invalid_and_unrelated_marks() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let fence = stock_fence(&server).await;
    let ours = token("stock:1", 7, 1);
    let claim = fence.claim(&ours, "mark").await.unwrap();

    let other = fence.claim(&token("stock:2", 99, 1), "mark").await;
    assert!(matches!(other, Err(FenceError::WrongResource { .. })), "{other:?}");
    let other = fence.claim(&token("invoices:2", 99, 1), "mark").await;
    assert!(matches!(other, Err(FenceError::WrongResource { .. })), "{other:?}");

    // A second task of the same hold claims after the first.
    let other = fence.claim(&ours, "mark").await.unwrap();
    other.call(set("before", "0")).await.unwrap();
    admin.call(&["DEL", "mark"]).await;
    let lost = claim.call(set("value", "1")).await;
    assert!(matches!(lost, Err(FenceError::NoClaim { .. })), "{lost:?}");
    // The first task claims again. The second still gets an error, because its reads predate the loss.
    fence.claim(&ours, "mark").await.unwrap().call(set("before", "2")).await.unwrap();
    let lost = other.call(set("value", "1")).await;
    assert!(matches!(lost, Err(FenceError::NoClaim { .. })), "{lost:?}");

    let holder = "01".repeat(16);
    for invalid in ["", "7", "stock:1@7", "stock:1@7:01", "stock:1@x:", &format!("stock:1@-7:{holder}")] {
        admin.call(&["SET", "mark", invalid]).await;
        let outcome = claim.call(set("value", "1")).await;
        assert!(matches!(outcome, Err(FenceError::Store(_))), "{invalid}: {outcome:?}");
    }
    // Marks above 2^53 are rounded in Lua, but are still larger than any token.
    for too_large in ["9007199254740992", "9007199254740993", "9223372036854775807", "9999999999999999999"] {
        admin.call(&["SET", "mark", &format!("stock:1@{too_large}:{holder}")]).await;
        let last = token("stock:1", Token::MAX_SEQUENCE, 1);
        let outcome = fence.claim(&last, "mark").await;
        assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{too_large}: {outcome:?}");
    }
    admin.call(&["DEL", "mark"]).await;
    admin.call(&["LPUSH", "mark", "x"]).await;
    let outcome = claim.call(set("value", "1")).await;
    assert!(matches!(outcome, Err(FenceError::Store(_))), "{outcome:?}");
    assert_eq!(admin.call(&["EXISTS", "value"]).await.int(), 0);
}

#[tokio::test]
async fn refused_mark_is_left_unchanged() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let fence = stock_fence(&server).await.keep_marks(Duration::from_secs(60));
    let ours = token("stock:1", 7, 1);
    let claim = fence.claim(&ours, "mark").await.unwrap();
    let sequences = ["", "x", "1.5", "1e3", " 1", "-1", "9007199254740993", "99999999999999999999"];
    let marks = sequences.map(|sequence| format!("stock:1@{sequence}:{}", "01".repeat(16)));
    let strings = marks.iter().map(String::as_str).chain(sequences).map(|value| ("SET", value));
    for (command, value) in strings.chain([("RPUSH", "1")]) {
        admin.call(&["DEL", "mark"]).await;
        admin.call(&[command, "mark", value]).await;
        let before = admin.call(&["DUMP", "mark"]).await;
        assert!(fence.claim(&ours, "mark").await.is_err(), "{value:?}");
        assert!(claim.call(set("value", "1")).await.is_err(), "{value:?}");
        assert_eq!(admin.call(&["DUMP", "mark"]).await, before, "{value:?}");
        assert_eq!(admin.call(&["PTTL", "mark"]).await.int(), -1, "{value:?}");
    }
}

#[tokio::test]
async fn returns_replies_and_keeps_the_claim_after_errors() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let fence = stock_fence(&server).await.keep_marks(Duration::from_secs(60));
    let ours = token("stock:1", 7, 1);
    let (claim, nothing) = fence.claim_and_call(&ours, "mark", get("none")).await.unwrap();
    assert!(nothing.is_null());
    let push = FencedCommand::new("RPUSH").key("list").arg("a").arg("b\0\r\n");
    assert_eq!(claim.call(push).await.unwrap().as_u64(), Some(2));
    let range = FencedCommand::new("LRANGE").key("list").arg("0").arg("-1");
    assert_eq!(claim.call(range).await.unwrap().into_array().len(), 2);
    claim.call(FencedCommand::new("INCR").key("list")).await.unwrap_err();
    claim.call(FencedCommand::new("NONSENSE")).await.unwrap_err();
    claim.call(set("value", "1")).await.unwrap();
    let ttl = admin.call(&["PTTL", "mark"]).await.int();
    assert!((50_000..=60_000).contains(&ttl), "{ttl}");
    let (_, value) = fence.claim_and_call(&ours, "mark", get("value")).await.unwrap();
    assert_eq!(value.as_u64(), Some(1));
    let stale = fence.claim_and_call(&token("stock:1", 6, 2), "mark", get("value")).await;
    assert!(matches!(stale, Err(FenceError::Stale { .. })));
    // The script is sent again after the server has dropped it from its cache.
    admin.call(&["SCRIPT", "FLUSH"]).await;
    claim.call(set("value", "2")).await.unwrap();
}

#[tokio::test]
async fn large_value_at_the_mark_key_is_not_read() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let fence = stock_fence(&server).await;
    admin.call(&["SET", "mark", &"x".repeat(1 << 20)]).await;
    let outcome = fence.claim(&token("stock:1", 7, 1), "mark").await;
    assert!(matches!(outcome, Err(FenceError::Store(_))), "{outcome:?}");
    assert_eq!(stats(&mut admin).await.of("get"), 0);
}

#[tokio::test]
async fn mark_outlives_deleted_and_expired_data() {
    let server = Server::dedicated().await;
    let fence = stock_fence(&server).await;
    let claim = fence.claim(&token("stock", 8, 2), "mark").await.unwrap();
    let delete = FencedCommand::new("DEL").key("value");
    let expire = FencedCommand::new("PEXPIREAT").key("value").arg("1");
    for removal in [delete, expire] {
        claim.call(set("value", "1")).await.unwrap();
        claim.call(removal).await.unwrap();
        let stale = fence.claim_and_call(&token("stock", 7, 1), "mark", set("value", "stale")).await;
        assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
        assert!(claim.call(get("value")).await.unwrap().is_null());
    }
}

#[tokio::test]
async fn first_claim_with_a_failing_command_can_be_repeated() {
    let server = Server::dedicated().await;
    let fence = stock_fence(&server).await;
    let ours = token("stock", 8, 2);
    let failed = fence.claim_and_call(&ours, "mark", FencedCommand::new("NONSENSE")).await;
    assert!(matches!(failed, Err(FenceError::Store(_))), "{failed:?}");
    assert!(fence.claim(&token("stock", 7, 1), "mark").await.unwrap_err().is_refused());
    fence.claim(&ours, "mark").await.unwrap().call(set("value", "1")).await.unwrap();
}

#[tokio::test]
async fn holder_whose_mark_has_expired_can_claim_again() {
    let server = Server::dedicated().await;
    let fence = stock_fence(&server).await.keep_marks(Duration::from_secs(60));
    let ours = token("stock", 8, 2);
    let claim = fence.claim(&ours, "mark").await.unwrap();
    server.admin().await.call(&["PEXPIREAT", "mark", "1"]).await;

    // Nothing rejects a stale holder now, so the valid one must learn that its reads are out of date.
    let stale = fence.claim(&token("stock", 7, 1), "mark").await.unwrap();
    let lost = claim.call(set("value", "1")).await;
    assert!(matches!(lost, Err(FenceError::NoClaim { .. })), "{lost:?}");
    fence.claim(&ours, "mark").await.unwrap().call(set("value", "1")).await.unwrap();
    assert!(stale.call(set("value", "stale")).await.unwrap_err().is_refused());
}

#[tokio::test]
async fn marks_can_be_kept_for_the_longest_duration() {
    let server = Server::dedicated().await;
    let fence = stock_fence(&server).await.keep_marks(Duration::MAX);
    fence.claim(&token("stock", 8, 2), "mark").await.unwrap().call(set("value", "1")).await.unwrap();
    assert!(fence.claim(&token("stock", 7, 1), "mark").await.unwrap_err().is_refused());
}

#[tokio::test]
async fn a_fence_that_keeps_its_marks_removes_an_expiry_without_the_permission_for_persist() {
    let server = Server::builder().dedicated().acl("~* +@all -persist").start().await;
    let fence = fence_at(&server.url(), "stock").await;
    let ours = token("stock", 7, 1);
    fence.clone().keep_marks(Duration::from_secs(60)).claim(&ours, "mark").await.unwrap();
    fence.keep_marks(Duration::MAX).claim(&ours, "mark").await.unwrap();
    assert_eq!(server.admin().await.call(&["TTL", "mark"]).await.int(), -1);
}

/// The second fence removes the expiry that the first has set, which is a write too.
#[tokio::test]
async fn a_full_server_refuses_writes_and_answers_reads_while_the_mark_is_renewed() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let fence = stock_fence(&server).await;
    let ours = token("stock", 7, 1);
    let permanent = fence.claim(&ours, "mark").await.unwrap();
    let expiring = fence.keep_marks(Duration::from_secs(3_600)).claim(&ours, "mark").await.unwrap();
    expiring.call(set("value", "1")).await.unwrap();
    admin.call(&["CONFIG", "SET", "maxmemory", "1"]).await;
    for (claim, renewed) in [(expiring, 601..=3_600), (permanent, -1..=-1)] {
        admin.call(&["EXPIRE", "mark", "600"]).await;
        let error = claim.call(set("value", "2")).await.unwrap_err();
        assert!(error.to_string().contains("OOM"), "{error}");
        assert!(renewed.contains(&admin.call(&["TTL", "mark"]).await.int()));

        admin.call(&["EXPIRE", "mark", "600"]).await;
        assert_eq!(claim.call(get("value")).await.unwrap().as_u64(), Some(1));
        assert!(renewed.contains(&admin.call(&["TTL", "mark"]).await.int()));
    }
}

/// A call that raises the mark renews nothing, so the script does not catch its error.
#[tokio::test]
async fn renewing_the_mark_does_not_change_the_error_of_a_command() {
    let server = Server::dedicated().await;
    let fence = stock_fence(&server).await.keep_marks(Duration::from_secs(60));
    server.admin().await.call(&["LPUSH", "list", "x"]).await;
    for (sequence, command) in
        (1..).zip([get("list"), FencedCommand::new("NONSENSE"), FencedCommand::new("GET")])
    {
        let ours = token("stock", sequence, 1);
        let without_line_numbers = async || {
            let error = fence.claim_and_call(&ours, "mark", command.clone()).await.unwrap_err();
            format!("{error:?}").replace(char::is_numeric, "")
        };
        assert_eq!(without_line_numbers().await, without_line_numbers().await);
    }
}

#[tokio::test]
async fn a_command_can_set_the_expiry_of_its_own_mark() {
    let server = Server::dedicated().await;
    let claim = stock_fence(&server).await.claim(&token("stock", 7, 1), "mark").await.unwrap();
    for expire in [FencedCommand::new("EXPIRE").key("mark"), FencedCommand::new("EXPIRE").arg("mark")] {
        claim.call(expire.arg("600")).await.unwrap();
        assert!(server.admin().await.call(&["TTL", "mark"]).await.int() > 0);
    }
}

#[tokio::test]
async fn no_command_runs_if_the_user_may_not_renew_the_mark() {
    let server = Server::builder().dedicated().acl("~* +@all -pexpire").start().await;
    if server.lacks("redis.acl_check_cmd", (7, 0)) {
        return;
    }
    let fence = fence_at(&server.url(), "stock").await;
    let claim = fence.keep_marks(Duration::from_secs(60)).claim(&token("stock", 7, 1), "mark").await.unwrap();
    claim.call(set("value", "1")).await.unwrap_err();
    assert_eq!(server.admin().await.call(&["EXISTS", "value"]).await.int(), 0);
}

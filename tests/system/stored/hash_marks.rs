//! A literal mark in a hash field. Never edit it to make a test pass.

use leasehold_fencing::FenceError;
use leasehold_testdb::redis::fence;
use leasehold_testdb::tokens::token;
use leasehold_testkit::Server;

use super::write;

#[tokio::test]
async fn a_mark_in_a_hash_field_decides_and_keeps_its_form() {
    const MARK: &str = "orders:1@1781000000000000:02020202020202020202020202020202 0123456789abcdef";
    const RAISED: &str = "orders:1@1781000000000001:03030303030303030303030303030303 ";
    let server = Server::builder().source("conda").start().await;
    write(&server, &["HSET", "mark", "leasehold:mark", MARK]).await;
    write(&server, &["HPEXPIRE", "mark", "3542400000", "FIELDS", "1", "leasehold:mark"]).await;

    let fence = fence(&server, "orders").await;
    let stale = fence.claim(&token("orders:1", 1_780_999_999_999_999, 1), "mark").await;
    assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
    fence.claim(&token("orders:1", 1_781_000_000_000_000, 2), "mark").await.unwrap();
    fence.claim(&token("orders:1", 1_781_000_000_000_001, 3), "mark").await.unwrap();
    let stored = server.admin().await.call(&["HGETALL", "mark"]).await.pairs();
    assert!(
        matches!(&stored[..], [(field, text)] if field == "leasehold:mark" && text.starts_with(RAISED)),
        "{stored:?}"
    );
}

#[tokio::test]
async fn a_new_mark_under_a_volatile_policy_has_this_form() {
    const TOKEN: &str = "orders:1@4000000000000000:02020202020202020202020202020202 ";
    let server = Server::builder().source("conda").arg("maxmemory-policy", "volatile-lru").start().await;
    fence(&server, "orders").await.claim(&token("orders:1", 4_000_000_000_000_000, 2), "mark").await.unwrap();

    let mut admin = server.admin().await;
    let stored = admin.call(&["HGETALL", "mark"]).await.pairs();
    assert!(
        matches!(&stored[..], [(field, text)] if field == "leasehold:mark" && text.starts_with(TOKEN)),
        "{stored:?}"
    );
    assert_eq!(admin.call(&["PTTL", "mark"]).await.int(), -1);
    // 41 days after the token, which is later than the clock.
    let expires_at =
        admin.call(&["HEXPIRETIME", "mark", "FIELDS", "1", "leasehold:mark"]).await.array()[0].int();
    assert!((4_003_542_399..=4_003_542_401).contains(&expires_at), "{expires_at}");
}

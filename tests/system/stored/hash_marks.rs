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

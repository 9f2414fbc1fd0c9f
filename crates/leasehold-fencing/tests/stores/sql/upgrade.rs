//! Tests that the statements of version 0.1.0 and the current fence exclude each other.

use std::time::Duration;

use leasehold_fencing::{Dialect, FenceError, SqlFence};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::{AssertSqlSafe, Executor, Pool, raw_sql};
use tokio::time::timeout;

/// The statements of 0.1.0 with their values filled in. `{seq}` stands for the sequence.
pub(super) struct OldStatements {
    claim: &'static str,
    begin: &'static str,
    lock_mark: &'static str,
}

const POSTGRES: OldStatements = OldStatements {
    claim:
        "INSERT INTO fence_mark AS mark (resource, seq, holder) SELECT 'orders/old', {seq}, '0123456789abcdef'
            WHERE NOT EXISTS (SELECT FROM fence_mark WHERE resource = 'orders/old' AND seq >= {seq})
            ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
            WHERE mark.seq < excluded.seq",
    begin: "BEGIN",
    lock_mark: "SELECT 1 FROM fence_mark WHERE resource = 'orders/old' AND seq = {seq} FOR SHARE",
};

pub(super) const MYSQL: OldStatements = OldStatements {
    claim: "UPDATE fence_mark SET seq = {seq}, holder = '0123456789abcdef' WHERE resource = 'orders/old' AND seq < {seq}",
    begin: "BEGIN",
    lock_mark: "SELECT 1 FROM fence_mark WHERE resource = 'orders/old' AND seq = {seq} LOCK IN SHARE MODE",
};

const SQLITE: OldStatements = OldStatements {
    claim: "INSERT INTO fence_mark (resource, seq, holder) VALUES ('orders/old', {seq}, zeroblob(16))
            ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
            WHERE fence_mark.seq < excluded.seq",
    begin: "BEGIN IMMEDIATE",
    lock_mark: "SELECT 1 FROM fence_mark WHERE resource = 'orders/old' AND seq = {seq}",
};

pub(super) async fn check<DB: Dialect>(pool: &Pool<DB>, old: &OldStatements)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    let sql =
        |text: &str, sequence: u64| raw_sql(AssertSqlSafe(text.replace("{seq}", &sequence.to_string())));
    let fence = SqlFence::<DB>::new("orders");
    let pause = Duration::from_millis(200);

    // An old claim waits for a new transaction, and then shuts out its holder.
    let first = token("orders/old", 7, 1);
    let open = fence.begin(pool, &first).await.unwrap();
    let mut old_claim = Box::pin(sql(old.claim, 8).execute(pool));
    assert!(timeout(pause, &mut old_claim).await.is_err(), "the old claim did not wait");
    open.commit().await.unwrap();
    old_claim.await.unwrap();
    let stale = fence.begin(pool, &first).await;
    assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");

    // And the other way round.
    let mut open = pool.begin_with(old.begin).await.unwrap();
    assert_eq!(sql(old.lock_mark, 8).fetch_all(&mut *open).await.unwrap().len(), 1);
    let third = token("orders/old", 9, 3);
    let mut new_claim = Box::pin(fence.claim(pool, &third));
    assert!(timeout(pause, &mut new_claim).await.is_err(), "the new claim did not wait");
    open.commit().await.unwrap();
    new_claim.await.unwrap();
    assert!(sql(old.lock_mark, 8).fetch_all(pool).await.unwrap().is_empty());
}

#[tokio::test]
async fn old_and_new_services_fence_each_other() {
    if let Some((pool, _database)) = databases::postgres().await {
        check(&pool, &POSTGRES).await;
    }
    if let Some((pool, _database)) = databases::sqlite().await {
        check(&pool, &SQLITE).await;
    }
}

//! PostgreSQL does not flush a claim to disk. Tests what a crash can and cannot lose as a result.

use leasehold_fencing::{FenceError, PgFence};
use leasehold_testdb::crash::SuspendedWalWriter;
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::{PgConnection, query, query_scalar};

async fn value(connection: &mut PgConnection) -> i32 {
    query_scalar("SELECT value FROM register").fetch_one(connection).await.unwrap()
}

async fn write(connection: &mut PgConnection, value: i32) {
    query("UPDATE register SET value = $1").bind(value).execute(connection).await.unwrap();
}

#[tokio::test]
async fn crash_loses_only_uncommitted_claims_and_is_reported() {
    let Some((pool, _database)) = databases::dedicated_postgres().await else { return };
    query("INSERT INTO register (name, value) VALUES ('orders/1', 1)").execute(&pool).await.unwrap();
    // Separate fences simulate two processes.
    let old_fence = PgFence::new("orders");
    let fence = PgFence::new("orders");
    let old = token("orders/1", 7, 1);
    let new = token("orders/1", 8, 2);
    let mut tx = old_fence.begin(&pool, &old).await.unwrap();
    write(&mut tx, 2).await;
    tx.commit().await.unwrap();

    // If there were only reads under the claim, a crash loses it and the previous holder can write again.
    let suspended = SuspendedWalWriter::new(&pool).await;
    let mut tx = fence.begin(&pool, &new).await.unwrap();
    assert_eq!(value(&mut tx).await, 2);
    tx.rollback().await.unwrap();
    suspended.crash(&pool).await;
    let mut stale = old_fence.begin(&pool, &old).await.expect("the crash should have lost the claim");
    write(&mut stale, 3).await;
    stale.commit().await.unwrap();
    let outcome = fence.begin(&pool, &new).await;
    assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "the loss should be reported: {outcome:?}");

    // A crash between the claim and the commit loses both.
    let suspended = SuspendedWalWriter::new(&pool).await;
    let mut tx = fence.begin(&pool, &new).await.unwrap();
    assert_eq!(value(&mut tx).await, 3);
    write(&mut tx, 4).await;
    suspended.crash(&pool).await;
    tx.commit().await.unwrap_err();
    let outcome = fence.begin(&pool, &new).await;
    assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "{outcome:?}");

    // A commit under the claim also flushes the claim.
    let suspended = SuspendedWalWriter::new(&pool).await;
    let mut tx = fence.begin(&pool, &new).await.unwrap();
    assert_eq!(value(&mut tx).await, 3);
    write(&mut tx, 5).await;
    tx.commit().await.unwrap();
    suspended.crash(&pool).await;
    let outcome = old_fence.begin(&pool, &old).await;
    assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
    assert_eq!(value(&mut fence.begin(&pool, &new).await.unwrap()).await, 5);
}

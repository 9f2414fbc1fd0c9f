//! Tests claims: rejection, loss, concurrency, timeouts and cancellation.

use std::time::{Duration, Instant};

use leasehold_fencing::{Dialect, FenceError, Isolation, MySqlFence, PgFence, SqlFence, SqliteFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::postgres::PgPoolOptions;
use sqlx::{Pool, query, query_scalar};
use tokio::time::timeout;

use crate::support::cancel::cancel_after;

#[tokio::test]
async fn begin_rejects_stale_and_duplicate_tokens() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("orders");
    let old = token("orders/1", 7, 1);
    let new = token("orders/1", 9, 2);
    fence.begin(&pool, &new).await.unwrap().rollback().await.unwrap();
    match SqliteFence::new("orders").begin(&pool, &old).await {
        Err(FenceError::Stale { ours, stored }) => {
            assert_eq!((ours, stored), (old, new.mark()));
        }
        other => panic!("{other:?}"),
    }
    let duplicate = token("orders/1", 9, 3);
    assert!(matches!(fence.begin(&pool, &duplicate).await, Err(FenceError::Duplicate { .. })));
}

#[tokio::test]
async fn rejects_other_resources_and_long_names() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    let fence = MySqlFence::new("orders");
    let other = fence.claim(&pool, &token("invoices/1", 7, 1)).await;
    assert!(matches!(other, Err(FenceError::WrongResource { .. })));
    // MySQL's INSERT IGNORE would truncate the name, so two resources would share a mark.
    let long = token(&format!("orders/{}", "x".repeat(1018)), 7, 1);
    let long = fence.claim(&pool, &long).await;
    assert!(matches!(long, Err(FenceError::NameTooLong { length: 1025, limit: 1024 })));
    fence.claim(&pool, &token(&format!("orders/{}", "x".repeat(1017)), 7, 1)).await.unwrap();
}

#[tokio::test]
async fn detects_a_lost_claim() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders");
    let ours = token("orders/1", 7, 1);
    fence.begin(&pool, &ours).await.unwrap().commit().await.unwrap();
    // Simulate a failover to a replica that missed the claim.
    query("UPDATE fence_mark SET seq = 5").execute(&pool).await.unwrap();
    assert!(matches!(fence.begin(&pool, &ours).await, Err(FenceError::NoClaim { .. })));
    fence.begin(&pool, &ours).await.unwrap().commit().await.unwrap();
    query("DELETE FROM fence_mark").execute(&pool).await.unwrap();
    assert!(matches!(fence.begin(&pool, &ours).await, Err(FenceError::NoClaim { .. })));
    fence.begin(&pool, &ours).await.unwrap().commit().await.unwrap();
}

#[tokio::test]
async fn a_fence_on_two_databases_names_that_cause() {
    let Some((first, _first_database)) = databases::sqlite().await else { return };
    let Some((second, _second_database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("orders");
    let ours = token("orders/1", 7, 1);
    fence.claim(&first, &ours).await.unwrap();
    let error = fence.begin(&second, &ours).await.unwrap_err().to_string();
    assert!(error.contains("several databases or schemas"), "{error}");
}

/// The first task notices the loss and claims again, which restores the mark. The second task's reads are
/// still invalid.
#[tokio::test]
async fn reports_a_lost_claim_to_every_task() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders");
    let ours = token("orders/1", 7, 1);
    let other = token("orders/2", 7, 1);
    let tx = fence.begin(&pool, &ours).await.unwrap();
    let first = tx.claim().clone();
    let second = tx.claim().clone();
    tx.commit().await.unwrap();
    let unrelated = fence.claim(&pool, &other).await.unwrap();
    query("DELETE FROM fence_mark WHERE resource = 'orders/1'").execute(&pool).await.unwrap();
    assert!(matches!(first.begin(&pool).await, Err(FenceError::NoClaim { .. })));
    let reclaimed = fence.claim(&pool, &ours).await.unwrap();
    let outcome = second.begin(&pool).await;
    assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "{outcome:?}");
    reclaimed.begin(&pool).await.unwrap().commit().await.unwrap();
    unrelated.begin(&pool).await.unwrap().commit().await.unwrap();
}

#[tokio::test]
async fn claim_after_the_snapshot_is_reported_as_stale() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for level in [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable] {
        let fence = PgFence::new("orders").isolation(level);
        let resource = leasehold_testdb::tokens::unique_name("orders/");
        let claim = fence.claim(&pool, &token(&resource, 7, 1)).await.unwrap();
        // The mark check takes its snapshot and then waits for this uncommitted claim.
        let mut newer = pool.begin().await.unwrap();
        query("UPDATE fence_mark SET seq = 8 WHERE resource = $1")
            .bind(&resource)
            .execute(&mut *newer)
            .await
            .unwrap();
        let waiting = {
            let pool = pool.clone();
            tokio::spawn(async move { claim.begin(&pool).await })
        };
        databases::wait_until_blocked(&pool).await;
        assert!(!waiting.is_finished(), "the mark check waits for the claim");
        newer.commit().await.unwrap();
        let outcome = waiting.await.unwrap();
        assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{level:?}: {outcome:?}");
    }
}

#[tokio::test]
async fn retries_conflicts_in_serializable_sessions() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let options = (*pool.connect_options()).clone();
    let options = options.options([("default_transaction_isolation", "serializable")]);
    let serializable_pool = PgPoolOptions::new().max_connections(8).connect_with(options).await.unwrap();
    let level: String =
        query_scalar("SHOW transaction_isolation").fetch_one(&serializable_pool).await.unwrap();
    assert_eq!(level, "serializable");
    for round in 0..10_u64 {
        let claims = (1..=8_u8).map(|holder| {
            let serializable_pool = serializable_pool.clone();
            let ours = token("orders/1", round * 8 + u64::from(holder), holder);
            tokio::spawn(
                async move { PgFence::new("orders").claim(&serializable_pool, &ours).await.map(drop) },
            )
        });
        for claim in claims.collect::<Vec<_>>() {
            let outcome = claim.await.unwrap();
            assert!(matches!(outcome, Ok(()) | Err(FenceError::Stale { .. })), "{outcome:?}");
        }
        let highest: i64 = query_scalar("SELECT seq FROM fence_mark").fetch_one(&pool).await.unwrap();
        assert_eq!(highest, i64::try_from(round * 8 + 8).unwrap());
    }
}

#[tokio::test]
async fn waits_for_all_concurrent_transactions_of_a_hold() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders");
    let ours = token("orders/1", 7, 1);
    let first = fence.begin(&pool, &ours).await.unwrap();
    let second = timeout(Duration::from_secs(5), fence.begin(&pool, &ours)).await.unwrap().unwrap();
    let newer = {
        let fence = fence.clone();
        let pool = pool.clone();
        tokio::spawn(async move { fence.claim(&pool, &token("orders/1", 8, 2)).await })
    };
    first.commit().await.unwrap();
    databases::wait_until_blocked(&pool).await;
    assert!(!newer.is_finished(), "the second transaction holds the mark");
    second.commit().await.unwrap();
    newer.await.unwrap().unwrap();
}

/// Neither fence knows of the other's claim, and the first process could be waiting for the second.
#[tokio::test]
async fn processes_sharing_a_hold_do_not_block_each_other() {
    async fn check<DB: Dialect>(pool: &Pool<DB>) {
        let begin = async || SqlFence::new("orders").begin(pool, &token("orders/1", 7, 1)).await.unwrap();
        let _first = begin().await;
        drop(timeout(Duration::from_secs(30), begin()).await.expect("the second process should not wait"));
    }
    if let Some((pool, _database)) = databases::postgres().await {
        check(&pool).await;
    }
    if let Some((pool, _database)) = databases::mysql().await {
        check(&pool).await;
    }
}

#[tokio::test]
async fn begin_within_ends_a_frozen_transaction() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    // Otherwise, the claim would end the transaction itself.
    let options = (*pool.connect_options()).clone().options([("leasehold.frozen_timeout", "off")]);
    let pool = PgPoolOptions::new().connect_with(options).await.unwrap();
    let fence = PgFence::new("orders");
    query("INSERT INTO register (name, value) VALUES ('orders/1', 0)").execute(&pool).await.unwrap();
    let lease = Duration::from_secs(4);
    let mut stale = fence.begin_within(&pool, &token("orders/1", 7, 1), lease).await.unwrap();
    let impatient = fence.begin_within(&pool, &token("orders/1", 8, 2), lease / 40).await;
    assert!(matches!(impatient, Err(FenceError::Store(_))), "the timeout also applies to the claim");
    let started = Instant::now();
    query("UPDATE register SET value = 99").execute(&mut *stale).await.unwrap();
    let mut tx = fence.begin(&pool, &token("orders/1", 8, 2)).await.unwrap();
    let waited = started.elapsed();
    assert!(waited > lease / 2 && waited < lease * 5, "{waited:?}");
    let value: i32 = query_scalar("SELECT value FROM register").fetch_one(&mut *tx).await.unwrap();
    assert_eq!(value, 0);
    stale.commit().await.unwrap_err();
    // The timeouts applied only to that transaction.
    let limit: String = query_scalar("SHOW statement_timeout").fetch_one(&mut *tx).await.unwrap();
    assert_eq!(limit, "0");
}

/// The transaction has only read, so `idle_write_transaction_timeout` would not end it.
#[tokio::test]
async fn idle_timeout_ends_a_frozen_transaction_in_mariadb() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    let options = (*pool.connect_options()).clone();
    let limited =
        sqlx::mysql::MySqlPoolOptions::new().max_connections(1).connect_with(options).await.unwrap();
    let fence = MySqlFence::new("orders");
    let mut stale = fence.begin(&limited, &token("orders/1", 7, 1)).await.unwrap();
    query("SET SESSION idle_transaction_timeout = 1").execute(&mut *stale).await.unwrap();
    fence.claim(&pool, &token("orders/1", 8, 2)).await.unwrap();
    stale.commit().await.unwrap_err();
}

#[tokio::test]
async fn timed_out_claim_can_be_retried() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    let fence = MySqlFence::new("orders");
    let stale = fence.begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
    let options = (*pool.connect_options()).clone();
    let impatient =
        sqlx::mysql::MySqlPoolOptions::new().max_connections(1).connect_with(options).await.unwrap();
    query("SET SESSION innodb_lock_wait_timeout = 1").execute(&impatient).await.unwrap();
    let newer = token("orders/1", 8, 2);
    assert!(matches!(fence.claim(&impatient, &newer).await, Err(FenceError::Store(_))));
    stale.commit().await.unwrap();
    fence.claim(&impatient, &newer).await.unwrap();
}

#[tokio::test]
async fn clones_share_the_claim_cache() {
    fn assert_shareable<T: Send + Sync + Clone + 'static>(_: &T) {}
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("orders");
    assert_shareable(&fence);
    let ours: Token = token("orders/1", 7, 1);
    let claim = fence.clone().claim(&pool, &ours).await.unwrap();
    assert_shareable(&claim);
    query("DELETE FROM fence_mark").execute(&pool).await.unwrap();
    let outcome = fence.begin(&pool, &ours).await;
    assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "clones share their claims");
}

/// Otherwise the connection's next user writes into a transaction that is never committed, or the
/// connection never returns to the pool.
#[tokio::test]
async fn cancellation_leaves_the_connection_clean_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let options = (*pool.connect_options()).clone();
    let single = PgPoolOptions::new().max_connections(1).connect_with(options).await.unwrap();
    let fence = PgFence::new("orders");
    let claim = fence.claim(&single, &token("orders/1", 7, 1)).await.unwrap();
    for round in 0..30 {
        match round % 5 {
            0 => drop(cancel_after(fence.claim(&single, &token("orders/2", 7 + round, 1)), 2).await),
            polls => drop(cancel_after(claim.begin(&single), polls).await),
        }
        let name = format!("round {round}");
        let write = query("INSERT INTO register (name, value) VALUES ($1, 0)").bind(&name);
        write.execute(&single).await.unwrap();
        let seen = query("SELECT 1 FROM register WHERE name = $1").bind(&name).fetch_optional(&pool).await;
        assert!(seen.unwrap().is_some(), "{name} was not committed");
    }
}

/// As above, for MariaDB.
#[tokio::test]
async fn cancellation_leaves_the_connection_clean_in_mariadb() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    let options = (*pool.connect_options()).clone();
    let single = sqlx::mysql::MySqlPoolOptions::new().max_connections(1).connect_with(options).await.unwrap();
    for (level, isolation) in [Isolation::Inherited, Isolation::ReadCommitted].into_iter().enumerate() {
        let fence = MySqlFence::new("orders").isolation(isolation);
        let claim = fence.claim(&single, &token("orders/1", 7, 1)).await.unwrap();
        for round in 0..30 {
            match round % 5 {
                0 => drop(cancel_after(fence.claim(&single, &token("orders/2", 7 + round, 1)), 2).await),
                polls => drop(cancel_after(claim.begin(&single), polls).await),
            }
            let name = format!("level {level}, round {round}");
            let write = query("INSERT INTO register (name, value) VALUES (?, 0)").bind(&name);
            write.execute(&single).await.unwrap();
            let seen = query("SELECT 1 FROM register WHERE name = ?").bind(&name).fetch_optional(&pool).await;
            assert!(seen.unwrap().is_some(), "{name} was not committed");
        }
    }
}

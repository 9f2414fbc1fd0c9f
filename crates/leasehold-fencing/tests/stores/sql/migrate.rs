//! Tests that every service can call `migrate` at every start.

use futures_util::future::join_all;
use leasehold_fencing::{Dialect, PgFence, SqlFence, SqliteFence};
use sqlx::{AssertSqlSafe, Executor, PgPool, Pool, raw_sql};

use crate::support::databases;
use crate::support::tokens::{token, unique_name};

pub(super) async fn check_concurrent<DB: Dialect>(pool: &Pool<DB>)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    for _ in 0..5 {
        raw_sql("DROP TABLE fence_mark").execute(pool).await.unwrap();
        let fence = SqlFence::<DB>::new("orders");
        for result in join_all((0..3).map(|_| fence.migrate(pool))).await {
            result.unwrap();
        }
        fence.begin(pool, &token("orders/1", 7, 1)).await.unwrap().commit().await.unwrap();
    }
}

#[tokio::test]
async fn concurrent_migrations_succeed() {
    if let Some((pool, _database)) = databases::postgres().await {
        check_concurrent(&pool).await;
    }
    if let Some((pool, _database)) = databases::sqlite().await {
        check_concurrent(&pool).await;
    }
}

#[tokio::test]
async fn needs_no_right_to_create_an_existing_table_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let role = unique_name("role").replace('-', "_");
    let grant = format!(
        "CREATE ROLE {role} LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC; \
         GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}"
    );
    raw_sql(AssertSqlSafe(grant)).execute(&pool).await.unwrap();
    let service = PgPool::connect_with((*pool.connect_options()).clone().username(&role)).await.unwrap();
    let fence = PgFence::new("orders");
    fence.migrate(&service).await.unwrap();
    fence.begin(&service, &token("orders/1", 7, 1)).await.unwrap().commit().await.unwrap();

    raw_sql("DROP TABLE fence_mark").execute(&pool).await.unwrap();
    let error = fence.migrate(&service).await.unwrap_err();
    assert!(error.to_string().contains("permission denied"), "{error}");
}

#[tokio::test]
async fn does_not_wait_for_open_transactions() {
    if let Some((pool, _database)) = databases::postgres().await {
        let _open = PgFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        PgFence::new("orders").migrate(&pool).await.unwrap();
    }
    if let Some((pool, _database)) = databases::sqlite().await {
        let _open = SqliteFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        SqliteFence::new("orders").migrate(&pool).await.unwrap();
    }
}

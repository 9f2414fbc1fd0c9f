//! Runs the same checks on MariaDB and MySQL. They share one test per server, because MySQL starts slowly.

use std::sync::Arc;

use leasehold_fencing::{FenceError, Isolation, MySqlFence, conformance};
use leasehold_testdb::databases;
use leasehold_testdb::server::{MARIADB, MYSQL, Server};
use leasehold_testdb::sql_store::MySqlStore;
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::mysql::MySqlPoolOptions;
use sqlx::{AssertSqlSafe, MySqlPool, query, query_scalar, raw_sql};

use super::{ended_early, migrate, plain_sql, pool_reuse, prune, schema, starvation};

#[tokio::test]
async fn works_on_mariadb() {
    let Some(server) = MARIADB.get() else { return };
    check_all(server).await;
}

#[tokio::test]
async fn works_on_mysql() {
    let Some(server) = MYSQL.get() else { return };
    check_all(server).await;
}

async fn check_all(server: Arc<Server>) {
    let (pool, _database) = databases::mysql_on(server).await;
    ended_early::check_in_mysql(&pool).await;
    pool_reuse::check_in_mysql(&pool).await;
    commits_claims_with_autocommit_off(&pool).await;
    migrate::check_concurrent(&pool).await;
    migrates_without_the_right_to_create(&pool).await;
    schema::check_in_mysql(&pool).await;
    starvation::check(&pool, MySqlFence::new("orders")).await;
    conformance(&MySqlStore::new(without_autocommit(&pool, 8).await, "run").await, "run/1").await.unwrap();
    raw_sql("DELETE FROM fence_mark").execute(&pool).await.unwrap();
    plain_sql::check(&pool, "MySQL and MariaDB", |hex| format!("X'{hex}'")).await;
    prune::check(&pool).await;
    prune::check_open_transaction(&pool).await;
}

async fn without_autocommit(pool: &MySqlPool, connections: u32) -> MySqlPool {
    let options = MySqlPoolOptions::new().max_connections(connections).after_connect(|connection, _| {
        Box::pin(async move { query("SET autocommit = 0").execute(connection).await.map(drop) })
    });
    options.connect_with((*pool.connect_options()).clone()).await.unwrap()
}

async fn commits_claims_with_autocommit_off(pool: &MySqlPool) {
    let manual = without_autocommit(pool, 1).await;
    for isolation in [Isolation::Inherited, Isolation::ReadCommitted, Isolation::Serializable] {
        let name = unique_name("orders/");
        let fence = MySqlFence::new("orders").isolation(isolation);
        // NOWAIT fails if the pooled connection still has the row locked.
        let committed_mark = async || {
            let mark =
                query_scalar::<_, i64>("SELECT seq FROM fence_mark WHERE resource = ? FOR UPDATE NOWAIT");
            mark.bind(&name).fetch_one(pool).await.unwrap()
        };
        // A plain query leaves a transaction and its snapshot open on the connection.
        let read = async || query("SELECT * FROM fence_mark").fetch_all(&manual).await.unwrap();
        for sequence in [7, 8] {
            read().await;
            let claim = fence.claim(&manual, &token(&name, sequence, 1)).await.unwrap();
            assert_eq!(committed_mark().await, i64::try_from(sequence).unwrap());
            read().await;
            claim.begin(&manual).await.unwrap().commit().await.unwrap();
        }
        read().await;
        MySqlFence::new("orders").claim(pool, &token(&name, 10, 2)).await.unwrap();
        let stale = fence.claim(&manual, &token(&name, 9, 1)).await;
        assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
        assert_eq!(committed_mark().await, 10);
    }
    MySqlFence::new("orders").migrate(&manual).await.unwrap();
    let alter = raw_sql("SET lock_wait_timeout = 5; ALTER TABLE fence_mark COMMENT 'not locked'");
    alter.execute(pool).await.unwrap();
    manual.close().await;
}

async fn migrates_without_the_right_to_create(pool: &MySqlPool) {
    let user = unique_name("user").replace('-', "_");
    let grant = format!(
        "CREATE USER {user}@localhost; GRANT SELECT, INSERT, UPDATE ON fence_mark TO {user}@localhost"
    );
    raw_sql(AssertSqlSafe(grant)).execute(pool).await.unwrap();
    let service = MySqlPool::connect_with((*pool.connect_options()).clone().username(&user)).await.unwrap();
    let fence = MySqlFence::new("orders");
    fence.migrate(&service).await.unwrap();
    fence.begin(&service, &token("orders/2", 7, 1)).await.unwrap().commit().await.unwrap();
}

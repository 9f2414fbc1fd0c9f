//! Runs the conformance suite on each database.

use leasehold_fencing::conformance;
use leasehold_testdb::databases;
use leasehold_testdb::sql_store::{MySqlStore, PgStore, SqliteStore};

#[tokio::test]
async fn postgres_conforms() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    conformance(&PgStore::new(pool.clone(), "run").await, "run/1").await.unwrap();
    conformance(&PgStore::new(pool, "run").await.without_cache(), "run/2").await.unwrap();
}

#[tokio::test]
async fn mariadb_conforms() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    conformance(&MySqlStore::new(pool.clone(), "run").await, "run/1").await.unwrap();
    conformance(&MySqlStore::new(pool, "run").await.without_cache(), "run/2").await.unwrap();
}

#[tokio::test]
async fn sqlite_conforms() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    conformance(&SqliteStore::new(pool.clone(), "run").await, "run/1").await.unwrap();
    conformance(&SqliteStore::new(pool, "run").await.without_cache(), "run/2").await.unwrap();
}

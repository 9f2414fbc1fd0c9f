//! Creates a database with the test tables, and a pool for it.

use std::sync::Arc;
use std::time::Duration;

use leasehold_fencing::{MySqlFence, MySqlRowFence, PgFence, PgRowFence, SqliteFence, SqliteRowFence};
use leasehold_testkit::eventually;
use sqlx::mysql::MySqlPoolOptions;
use sqlx::postgres::PgPoolOptions;
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqlitePoolOptions, SqliteSynchronous};
use sqlx::{AssertSqlSafe, MySqlPool, PgPool, Row as _, SqlitePool, query, query_scalar, raw_sql};

use crate::server::{MARIADB, MYSQL, POSTGRES, Server};
use crate::tokens::unique_name;

/// Keeps the database's server running, or deletes its file when dropped.
#[derive(Debug)]
pub struct DatabaseGuard {
    _server: Option<Arc<Server>>,
    file: Option<std::path::PathBuf>,
}

impl Drop for DatabaseGuard {
    fn drop(&mut self) {
        for suffix in ["", "-wal", "-shm"] {
            if let Some(file) = &self.file {
                let _ = std::fs::remove_file(format!("{}{suffix}", file.display()));
            }
        }
    }
}

const REGISTER: &str = "CREATE TABLE IF NOT EXISTS register (name VARCHAR(400) PRIMARY KEY, value INTEGER)";

const APPENDED: &str =
    "CREATE TABLE IF NOT EXISTS appended (name VARCHAR(400), seq INTEGER, PRIMARY KEY (name, seq))";

pub async fn postgres() -> Option<(PgPool, DatabaseGuard)> {
    Some(postgres_on(POSTGRES.get()?).await)
}

/// Starts a server that is not shared, so the test can crash it.
pub async fn dedicated_postgres() -> Option<(PgPool, DatabaseGuard)> {
    Some(postgres_on(POSTGRES.start()?).await)
}

async fn postgres_on(server: Arc<Server>) -> (PgPool, DatabaseGuard) {
    let options = PgPoolOptions::new().max_connections(12).acquire_timeout(Duration::from_secs(20));
    let admin = options.clone().connect(&server.url).await.unwrap();
    // Each test gets its own database, so that concurrent DDL does not conflict.
    let name = unique_name("db").replace('-', "_");
    query(AssertSqlSafe(format!("CREATE DATABASE {name}"))).execute(&admin).await.unwrap();
    admin.close().await;
    let url = server.url.replace("/postgres?", &format!("/{name}?"));
    let pool = options.connect(&url).await.unwrap();
    PgFence::new("").migrate(&pool).await.unwrap();
    PgFence::new("").migrate(&pool).await.unwrap();
    query(REGISTER).execute(&pool).await.unwrap();
    query(APPENDED).execute(&pool).await.unwrap();
    for statement in PgRowFence::new("", "register", "name").migration() {
        query(AssertSqlSafe(statement)).execute(&pool).await.unwrap();
    }
    (pool, DatabaseGuard { _server: Some(server), file: None })
}

/// Creates a role, runs `setup` with `{role}` replaced by its name, and connects as that role.
pub async fn connect_as_new_role(admin: &PgPool, setup: &str) -> PgPool {
    let role = unique_name("role").replace('-', "_");
    let setup = format!("CREATE ROLE {role} LOGIN; {}", setup.replace("{role}", &role));
    raw_sql(AssertSqlSafe(setup)).execute(admin).await.unwrap();
    PgPool::connect_with((*admin.connect_options()).clone().username(&role)).await.unwrap()
}

/// Waits until a session of the pool's database waits for a lock.
pub async fn wait_until_blocked(pool: &PgPool) {
    let blocked = "SELECT EXISTS (SELECT FROM pg_stat_activity \
                   WHERE datname = current_database() AND cardinality(pg_blocking_pids(pid)) > 0)";
    let is_blocked = async || query_scalar(blocked).fetch_one(pool).await.unwrap();
    eventually("a session waits for a lock", Duration::from_secs(60), is_blocked).await;
}

/// Like [`wait_until_blocked`], for a test that runs on each server.
pub trait WaitUntilBlocked {
    async fn wait_until_blocked(&self);
}

impl WaitUntilBlocked for PgPool {
    async fn wait_until_blocked(&self) {
        wait_until_blocked(self).await;
    }
}

impl WaitUntilBlocked for MySqlPool {
    async fn wait_until_blocked(&self) {
        let table = format!("of table `{}`.", self.connect_options().get_database().unwrap());
        // `information_schema.innodb_trx` is a cache, which is not refreshed while it is polled.
        let is_blocked = async || {
            let status = raw_sql("SHOW ENGINE INNODB STATUS").fetch_one(self).await.unwrap();
            let status = String::from_utf8_lossy(status.get_unchecked("Status"));
            status.lines().any(|line| line.contains(&table) && line.ends_with(" waiting"))
        };
        eventually("a session waits for a lock", Duration::from_secs(60), is_blocked).await;
    }
}

/// Creates a database in MariaDB.
pub async fn mysql() -> Option<(MySqlPool, DatabaseGuard)> {
    Some(mysql_on(MARIADB.get()?).await)
}

/// Creates a database in each of MariaDB and MySQL, if it is installed.
pub async fn mariadb_and_mysql() -> Vec<(MySqlPool, DatabaseGuard)> {
    let mut databases = Vec::new();
    for server in [MARIADB.get(), MYSQL.get()].into_iter().flatten() {
        databases.push(mysql_on(server).await);
    }
    databases
}

pub async fn mysql_on(server: Arc<Server>) -> (MySqlPool, DatabaseGuard) {
    let options = MySqlPoolOptions::new().max_connections(12).acquire_timeout(Duration::from_secs(20));
    let admin = options.clone().connect(&server.url).await.unwrap();
    let name = unique_name("db").replace('-', "_");
    query(AssertSqlSafe(format!("CREATE DATABASE {name}"))).execute(&admin).await.unwrap();
    admin.close().await;
    let url = server.url.replace("/mysql?", &format!("/{name}?"));
    let pool = options.connect(&url).await.unwrap();
    MySqlFence::new("").migrate(&pool).await.unwrap();
    MySqlFence::new("").migrate(&pool).await.unwrap();
    // The server's default engine is MyISAM, to show that the migration does not depend on the default.
    for table in [REGISTER, APPENDED] {
        query(AssertSqlSafe(format!("{table} ENGINE = InnoDB"))).execute(&pool).await.unwrap();
    }
    for statement in MySqlRowFence::new("", "register", "name").migration() {
        query(AssertSqlSafe(statement)).execute(&pool).await.unwrap();
    }
    (pool, DatabaseGuard { _server: Some(server), file: None })
}

pub async fn sqlite() -> Option<(SqlitePool, DatabaseGuard)> {
    let file = std::env::temp_dir().join(format!("{}.sqlite", unique_name("leasehold")));
    let connect = SqliteConnectOptions::new()
        .filename(&file)
        .create_if_missing(true)
        .journal_mode(SqliteJournalMode::Wal)
        .synchronous(SqliteSynchronous::Off)
        .busy_timeout(Duration::from_secs(10));
    let pool = SqlitePoolOptions::new().max_connections(8).connect_with(connect).await.unwrap();
    SqliteFence::new("").migrate(&pool).await.unwrap();
    SqliteFence::new("").migrate(&pool).await.unwrap();
    query(REGISTER).execute(&pool).await.unwrap();
    query(APPENDED).execute(&pool).await.unwrap();
    for statement in SqliteRowFence::new("", "register", "name").migration() {
        query(AssertSqlSafe(statement)).execute(&pool).await.unwrap();
    }
    Some((pool, DatabaseGuard { _server: None, file: Some(file) }))
}

//! Tests the pruning that a fence starts automatically.

use std::time::Duration;

use leasehold_fencing::{Dialect, PgFence, SqlFence, SqliteFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::on_each_server;
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testkit::eventually;
use sqlx::pool::PoolOptions;
use sqlx::{AssertSqlSafe, Executor, MySqlPool, Pool, raw_sql};

use super::prune::{accepts, days_ago};
use crate::support::warnings::Warnings;

const PATIENCE: Duration = Duration::from_secs(30);

/// Returns a new token that is among the one in a thousand that start a prune.
fn starter(resource: &str) -> Token {
    token(resource, days_ago(0).next_multiple_of(997), 1)
}

async fn pool_of<DB: Dialect>(connections: u32, pool: &Pool<DB>) -> Pool<DB> {
    let options = PoolOptions::new().max_connections(connections);
    options.connect_with((*pool.connect_options()).clone()).await.unwrap()
}

trait Marks {
    /// Inserts `count` marks that are `days` old, and whose names start with `prefix`.
    async fn insert(&self, prefix: &str, count: usize, days: u32);

    async fn count(&self, prefix: &str) -> usize;

    async fn wait_until_pruned(&self, prefix: &str) {
        eventually("the old marks are pruned", PATIENCE, async || self.count(prefix).await == 0).await;
    }
}

impl<DB: Dialect> Marks for Pool<DB>
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    async fn insert(&self, prefix: &str, count: usize, days: u32) {
        let holder = if DB::NAME == "SQLite" { "zeroblob(16)" } else { "'0123456789abcdef'" };
        let sequence = days_ago(days);
        let rows: Vec<_> =
            (0..count).map(|number| format!("('{prefix}{number}', {sequence}, {holder})")).collect();
        let insert = format!("INSERT INTO fence_mark VALUES {}", rows.join(", "));
        raw_sql(AssertSqlSafe(insert)).execute(self).await.unwrap();
    }

    async fn count(&self, prefix: &str) -> usize {
        let select = format!("SELECT 1 FROM fence_mark WHERE resource LIKE '{prefix}%'");
        raw_sql(AssertSqlSafe(select)).fetch_all(self).await.unwrap().len()
    }
}

/// Runs the block on the database servers and on SQLite.
macro_rules! on_each_database {
    (|$pool:ident| $body:block) => {
        on_each_server!(|$pool| $body);
        if let Some(($pool, _database)) = databases::sqlite().await {
            println!("on SQLite");
            $body
        }
    };
}

#[tokio::test]
async fn fence_prunes_only_its_nested_marks_that_are_400_days_old() {
    on_each_database!(|pool| {
        let fence = SqlFence::new("orders").never_prune(["orders:leader"]);
        let long_holds = ["orders", "orders#2", "orders:leader", "orders2:1", "outbox", "outbox:1"];
        let mut kept = long_holds.map(|name| token(name, days_ago(500), 1)).to_vec();
        kept.push(token("orders:plain", 8, 1));
        let stale = token("orders:old0", days_ago(402), 1);
        for token in kept.iter().chain([&stale]) {
            SqlFence::new(token.resource()).claim(&pool, token).await.unwrap();
        }
        fence.claim(&pool, &token("orders:old0", days_ago(401), 2)).await.unwrap();
        // More than one batch examines, and sorted before the old marks.
        pool.insert("orders:aged", 5200, 399).await;
        pool.insert("orders:older", 600, 450).await;
        pool.insert("orders/old", 1, 401).await;

        fence.begin(&pool, &starter("orders:new")).await.unwrap().commit().await.unwrap();
        pool.wait_until_pruned("orders_old").await;

        assert_eq!(pool.count("orders:aged").await, 5200);
        for prefix in ["orders#", "orders:leader", "orders:plain", "orders2:", "outbox:"] {
            assert_eq!(pool.count(prefix).await, 1, "{prefix}");
        }
        assert!(!accepts(&pool, &stale).await);
        for token in kept {
            assert!(accepts(&pool, &token).await, "{token}");
        }
    });
}

#[tokio::test]
async fn claim_begin_all_and_a_sequential_begin_also_start_a_prune() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for prefix in ["a:old", "b:old", "c:old"] {
        pool.insert(prefix, 1, 401).await;
    }
    PgFence::new("a").claim(&pool, &starter("a:1")).await.unwrap();
    drop(PgFence::new("b").begin_all(&pool, [starter("b:1")]).await.unwrap());
    drop(PgFence::new("c").sequential().begin(&pool, &starter("c:1")).await.unwrap());
    pool.wait_until_pruned("_:old").await;
}

#[tokio::test]
async fn fence_with_an_empty_scope_does_not_prune_the_whole_table() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    for prefix in ["/old", ":old", "orders:"] {
        pool.insert(prefix, 1, 401).await;
    }
    SqliteFence::new("").claim(&pool, &starter(":1")).await.unwrap();
    pool.wait_until_pruned("_old").await;
    assert_eq!(pool.count("orders:").await, 1);
    assert!(accepts(&pool, &token("outbox", days_ago(500), 1)).await);
}

#[tokio::test]
async fn prune_shares_a_pool_of_one_connection_and_stops_when_it_is_closed() {
    const MARKS: usize = 10_000;
    on_each_database!(|admin| {
        let warnings = Warnings::capture();
        admin.insert("orders:old", MARKS, 401).await;
        let pool = pool_of(1, &admin).await;
        let fence = SqlFence::new("orders");
        let token = starter("orders:new");
        // The pool serves its waiters in order, so transactions and batches alternate.
        eventually("a batch is deleted between two transactions", PATIENCE, async || {
            fence.begin(&pool, &token).await.unwrap().commit().await.unwrap();
            pool.count("orders:old").await < MARKS
        })
        .await;
        pool.close().await;
        // Lets the prune end its pause and find the pool closed.
        tokio::time::sleep(Duration::from_millis(200)).await;
        assert_ne!(admin.count("orders:old").await, 0);
        assert_eq!(warnings.containing("cannot prune"), [""; 0]);
    });
}

#[tokio::test]
async fn prune_keeps_no_connection_while_a_transaction_has_the_write_lock_in_sqlite() {
    let Some((admin, _database)) = databases::sqlite().await else { return };
    admin.insert("orders:old", 1, 401).await;
    // A batch that waited for the lock would keep the second connection for longer than `acquire` waits.
    let options = (*admin.connect_options()).clone().busy_timeout(Duration::from_secs(90));
    let pool = PoolOptions::<sqlx::Sqlite>::new().max_connections(2).connect_with(options).await.unwrap();
    let tx = SqliteFence::new("orders").begin(&pool, &starter("orders:new")).await.unwrap();
    eventually("the prune opens a connection", PATIENCE, async || pool.size() == 2).await;
    assert_eq!(pool.count("orders:old").await, 1);
    tx.commit().await.unwrap();
    pool.wait_until_pruned("orders:old").await;
}

#[tokio::test]
async fn runtime_shuts_down_during_a_prune_and_leaves_no_lock() {
    const MARKS: usize = 10_000;
    on_each_database!(|admin| {
        admin.insert("orders:old", MARKS, 401).await;
        let template = admin.clone();
        let program = move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
                let pool = pool_of(2, &template).await;
                SqlFence::new("orders").claim(&pool, &starter("orders:new")).await.unwrap();
                eventually("a batch is deleted", PATIENCE, async || pool.count("orders:old").await < MARKS)
                    .await;
            });
        };
        tokio::task::spawn_blocking(program).await.unwrap();
        assert_ne!(admin.count("orders:old").await, 0);
        eventually("another program prunes the rest", PATIENCE, async || {
            SqlFence::new("orders").prune(&admin, Duration::from_hours(24)).await.unwrap();
            admin.count("orders:old").await == 0
        })
        .await;
    });
}

async fn check_role_without_delete<DB: Dialect>(service: Pool<DB>)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    let warnings = Warnings::capture();
    for scope in ["orders", "invoices"] {
        service.insert(&format!("{scope}:old"), 1, 401).await;
    }
    // With one connection, both prunes have had their turn before the later requests.
    let service = pool_of(1, &service).await;
    for request in 0..10 {
        for scope in ["orders", "invoices"] {
            let token = starter(&format!("{scope}:{request}"));
            SqlFence::new(scope).begin(&service, &token).await.unwrap().commit().await.unwrap();
        }
    }
    assert_eq!(warnings.containing("cannot prune").len(), 1);
    assert_eq!(service.count("%:old").await, 2);
    assert_eq!(service.count("#floor:").await, 0);
}

#[tokio::test]
async fn role_that_may_not_delete_keeps_working_and_gets_one_warning() {
    if let Some((admin, _database)) = databases::postgres().await {
        let grant = "GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}";
        check_role_without_delete(databases::connect_as_new_role(&admin, grant).await).await;
    }
    for (admin, _database) in databases::mariadb_and_mysql().await {
        let user = unique_name("user").replace('-', "_");
        let grant = format!(
            "CREATE USER {user}@localhost; GRANT SELECT, INSERT, UPDATE ON fence_mark TO {user}@localhost"
        );
        raw_sql(AssertSqlSafe(grant)).execute(&admin).await.unwrap();
        let options = (*admin.connect_options()).clone().username(&user);
        check_role_without_delete(MySqlPool::connect_with(options).await.unwrap()).await;
    }
}

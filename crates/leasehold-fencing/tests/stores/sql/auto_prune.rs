//! Tests the pruning that `begin` and `claim` do automatically.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use leasehold_fencing::{Dialect, MySqlFence, PgFence, SqlFence, SqliteFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::on_each_server;
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testkit::eventually;
use sqlx::pool::PoolOptions;
use sqlx::{AssertSqlSafe, Executor, FromRow, MySqlPool, Pool, query_scalar, raw_sql};
use tokio::time::{sleep, timeout};

use super::prune::{accepts, days_ago};
use crate::support::cancel::cancel_after;
use crate::support::warnings::Warnings;

/// Less than MySQL's default lock timeout.
const PATIENCE: Duration = Duration::from_secs(30);

/// One token in this many prunes.
const SHARE: u64 = 127;

/// Returns a new token whose claim prunes. So does a multiple of 997 in release 0.16.0, which these tests detect.
fn pruning(resource: &str) -> Token {
    let offset = resource.bytes().fold(0, |hash, byte| (hash * 31 + u64::from(byte)) % SHARE);
    let mut sequences = (days_ago(0).next_multiple_of(997)..).step_by(997);
    token(resource, sequences.find(|sequence| (sequence + offset).is_multiple_of(SHARE)).unwrap(), 1)
}

async fn pool_of<DB: Dialect>(connections: u32, pool: &Pool<DB>) -> Pool<DB> {
    let options = PoolOptions::new().max_connections(connections);
    options.connect_with((*pool.connect_options()).clone()).await.unwrap()
}

trait Marks {
    /// Inserts marks that are `days` old.
    async fn insert_named(&self, names: &[String], days: u32);

    /// Inserts `count` marks that are `days` old, and whose names start with `prefix`.
    async fn insert(&self, prefix: &str, count: usize, days: u32) {
        self.insert_named(&Vec::from_iter((0..count).map(|number| format!("{prefix}{number}"))), days).await;
    }

    async fn count(&self, prefix: &str) -> usize;
}

impl<DB: Dialect> Marks for Pool<DB>
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
    for<'r> (i64,): FromRow<'r, DB::Row>,
{
    async fn insert_named(&self, names: &[String], days: u32) {
        let holder = if DB::NAME == "SQLite" { "zeroblob(16)" } else { "'0123456789abcdef'" };
        let sequence = days_ago(days);
        let rows: Vec<_> = names.iter().map(|name| format!("('{name}', {sequence}, {holder})")).collect();
        let insert = format!("INSERT INTO fence_mark VALUES {}", rows.join(", "));
        raw_sql(AssertSqlSafe(insert)).execute(self).await.unwrap();
    }

    async fn count(&self, prefix: &str) -> usize {
        let select = format!("SELECT COUNT(*) FROM fence_mark WHERE resource LIKE '{prefix}%'");
        let rows = raw_sql(AssertSqlSafe(select)).fetch_all(self).await.unwrap();
        <(i64,)>::from_row(&rows[0]).unwrap().0.try_into().unwrap()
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
        pool.insert("orders:aged", 10, 399).await;
        pool.insert("orders:older", 10, 450).await;
        pool.insert("orders/old", 1, 401).await;

        for name in ["orders:new", "orders/new"] {
            fence.begin(&pool, &pruning(name)).await.unwrap().commit().await.unwrap();
        }

        assert_eq!(pool.count("orders_old").await, 0);
        assert_eq!(pool.count("orders:aged").await, 10);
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
async fn claim_begin_all_and_a_sequential_begin_also_prune() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for prefix in ["a:old", "b:old", "c:old"] {
        pool.insert(prefix, 1, 401).await;
    }
    PgFence::new("a").claim(&pool, &pruning("a:1")).await.unwrap();
    drop(PgFence::new("b").begin_all(&pool, [pruning("b:1")]).await.unwrap());
    drop(PgFence::new("c").sequential().begin(&pool, &pruning("c:1")).await.unwrap());
    assert_eq!(pool.count("_:old").await, 0);
}

#[tokio::test]
async fn only_the_first_transaction_of_a_hold_prunes() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("orders");
    let token = pruning("orders:new");
    fence.claim(&pool, &token).await.unwrap();
    pool.insert("orders:old", 1, 401).await;
    fence.begin(&pool, &token).await.unwrap().commit().await.unwrap();
    assert_eq!(pool.count("orders:old").await, 1);
}

#[tokio::test]
async fn kept_marks_do_not_fill_the_batch() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    pool.insert("orders:kept", 400, 401).await;
    pool.insert("orders:old", 1, 401).await;
    let fence = SqliteFence::new("orders").never_prune((0..400).map(|number| format!("orders:kept{number}")));
    fence.claim(&pool, &pruning("orders:z")).await.unwrap();
    assert_eq!([pool.count("orders:kept").await, pool.count("orders:old").await], [400, 0]);
}

#[tokio::test]
async fn fence_with_an_empty_scope_does_not_prune_the_whole_table() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    for prefix in [":old", "orders:"] {
        pool.insert(prefix, 1, 401).await;
    }
    SqliteFence::new("").claim(&pool, &pruning(":1")).await.unwrap();
    assert_eq!([pool.count(":old").await, pool.count("orders:").await], [0, 1]);
    assert!(accepts(&pool, &token("outbox", days_ago(500), 1)).await);
}

#[tokio::test]
async fn program_that_is_idle_between_calls_of_block_on_leaves_no_lock() {
    on_each_database!(|admin| {
        admin.insert("orders:old", 1, 401).await;
        let template = admin.clone();
        let program = tokio::task::spawn_blocking(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            let pool = runtime.block_on(pool_of(2, &template));
            runtime.block_on(async {
                let tx = SqlFence::new("orders").begin(&pool, &pruning("orders:new")).await.unwrap();
                tx.commit().await.unwrap();
            });
            (runtime, pool)
        });
        let idle_program = program.await.unwrap();

        // This needs SQLite's write lock, and the lock on the floors.
        admin.insert("invoices:old", 1, 401).await;
        let other_program = SqlFence::new("invoices");
        let pruned = timeout(PATIENCE, other_program.prune(&admin, Duration::from_hours(24))).await;
        let left = admin.count("orders:old").await;
        tokio::task::spawn_blocking(|| drop(idle_program)).await.unwrap();
        assert_eq!((pruned.unwrap().unwrap(), left), (1, 0));
    });
}

#[tokio::test]
async fn program_that_is_idle_after_a_cancelled_call_leaves_no_lock_in_sqlite() {
    let Some((admin, _database)) = databases::sqlite().await else { return };
    let other_program = tokio::runtime::Handle::current();
    let program = tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let pool = runtime.block_on(pool_of(1, &admin));
        for polls in 1.. {
            let token = pruning(&format!("orders:{polls}"));
            let fence = SqliteFence::new("orders");
            let call = async { drop(fence.begin(&pool, &token).await.unwrap()) };
            let has_ended = runtime.block_on(cancel_after(call, polls)).is_some();

            // This needs the write lock, and leaves a mark for the next batch.
            other_program.block_on(admin.insert(&format!("orders:old{polls}:"), 1, 401));
            if has_ended {
                return;
            }
        }
    });
    program.await.unwrap();
}

#[tokio::test]
async fn only_writer_of_sqlite_can_read_before_it_writes_while_marks_are_deleted() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    pool.insert("orders:old", 3000, 401).await;
    raw_sql("INSERT INTO register (name, value) VALUES ('a', 0)").execute(&pool).await.unwrap();
    for request in 0..20 {
        SqliteFence::new("orders").claim(&pool, &pruning(&format!("orders:{request}"))).await.unwrap();
        let mut tx = pool.begin().await.unwrap();
        raw_sql("SELECT value FROM register").execute(&mut *tx).await.unwrap();
        sleep(Duration::from_millis(20)).await;
        raw_sql("UPDATE register SET value = value + 1").execute(&mut *tx).await.unwrap();
        tx.commit().await.unwrap();
    }
    assert_eq!(pool.count("orders:old").await, 0);
}

#[tokio::test]
async fn other_writers_of_sqlite_do_not_stop_the_pruning() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    pool.insert("orders:old", 3000, 401).await;
    raw_sql("INSERT INTO register (name, value) VALUES ('a', 0)").execute(&pool).await.unwrap();
    let write = async {
        loop {
            raw_sql("UPDATE register SET value = value + 1").execute(&pool).await.unwrap();
            sleep(Duration::from_millis(1)).await;
        }
    };
    let claim = async {
        for request in 0..10 {
            SqliteFence::new("orders").claim(&pool, &pruning(&format!("orders:z{request}"))).await.unwrap();
        }
    };
    tokio::select! {
        () = write => unreachable!("the writer does not end"),
        () = claim => assert_eq!(pool.count("orders:old").await, 0),
    }
}

#[tokio::test]
async fn pool_of_one_connection_keeps_working_while_another_session_has_locked_the_floor() {
    on_each_server!(|admin| {
        let warnings = Warnings::capture();
        let pool = pool_of(1, &admin).await;
        let fence = SqlFence::new("orders");
        let request = async |name: String| {
            fence.begin(&pool, &pruning(&name)).await.unwrap().commit().await.unwrap();
            pool.count("orders:old").await
        };
        let create_floor = "INSERT INTO fence_mark VALUES ('', 0, '0123456789abcdef')";
        let lock_floor = "SELECT 1 FROM fence_mark WHERE resource = '' FOR UPDATE";
        for (lock, days) in [(create_floor, 402), (lock_floor, 401)] {
            admin.insert("orders:old", 1, days).await;
            let mut other = admin.begin().await.unwrap();
            raw_sql(lock).execute(&mut *other).await.unwrap();
            for number in 0..5 {
                assert_eq!(timeout(PATIENCE, request(format!("orders:{days}:{number}"))).await, Ok(1));
            }
            other.rollback().await.unwrap();
            assert_eq!(request(format!("orders:{days}")).await, 0);
        }
        assert_eq!(warnings.containing("cannot prune"), [""; 0]);
    });
}

/// `NOWAIT` does not cover the insert of a floor.
#[tokio::test]
async fn batch_gives_up_on_a_locked_gap_and_restores_the_lock_timeout_in_mysql() {
    for (admin, _database) in databases::mariadb_and_mysql().await {
        admin.insert("orders:old", 1, 401).await;
        let pool = pool_of(1, &admin).await;
        raw_sql("SET innodb_lock_wait_timeout = 77").execute(&pool).await.unwrap();
        let mut other = admin.begin().await.unwrap();
        raw_sql("SELECT 1 FROM fence_mark WHERE resource = '' FOR UPDATE")
            .execute(&mut *other)
            .await
            .unwrap();

        timeout(PATIENCE, MySqlFence::new("orders").claim(&pool, &pruning("orders:z")))
            .await
            .unwrap()
            .unwrap();
        assert_eq!(pool.count("orders:old").await, 1);
        let lock_timeout = query_scalar::<_, u64>("SELECT CAST(@@innodb_lock_wait_timeout AS UNSIGNED)");
        assert_eq!(lock_timeout.fetch_one(&pool).await.unwrap(), 77);
    }
}

#[tokio::test]
async fn pool_is_used_only_by_the_calling_task() {
    tokio::task_local!(static TENANT: u32);
    let Some((admin, _database)) = databases::sqlite().await else { return };
    admin.insert("orders:old", 1, 401).await;
    let has_lacked_tenant = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&has_lacked_tenant);
    let options = PoolOptions::<sqlx::Sqlite>::new().max_connections(1).before_acquire(move |_, _| {
        flag.fetch_or(TENANT.try_get().is_err(), Ordering::Relaxed);
        Box::pin(async { Ok(true) })
    });
    let pool = options.connect_lazy_with((*admin.connect_options()).clone());

    TENANT.scope(1, SqliteFence::new("orders").claim(&pool, &pruning("orders:new"))).await.unwrap();
    eventually("the mark is pruned", PATIENCE, async || admin.count("orders:old").await == 0).await;
    assert!(!has_lacked_tenant.load(Ordering::Relaxed));
}

#[tokio::test]
async fn begin_succeeds_although_its_batch_loses_the_connection() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    admin.insert("orders:old", 1, 401).await;
    let trigger = "CREATE FUNCTION disconnect() RETURNS trigger LANGUAGE plpgsql
                       AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NULL; END';
                   CREATE TRIGGER disconnect BEFORE DELETE ON fence_mark EXECUTE FUNCTION disconnect()";
    raw_sql(trigger).execute(&admin).await.unwrap();
    let pool = pool_of(1, &admin).await;
    PgFence::new("orders").begin(&pool, &pruning("orders:new")).await.unwrap().commit().await.unwrap();
    assert_eq!(admin.count("orders:old").await, 1);
}

async fn check_role_without_delete<DB: Dialect>(service: &Pool<DB>)
where
    Pool<DB>: Marks,
{
    service.insert("orders:old", 1, 401).await;
    for request in 0..3 {
        let token = pruning(&format!("orders:{request}"));
        SqlFence::new("orders").begin(service, &token).await.unwrap().commit().await.unwrap();
    }
    assert_eq!([service.count("orders:old").await, service.count("#floor:").await], [1, 0]);
}

/// A process warns once for each SQLSTATE, so no other test may cause these errors.
#[tokio::test]
async fn role_that_may_not_delete_keeps_working_and_gets_one_warning() {
    if let Some((admin, _database)) = databases::postgres().await {
        let warnings = Warnings::capture();
        let grant = "GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}";
        let service = databases::connect_as_new_role(&admin, grant).await;
        check_role_without_delete(&service).await;
        assert_eq!(warnings.containing("cannot prune").len(), 1);

        let fence = PgFence::new("orders");
        fence.claim(&service, &pruning("orders:fails")).await.unwrap();
        fence.claim(&admin, &pruning("orders:skips")).await.unwrap();
        assert_eq!(admin.count("orders:old").await, 1, "a fence pauses after a failed batch");
    }
    let warnings = Warnings::capture();
    for (admin, _database) in databases::mariadb_and_mysql().await {
        let user = unique_name("user").replace('-', "_");
        let grant = format!(
            "CREATE USER {user}@localhost; GRANT SELECT, INSERT, UPDATE ON fence_mark TO {user}@localhost"
        );
        raw_sql(AssertSqlSafe(grant)).execute(&admin).await.unwrap();
        let options = (*admin.connect_options()).clone().username(&user);
        check_role_without_delete(&MySqlPool::connect_with(options).await.unwrap()).await;
        assert_eq!(warnings.containing("cannot prune").len(), 1);
    }
}

/// Adds 1,000 names in each step, and keeps those of the last two fifths of the steps young. With
/// `LEASEHOLD_TEST_DAYS=1000`, each step is a day.
///
/// The marks are inserted in bulk, and only the tokens that prune are claimed. Each gets a new fence, as in a program
/// that makes one transaction and exits.
async fn assert_table_stays_bounded(name: fn(usize) -> String) {
    const NAMES_PER_STEP: usize = 1000;
    let steps: usize = std::env::var("LEASEHOLD_TEST_DAYS").map_or(10, |days| days.parse().unwrap());
    let young_steps = steps * 2 / 5;
    let numbers = |step: usize| step * NAMES_PER_STEP..(step + 1) * NAMES_PER_STEP;
    on_each_database!(|pool| {
        let mut largest = 0;
        for step in 0..steps {
            pool.insert_named(&Vec::from_iter(numbers(step).map(name)), 1).await;
            if let Some(old_step) = step.checked_sub(young_steps) {
                let names = Vec::from_iter(numbers(old_step).map(name)).join("', '");
                let age =
                    format!("UPDATE fence_mark SET seq = {} WHERE resource IN ('{names}')", days_ago(401));
                raw_sql(AssertSqlSafe(age)).execute(&pool).await.unwrap();
            }
            for number in numbers(step).filter(|number| (*number as u64).is_multiple_of(SHARE)) {
                SqlFence::new("orders").claim(&pool, &pruning(&name(number))).await.unwrap();
            }
            if (step + 1).is_multiple_of(steps.div_ceil(20)) {
                largest = largest.max(pool.count("orders:").await);
            }
        }
        println!("at most {largest} marks, such as {}", name(12_345));
        assert!(largest <= young_steps * NAMES_PER_STEP * 3 / 2);
    });
}

#[tokio::test]
async fn table_stays_bounded_with_random_names() {
    let name = |number| format!("orders:{:016x}", fastrand::Rng::with_seed(number as u64).u64(..));
    assert_table_stays_bounded(name).await;
}

#[tokio::test]
async fn table_stays_bounded_with_rising_numbers() {
    assert_table_stays_bounded(|number| format!("orders:{number}")).await;
}

#[tokio::test]
async fn table_stays_bounded_with_rising_numbers_of_unequal_tenants() {
    assert_table_stays_bounded(|number| match number % 10 {
        0..2 => format!("orders:a{}:{number}", number % 7),
        2..6 => format!("orders:eu:b:INV-{number:08}:items"),
        _ => format!("orders:z{number:08}"),
    })
    .await;
}

//! Measures the cost of fencing as a ratio to the same work without it. Unfenced and fenced rounds
//! alternate, and the ratio compares their medians.
//!
//! Run with `cargo bench -p leasehold-fencing`.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a benchmark panics if its setup fails")]

use std::collections::HashMap;
use std::hint::black_box;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use leasehold_fencing::{Gate, Token};

fn main() {
    if sql::is_child() {
        return sql::measure_all();
    }
    gate();
    sql::ratios();
}

/// Uses the median so that one slow flush does not skew the result.
fn median(mut rounds: Vec<Duration>) -> Duration {
    rounds.sort_unstable();
    rounds[rounds.len() / 2]
}

fn report(label: &str, unfenced: Duration, fenced: Duration, target: f64) {
    let ratio = fenced.as_secs_f64() / unfenced.as_secs_f64();
    println!(
        "{label}: unfenced {unfenced:?}, fenced {fenced:?}, ratio {ratio:.2} (target: at most {target})"
    );
}

fn gate() {
    const RESOURCES: u32 = 1_000;
    const CALLS: u32 = 200_000;
    let tokens: Vec<Token> = (0..RESOURCES)
        .map(|number| Token::new(format!("orders/{number}"), 7, [1; 16]).expect("a token"))
        .collect();
    let map: Mutex<HashMap<Arc<str>, u64>> =
        Mutex::new(tokens.iter().map(|token| (token.resource().into(), token.sequence())).collect());
    let gate = Gate::new();
    for token in &tokens {
        gate.admit(token).expect("the token is newer");
    }
    let mut unfenced = Vec::new();
    let mut fenced = Vec::new();
    for _ in 0..21 {
        let started = Instant::now();
        for token in tokens.iter().cycle().take(CALLS as usize) {
            let map = map.lock().expect("not poisoned");
            black_box(map.get(black_box(token.resource())).copied());
        }
        unfenced.push(started.elapsed() / CALLS);
        let started = Instant::now();
        for token in tokens.iter().cycle().take(CALLS as usize) {
            black_box(gate.admit(black_box(token)).is_ok());
        }
        fenced.push(started.elapsed() / CALLS);
    }
    report(
        "Gate::admit, compared with a HashMap lookup under a mutex",
        median(unfenced),
        median(fenced),
        3.0,
    );
}

mod sql {
    use std::process::Command;
    use std::time::{Duration, Instant};

    use leasehold_fencing::{PgFence, PgRowFence, Token};
    use sqlx::postgres::PgPoolOptions;
    use sqlx::{AssertSqlSafe, PgPool, query, query_scalar};

    use super::{median, report};

    const READ: &str = "SELECT quantity FROM stock WHERE id = $1";
    const WRITE: &str = "UPDATE stock SET quantity = $1 WHERE id = $2";
    pub(super) const ROUNDS: u64 = 1_500;

    const CHILD: &str = "LEASEHOLD_BENCH_CHILD";

    pub(super) fn is_child() -> bool {
        std::env::var_os(CHILD).is_some()
    }

    /// Runs each configuration in a child process, because an environment variable sets the server's
    /// durability.
    pub(super) fn ratios() {
        for (label, durable) in [("default durability", true), ("no flush to disk", false)] {
            println!("With {label}:");
            let mut child = Command::new(std::env::current_exe().expect("the benchmark's path is known"));
            child.env(CHILD, "1").env_remove("LEASEHOLD_DURABLE");
            if durable {
                child.env("LEASEHOLD_DURABLE", "1");
            }
            assert!(child.status().expect("the child process starts").success());
        }
    }

    pub(super) fn measure_all() {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().expect("a runtime");
        runtime.block_on(measure_postgres());
        runtime.block_on(super::mariadb::measure());
    }

    async fn measure_postgres() {
        let Some(server) = leasehold_testdb::server::POSTGRES.get() else { return };
        println!(" PostgreSQL:");
        let pool = PgPoolOptions::new().max_connections(4).connect(&server.url).await.expect("a pool");
        PgFence::new("").migrate(&pool).await.expect("migrated");
        let table = "CREATE TABLE stock (id BIGINT PRIMARY KEY, quantity BIGINT NOT NULL)";
        query(table).execute(&pool).await.expect("a table");
        for statement in PgRowFence::new("", "stock", "id").migration() {
            query(AssertSqlSafe(statement)).execute(&pool).await.expect("columns");
        }
        query("INSERT INTO stock SELECT n, 0 FROM generate_series(1, 1000) n")
            .execute(&pool)
            .await
            .expect("rows");
        query("ALTER TABLE stock SET (autovacuum_enabled = off)")
            .execute(&pool)
            .await
            .expect("autovacuum is disabled");

        let fence = PgFence::new("orders");
        let sequential = PgFence::new("orders").sequential();
        let rows = PgRowFence::new("orders", "stock", "id");
        let mut unfenced = Vec::new();
        let mut later = Vec::new();
        let mut separate_claim = Vec::new();
        let mut row_read = Vec::new();
        let mut row_write = Vec::new();
        let mut inline_claim = Vec::new();
        let mut check_new_token = Vec::new();
        let mut check_new_resource = Vec::new();
        let mut check_later = Vec::new();
        for id in 1..=1000 {
            checked(&pool, &fence, &clock_token(format!("orders/{id}"), 0), id).await;
        }
        for round in 0..ROUNDS {
            let id = i64::try_from(round % 1000 + 1).expect("the ID fits in an i64");
            let token = |sequence| Token::new(format!("orders:{id}"), sequence, [1; 16]).expect("a token");
            unfenced.push(timed(unfenced_transaction(&pool, id)).await);
            inline_claim.push(timed(fenced(&pool, &sequential, &token(2 * round + 1), id)).await);
            separate_claim.push(timed(fenced(&pool, &fence, &token(2 * round + 2), id)).await);
            later.push(timed(fenced(&pool, &fence, &token(2 * round + 2), id)).await);
            row_read.push(timed(row_claim_and_read(&pool, &rows, &token(2 * round + 2), id)).await);
            row_write.push(timed(row_claim_on_write(&pool, &rows, &token(2 * round + 2), id)).await);
            let next_holder = clock_token(format!("orders/{id}"), round + 1);
            check_new_token.push(timed(checked(&pool, &fence, &next_holder, id)).await);
            check_later.push(timed(checked(&pool, &fence, &next_holder, id)).await);
            let first_holder = clock_token(format!("orders/new/{round}"), round);
            check_new_resource.push(timed(checked(&pool, &fence, &first_holder, id)).await);
        }
        let after_warm_up = |rounds: Vec<Duration>| median(rounds[100..].to_vec());
        let unfenced = after_warm_up(unfenced);
        report("  fence_check, new token", unfenced, after_warm_up(check_new_token), 1.5);
        report("  fence_check, new token and resource", unfenced, after_warm_up(check_new_resource), 1.5);
        report("  fence_check, later transaction", unfenced, after_warm_up(check_later), 1.25);
        report("  later transaction of a hold", unfenced, after_warm_up(later), 1.25);
        report("  first transaction, sequential()", unfenced, after_warm_up(inline_claim), 1.25);
        report("  first transaction, separate claim", unfenced, after_warm_up(separate_claim), 1.25);
        report("  row-level, claim_and_read", unfenced, after_warm_up(row_read), 1.1);
        report("  row-level, claim in the write", unfenced, after_warm_up(row_write), 1.1);
    }

    pub(super) async fn timed(work: impl Future<Output = ()>) -> Duration {
        let started = Instant::now();
        work.await;
        started.elapsed()
    }

    async fn unfenced_transaction(pool: &PgPool, id: i64) {
        let mut tx = pool.begin().await.expect("BEGIN");
        let value: i64 = query_scalar(READ).bind(id).fetch_one(&mut *tx).await.expect("read");
        query(WRITE).bind(value + 1).bind(id).execute(&mut *tx).await.expect("write");
        tx.commit().await.expect("COMMIT");
    }

    async fn fenced(pool: &PgPool, fence: &PgFence, token: &Token, id: i64) {
        let mut tx = fence.begin(pool, token).await.expect("fenced BEGIN");
        let value: i64 = query_scalar(READ).bind(id).fetch_one(&mut *tx).await.expect("read");
        query(WRITE).bind(value + 1).bind(id).execute(&mut *tx).await.expect("write");
        tx.commit().await.expect("COMMIT");
    }

    /// Returns a token like a lock's, whose sequence is a time. `fence_check` compares only those with the floors.
    pub(super) fn clock_token(resource: String, offset: u64) -> Token {
        Token::new(resource, 1_800_000_000_000_000 + offset, [0x6f; 16]).expect("a token")
    }

    async fn checked(pool: &PgPool, fence: &PgFence, token: &Token, id: i64) {
        let mut tx = pool.begin().await.expect("BEGIN");
        fence.check(&mut tx, token).await.expect("fence_check");
        let value: i64 = query_scalar(READ).bind(id).fetch_one(&mut *tx).await.expect("read");
        query(WRITE).bind(value + 1).bind(id).execute(&mut *tx).await.expect("write");
        tx.commit().await.expect("COMMIT");
    }

    async fn row_claim_and_read(pool: &PgPool, rows: &PgRowFence, token: &Token, id: i64) {
        let mut tx = pool.begin().await.expect("BEGIN");
        let (claim, (value,)): (_, (i64,)) =
            rows.claim_and_read(&mut tx, token, id, "quantity").await.expect("claimed");
        claim.set("quantity = $1").bind(value + 1).execute(&mut tx).await.expect("write");
        tx.commit().await.expect("COMMIT");
    }

    async fn row_claim_on_write(pool: &PgPool, rows: &PgRowFence, token: &Token, id: i64) {
        let mut tx = pool.begin().await.expect("BEGIN");
        let _: i64 = query_scalar(READ).bind(id).fetch_one(&mut *tx).await.expect("read");
        let write = rows.set(token, id, "quantity = quantity + 1");
        write.execute(&mut tx).await.expect("write");
        tx.commit().await.expect("COMMIT");
    }
}

mod mariadb {
    use leasehold_fencing::{MySqlFence, Token};
    use sqlx::{AssertSqlSafe, MySqlPool, query, query_scalar, raw_sql};

    use super::sql::{ROUNDS, clock_token, timed};
    use super::{median, report};

    pub(super) async fn measure() {
        let Some((pool, _database)) = leasehold_testdb::databases::mysql().await else { return };
        let setup = "CREATE TABLE stock (id BIGINT PRIMARY KEY, quantity BIGINT NOT NULL) ENGINE = InnoDB; \
                     INSERT INTO stock VALUES (1, 0)";
        raw_sql(setup).execute(&pool).await.expect("a table");
        // One connection, so that its settings apply to every transaction.
        let options = pool.options().clone().max_connections(1);
        let pool = options.connect_with((*pool.connect_options()).clone()).await.expect("a pool");
        for level in ["REPEATABLE READ", "READ COMMITTED"] {
            println!(" MariaDB at {level}:");
            let set_level = format!("SET SESSION TRANSACTION ISOLATION LEVEL {level}");
            raw_sql(AssertSqlSafe(set_level)).execute(&pool).await.expect("the level is set");
            let mut rounds: [Vec<_>; 4] = Default::default();
            for round in 0..ROUNDS {
                let next_holder = clock_token(format!("orders/{level}"), round);
                let first_holder = clock_token(format!("orders/{level}/{round}"), round);
                let tokens = [None, Some(&next_holder), Some(&next_holder), Some(&first_holder)];
                for (times, token) in rounds.iter_mut().zip(tokens) {
                    times.push(timed(transaction(&pool, token)).await);
                }
            }
            let [unfenced, new_token, later, new_resource] =
                rounds.map(|times| median(times[100..].to_vec()));
            report("  fence_check, new token", unfenced, new_token, 2.5);
            report("  fence_check, new token and resource", unfenced, new_resource, 2.5);
            report("  fence_check, later transaction", unfenced, later, 2.5);
        }
    }

    async fn transaction(pool: &MySqlPool, token: Option<&Token>) {
        let mut tx = pool.begin().await.expect("BEGIN");
        if let Some(token) = token {
            MySqlFence::new("orders").check(&mut tx, token).await.expect("fence_check");
        }
        let read = query_scalar("SELECT quantity FROM stock WHERE id = ?").bind(1);
        let value: i64 = read.fetch_one(&mut *tx).await.expect("read");
        let write = query("UPDATE stock SET quantity = ? WHERE id = ?").bind(value + 1).bind(1);
        write.execute(&mut *tx).await.expect("write");
        tx.commit().await.expect("COMMIT");
    }
}

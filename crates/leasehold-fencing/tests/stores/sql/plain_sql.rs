//! Runs the SQL from `docs/reference/plain-sql.md`, alone and together with the fence.

use std::time::Duration;

use leasehold_fencing::{Dialect, FenceError, SqlFence};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::{AssertSqlSafe, Executor, Pool, Transaction, raw_sql};
use tokio::time::timeout;

const PAGE: &str = include_str!("../../../../../docs/reference/plain-sql.md");

/// Returns the statements of the first SQL block under `heading`, with the named parameters filled in.
pub(super) fn statements(heading: &str, values: &[(&str, String)]) -> Vec<AssertSqlSafe<String>> {
    let (_, section) = PAGE.split_once(&format!("# {heading}\n")).unwrap();
    let block = section.split_once("```sql\n").unwrap().1.split_once("```").unwrap().0;
    let block = values.iter().fold(block.to_owned(), |sql, (name, value)| sql.replace(name, value));
    block.split_terminator(";\n").map(|statement| AssertSqlSafe(statement.to_owned())).collect()
}

/// `blob` turns hexadecimal digits into a literal.
pub(super) async fn check<DB: Dialect>(pool: &Pool<DB>, heading: &str, blob: fn(&str) -> String)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    check_one_row(pool).await;
    let begin = async |resource: &str, sequence: u64, holder: u8| {
        let values = [
            (":resource", format!("'{resource}'")),
            (":fence", sequence.to_string()),
            (":holder", blob(&format!("{holder:02x}").repeat(16))),
        ];
        let mut statements = statements(heading, &values).into_iter();
        let mut tx = pool.begin_with(statements.next().unwrap()).await.unwrap();
        let mut is_below_floor = false;
        let mut has_mark = false;
        for statement in statements {
            if statement.0.starts_with("UPDATE") {
                let floors = self::statements("After pruning", &values).remove(0);
                is_below_floor = !raw_sql(floors).fetch_all(&mut *tx).await.unwrap().is_empty();
            }
            has_mark = !raw_sql(statement).fetch_all(&mut *tx).await.unwrap().is_empty();
        }
        let accepted = has_mark && !is_below_floor;
        accepted.then_some::<Transaction<'static, DB>>(tx)
    };
    let name = "orders/plain-sql";
    for (sequence, holder, accepted) in
        [(7, 1, true), (7, 1, true), (7, 2, false), (6, 1, false), (8, 2, true)]
    {
        let tx = begin(name, sequence, holder).await;
        assert_eq!(tx.is_some(), accepted, "{sequence}, {holder}");
        if let Some(tx) = tx {
            tx.commit().await.unwrap();
        }
    }

    // Each side waits for the other's open transaction, and then shuts out its holder.
    let fence = SqlFence::<DB>::new("orders");
    let pause = Duration::from_millis(200);
    let open = fence.begin(pool, &token(name, 8, 2)).await.unwrap();
    let mut waiting = Box::pin(begin(name, 9, 3));
    assert!(timeout(pause, &mut waiting).await.is_err(), "the plain SQL did not wait");
    open.commit().await.unwrap();
    let open = waiting.await.unwrap();
    let newest = token(name, 10, 4);
    let mut waiting = Box::pin(fence.claim(pool, &newest));
    assert!(timeout(pause, &mut waiting).await.is_err(), "the fence did not wait");
    open.commit().await.unwrap();
    waiting.await.unwrap();
    assert!(begin(name, 9, 3).await.is_none());
    begin(name, 11, 5).await.unwrap().commit().await.unwrap();
    assert!(matches!(fence.begin(pool, &newest).await, Err(FenceError::Stale { .. })));

    let pruned = 1_600_000_000_000_000;
    begin("orders/pruned", pruned, 1).await.unwrap().commit().await.unwrap();
    begin("orders/leader", pruned - 9, 1).await.unwrap().commit().await.unwrap();
    assert_eq!(fence.never_prune(["orders/leader"]).prune(pool, Duration::ZERO).await.unwrap(), 1);
    assert!(begin("orders/leader", pruned - 9, 1).await.is_some(), "the mark was kept");
    assert!(begin("invoices/1", pruned - 9, 1).await.is_some(), "the scope was not pruned");
    assert!(begin("orders/pruned", pruned - 1, 2).await.is_none());
    assert!(begin("orders/pruned", pruned + 5, 2).await.is_some());
}

async fn check_one_row<DB: Dialect>(pool: &Pool<DB>)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    let create =
        "CREATE TABLE stock (id INTEGER PRIMARY KEY, quantity INTEGER); INSERT INTO stock VALUES (42, 10)";
    raw_sql(create).execute(pool).await.unwrap();
    let run = async |heading: &str, skip: usize, fence: u64, quantity: u32| {
        let values =
            [(":id", "42".into()), (":fence", fence.to_string()), (":quantity", quantity.to_string())];
        for statement in statements(heading, &values).into_iter().skip(skip) {
            raw_sql(statement).execute(pool).await.unwrap();
        }
        let stored = format!("SELECT 1 FROM stock WHERE quantity = {quantity}");
        !raw_sql(AssertSqlSafe(stored)).fetch_all(pool).await.unwrap().is_empty()
    };
    raw_sql(statements("One write per hold", &[]).remove(0)).execute(pool).await.unwrap();
    let unset = [(":id", "42".into()), (":fence", "0".into()), (":quantity", "1".into())];
    assert!(raw_sql(statements("One write per hold", &unset).remove(1)).execute(pool).await.is_err());
    assert!(run("One write per hold", 1, 7, 9).await);
    assert!(!run("One write per hold", 1, 7, 8).await, "a second write of the same hold");
    assert!(!run("One write per hold", 1, 6, 8).await);
    assert!(run("Read, then write", 0, 8, 5).await);
    assert!(run("Read, then write", 2, 8, 4).await, "a second write of the same hold");
    assert!(!run("Read, then write", 0, 7, 3).await);
    assert!(!run("Read, then write", 2, 9, 3).await, "a write without a claim");
}

#[tokio::test]
async fn documented_sql_fences_writes() {
    if let Some((pool, _database)) = databases::postgres().await {
        check(&pool, "PostgreSQL", |hex| format!("decode('{hex}', 'hex')")).await;
    }
    if let Some((pool, _database)) = databases::sqlite().await {
        check(&pool, "SQLite", |hex| format!("X'{hex}'")).await;
    }
}

#[tokio::test]
async fn documented_sql_rejects_a_stale_token_after_an_earlier_read_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        let fence = SqlFence::new("orders");
        fence.claim(&pool, &token("orders/1", 7, 1)).await.unwrap();
        let mut tx = pool.begin().await.unwrap();
        raw_sql("SELECT * FROM register").execute(&mut *tx).await.unwrap();
        fence.claim(&pool, &token("orders/1", 8, 2)).await.unwrap();
        let values = [
            (":resource", "'orders/1'".to_owned()),
            (":fence", "7".to_owned()),
            (":holder", format!("X'{}'", "01".repeat(16))),
        ];
        // Skips `BEGIN`.
        for statement in statements("MySQL and MariaDB", &values).into_iter().skip(1) {
            assert!(raw_sql(statement).fetch_all(&mut *tx).await.unwrap().is_empty());
        }
    }
}

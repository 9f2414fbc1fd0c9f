//! Tests commits of transactions that have failed or already ended.

use std::time::Duration;

use leasehold_fencing::{FenceError, MySqlFence, PgFence, SqliteFence, SqliteRowFence};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::error::DatabaseError;
use sqlx::mysql::MySqlPoolOptions;
use sqlx::postgres::PgPoolOptions;
use sqlx::sqlite::{SqliteJournalMode, SqlitePoolOptions};
use sqlx::{AssertSqlSafe, Connection, MySqlConnection, query, query_scalar, raw_sql};

use crate::support::cancel::cancel_after;

async fn write(connection: &mut MySqlConnection, name: &str, value: i32) -> Result<(), sqlx::Error> {
    let write = query("UPDATE register SET value = ? WHERE name = ?").bind(value).bind(name);
    write.execute(connection).await.map(drop)
}

/// The first trigger inserts two rows, and the second passes only once both exist.
#[tokio::test]
async fn allows_deferred_triggers_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let schema = "
        CREATE TABLE booked (amount INT);
        CREATE TABLE ledger (amount INT);
        CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            INSERT INTO ledger VALUES (new.amount);
            INSERT INTO ledger VALUES (-new.amount);
            RETURN NULL;
        END $$;
        CREATE FUNCTION balance() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF (SELECT sum(amount) FROM ledger) <> 0 THEN RAISE 'out of balance'; END IF;
            RETURN NULL;
        END $$;
        CREATE CONSTRAINT TRIGGER book AFTER INSERT ON booked DEFERRABLE INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION book();
        CREATE CONSTRAINT TRIGGER balance AFTER INSERT ON ledger DEFERRABLE INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION balance();";
    raw_sql(schema).execute(&pool).await.unwrap();
    let mut tx = PgFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
    query("INSERT INTO booked VALUES (5)").execute(&mut *tx).await.unwrap();
    tx.commit().await.unwrap();
}

/// A deadlock rolls back the whole transaction, and the session continues outside of one.
#[tokio::test]
async fn fails_after_a_deadlock_in_mariadb() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    for name in ["a", "b"] {
        query("INSERT INTO register (name, value) VALUES (?, 0)").bind(name).execute(&pool).await.unwrap();
    }
    let fence = MySqlFence::new("orders");
    let mut tx = fence.begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
    write(&mut tx, "a", 1).await.unwrap();
    // The server aborts the smaller transaction, so make the other one larger.
    let mut other = pool.begin().await.unwrap();
    for seq in 0..100 {
        let append = query("INSERT INTO appended (name, seq) VALUES ('other', ?)").bind(seq);
        append.execute(&mut *other).await.unwrap();
    }
    write(&mut other, "b", 2).await.unwrap();
    let (ours, theirs) = tokio::join!(write(&mut tx, "b", 1), write(&mut other, "a", 2));
    let deadlock = ours.unwrap_err();
    assert!(deadlock.to_string().contains("1213"), "{deadlock}");
    theirs.unwrap();
    other.commit().await.unwrap();

    // The rollback released the lock on the mark.
    fence.claim(&pool, &token("orders/1", 8, 2)).await.unwrap();
    let error = tx.commit().await.unwrap_err();
    assert!(error.to_string().contains("not fenced"), "{error}");
    fence.begin(&pool, &token("orders/1", 8, 2)).await.unwrap().commit().await.unwrap();
}

#[tokio::test]
async fn nested_transactions_work_in_mariadb() {
    let Some((pool, _database)) = databases::mysql().await else { return };
    query("INSERT INTO register (name, value) VALUES ('a', 0)").execute(&pool).await.unwrap();
    let fence = MySqlFence::new("orders");
    let mut tx = fence.begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
    for value in 1..=4 {
        let mut inner = tx.begin().await.unwrap();
        write(&mut inner, "a", value).await.unwrap();
        match value {
            1 | 2 => inner.commit().await.unwrap(),
            3 => inner.rollback().await.unwrap(),
            _ => drop(inner),
        }
    }
    tx.commit().await.unwrap();
    let value: i32 = query_scalar("SELECT value FROM register").fetch_one(&pool).await.unwrap();
    assert_eq!(value, 2);
}

/// After an automatic rollback, sqlx turns a nested transaction into a new top-level one.
#[tokio::test]
async fn fails_after_an_automatic_rollback_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("orders");
    for nested in ["none", "committed", "dropped", "raw"] {
        let mut tx = fence.begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        let conflicting = "INSERT OR ROLLBACK INTO register (name, value) VALUES ('a', 1), ('a', 1)";
        query(conflicting).execute(&mut *tx).await.unwrap_err();
        match nested {
            "committed" => tx.begin().await.unwrap().commit().await.unwrap(),
            "dropped" => drop(tx.begin().await.unwrap()),
            "raw" => drop(raw_sql("SAVEPOINT own").execute(&mut *tx).await.unwrap()),
            _ => {}
        }
        tx.commit().await.unwrap_err();
    }
    fence.begin(&pool, &token("orders/1", 7, 1)).await.unwrap().commit().await.unwrap();
}

/// Without WAL mode, a reader blocks a statement's commit, which happens after the statement has returned
/// its rows.
#[tokio::test]
async fn claim_blocked_by_a_reader_fails_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let options = (*pool.connect_options()).clone();
    pool.close().await;
    let options = options.journal_mode(SqliteJournalMode::Delete).busy_timeout(Duration::ZERO);
    let pool = SqlitePoolOptions::new().max_connections(3).connect_with(options).await.unwrap();
    query("INSERT INTO register (name, value) VALUES ('a', 1)").execute(&pool).await.unwrap();
    let fence = SqliteFence::new("orders");
    let rows = SqliteRowFence::new("orders", "register", "name");
    let ours = token("orders/1", 7, 1);
    let mut other = pool.acquire().await.unwrap();

    let mut reader = pool.begin().await.unwrap();
    query("SELECT value FROM register").fetch_all(&mut *reader).await.unwrap();
    let outcome = fence.claim(&pool, &ours).await;
    assert!(matches!(outcome, Err(FenceError::Store(_))), "{outcome:?}");
    let outcome = rows.claim_and_read::<_, (i32,)>(&mut other, &ours, "a", "value").await;
    assert!(matches!(outcome, Err(FenceError::Store(_))), "{outcome:?}");
    reader.rollback().await.unwrap();

    fence.begin(&pool, &ours).await.unwrap().commit().await.unwrap();
    let (_, (value,)): (_, (i32,)) = rows.claim_and_read(&mut other, &ours, "a", "value").await.unwrap();
    assert_eq!(value, 1);
}

/// PostgreSQL would turn a plain COMMIT into a rollback without an error.
#[tokio::test]
async fn fails_after_a_failed_statement_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders");
    for (number, fence) in [fence.clone(), fence.sequential()].iter().enumerate() {
        let ours = token(&format!("orders/{number}"), 7, 1);
        let mut tx = fence.begin(&pool, &ours).await.unwrap();
        query("INSERT INTO register (name, value) VALUES ('a', 1)").execute(&mut *tx).await.unwrap();
        query("SELECT 1 / 0").execute(&mut *tx).await.unwrap_err();
        let error = tx.commit().await.unwrap_err();
        let code = error.as_database_error().and_then(DatabaseError::code);
        assert_eq!(code.as_deref(), Some("25P02"), "{error}");
    }
}

/// sqlx rolls back both transactions, so later writes would be committed immediately.
#[tokio::test]
async fn fails_after_a_cancelled_nested_begin_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let options = (*pool.connect_options()).clone();
    let single = PgPoolOptions::new().max_connections(1).connect_with(options).await.unwrap();
    let fence = PgFence::new("orders");
    let tx = loop {
        let mut tx = fence.begin(&single, &token("orders/1", 7, 1)).await.unwrap();
        // Sometimes the server replies before the future is dropped. Try again then.
        if cancel_after(tx.begin(), 1).await.is_none() {
            break tx;
        }
    };
    let error = tx.commit().await.unwrap_err();
    assert!(error.to_string().contains("not fenced"), "{error}");
    query("INSERT INTO register (name, value) VALUES ('next', 1)").execute(&single).await.unwrap();
    let seen: i64 = query_scalar("SELECT count(*) FROM register").fetch_one(&pool).await.unwrap();
    assert_eq!(seen, 1, "the connection should return to the pool outside a transaction");
}

macro_rules! commit_leaves_connection_clean {
    ($name:ident, $database:path, $options:ty, $fence:ty, $failing_sql:literal) => {
        /// Whether the commit succeeds, fails or is cancelled, the connection returns to the pool outside
        /// a transaction.
        #[tokio::test]
        async fn $name() {
            let Some((pool, _database)) = $database().await else { return };
            let options = (*pool.connect_options()).clone();
            let single = <$options>::new().max_connections(1).connect_with(options).await.unwrap();
            let fence = <$fence>::new("orders");
            let ours = token("orders/1", 7, 1);
            for round in 0..20 {
                let insert =
                    |prefix| format!("INSERT INTO register (name, value) VALUES ('{prefix} {round}', 0)");
                let mut tx = fence.begin(&single, &ours).await.unwrap();
                query(AssertSqlSafe(insert("within"))).execute(&mut *tx).await.unwrap();
                match round % 5 {
                    0 => tx.commit().await.unwrap(),
                    1 => {
                        query($failing_sql).execute(&mut *tx).await.unwrap_err();
                        let _ = tx.commit().await;
                    }
                    polls => drop(cancel_after(tx.commit(), polls - 1).await),
                }
                query(AssertSqlSafe(insert("after"))).execute(&single).await.unwrap();
                let seen = format!("SELECT 1 FROM register WHERE name = 'after {round}'");
                let seen = query(AssertSqlSafe(seen)).fetch_optional(&pool).await.unwrap();
                assert!(seen.is_some(), "round {round} was not committed");
            }
        }
    };
}

commit_leaves_connection_clean!(
    leaves_the_connection_clean_in_postgres,
    databases::postgres,
    PgPoolOptions,
    PgFence,
    "SELECT 1 / 0"
);
commit_leaves_connection_clean!(
    leaves_the_connection_clean_in_mariadb,
    databases::mysql,
    MySqlPoolOptions,
    MySqlFence,
    "RELEASE SAVEPOINT none"
);

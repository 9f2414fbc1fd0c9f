//! A fenced transaction that has ended before its commit stores no further statement.

use leasehold_fencing::{FencedTx, MySqlFence, PgFence, SqliteFence};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::{Connection as _, MySql, MySqlPool, Postgres, Sqlite, query_scalar, raw_sql};

use crate::support::cancel::cancel_after;

const SETUP: &str = "DELETE FROM register; INSERT INTO register (name, value) VALUES ('a', 0), ('b', 0)";
const WRITE_A: &str = "UPDATE register SET value = 1 WHERE name = 'a'";
const WRITE_B: &str = "UPDATE register SET value = 1 WHERE name = 'b'";

/// Writes through `$connection`, also in savepoints, and ignores all errors.
macro_rules! keep_writing {
    ($connection:expr) => {
        for _ in 0..3 {
            let _ = raw_sql(WRITE_A).execute(&mut *$connection).await;
            if let Ok(mut nested) = $connection.begin().await {
                let _ = raw_sql(WRITE_A).execute(&mut *nested).await;
                let _ = nested.commit().await;
            }
        }
    };
}

/// Ends a transaction with `$end`, lets the next holder write, and then lets `$write` continue in the old transaction.
macro_rules! assert_late_writes_are_lost {
    ($fence:expr, $pool:expr, $name:expr, $end:expr, $write:expr) => {
        raw_sql(SETUP).execute($pool).await.unwrap();
        let mut old = $fence.begin($pool, &token($name, 7, 1)).await.unwrap();
        $end(&mut old).await;

        let mut next = $fence.begin($pool, &token($name, 8, 2)).await.unwrap();
        raw_sql("UPDATE register SET value = 5 WHERE name = 'a'").execute(&mut *next).await.unwrap();
        next.commit().await.unwrap();

        $write(&mut old).await;
        old.commit().await.unwrap_err();
        let value = query_scalar::<_, i32>("SELECT value FROM register WHERE name = 'a'");
        assert_eq!(value.fetch_one($pool).await.unwrap(), 5, "{}", $name);
    };
}

/// Cancels the start of a savepoint, which makes sqlx queue a rollback of the whole transaction, and sends that rollback.
macro_rules! cancel_a_savepoint {
    ($database:ty) => {
        async |tx: &mut FencedTx<$database>| {
            let connection = &mut **tx;
            // Sometimes the server replies before the future is dropped.
            while cancel_after(connection.begin(), 1).await.is_some() {}
            while connection.ping().await.is_err() {}
        }
    };
}

#[tokio::test]
async fn late_writes_are_not_stored_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let write = async |tx: &mut FencedTx<Postgres>| keep_writing!(*tx);
    let fail_a_savepoint = async |tx: &mut FencedTx<Postgres>| {
        raw_sql("SELECT 1 / 0").execute(&mut **tx).await.unwrap_err();
        let connection = &mut **tx;
        connection.begin().await.unwrap_err();
        while connection.ping().await.is_err() {}
    };
    for (scope, fence) in [("a", PgFence::new("a")), ("b", PgFence::new("b").sequential())] {
        assert_late_writes_are_lost!(
            fence,
            &pool,
            &format!("{scope}/cancelled"),
            cancel_a_savepoint!(Postgres),
            write
        );
        assert_late_writes_are_lost!(fence, &pool, &format!("{scope}/failed"), fail_a_savepoint, write);
    }
}

#[tokio::test]
async fn statements_fail_without_a_panic_after_a_savepoint_on_a_lost_connection() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let mut tx = PgFence::new("a").begin(&pool, &token("a", 7, 1)).await.unwrap();
    raw_sql("SELECT pg_terminate_backend(pg_backend_pid())").execute(&mut *tx).await.unwrap_err();
    tx.begin().await.unwrap_err();
    for _ in 0..3 {
        raw_sql(WRITE_A).execute(&mut *tx).await.unwrap_err();
    }
    tx.commit().await.unwrap_err();
}

pub(super) async fn check_in_mysql(pool: &MySqlPool) {
    let fence = MySqlFence::new("late");
    // As in a helper function, the fence sees none of these statements.
    let write = async |tx: &mut FencedTx<MySql>| {
        let connection = &mut **tx;
        keep_writing!(connection);
    };
    let commit_implicitly = async |tx: &mut FencedTx<MySql>| {
        raw_sql("TRUNCATE appended").execute(&mut **tx).await.unwrap_err();
    };
    let deadlock = async |tx: &mut FencedTx<MySql>| lose_a_deadlock(pool, tx).await;
    assert_late_writes_are_lost!(fence, pool, "late/deadlock", deadlock, write);
    assert_late_writes_are_lost!(fence, pool, "late/implicit", commit_implicitly, write);
    assert_late_writes_are_lost!(fence, pool, "late/cancelled", cancel_a_savepoint!(MySql), write);
    raw_sql("DELETE FROM register; DELETE FROM appended").execute(pool).await.unwrap();
}

async fn lose_a_deadlock(pool: &MySqlPool, tx: &mut FencedTx<MySql>) {
    raw_sql(WRITE_A).execute(&mut **tx).await.unwrap();
    // The server aborts the smaller transaction, so make the other one larger.
    let mut other = pool.begin().await.unwrap();
    for seq in 0..100 {
        let append = sqlx::query("INSERT INTO appended (name, seq) VALUES ('other', ?)").bind(seq);
        append.execute(&mut *other).await.unwrap();
    }
    raw_sql(WRITE_B).execute(&mut *other).await.unwrap();
    let (ours, theirs) =
        tokio::join!(raw_sql(WRITE_B).execute(&mut **tx), raw_sql(WRITE_A).execute(&mut *other));
    let deadlock = ours.unwrap_err();
    assert!(deadlock.to_string().contains("1213"), "{deadlock}");
    theirs.unwrap();
    other.rollback().await.unwrap();
}

#[tokio::test]
async fn late_writes_are_not_stored_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("late");
    let write = async |tx: &mut FencedTx<Sqlite>| {
        let connection = &mut **tx;
        keep_writing!(connection);
    };
    let conflict = async |tx: &mut FencedTx<Sqlite>| {
        let insert = "INSERT OR ROLLBACK INTO register (name, value) VALUES ('a', 1)";
        raw_sql(insert).execute(&mut **tx).await.unwrap_err();
    };
    assert_late_writes_are_lost!(fence, &pool, "late/conflict", conflict, write);
    assert_late_writes_are_lost!(fence, &pool, "late/cancelled", cancel_a_savepoint!(Sqlite), write);
}

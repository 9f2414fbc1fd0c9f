//! Tests row-level fences on each database.

use leasehold_fencing::{FenceError, MySqlRowFence, PgRowFence, SqliteRowFence};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::{query, query_scalar};

macro_rules! row_level {
    ($name:ident, $database:path, $fence:ty, $set:literal) => {
        #[tokio::test]
        async fn $name() {
            let Some((pool, _database)) = $database().await else { return };
            query("INSERT INTO register (name, value) VALUES ('42', 10)").execute(&pool).await.unwrap();
            let stock = <$fence>::new("orders", "register", "name");
            let old = token("orders:42", 7, 1);
            let new = token("orders:42", 9, 2);
            let duplicate = token("orders:42", 9, 3);

            // Claim, read and write twice. Writing an unchanged value still counts as a match.
            let mut tx = pool.begin().await.unwrap();
            let (claim, (value,)): (_, (i32,)) =
                stock.claim_and_read(&mut tx, &old, "42", "value").await.unwrap();
            assert_eq!(value, 10);
            for _ in 0..2 {
                claim.set($set).bind(value - 1).execute(&mut tx).await.unwrap();
            }
            tx.commit().await.unwrap();
            let mut connection = pool.acquire().await.unwrap();
            stock.claim(&mut connection, &old, "42").await.unwrap();

            // The next holder sees the write, and its claim invalidates the old one.
            let (next, (value,)): (_, (i32,)) =
                stock.claim_and_read(&mut connection, &new, "42", "value").await.unwrap();
            assert_eq!(value, 9);
            let late = claim.set($set).bind(0).execute(&mut connection).await;
            assert!(matches!(late, Err(FenceError::Stale { stored, .. }) if stored == new.mark()), "{late:?}");
            let late = stock.claim(&mut connection, &old, "42").await;
            assert!(matches!(late, Err(FenceError::Stale { .. })), "{late:?}");
            let late = stock.set(&old, "42", "value = value - 1").execute(&mut connection).await;
            assert!(matches!(late, Err(FenceError::Stale { .. })), "{late:?}");
            for outcome in [
                stock.claim(&mut connection, &duplicate, "42").await.map(drop),
                stock.set(&duplicate, "42", "value = value - 1").execute(&mut connection).await,
            ] {
                assert!(matches!(outcome, Err(FenceError::Duplicate { .. })), "{outcome:?}");
            }
            next.set($set).bind(8).execute(&mut connection).await.unwrap();
            stock.set(&new, "42", "value = value - 1").execute(&mut connection).await.unwrap();

            // A missing row is distinguished from a stale token.
            let missing = stock.claim(&mut connection, &new, "43").await;
            assert!(matches!(missing, Err(FenceError::NoSuchRow { .. })), "{missing:?}");
            let missing = stock.claim_and_read::<_, (i32,)>(&mut connection, &new, "43", "value").await;
            assert!(matches!(missing, Err(FenceError::NoSuchRow { .. })), "{missing:?}");
            let missing = stock.set(&new, "43", "value = value - 1").execute(&mut connection).await;
            assert!(matches!(missing, Err(FenceError::NoSuchRow { .. })), "{missing:?}");
            let other = stock.claim(&mut connection, &token("invoices:42", 99, 1), "42").await;
            assert!(matches!(other, Err(FenceError::WrongResource { .. })), "{other:?}");
            let other = stock.set(&token("invoices:42", 99, 1), "42", "value = 0").execute(&mut connection).await;
            assert!(matches!(other, Err(FenceError::WrongResource { .. })), "{other:?}");
            drop(connection);

            // Writes fail under a claim that was rolled back.
            let last = token("orders:42", 11, 4);
            let mut tx = pool.begin().await.unwrap();
            let (claim, _): (_, (i32,)) =
                stock.claim_and_read(&mut tx, &last, "42", "value").await.unwrap();
            tx.rollback().await.unwrap();
            let mut connection = pool.acquire().await.unwrap();
            let lost = claim.set($set).bind(0).execute(&mut connection).await;
            assert!(matches!(lost, Err(FenceError::NoClaim { .. })), "{lost:?}");
            let insert = query("INSERT INTO register (name, value) VALUES ('44', 1)");
            insert.execute(&mut *connection).await.unwrap();
            let mut tx = pool.begin().await.unwrap();
            let claim = stock.claim(&mut tx, &last, "44").await.unwrap();
            tx.rollback().await.unwrap();
            let lost = claim.set($set).bind(0).execute(&mut connection).await;
            assert!(matches!(lost, Err(FenceError::NoClaim { .. })), "never claimed: {lost:?}");

            let value: i32 = query_scalar("SELECT value FROM register WHERE name = '42'")
                .fetch_one(&mut *connection).await.unwrap();
            assert_eq!(value, 7);
        }
    };
}

row_level!(rows_in_postgres, databases::postgres, PgRowFence, "value = $1");
row_level!(rows_in_mariadb, databases::mysql, MySqlRowFence, "value = ?");
row_level!(rows_in_sqlite, databases::sqlite, SqliteRowFence, "value = ?");

/// The futures must be `Send`, also with a borrowed key, so that they can run in a spawned task.
#[tokio::test]
async fn runs_in_a_spawned_task() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    query("INSERT INTO register (name, value) VALUES ('42', 10)").execute(&pool).await.unwrap();
    let task = tokio::spawn(async move {
        let stock = SqliteRowFence::new("orders", "register", "name");
        let ours = token("orders:42", 7, 1);
        let mut connection = pool.acquire().await.unwrap();
        let claim = stock.claim(&mut connection, &ours, "42").await.unwrap();
        claim.set("value = 9").execute(&mut connection).await.unwrap();
        stock.claim_and_read::<_, (i32,)>(&mut connection, &ours, "42", "value").await.unwrap().1
    });
    assert_eq!(task.await.unwrap(), (9,));
}

#[tokio::test]
async fn binds_every_placeholder_style_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    query("INSERT INTO register (name, value) VALUES ('1', 0), ('2', 0)").execute(&pool).await.unwrap();
    let stock = SqliteRowFence::new("orders", "register", "name");
    let ours = token("orders:1", 7, 1);
    let mut connection = pool.acquire().await.unwrap();
    let claim = stock.claim(&mut connection, &ours, "1").await.unwrap();
    let styles = [
        "value = ? - ?",
        "value = $1 - $2",
        "value = ?1 - ?2",
        "value = -$2 + $1",
        "value = -?2 + ?1",
        "value = $1 - $2 + $2 - $2",
        "value = ? - ? -- isn't this $9?",
        "value = ? - ? /* ? */ + length('?''$9') - 4",
    ];
    for (round, assignments) in (1..).zip(styles) {
        for update in [claim.set(assignments), stock.set(&ours, "1", assignments)] {
            query("UPDATE register SET value = 0").execute(&pool).await.unwrap();
            let result = update.bind(100).bind(round).execute(&mut connection).await;
            assert!(result.is_ok(), "{assignments}: {result:?}");
            let values = query_scalar::<_, i32>("SELECT value FROM register ORDER BY name").fetch_all(&pool);
            assert_eq!(values.await.unwrap(), [100 - round, 0], "{assignments}");
        }
    }
}

/// The placeholder would otherwise take the value of the key or the mark.
#[tokio::test]
async fn rejects_a_placeholder_without_a_value() {
    let ours = token("orders:1", 7, 1);
    let insert = "INSERT INTO register (name, value) VALUES ('1', 0)";
    let check = |result: Result<(), FenceError<sqlx::Error>>| {
        let error = result.unwrap_err().to_string();
        assert!(error.contains("need 2 values, but 1 were bound"), "{error}");
    };
    if let Some((pool, _database)) = databases::sqlite().await {
        query(insert).execute(&pool).await.unwrap();
        for assignments in ["value = ? + ?", "value = $1 + $2", "value = ?2"] {
            let update = SqliteRowFence::new("orders", "register", "name").set(&ours, "1", assignments);
            check(update.bind(1).execute(&mut pool.acquire().await.unwrap()).await);
        }
    }
    if let Some((pool, _database)) = databases::postgres().await {
        query(insert).execute(&pool).await.unwrap();
        let stock = PgRowFence::new("orders", "register", "name");
        let mut connection = pool.acquire().await.unwrap();
        check(stock.set(&ours, "1", "value = $1 + $2").bind(1).execute(&mut connection).await);
        // None of these is a placeholder.
        for assignments in [
            "value = $1 + ('{}'::jsonb ? 'a')::int",
            "value = $1 + length($$ $2 $$)",
            r"value = $1 + length(E'\' $2')",
            "value = $1 + (SELECT a$2 FROM (SELECT 1 AS a$2) b) -- $3",
        ] {
            stock.set(&ours, "1", assignments).bind(1).execute(&mut connection).await.unwrap();
        }
    }
}

#[tokio::test]
async fn row_that_is_inserted_again_with_a_claim_rejects_the_stale_holder() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let stock = SqliteRowFence::new("orders", "register", "name");
    let insert = || query("INSERT INTO register (name, value) VALUES ('42', 10)");
    let old = token("orders:42", 7, 1);
    let mut connection = pool.acquire().await.unwrap();
    insert().execute(&pool).await.unwrap();
    let stale = stock.claim(&mut connection, &old, "42").await.unwrap();
    query("DELETE FROM register").execute(&pool).await.unwrap();
    let late = stale.set("value = 0").execute(&mut connection).await;
    assert!(matches!(late, Err(FenceError::NoSuchRow { .. })), "{late:?}");

    let mut tx = pool.begin().await.unwrap();
    insert().execute(&mut *tx).await.unwrap();
    stock.claim(&mut tx, &token("orders:42", 8, 2), "42").await.unwrap();
    tx.commit().await.unwrap();
    let late = stock.set(&old, "42", "value = 0").execute(&mut connection).await;
    assert!(matches!(late, Err(FenceError::Stale { .. })), "{late:?}");
}

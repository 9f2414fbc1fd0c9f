//! However a fenced transaction ends, the next user of its connection is not affected.

use leasehold_fencing::{FenceError, MySqlFence, PgFence, SqliteFence};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::pool::PoolOptions;
use sqlx::{
    AssertSqlSafe, Connection as _, Database, MySqlPool, PgPool, Pool, Row as _, SqlitePool, query, raw_sql,
};

use crate::support::cancel::cancel_after;

const SEED: u64 = 1;
const ROUNDS: u64 = 1_000;
/// More than the polls of a whole transaction.
const MAX_POLLS: u64 = 24;
/// About one round in 30 commits with no event and no limit on its polls.
const MIN_COMMITS: u64 = 20;

/// What happens in the transaction before its end.
#[derive(Debug, Clone, Copy)]
enum Event {
    Nothing,
    FailedStatement,
    CancelledStatement,
    CancelledSavepoint,
    EarlyEnd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Commit,
    Rollback,
    Drop,
}

async fn with_one_connection<DB: Database>(pool: &Pool<DB>) -> Pool<DB> {
    PoolOptions::new().max_connections(1).connect_with((*pool.connect_options()).clone()).await.unwrap()
}

/// Defines a function that ends transactions on one connection to the server of `pool`, and checks the data through `observer`.
macro_rules! check_random_ends {
    ($name:ident, $pool:ty, $fences:expr) => {
        pub(super) async fn $name(pool: &$pool, observer: &$pool) {
            use Event::*;
            let single = with_one_connection(pool).await;
            let mut rng = fastrand::Rng::with_seed(SEED);
            let name = unique_name("reuse/");
            let insert = |seq: u64| {
                AssertSqlSafe(format!("INSERT INTO appended (name, seq) VALUES ('{name}', {seq})"))
            };
            let is_stored = async |seq: u64| {
                let select = format!("SELECT 1 FROM appended WHERE name = '{name}' AND seq = {seq}");
                !raw_sql(AssertSqlSafe(select)).fetch_all(observer).await.unwrap().is_empty()
            };
            let fences = $fences;
            let mut commits = 0;
            for round in 0..ROUNDS {
                let fence = rng.choice(&fences).unwrap();
                let events = [Nothing, FailedStatement, CancelledStatement, CancelledSavepoint, EarlyEnd];
                let event = rng.choice(events).unwrap();
                let end = rng.choice([End::Commit, End::Rollback, End::Drop]).unwrap();
                let polls = if rng.bool() { rng.u64(1..MAX_POLLS) } else { u64::MAX };
                let case = format!("round {round}: {event:?} and {end:?} within {polls} polls");
                let transaction = async {
                    let mut tx = match fence.begin(&single, &token(&name, 1 + round / 3, 1)).await {
                        // A sequential fence loses its claim if the hold's first transaction is rolled back.
                        Err(FenceError::NoClaim { .. }) => return None,
                        result => result.expect(&case),
                    };
                    raw_sql(insert(2 * round)).execute(&mut *tx).await.expect(&case);
                    match event {
                        Nothing => {}
                        FailedStatement => drop(raw_sql("SELECT * FROM missing").execute(&mut *tx).await),
                        CancelledStatement => {
                            drop(cancel_after(raw_sql("SELECT * FROM missing").execute(&mut *tx), 1).await)
                        }
                        CancelledSavepoint => drop(cancel_after(tx.begin(), 1).await),
                        EarlyEnd => drop(raw_sql("ROLLBACK").execute(&mut *tx).await),
                    }
                    match end {
                        End::Commit => tx.commit().await.ok(),
                        End::Rollback => tx.rollback().await.ok(),
                        End::Drop => Some(()),
                    }
                };
                let result = cancel_after(transaction, polls).await.flatten();

                raw_sql(insert(2 * round + 1)).execute(&single).await.expect(&case);
                assert!(is_stored(2 * round + 1).await, "{case}");
                if result.is_some() || end != End::Commit {
                    assert_eq!(is_stored(2 * round).await, end == End::Commit, "{case}");
                }
                commits += u64::from(result.is_some() && end == End::Commit);
            }
            assert!(commits >= MIN_COMMITS, "only {commits} rounds have committed");
            single.close().await;
        }
    };
}

check_random_ends!(check_in_postgres, PgPool, [PgFence::new("reuse"), PgFence::new("reuse").sequential()]);
check_random_ends!(check_ends_in_mysql, MySqlPool, [MySqlFence::new("reuse")]);
check_random_ends!(check_in_sqlite, SqlitePool, [SqliteFence::new("reuse")]);

#[tokio::test]
async fn an_ordinary_write_is_stored_after_any_end_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    check_in_postgres(&pool, &pool).await;
}

#[tokio::test]
async fn an_ordinary_write_is_stored_after_any_end_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    check_in_sqlite(&pool, &pool).await;
}

pub(super) async fn check_in_mysql(pool: &MySqlPool) {
    check_ends_in_mysql(pool, pool).await;
    keeps_the_applications_settings(pool).await;
    replaces_a_connection_whose_replies_are_out_of_step(pool).await;
    closes_a_connection_whose_settings_cannot_be_restored(pool).await;
}

/// Returns the connection's ID, whether it has autocommit, and whether it accepts writes.
async fn session_of(single: &MySqlPool) -> (u64, bool, bool) {
    let row = raw_sql("SELECT CAST(CONNECTION_ID() AS UNSIGNED), @@autocommit = 1")
        .fetch_one(single)
        .await
        .unwrap();
    let write = raw_sql("COMMIT; DELETE FROM register WHERE name = 'none'; COMMIT").execute(single).await;
    (row.get(0), row.get(1), write.is_ok())
}

async fn keeps_the_applications_settings(pool: &MySqlPool) {
    let fence = MySqlFence::new("reuse");
    let claim = fence.claim(pool, &token("reuse/settings", 7, 1)).await.unwrap();
    for setting in ["DO 0", "SET autocommit = 0", "SET SESSION TRANSACTION READ ONLY"] {
        let single = with_one_connection(pool).await;
        raw_sql(setting).execute(&single).await.unwrap();
        let before = session_of(&single).await;
        claim.begin(&single).await.unwrap().commit().await.unwrap();
        assert_eq!(session_of(&single).await, before, "{setting}");
        drop(claim.begin(&single).await.unwrap());
        assert_eq!(session_of(&single).await, before, "{setting}");
        single.close().await;
    }
}

async fn replaces_a_connection_whose_replies_are_out_of_step(pool: &MySqlPool) {
    let single = with_one_connection(pool).await;
    let mut tx = MySqlFence::new("reuse").begin(&single, &token("reuse/prepare", 7, 1)).await.unwrap();
    let select = || query("SELECT name, value FROM register WHERE name = ?").bind("a").persistent(false);
    // Sometimes the server replies before the future is dropped.
    while cancel_after(select().execute(&mut *tx), 1).await.is_some() {}
    drop(tx);
    assert!(matches!(session_of(&single).await, (_, true, true)));
    single.close().await;
}

async fn closes_a_connection_whose_settings_cannot_be_restored(pool: &MySqlPool) {
    let single = with_one_connection(pool).await;
    let (id, ..) = session_of(&single).await;
    let mut tx = MySqlFence::new("reuse").begin(&single, &token("reuse/restore", 7, 1)).await.unwrap();
    let statements =
        "INSERT INTO appended (name, seq) VALUES ('restore', 1); SET @leasehold_autocommit = 'invalid'";
    raw_sql(statements).execute(&mut *tx).await.unwrap();
    tx.commit().await.unwrap();
    assert!(matches!(session_of(&single).await, (next, true, true) if next != id));
    raw_sql("SELECT 1 FROM appended WHERE name = 'restore'").fetch_one(pool).await.unwrap();
    single.close().await;
}

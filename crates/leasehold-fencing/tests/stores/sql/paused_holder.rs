//! Pauses a holder before each of its statements while the next holder does its work, then resumes it. No
//! accepted write may be lost, and none may be accepted after the next holder's claim.

use std::time::Duration;

use leasehold_fencing::{FenceError, Isolation, MySqlFence, PgFence, SqliteFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::token;
use sqlx::{Error, query, query_scalar};
use tokio::sync::oneshot;
use tokio::time::timeout;

/// How a holder accesses the data. All modes but `Fenced` are bugs that the test must detect.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Mode {
    Fenced,
    /// Relies on the lock alone.
    Unfenced,
    /// Reads without a claim, and checks the token only when writing.
    ClaimsLate,
}

/// Where a holder pauses.
#[derive(Clone, Copy, PartialEq)]
enum PausePoint {
    Outside,
    InTransaction,
}

/// Pauses a holder before one step until it is resumed. A pause inside a transaction is short, because
/// that transaction locks the mark and blocks the next holder.
struct Pause {
    before: u32,
    step: u32,
    paused: Option<oneshot::Sender<()>>,
    resumed: Option<oneshot::Receiver<()>>,
}

impl Pause {
    async fn step(&mut self, point: PausePoint) {
        if self.step == self.before {
            self.paused.take().map(|paused| paused.send(()));
            if let Some(resumed) = self.resumed.take() {
                let limit = if point == PausePoint::Outside { 20_000 } else { 150 };
                let _ = timeout(Duration::from_millis(limit), resumed).await;
            }
        }
        self.step += 1;
    }
}

const STEPS: u32 = 6;

fn sequence(token: &Token) -> i32 {
    i32::try_from(token.sequence()).unwrap()
}

macro_rules! scenario {
    ($name:ident, $database:path, $pool:ty, $fence:ty, $new:expr, $read:literal, $write:literal, $append:literal) => {
        mod $name {
            use super::*;

            /// Increments the register and records the token, reading in one transaction and writing in
            /// another. Returns whether the write was accepted.
            async fn add_one(
                pool: &$pool,
                fence: &$fence,
                token: &Token,
                mode: Mode,
                pause: &mut Pause,
            ) -> Result<bool, Error> {
                let not_accepted = |error| match error {
                    FenceError::Store(error) => Err(error),
                    _ => Ok(false),
                };
                pause.step(PausePoint::Outside).await;
                let value: i32 = if mode == Mode::Fenced {
                    let mut tx = match fence.begin(pool, token).await {
                        Ok(tx) => tx,
                        Err(error) => return not_accepted(error),
                    };
                    pause.step(PausePoint::InTransaction).await;
                    let value = query_scalar($read).bind(token.resource()).fetch_one(&mut *tx).await?;
                    // Dropping this read-only transaction must keep the claim.
                    drop(tx);
                    value
                } else {
                    query_scalar($read).bind(token.resource()).fetch_one(pool).await?
                };
                pause.step(PausePoint::Outside).await;
                if mode == Mode::Unfenced {
                    query($write).bind(value + 1).bind(token.resource()).execute(pool).await?;
                    let append = query($append).bind(token.resource()).bind(sequence(token));
                    return append.execute(pool).await.map(|_| true);
                }
                let mut tx = match fence.begin(pool, token).await {
                    Ok(tx) => tx,
                    Err(error) => return not_accepted(error),
                };
                pause.step(PausePoint::InTransaction).await;
                query($write).bind(value + 1).bind(token.resource()).execute(&mut *tx).await?;
                pause.step(PausePoint::InTransaction).await;
                let append = query($append).bind(token.resource()).bind(sequence(token));
                append.execute(&mut *tx).await?;
                pause.step(PausePoint::InTransaction).await;
                tx.commit().await.map(|()| true)
            }

            /// Runs the paused holder and the next holder. Returns a description of any lost write.
            pub(super) async fn find_violation(
                pool: &$pool,
                level: Isolation,
                mode: Mode,
                before: u32,
            ) -> Option<String> {
                let resource = leasehold_testdb::tokens::unique_name("orders/");
                let insert = concat!("INSERT INTO register (name, value) VALUES ('", "%", "', 0)");
                let insert = insert.replace('%', &resource);
                query(sqlx::AssertSqlSafe(insert)).execute(pool).await.unwrap();
                // Separate fences simulate two processes.
                let old_fence = $new;
                let fence = $new;
                let old_fence = old_fence.isolation(level);
                let fence = fence.isolation(level);
                let old = token(&resource, 7, 1);
                let new = token(&resource, 8, 2);
                let (paused, has_paused) = oneshot::channel();
                let (resume, resumed) = oneshot::channel();
                let old_pool = pool.clone();
                let stale = tokio::spawn(async move {
                    let mut pause = Pause { before, step: 0, paused: Some(paused), resumed: Some(resumed) };
                    add_one(&old_pool, &old_fence, &old, mode, &mut pause).await
                });
                // In a mode with fewer steps, the holder finishes without pausing.
                let _ = has_paused.await;
                let mut no_pause = Pause { before: u32::MAX, step: 0, paused: None, resumed: None };
                let new_accepted = add_one(pool, &fence, &new, mode, &mut no_pause).await.unwrap();
                let _ = resume.send(());
                let old_accepted = stale.await.unwrap().unwrap();
                let value: i32 = query_scalar($read).bind(&resource).fetch_one(pool).await.unwrap();
                let accepted = i32::from(new_accepted) + i32::from(old_accepted);
                (value != accepted || !new_accepted).then(|| {
                    format!("{level:?} {mode:?} paused at {before}: {accepted} accepted, {value} stored")
                })
            }

            pub(super) async fn check(levels: &[Isolation]) {
                let Some((pool, _database)) = $database().await else { return };
                for &level in levels {
                    for before in 0..STEPS {
                        assert_eq!(find_violation(&pool, level, Mode::Fenced, before).await, None);
                    }
                }
                for mode in [Mode::Unfenced, Mode::ClaimsLate] {
                    let mut found = 0;
                    for before in 0..STEPS {
                        found += usize::from(find_violation(&pool, levels[0], mode, before).await.is_some());
                    }
                    assert!(found > 0, "the test should detect a lost write with {mode:?}");
                }
            }
        }
    };
}

scenario!(
    on_postgres,
    databases::postgres,
    sqlx::PgPool,
    PgFence,
    PgFence::new("orders"),
    "SELECT value FROM register WHERE name = $1",
    "UPDATE register SET value = $1 WHERE name = $2",
    "INSERT INTO appended (name, seq) VALUES ($1, $2)"
);
scenario!(
    on_postgres_sequential,
    databases::postgres,
    sqlx::PgPool,
    PgFence,
    PgFence::new("orders").sequential(),
    "SELECT value FROM register WHERE name = $1",
    "UPDATE register SET value = $1 WHERE name = $2",
    "INSERT INTO appended (name, seq) VALUES ($1, $2)"
);
scenario!(
    on_mariadb,
    databases::mysql,
    sqlx::MySqlPool,
    MySqlFence,
    MySqlFence::new("orders"),
    "SELECT value FROM register WHERE name = ?",
    "UPDATE register SET value = ? WHERE name = ?",
    "INSERT INTO appended (name, seq) VALUES (?, ?)"
);
scenario!(
    on_sqlite,
    databases::sqlite,
    sqlx::SqlitePool,
    SqliteFence,
    SqliteFence::new("orders"),
    "SELECT value FROM register WHERE name = ?",
    "UPDATE register SET value = ? WHERE name = ?",
    "INSERT INTO appended (name, seq) VALUES (?, ?)"
);

const LEVELS: [Isolation; 4] =
    [Isolation::Inherited, Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_holder_loses_no_write_in_postgres() {
    on_postgres::check(&LEVELS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_holder_loses_no_write_in_sequential_postgres() {
    on_postgres_sequential::check(&LEVELS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_holder_loses_no_write_in_mariadb() {
    on_mariadb::check(&LEVELS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_holder_loses_no_write_in_sqlite() {
    on_sqlite::check(&LEVELS[..1]).await;
}

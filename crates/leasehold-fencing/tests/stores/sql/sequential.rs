//! Tests `PgFence::sequential`, where the first transaction of a hold contains the claim.

use std::time::Duration;

use leasehold_fencing::{FenceError, FencedTx, Isolation, PgFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::postgres::PgPoolOptions;
use sqlx::{PgConnection, PgPool, Postgres, query, query_scalar};

use crate::support::cancel::cancel_after;

async fn value(connection: &mut PgConnection, token: &Token) -> i32 {
    let read = query_scalar("SELECT value FROM register WHERE name = $1").bind(token.resource());
    read.fetch_one(connection).await.unwrap()
}

async fn write(connection: &mut PgConnection, token: &Token, value: i32) {
    let write = query("UPDATE register SET value = $1 WHERE name = $2").bind(value).bind(token.resource());
    write.execute(connection).await.unwrap();
}

/// Returns the sequence of the committed mark.
async fn mark(pool: &PgPool, resource: &str) -> Option<i64> {
    let mark = query_scalar("SELECT seq FROM fence_mark WHERE resource = $1").bind(resource);
    mark.fetch_optional(pool).await.unwrap()
}

/// Inserts a register for a new resource, and returns the tokens of two successive holders.
async fn two_holders(pool: &PgPool) -> (Token, Token) {
    let resource = unique_name("orders/");
    let insert = query("INSERT INTO register (name, value) VALUES ($1, 0)").bind(&resource);
    insert.execute(pool).await.unwrap();
    (token(&resource, 7, 1), token(&resource, 8, 2))
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum End {
    RolledBack,
    Dropped,
    /// Rolled back after a failed statement.
    Aborted,
    /// The session is terminated, which loses the claim.
    Killed,
}

async fn kill(pool: &PgPool, mut tx: FencedTx<Postgres>) {
    let session: i32 = query_scalar("SELECT pg_backend_pid()").fetch_one(&mut *tx).await.unwrap();
    query("SELECT pg_terminate_backend($1, 20000)").bind(session).execute(pool).await.unwrap();
    tx.commit().await.unwrap_err();
}

/// The old holder resumes between the new holder's read and the write that depends on it.
#[tokio::test]
async fn first_transaction_keeps_its_claim_or_reports_the_loss() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for end in [End::RolledBack, End::Dropped, End::Aborted, End::Killed] {
        let (old, new) = two_holders(&pool).await;
        let old_fence = PgFence::new("orders").sequential();
        let fence = PgFence::new("orders").sequential();
        let mut tx = old_fence.begin(&pool, &old).await.unwrap();
        let old_read = value(&mut tx, &old).await;
        tx.commit().await.unwrap();

        let mut tx = fence.begin(&pool, &new).await.unwrap();
        let read = value(&mut tx, &new).await;
        write(&mut tx, &new, 99).await;
        assert_eq!(mark(&pool, new.resource()).await, Some(7), "the claim should not be committed yet");
        match end {
            End::RolledBack => tx.rollback().await.unwrap(),
            End::Dropped => drop(tx),
            End::Aborted => {
                query("SELECT 1 / 0").execute(&mut *tx).await.unwrap_err();
                tx.rollback().await.unwrap();
            }
            End::Killed => kill(&pool, tx).await,
        }

        let late = old_fence.begin(&pool, &old).await;
        if end == End::Killed {
            let mut late = late.unwrap();
            write(&mut late, &old, old_read + 1).await;
            late.commit().await.unwrap();
            let outcome = fence.begin(&pool, &new).await;
            assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "{outcome:?}");
            let mut tx = fence.begin(&pool, &new).await.unwrap();
            assert_eq!(value(&mut tx, &new).await, 1);
            continue;
        }
        assert!(matches!(late, Err(FenceError::Stale { .. })), "{end:?}: {late:?}");
        let mut tx = fence.begin(&pool, &new).await.unwrap();
        assert_eq!(value(&mut tx, &new).await, read, "{end:?}");
        write(&mut tx, &new, read + 1).await;
        tx.commit().await.unwrap();
    }
}

/// The caller cancels a statement that then fails. sqlx reports that error to the next statement.
#[tokio::test]
async fn keeps_the_claim_when_a_cancelled_statement_fails() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for explicit in [true, false] {
        let (old, new) = two_holders(&pool).await;
        let stale = PgFence::new("orders");
        let fence = PgFence::new("orders").sequential();
        stale.begin(&pool, &old).await.unwrap().commit().await.unwrap();
        let mut tx = fence.begin(&pool, &new).await.unwrap();
        let mut gate = pool.begin().await.unwrap();
        query("SELECT pg_advisory_xact_lock(1)").execute(&mut *gate).await.unwrap();
        let failing = "SELECT 1 / length(pg_advisory_xact_lock(1)::text)";
        tokio::select! {
            outcome = query(failing).execute(&mut *tx) => panic!("{outcome:?}"),
            () = databases::wait_until_blocked(&pool) => {}
        }
        gate.rollback().await.unwrap();
        if explicit {
            tx.rollback().await.unwrap();
        } else {
            drop(tx);
        }
        let late = stale.begin(&pool, &old).await;
        assert!(matches!(late, Err(FenceError::Stale { .. })), "{late:?}");
        drop(fence.begin(&pool, &new).await.unwrap());
    }
}

/// Timeouts set before the first query survive the failure of a statement.
#[tokio::test]
async fn timeouts_survive_a_failed_statement() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders").sequential();
    let (old, new) = two_holders(&pool).await;
    let mut tx = fence.begin(&pool, &old).await.unwrap();
    tx.limit(Duration::from_millis(300)).await.unwrap();
    query("SELECT pg_sleep(600)").execute(&mut *tx).await.unwrap_err();
    fence.begin(&pool, &new).await.unwrap().commit().await.unwrap();
    tx.commit().await.unwrap_err();
}

/// The first mark of a resource is invisible to the next transaction until the dropped one has ended.
#[tokio::test]
async fn waits_for_a_dropped_first_transaction() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders").sequential();
    for _ in 0..50 {
        let (ours, _) = two_holders(&pool).await;
        let tx = fence.begin(&pool, &ours).await.unwrap();
        let claim = tx.claim().clone();
        drop(tx);
        drop(claim.begin(&pool).await.unwrap());
        fence.begin(&pool, &ours).await.unwrap().commit().await.unwrap();
    }
}

/// A caller that cancels never sees the error, so a later call must report the loss.
#[tokio::test]
async fn reports_a_lost_claim_despite_cancellation() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders").sequential();
    let (ours, _) = two_holders(&pool).await;
    kill(&pool, fence.begin(&pool, &ours).await.unwrap()).await;
    let mut polls = 1;
    let outcome = loop {
        if let Some(outcome) = cancel_after(fence.begin(&pool, &ours), polls).await {
            break outcome;
        }
        polls += 1;
    };
    assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "after {polls} polls: {outcome:?}");
}

/// A commit after a failed statement rolls back the whole transaction, including the claim.
#[tokio::test]
async fn commit_after_a_failed_statement_loses_the_claim() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders").sequential();
    let (ours, _) = two_holders(&pool).await;
    let mut tx = fence.begin(&pool, &ours).await.unwrap();
    query("SELECT 1 / 0").execute(&mut *tx).await.unwrap_err();
    tx.commit().await.unwrap_err();
    let outcome = fence.begin(&pool, &ours).await;
    assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "{outcome:?}");
    fence.begin(&pool, &ours).await.unwrap().commit().await.unwrap();
}

/// The previous holder only locks the mark, which causes no serialization failure. A snapshot taken before
/// the wait would miss its writes.
#[tokio::test]
async fn sees_writes_committed_while_the_claim_waited() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let options = (*pool.connect_options()).clone();
    let options = options.options([("default_transaction_isolation", "repeatable read")]);
    let repeatable_read_pool = PgPoolOptions::new().max_connections(4).connect_with(options).await.unwrap();
    let levels =
        [Isolation::Inherited, Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable];
    for (pool, level) in
        [&pool, &repeatable_read_pool].into_iter().flat_map(|pool| levels.map(|level| (pool, level)))
    {
        let (old, new) = two_holders(pool).await;
        let claim = PgFence::new("orders").claim(pool, &old).await.unwrap();
        let mut before = claim.begin(pool).await.unwrap();
        write(&mut before, &old, 1).await;
        let fence = PgFence::new("orders").isolation(level).sequential();
        let waiting = {
            let pool = pool.clone();
            let new = new.clone();
            tokio::spawn(async move { fence.begin(&pool, &new).await })
        };
        databases::wait_until_blocked(pool).await;
        assert!(!waiting.is_finished(), "the claim waits for its predecessor's transaction");
        before.commit().await.unwrap();
        let mut tx = waiting.await.unwrap().unwrap();
        assert_eq!(value(&mut tx, &new).await, 1, "{level:?}");
        tx.commit().await.unwrap();
    }
}

/// The name is a literal in the statement.
#[tokio::test]
async fn handles_special_characters_in_names() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders").sequential();
    let names = ["$1 é\n;--", "it's", "\\", "\\'); DROP TABLE fence_mark; --"];
    for name in names {
        let ours = token(&format!("orders/{name}"), 7, 1);
        let tx = fence.begin(&pool, &ours).await.unwrap();
        assert_eq!(mark(&pool, ours.resource()).await, None, "{name}");
        tx.commit().await.unwrap();
        assert_eq!(mark(&pool, ours.resource()).await, Some(7), "{name}");
        fence.begin(&pool, &ours).await.unwrap().commit().await.unwrap();
    }
    let outcome = fence.begin(&pool, &token("orders/\0", 7, 1)).await;
    assert!(matches!(outcome, Err(FenceError::Store(_))), "PostgreSQL rejects NUL in text: {outcome:?}");
}

#[tokio::test]
async fn cancelled_begin_leaves_the_connection_clean() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let options = (*pool.connect_options()).clone();
    let single = PgPoolOptions::new().max_connections(1).connect_with(options).await.unwrap();
    let fence = PgFence::new("orders").sequential();
    for round in 0..30 {
        let (ours, _) = two_holders(&pool).await;
        drop(cancel_after(fence.begin(&single, &ours), round % 6 + 1).await);
        write(&mut single.acquire().await.unwrap(), &ours, 5).await;
        assert_eq!(
            value(&mut pool.acquire().await.unwrap(), &ours).await,
            5,
            "round {round} was not committed"
        );
    }
}

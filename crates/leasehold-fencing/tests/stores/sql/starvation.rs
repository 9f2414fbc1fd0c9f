//! Tests that a stale holder's overlapping transactions cannot keep a newer claim waiting.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use leasehold_fencing::{Dialect, FenceError, Isolation, PgFence, PgRowFence, SqlFence};
use leasehold_testdb::databases;
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testkit::eventually;
use sqlx::Pool;
use sqlx::error::DatabaseError;
use tokio::time::sleep;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Four transactions are open when the claim starts. The rest allows for a slow start of the claim.
const MAX_STALE_COMMITS: u32 = 30;

pub(super) async fn check<DB: Dialect>(pool: &Pool<DB>, successor: SqlFence<DB>) {
    let first = count_stale_commits(pool, &successor).await;
    // A busy machine can delay the start of one claim for longer.
    if first > MAX_STALE_COMMITS {
        let second = count_stale_commits(pool, &successor).await;
        assert!(second <= MAX_STALE_COMMITS, "{first} and {second} stale commits overtook the claims");
    }
}

/// Runs transactions of an old hold from four tasks, and claims the resource with `successor`. Returns how many commit
/// after the claim has started.
async fn count_stale_commits<DB: Dialect>(pool: &Pool<DB>, successor: &SqlFence<DB>) -> u32 {
    let resource = unique_name("orders/");
    let stale = SqlFence::<DB>::new("orders").claim(pool, &token(&resource, 7, 1)).await.unwrap();
    let commits = Arc::new(AtomicU32::new(0));
    let mut tasks = Vec::new();
    for task in 0..4 {
        let stale = stale.clone();
        let pool = pool.clone();
        let commits = Arc::clone(&commits);
        tasks.push(tokio::spawn(async move {
            while commits.load(Ordering::SeqCst) < 3 * MAX_STALE_COMMITS {
                let tx = match stale.begin(&pool).await {
                    Ok(tx) => tx,
                    Err(FenceError::Stale { .. }) => return,
                    Err(error) => panic!("{error}"),
                };
                sleep(Duration::from_millis(80 + 13 * task)).await;
                tx.commit().await.unwrap();
                commits.fetch_add(1, Ordering::SeqCst);
            }
        }));
    }
    eventually("the holder commits", TIMEOUT, async || commits.load(Ordering::SeqCst) >= 4).await;
    let before = commits.load(Ordering::SeqCst);
    successor.begin(pool, &token(&resource, 8, 2)).await.unwrap().commit().await.unwrap();
    for task in tasks {
        task.await.unwrap();
    }
    commits.load(Ordering::SeqCst) - before
}

#[tokio::test]
async fn successor_waits_only_for_open_transactions_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = || PgFence::new("orders");
    for successor in [fence(), fence().sequential(), fence().isolation(Isolation::Serializable)] {
        check(&pool, successor).await;
    }
}

#[tokio::test]
async fn successor_waits_only_for_open_transactions_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    check(&pool, SqlFence::new("orders")).await;
    let file = pool.connect_options().get_filename().to_owned();
    let prefix = format!("{}-claim", file.file_name().unwrap().to_str().unwrap());
    let has_claim_file = || {
        let mut siblings = std::fs::read_dir(file.parent().unwrap()).unwrap().flatten();
        siblings.any(|entry| entry.file_name().to_string_lossy().starts_with(&prefix))
    };
    // By the time of the commit, the claim polls for the write lock only every 100 ms.
    for resource in ["orders/1", "orders/2", "orders/3"] {
        let stale = SqlFence::new("orders").claim(&pool, &token(resource, 7, 1)).await.unwrap();
        let open = stale.begin(&pool).await.unwrap();
        let next_transaction = async {
            eventually("the claim has started", TIMEOUT, async || has_claim_file()).await;
            sleep(Duration::from_millis(470)).await;
            open.commit().await.unwrap();
            stale.begin(&pool).await.map(drop)
        };
        let successor = SqlFence::new("orders");
        let newer = token(resource, 8, 2);
        let (claim, next) = tokio::join!(successor.claim(&pool, &newer), next_transaction);
        claim.unwrap();
        assert!(matches!(next, Err(FenceError::Stale { .. })), "{next:?}");
    }
    assert!(!has_claim_file(), "a finished claim removes its file");
}

/// Writers of a row lock it exclusively, so they queue without an advisory lock.
#[tokio::test]
async fn stale_writers_do_not_starve_a_row_claim_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    sqlx::raw_sql("INSERT INTO register (name, value) VALUES ('1', 0)").execute(&pool).await.unwrap();
    let rows = PgRowFence::new("orders", "register", "name");
    let mut overtaken = Vec::new();
    for round in 0..5 {
        let old = token("orders/1", 2 * round, 1);
        let new = token("orders/1", 2 * round + 1, 2);
        let commits = AtomicU32::new(0);
        let write = async |_| {
            while commits.load(Ordering::SeqCst) < 10 * MAX_STALE_COMMITS {
                let mut tx = pool.begin().await.unwrap();
                match rows.set(&old, "1", "value = value + 1").execute(&mut tx).await {
                    Err(FenceError::Stale { .. }) => return,
                    result => result.unwrap(),
                }
                sleep(Duration::from_millis(10)).await;
                tx.commit().await.unwrap();
                commits.fetch_add(1, Ordering::SeqCst);
            }
        };
        let mut connection = pool.acquire().await.unwrap();
        let claim = async {
            eventually("the holder commits", TIMEOUT, async || commits.load(Ordering::SeqCst) >= 4).await;
            rows.claim(&mut connection, &new, "1").await.unwrap();
        };
        tokio::join!(futures_util::future::join_all((0..4).map(write)), claim);
        overtaken.push(commits.into_inner() - 4);
    }
    overtaken.sort_unstable();
    assert!(overtaken[2] <= MAX_STALE_COMMITS, "stale commits in each round: {overtaken:?}");
}

/// The claim waits for the first transaction, whose task waits for the second. PostgreSQL cannot see that cycle.
#[tokio::test]
async fn nested_stale_transaction_fails_instead_of_deadlocking() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders");
    let old = token("orders/1", 7, 1);
    let mut first = fence.begin(&pool, &old).await.unwrap();
    let successor = {
        let pool = pool.clone();
        tokio::spawn(async move { PgFence::new("orders").claim(&pool, &token("orders/1", 8, 2)).await })
    };
    // A transaction may overtake a claim that a busy machine delays between two attempts.
    let begin_second = async {
        for _ in 0..3 {
            databases::wait_until_blocked(&pool).await;
            match fence.begin(&pool, &old).await {
                Ok(second) => second.rollback().await.unwrap(),
                Err(error) => return error,
            }
        }
        panic!("it overtook the claim")
    };
    // The claim would end the first transaction if it stayed idle.
    let keep_busy = async {
        loop {
            sqlx::raw_sql("SELECT pg_sleep(0.05)").execute(&mut *first).await.unwrap();
        }
    };
    let second = tokio::select! {
        second = begin_second => second,
        () = keep_busy => unreachable!(),
    };
    let FenceError::Store(error) = second else { panic!("{second:?}") };
    assert_eq!(error.as_database_error().and_then(DatabaseError::code).as_deref(), Some("55P03"));
    drop(first);
    successor.await.unwrap().unwrap();
}

#[tokio::test]
async fn holder_continues_after_a_waiting_claim_gives_up() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let fence = PgFence::new("orders");
    let old = token("orders/1", 7, 1);
    let first = fence.begin(&pool, &old).await.unwrap();
    // On a busy machine, the test can miss a short wait.
    for limit in [1, 4, 16].map(Duration::from_secs) {
        let impatient = {
            let pool = pool.clone();
            tokio::spawn(async move {
                let started = Instant::now();
                let result =
                    PgFence::new("orders").begin_within(&pool, &token("orders/1", 8, 2), limit).await;
                assert!(started.elapsed() >= limit, "the claim gave up early: {result:?}");
                result
            })
        };
        let has_waited = tokio::select! {
            () = databases::wait_until_blocked(&pool) => true,
            () = eventually("the claim gives up", TIMEOUT, async || impatient.is_finished()) => false,
        };
        fence.begin(&pool, &old).await.unwrap().commit().await.unwrap();
        assert!(matches!(impatient.await.unwrap(), Err(FenceError::Store(_))));
        if has_waited {
            return first.commit().await.unwrap();
        }
    }
    panic!("the claim never waited for the holder");
}

#[tokio::test]
async fn stale_claim_does_not_wait_for_the_holder() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let _open = PgFence::new("orders").begin(&pool, &token("orders/1", 8, 2)).await.unwrap();
    for fence in [PgFence::new("orders"), PgFence::new("orders").sequential()] {
        let stale = fence.begin_within(&pool, &token("orders/1", 7, 1), Duration::from_secs(5)).await;
        assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
    }
}

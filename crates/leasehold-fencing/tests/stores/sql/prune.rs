//! Tests the deletion of old marks.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use leasehold_fencing::{Dialect, FenceError, PgFence, SqlFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::on_each_server;
use leasehold_testdb::tokens::token;
use sqlx::{AssertSqlSafe, Executor, FromRow, Pool, Row as _, raw_sql};

use crate::support::released_routines::{RELEASES, ReleasedRoutines as _};

const DAY: Duration = Duration::from_hours(24);

/// Returns the sequence of a token issued `days` ago.
#[expect(clippy::disallowed_methods, reason = "sequences are wall-clock times")]
pub(super) fn days_ago(days: u32) -> u64 {
    let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().checked_sub(days * DAY).unwrap();
    time.as_micros().try_into().unwrap()
}

pub(super) async fn check<DB: Dialect>(pool: &Pool<DB>)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    raw_sql("DELETE FROM fence_mark").execute(pool).await.unwrap();
    let fence = || SqlFence::<DB>::new("orders");
    let stale = token("orders/é'", days_ago(50), 1);
    let old = token("orders/é'", days_ago(40), 2);
    let recent = token("orders/recent", days_ago(1), 1);
    let plain = token("orders/plain", 8, 1);
    let stale_claim = fence().claim(pool, &stale).await.unwrap();
    let old_claim = fence().claim(pool, &old).await.unwrap();
    let kept = [fence().claim(pool, &recent).await.unwrap(), fence().claim(pool, &plain).await.unwrap()];
    // Enough for several batches.
    let holder = if DB::NAME == "SQLite" { "zeroblob(16)" } else { "'0123456789abcdef'" };
    let rows = (0..1200).map(|number| format!("('orders:{number}', {}, {holder})", days_ago(60)));
    let insert = format!("INSERT INTO fence_mark VALUES {}", rows.collect::<Vec<_>>().join(", "));
    raw_sql(AssertSqlSafe(insert)).execute(pool).await.unwrap();

    assert_eq!(fence().prune(pool, Duration::MAX).await.unwrap(), 0);
    assert_eq!(fence().prune(pool, 30 * DAY).await.unwrap(), 1201);
    assert_eq!(fence().prune(pool, 30 * DAY).await.unwrap(), 0);
    let remaining = raw_sql("SELECT 1 FROM fence_mark").fetch_all(pool).await.unwrap().len();
    assert_eq!(remaining, 6, "two marks and four floors");

    for claim in kept {
        claim.begin(pool).await.unwrap().commit().await.unwrap();
    }
    for claim in [stale_claim, old_claim] {
        for outcome in [claim.begin(pool).await, fence().begin(pool, claim.token()).await] {
            let rejected_by = outcome.unwrap_err().stored().map(leasehold_fencing::Mark::sequence);
            assert_eq!(rejected_by, Some(old.sequence() + 1));
        }
    }
    // The floor rejects neither newer nor plain tokens.
    for accepted in [token("orders/é'", days_ago(35), 3), token("orders/new", 1, 1)] {
        fence().begin(pool, &accepted).await.unwrap().commit().await.unwrap();
    }
    let outcome = fence().begin(pool, &token("orders/plain", 7, 1)).await;
    assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
}

pub(super) async fn check_open_transaction<DB: Dialect>(pool: &Pool<DB>) {
    let fence = SqlFence::<DB>::new("orders");
    fence.prune(pool, 10 * DAY).await.unwrap();
    let open = fence.begin(pool, &token("orders/b", days_ago(20), 1)).await.unwrap();
    for name in ["orders/a", "orders/c", "orders/d", "orders/e"] {
        fence.claim(pool, &token(name, days_ago(19), 1)).await.unwrap();
    }
    assert_eq!(fence.prune(pool, 10 * DAY).await.unwrap(), 4);
    let claim = open.claim().clone();
    open.commit().await.unwrap();
    claim.begin(pool).await.unwrap().commit().await.unwrap();
}

#[tokio::test]
async fn pruned_marks_still_reject_stale_tokens_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    check(&pool).await;
    let outcome = PgFence::new("orders").sequential().begin(&pool, &token("orders/1", days_ago(50), 1)).await;
    assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
    check_open_transaction(&pool).await;
}

#[tokio::test]
async fn pruned_marks_still_reject_stale_tokens_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    check(&pool).await;
}

/// Returns whether the token is accepted, after checking that a new fence and `fence_check` agree.
pub(super) async fn accepts<DB: Dialect>(pool: &Pool<DB>, token: &Token) -> bool {
    let fence = SqlFence::<DB>::new(token.resource());
    let mut tx = pool.begin().await.unwrap();
    let checked = fence.check(&mut tx, token).await;
    tx.rollback().await.unwrap();
    let begun = fence.begin(pool, token).await;
    match (checked, begun) {
        (Ok(()), Ok(tx)) => {
            // A dropped transaction rolls back later, and until then `prune` would skip its locked mark.
            tx.rollback().await.unwrap();
            true
        }
        (Err(FenceError::Stale { .. }), Err(FenceError::Stale { .. })) => false,
        outcomes => panic!("{token}: {outcomes:?}"),
    }
}

async fn check_scopes<DB: Dialect>(pool: &Pool<DB>) {
    let long_term = days_ago(50);
    let issued = |name: &str| token(name, long_term, 1);
    let leaders = ["outbox", "outbox:1", "orders2:1", "orders;", "orders", "orders:leader"].map(issued);
    let fence = SqlFence::<DB>::new("orders").never_prune(["orders:leader"]);
    for ours in
        leaders.iter().chain(&[token("orders:1", days_ago(40), 2), token("orders/1", days_ago(40), 2)])
    {
        assert!(accepts(pool, ours).await);
    }
    assert_eq!(fence.prune(pool, 30 * DAY).await.unwrap(), 2);
    // Long holds can continue, pass the lock on, or write for the first time.
    let successor = token("orders:leader", long_term + 1, 2);
    for ours in leaders.iter().chain([&successor, &issued("invoices:1"), &issued("orders2:2")]) {
        assert!(accepts(pool, ours).await, "{ours}");
    }
    for stale in ["orders:1", "orders/1"].map(issued) {
        assert!(!accepts(pool, &stale).await, "{stale}");
    }

    assert_eq!(fence.prune_whole_table(pool, 30 * DAY).await.unwrap(), 7);
    for stale in ["outbox", "orders", "orders:1"].map(|name| token(name, long_term - 1, 3)) {
        assert!(!accepts(pool, &stale).await, "{stale}");
    }
    assert!(!accepts(pool, &token("orders:1", days_ago(45), 3)).await, "the scope's floor is higher");
    assert!(accepts(pool, &token("outbox", days_ago(45), 3)).await);
    assert!(accepts(pool, &successor).await);
}

#[tokio::test]
async fn prune_locks_out_no_holder_in_another_scope_or_with_a_kept_mark() {
    on_each_server!(|pool| {
        check_scopes(&pool).await;
    });
    let Some((pool, _database)) = databases::sqlite().await else { return };
    check_scopes(&pool).await;
}

/// Prunes with the routine `fence_prune`, and returns the number of deleted marks.
async fn prune_in_sql<DB: Dialect>(pool: &Pool<DB>, scope: Option<&str>, days: u32) -> u64
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
    for<'r> (i64,): FromRow<'r, DB::Row>,
{
    let scope = scope.map_or("NULL".to_owned(), |scope| format!("'{scope}'"));
    let call = match DB::NAME {
        "PostgreSQL" => format!("SELECT fence_prune({scope}, '{days} days')"),
        _ => format!("CALL fence_prune({scope}, {days} * 86400, @deleted); SELECT @deleted"),
    };
    let rows = raw_sql(AssertSqlSafe(call)).fetch_all(pool).await.unwrap();
    <(i64,)>::from_row(&rows[0]).unwrap().0.try_into().unwrap()
}

#[tokio::test]
async fn fence_prune_leaves_the_same_rows_as_the_fence() {
    let names =
        ["orders", "orders:", "orders:é", "orders/1", "orders2:1", "orders;", "or%:1", "outbox:1", "#a"];
    let named = names.into_iter().zip(41..).map(|(name, days)| (name.to_owned(), days_ago(days)));
    let several_batches = (0..1100).map(|number| (format!("orders:{number}"), days_ago(70) + number));
    let kept = [("orders:recent".to_owned(), days_ago(1)), ("orders:plain".to_owned(), 8)];
    let rows = named.chain(several_batches).chain(kept);
    let rows: Vec<_> =
        rows.map(|(name, sequence)| format!("('{name}', {sequence}, '0123456789abcdef')")).collect();
    let fill = format!("DELETE FROM fence_mark; INSERT INTO fence_mark VALUES {}", rows.join(", "));
    let scoped_first =
        [(Some("orders"), 60), (Some("or%"), 30), (None, 47), (Some("orders"), 30), (None, 30)];
    let whole_table_first = [(None, 60), (Some("orders"), 30)];
    on_each_server!(|pool| {
        for steps in [&scoped_first[..], &whole_table_first] {
            let mut outcomes = [Vec::new(), Vec::new()];
            for (outcome, is_in_sql) in outcomes.iter_mut().zip([false, true]) {
                raw_sql(AssertSqlSafe(fill.as_str())).execute(&pool).await.unwrap();
                for &(scope, days) in steps {
                    let deleted = match scope {
                        _ if is_in_sql => prune_in_sql(&pool, scope, days).await,
                        Some(scope) => SqlFence::new(scope).prune(&pool, days * DAY).await.unwrap(),
                        None => SqlFence::new("").prune_whole_table(&pool, days * DAY).await.unwrap(),
                    };
                    let read = raw_sql("SELECT resource, seq FROM fence_mark ORDER BY resource");
                    let rows = read.fetch_all(&pool).await.unwrap();
                    let rows =
                        rows.iter().map(|row| (row.get_unchecked::<String, _>(0), row.get::<i64, _>(1)));
                    outcome.push((deleted, rows.collect::<Vec<_>>()));
                }
            }
            assert_eq!(outcomes[0], outcomes[1]);
        }
    });
}

#[tokio::test]
async fn fence_prune_accepts_a_scope_that_ends_in_a_separator() {
    on_each_server!(|pool| {
        let names = ["orders:1", "orders::2", "orders/1", "orders", "orders2:1"];
        for name in names {
            assert!(accepts(&pool, &token(name, PRUNED, 1)).await);
        }
        for (scope, deleted, pruned) in [("orders:", 2, 2), ("orders/", 1, 3)] {
            assert_eq!(prune_in_sql(&pool, Some(scope), 30).await, deleted, "{scope}");
            for (place, name) in names.into_iter().enumerate() {
                assert_eq!(accepts(&pool, &token(name, PRUNED, 1)).await, place >= pruned, "{scope} {name}");
            }
        }
    });
}

#[tokio::test]
async fn fence_prune_skips_a_locked_mark() {
    on_each_server!(|pool| {
        let fence = SqlFence::new("orders");
        let _open = fence.begin(&pool, &token("orders:1", days_ago(40), 1)).await.unwrap();
        fence.claim(&pool, &token("orders:2", days_ago(40), 1)).await.unwrap();
        assert_eq!(prune_in_sql(&pool, Some("orders"), 30).await, 1);
    });
}

/// The sequence of a token that was issued in 2020.
const PRUNED: u64 = 1_600_000_000_000_000;

/// The rows that `prune` of 0.4.0 leaves in place of a mark with the sequence `PRUNED`: in a table without floors, and in
/// one that has the floor of a scope. Do not change them.
const FLOORS_OF_0_4: [&[(&str, u64)]; 2] =
    [&[("", PRUNED + 1)], &[("", PRUNED + 1), ("#floor:orders:", PRUNED + 1)]];

/// The rows that `prune` of 0.5.0 leaves in the scope `orders` in place of a mark with the sequence `PRUNED`. Do not
/// change them.
const FLOORS_OF_0_5: [(&str, u64); 3] =
    [("", PRUNED + 1), ("#floor:", 1_000_000_000_000_000), ("#floor:orders:", PRUNED + 1)];

async fn assert_floor_covers_only_its_scope<DB: Dialect>(pool: &Pool<DB>) {
    assert!(!accepts(pool, &token("orders:1", PRUNED, 1)).await);
    assert!(accepts(pool, &token("orders:1", PRUNED + 1, 2)).await);
    assert!(accepts(pool, &token("invoices:1", PRUNED, 1)).await);
}

async fn insert_floors<DB: Dialect>(pool: &Pool<DB>, floors: &[(&str, u64)])
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    let holder = match DB::NAME {
        "PostgreSQL" => "decode(repeat('00', 16), 'hex')",
        "MySQL" => "''",
        _ => "zeroblob(16)",
    };
    let rows: Vec<_> =
        floors.iter().map(|(name, sequence)| format!("('{name}', {sequence}, {holder})")).collect();
    let insert = format!("INSERT INTO fence_mark (resource, seq, holder) VALUES {}", rows.join(", "));
    raw_sql(AssertSqlSafe(insert)).execute(pool).await.unwrap();
}

#[tokio::test]
async fn a_stored_floor_without_a_scope_covers_every_scope_before_and_after_a_prune() {
    for floors in FLOORS_OF_0_4 {
        on_each_server!(|pool| {
            insert_floors(&pool, floors).await;
            assert!(!accepts(&pool, &token("invoices:1", PRUNED, 1)).await);

            let fence = SqlFence::new("orders");
            fence.claim(&pool, &token("orders:1", days_ago(40), 1)).await.unwrap();
            assert_eq!(fence.prune(&pool, 30 * DAY).await.unwrap(), 1);
            assert!(!accepts(&pool, &token("orders:1", days_ago(45), 1)).await);
            assert!(!accepts(&pool, &token("invoices:1", PRUNED, 1)).await);
            assert!(accepts(&pool, &token("invoices:1", PRUNED + 1, 2)).await);
        });
    }
}

#[tokio::test]
async fn scoped_floors_of_0_5_still_apply() {
    on_each_server!(|pool| {
        insert_floors(&pool, &FLOORS_OF_0_5).await;
        assert_floor_covers_only_its_scope(&pool).await;
    });
    let Some((pool, _database)) = databases::sqlite().await else { return };
    insert_floors(&pool, &FLOORS_OF_0_5).await;
    assert_floor_covers_only_its_scope(&pool).await;
}

#[tokio::test]
async fn released_fence_check_honours_the_current_floors() {
    for release in RELEASES {
        on_each_server!(|pool| {
            pool.install_routines_of(release).await;
            let fence = SqlFence::new("orders");
            fence.claim(&pool, &token("orders:1", PRUNED, 1)).await.unwrap();
            assert_eq!(fence.prune(&pool, DAY).await.unwrap(), 1);
            assert_floor_covers_only_its_scope(&pool).await;
        });
    }
}

#[tokio::test]
async fn floors_of_the_released_fence_prune_still_apply() {
    // 0.5.0 has no `fence_prune`.
    for release in &RELEASES[1..] {
        on_each_server!(|pool| {
            let fence = SqlFence::new("orders");
            fence.claim(&pool, &token("orders:1", PRUNED, 1)).await.unwrap();
            SqlFence::new("outbox").claim(&pool, &token("outbox:1", PRUNED - 10, 1)).await.unwrap();
            pool.install_routines_of(release).await;
            assert_eq!(prune_in_sql(&pool, Some("orders"), 1).await, 1);
            assert_eq!(prune_in_sql(&pool, None, 1).await, 1);

            fence.migrate_strict(&pool).await.unwrap();
            assert!(!accepts(&pool, &token("invoices:1", PRUNED - 10, 1)).await);
            assert_floor_covers_only_its_scope(&pool).await;
        });
    }
}

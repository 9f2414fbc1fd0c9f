//! Tests overlapping transactions of one hold in PostgreSQL, of which only one may have locked the mark's row.

use std::time::Duration;

use leasehold_fencing::{FenceError, FencedTx, Isolation, PgFence, Token};
use leasehold_testdb::crash::SuspendedWalWriter;
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::BeginAt as _;
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::{AssertSqlSafe, Error, PgPool, Postgres, Row as _, Transaction, raw_sql};

use super::plain_sql::statements;
use crate::support::released_routines::{ReleasedRoutines as _, V0_14};

/// A sequence that is old enough to be pruned.
const IN_2020: u64 = 1_600_000_000_000_000;

/// How a transaction checks its token.
#[derive(Debug, Clone, Copy)]
enum Method {
    Begin,
    Function,
}

const METHODS: [Method; 2] = [Method::Begin, Method::Function];

enum Open {
    Fenced(FencedTx<Postgres>),
    Plain(Transaction<'static, Postgres>),
}

impl Open {
    async fn commit(self) {
        match self {
            Self::Fenced(tx) => tx.commit().await.unwrap(),
            Self::Plain(tx) => tx.commit().await.unwrap(),
        }
    }
}

/// Returns a fence that remembers no claim.
fn fence() -> PgFence {
    PgFence::new("orders")
}

async fn open_at(pool: &PgPool, method: Method, isolation: Isolation, ours: &Token) -> Open {
    let level = match isolation {
        Isolation::RepeatableRead => "REPEATABLE READ",
        Isolation::Serializable => "SERIALIZABLE",
        _ => "READ COMMITTED",
    };
    let check = match method {
        Method::Begin => return Open::Fenced(fence().isolation(isolation).begin(pool, ours).await.unwrap()),
        Method::Function => format!("SELECT fence_check('{ours}')"),
    };
    let mut tx = pool.begin_at(level).await;
    assert_eq!(raw_sql(AssertSqlSafe(check)).fetch_all(&mut *tx).await.unwrap().len(), 1);
    Open::Plain(tx)
}

async fn open(pool: &PgPool, method: Method, ours: &Token) -> Open {
    open_at(pool, method, Isolation::ReadCommitted, ours).await
}

async fn claim_new_resource(pool: &PgPool) -> Token {
    let ours = token(&unique_name("orders/"), IN_2020, 1);
    fence().claim(pool, &ours).await.unwrap();
    ours
}

/// Claims in each way, waits briefly, and returns how many claims had to give up. The others are not committed.
async fn blocked_claims(pool: &PgPool, newer: &Token) -> usize {
    let values = [
        (":resource", format!("'{}'", newer.resource())),
        (":fence", newer.sequence().to_string()),
        (":holder", format!("decode('{}', 'hex')", "02".repeat(16))),
    ];
    let plain: Vec<_> = statements("PostgreSQL", &values).into_iter().skip(1).map(|sql| sql.0).collect();
    let mut errors: Vec<Error> = Vec::new();
    for claim in [format!("SELECT fence_check('{newer}')"), plain.join(";")] {
        let mut tx = pool.begin().await.unwrap();
        let claim = format!("SET LOCAL lock_timeout = 20; {claim}");
        errors.extend(raw_sql(AssertSqlSafe(claim)).execute(&mut *tx).await.err());
        tx.rollback().await.unwrap();
    }
    for fence in [fence(), fence().sequential()] {
        if let Err(FenceError::Store(error)) =
            fence.begin_within(pool, newer, Duration::from_millis(20)).await
        {
            errors.push(error);
        }
    }
    errors.len()
}

async fn assert_claims_wait_for(last: Open, pool: &PgPool, ours: &Token, case: &str) {
    let newer = token(ours.resource(), IN_2020 + 5, 2);
    assert_eq!(blocked_claims(pool, &newer).await, 4, "{case}");
    last.commit().await;
    fence().claim(pool, &newer).await.unwrap();
}

pub(super) async fn check_claim_waits(pool: &PgPool, isolation: Isolation) {
    for first_method in METHODS {
        for second_method in METHODS {
            let ours = claim_new_resource(pool).await;
            let first = open(pool, first_method, &ours).await;
            let second = open_at(pool, second_method, isolation, &ours).await;
            first.commit().await;
            let case = format!("{first_method:?}, then {second_method:?} at {isolation:?}");
            assert_claims_wait_for(second, pool, &ours, &case).await;
        }
    }
}

#[tokio::test]
async fn claim_waits_after_the_transaction_with_the_row_lock_has_ended() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for is_released in [false, true] {
        if is_released {
            pool.install_routines_of(&V0_14).await;
        }
        for isolation in [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable] {
            check_claim_waits(&pool, isolation).await;
        }
    }
}

/// Returns whether a transaction changes the row's `xmax` while another has it locked, which needs a multixact.
async fn shares_the_row_lock(pool: &PgPool, method: Method) -> bool {
    let ours = claim_new_resource(pool).await;
    let xmax = async || -> String {
        let select = format!("SELECT xmax::text FROM fence_mark WHERE resource = '{}'", ours.resource());
        raw_sql(AssertSqlSafe(select)).fetch_one(pool).await.unwrap().get(0)
    };
    let _first = open(pool, method, &ours).await;
    let before = xmax().await;
    let _second = open(pool, method, &ours).await;
    xmax().await != before
}

#[tokio::test]
async fn overlapping_transactions_create_no_multixact() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for method in METHODS {
        assert!(!shares_the_row_lock(&pool, method).await, "{method:?}");
    }
}

#[tokio::test]
async fn role_that_may_not_emit_messages_shares_the_row_lock() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let setup = "GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role};
        DO $$ BEGIN EXECUTE (
            SELECT 'REVOKE EXECUTE ON FUNCTION ' || string_agg(oid::regprocedure::text, ', ') || ' FROM PUBLIC'
            FROM pg_proc WHERE proname = 'pg_logical_emit_message'); END $$";
    let service = databases::connect_as_new_role(&admin, setup).await;
    for method in METHODS {
        assert!(shares_the_row_lock(&service, method).await, "{method:?}");
    }

    let fence = fence();
    let tokens = [token("orders/1", 7, 1), token("orders/2", 7, 1)];
    fence.begin_all(&service, &tokens).await.unwrap().commit().await.unwrap();
    raw_sql("DELETE FROM fence_mark").execute(&admin).await.unwrap();
    let outcome = fence.begin_all(&service, &tokens).await;
    assert!(matches!(outcome, Err(FenceError::NoClaim { .. })), "{outcome:?}");
}

#[tokio::test]
async fn outdated_snapshot_admits_no_stale_token_beside_a_transaction_of_the_new_hold() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for level in ["REPEATABLE READ", "SERIALIZABLE"] {
        let old = claim_new_resource(&pool).await;
        let mut stale = pool.begin_at(level).await;
        raw_sql("SELECT 1").execute(&mut *stale).await.unwrap();
        let _current = open(&pool, Method::Begin, &token(old.resource(), IN_2020 + 5, 2)).await;
        let error = fence().check(&mut stale, &old).await.unwrap_err();
        assert!(
            matches!(&error, FenceError::Store(cause) if cause.to_string().contains("serialize")),
            "{error}"
        );
    }
}

#[tokio::test]
async fn begin_rejects_a_stale_claim_beside_a_transaction_of_the_new_hold() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let stale = fence().claim(&pool, &token("orders/1", 7, 1)).await.unwrap();
    let _current = open(&pool, Method::Begin, &token("orders/1", 8, 2)).await;
    let outcome = stale.begin(&pool).await;
    assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
}

async fn open_without_the_row_lock(pool: &PgPool, ours: &Token) -> Open {
    let first = open(pool, Method::Begin, ours).await;
    let second = open(pool, Method::Begin, ours).await;
    first.commit().await;
    second
}

async fn fence_prune(pool: &PgPool) -> i64 {
    raw_sql("SELECT fence_prune('orders', '1 day')").fetch_one(pool).await.unwrap().get(0)
}

#[tokio::test]
async fn pruning_keeps_the_mark_of_a_transaction_without_the_row_lock() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let _open = open_without_the_row_lock(&pool, &claim_new_resource(&pool).await).await;
    assert_eq!(fence().prune(&pool, Duration::ZERO).await.unwrap(), 0);
    assert_eq!(fence_prune(&pool).await, 0);
}

#[tokio::test]
async fn claim_waits_after_released_routines_have_pruned_the_mark_of_an_open_transaction() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    pool.install_routines_of(&V0_14).await;
    let ours = claim_new_resource(&pool).await;
    let last = open_without_the_row_lock(&pool, &ours).await;
    assert_eq!(fence_prune(&pool).await, 1);
    assert_claims_wait_for(last, &pool, &ours, "without a mark").await;
}

#[tokio::test]
async fn commit_without_writes_and_without_the_row_lock_flushes_the_claim() {
    let Some((pool, _database)) = databases::dedicated_postgres().await else { return };
    // `SuspendedWalWriter` updates this row.
    raw_sql("INSERT INTO register (name, value) VALUES ('1', 0)").execute(&pool).await.unwrap();
    for method in METHODS {
        let suspended = SuspendedWalWriter::new(&pool).await;
        let ours = claim_new_resource(&pool).await;
        let first = open(&pool, method, &ours).await;
        open(&pool, method, &ours).await.commit().await;
        drop(first);
        suspended.crash(&pool).await;
        let outcome = fence().begin(&pool, &token(ours.resource(), IN_2020 - 1, 2)).await;
        assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{method:?}: {outcome:?}");
    }
}

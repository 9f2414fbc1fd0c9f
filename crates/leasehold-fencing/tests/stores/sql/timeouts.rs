//! Tests that no fence raises a timeout that the user has set.

use std::time::Duration;

use leasehold_fencing::{FenceError, PgFence};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::FenceCheck as _;
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::{PgConnection, PgPool, query_scalar, raw_sql};

async fn timeouts(connection: &mut PgConnection) -> String {
    let show = "SELECT concat_ws(' ', current_setting('statement_timeout'), current_setting('lock_timeout'), \
                current_setting('idle_in_transaction_session_timeout'))";
    query_scalar(show).fetch_one(connection).await.unwrap()
}

#[tokio::test]
async fn begin_within_and_limit_only_lower_the_users_timeouts() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let setup = "GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}; ALTER ROLE {role} SET lock_timeout = '1s'; \
                 ALTER ROLE {role} SET statement_timeout = '1min'";
    let pool = databases::connect_as_new_role(&admin, setup).await;
    for fence in [PgFence::new("orders"), PgFence::new("orders").sequential()] {
        let ours = token(&unique_name("orders/"), 7, 1);
        let mut tx = fence.begin_within(&pool, &ours, Duration::from_secs(27)).await.unwrap();
        assert_eq!(timeouts(&mut tx).await, "27s 1s 27s");
        // A later call can raise the fence's own limits, up to the user's.
        tx.limit(Duration::from_secs(90)).await.unwrap();
        assert_eq!(timeouts(&mut tx).await, "1min 1s 90s");
        raw_sql("SET LOCAL idle_in_transaction_session_timeout = '20s'").execute(&mut *tx).await.unwrap();
        tx.limit(Duration::MAX).await.unwrap();
        assert_eq!(timeouts(&mut tx).await, "1min 1s 20s");
        tx.commit().await.unwrap();
    }
}

/// Without these limits, the claim would end the open transaction after 5 s and succeed.
#[tokio::test]
async fn attempts_of_a_claim_together_respect_the_users_timeouts() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    for setting in ["lock_timeout", "statement_timeout"] {
        let setup =
            format!("GRANT ALL ON fence_mark TO {{role}}; ALTER ROLE {{role}} SET {setting} = '1200ms'");
        let pool = databases::connect_as_new_role(&admin, &setup).await;
        let resource = unique_name("orders/");
        // The holder needs the same role, or the claim could not end its session.
        let options = (*pool.connect_options()).clone().options([(setting, "0")]);
        let unlimited = PgPool::connect_with(options).await.unwrap();
        let open = PgFence::new("orders").begin(&unlimited, &token(&resource, 7, 1)).await.unwrap();
        let newer = token(&resource, 8, 2);
        let outcome = PgFence::new("orders").begin_within(&pool, &newer, Duration::from_secs(27)).await;
        assert!(matches!(outcome, Err(FenceError::Store(_))), "{setting}: {outcome:?}");
        open.commit().await.unwrap();
    }
}

#[tokio::test]
async fn fence_check_restores_the_lock_timeout_after_waiting() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let open = PgFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
    let mut tx = pool.begin_with("BEGIN; SET LOCAL lock_timeout = '40s'").await.unwrap();
    let commit = async {
        databases::wait_until_blocked(&pool).await;
        open.commit().await.unwrap();
    };
    tokio::join!(tx.fence_check(token("orders/1", 8, 2)), commit).0.unwrap();
    assert_eq!(timeouts(&mut tx).await, "0 40s 0");
}

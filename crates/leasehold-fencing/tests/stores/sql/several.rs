//! Tests transactions with several tokens, and the fencing of open transactions.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold_fencing::{Dialect, FenceError, SqlFence, SqliteFence, Token};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::{FenceCheck as _, on_each_server};
use leasehold_testdb::tokens::token;
use sqlx::{Error, Pool};
use tokio::time::timeout;

const PAUSE: Duration = Duration::from_millis(200);

async fn check_claim<DB: Dialect>(pool: &Pool<DB>) {
    let fence = SqlFence::new("accounts");
    let ours = token("accounts/1", 7, 1);
    fence.claim(pool, &ours).await.unwrap();
    fence.claim(pool, &ours).await.unwrap();
    SqlFence::new("accounts").claim(pool, &token("accounts/1", 8, 2)).await.unwrap();
    let outcome = fence.claim(pool, &ours).await;
    assert!(matches!(outcome, Err(FenceError::Stale { .. })), "{outcome:?}");
}

#[tokio::test]
async fn claim_rejects_a_stale_token_that_it_has_cached() {
    on_each_server!(|pool| {
        check_claim(&pool).await;
    });
    let Some((pool, _database)) = databases::sqlite().await else { return };
    check_claim(&pool).await;
}

async fn check_every_token<DB: Dialect>(pool: &Pool<DB>) {
    let fence = SqlFence::new("accounts");
    let other_process = || SqlFence::<DB>::new("accounts");
    for (name, use_check) in [("begin", false), ("check", true)] {
        let tokens = [2, 1].map(|number| token(&format!("accounts/{name}/{number}"), 7, 1));
        let newer = token(tokens[0].resource(), 8, 2);
        let fence_own = async || {
            let mut tx = pool.begin().await.unwrap();
            fence.check(&mut tx, &tokens).await.map(|()| tx)
        };
        let mut claim = Box::pin(async { other_process().claim(pool, &newer).await });
        if use_check {
            let tx = fence_own().await.unwrap();
            assert!(timeout(PAUSE, &mut claim).await.is_err(), "the last mark is not locked");
            tx.commit().await.unwrap();
        } else {
            let tx = fence.begin_all(pool, &tokens).await.unwrap();
            assert!(timeout(PAUSE, &mut claim).await.is_err(), "the last mark is not locked");
            tx.commit().await.unwrap();
        }
        claim.await.unwrap();
        for error in [fence.begin_all(pool, &tokens).await.unwrap_err(), fence_own().await.unwrap_err()] {
            assert!(matches!(&error, FenceError::Stale { ours, .. } if *ours == tokens[0]), "{error}");
        }
    }
}

#[tokio::test]
async fn every_token_of_a_transaction_is_checked_and_locked() {
    on_each_server!(|pool| {
        check_every_token(&pool).await;
    });
    let Some((pool, _database)) = databases::sqlite().await else { return };
    check_every_token(&pool).await;
}

#[tokio::test]
async fn list_of_tokens_needs_one_in_scope_and_one_per_resource() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("orders");
    let order = token("orders/1", 7, 1);
    let invoice = token("invoices/1", 7, 1);
    let begin = async |tokens: &[Token]| fence.begin_all(&pool, tokens).await.map(drop);
    begin(&[invoice.clone(), order.clone(), order.clone()]).await.unwrap();
    assert!(matches!(begin(&[invoice]).await, Err(FenceError::WrongResource { .. })));
    let too_long = begin(&[order.clone(), token(&"x".repeat(1025), 7, 1)]).await;
    assert!(matches!(too_long, Err(FenceError::NameTooLong { .. })));
    for invalid in [&[][..], &[order, token("orders/1", 8, 1)]] {
        assert!(matches!(begin(invalid).await, Err(FenceError::Store(Error::InvalidArgument(_)))));
    }
}

#[tokio::test]
async fn name_of_a_pruning_floor_is_refused() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let claim = SqliteFence::new("#floor").claim(&pool, &token("#floor:orders", 7, 1)).await;
    assert!(matches!(claim, Err(FenceError::Store(Error::InvalidArgument(_)))));
}

#[tokio::test]
async fn one_error_reports_all_lost_claims_of_a_transaction() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    let fence = SqliteFence::new("orders");
    let tokens = ["orders/1", "orders/2"].map(|name| token(name, 7, 1));
    fence.begin_all(&pool, &tokens).await.unwrap().commit().await.unwrap();
    sqlx::raw_sql("DELETE FROM fence_mark").execute(&pool).await.unwrap();
    assert!(matches!(fence.begin_all(&pool, &tokens).await, Err(FenceError::NoClaim { .. })));
    fence.begin_all(&pool, &tokens).await.unwrap().commit().await.unwrap();
    sqlx::raw_sql("DELETE FROM fence_mark").execute(&pool).await.unwrap();
    assert!(matches!(fence.claim(&pool, &tokens[0]).await, Err(FenceError::NoClaim { .. })));
}

/// All transactions wait for their first mark, and get it at the same moment. The names sort differently as text, as
/// encoded text, and in most collations.
#[tokio::test]
async fn tokens_in_any_order_do_not_deadlock() {
    let names = ["orders/a", "orders/a!", "orders/B", "orders/é"];
    on_each_server!(|pool| {
        let fence = SqlFence::new("orders");
        let previous = fence.begin_all(&pool, names.map(|name| token(name, 7, 1))).await.unwrap();
        let transactions = (0..6).map(async |number| {
            let mut tokens = names.map(|name| token(name, 8, 2));
            tokens.rotate_left(number % names.len());
            if number < names.len() {
                let mut tx = pool.begin().await.unwrap();
                tx.fence_check(&tokens).await.unwrap();
                tx.commit().await.unwrap();
            } else {
                fence.begin_all(&pool, &tokens).await.unwrap().commit().await.unwrap();
            }
        });
        let mut transactions = join_all(transactions);
        timeout(2 * PAUSE, &mut transactions).await.unwrap_err();
        previous.commit().await.unwrap();
        transactions.await;
    });
}

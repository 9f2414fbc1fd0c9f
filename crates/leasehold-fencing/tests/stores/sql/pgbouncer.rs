//! Tests the fences behind `PgBouncer` in transaction mode.

use futures_util::future::join_all;
use leasehold_fencing::{FenceError, Isolation, PgFence, PgRowFence};
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testdb::{databases, server};
use sqlx::postgres::{PgConnectOptions, PgPoolOptions};
use sqlx::{PgPool, query, query_scalar};

use super::{autocommit, migrate, overlapping, pool_reuse, prune, starvation};

const INCREMENT: &str = "UPDATE register SET value = value + 1 WHERE name = $1";

/// An application avoids named statements either by disabling the cache or with `persistent(false)`.
#[tokio::test]
async fn works_wherever_plain_transactions_work() {
    // Only this test needs PgBouncer, so it must report that even if PostgreSQL is missing too.
    let Some(program) = server::find_pgbouncer() else { return };
    let Some((direct, _database)) = databases::postgres().await else { return };
    let target = direct.connect_options();
    let host = target.get_socket().map_or(target.get_host(), |socket| socket.to_str().unwrap());
    let pgbouncer = server::pgbouncer(&program, host, target.get_port());
    let options = pgbouncer.url.parse::<PgConnectOptions>().unwrap().database(target.get_database().unwrap());
    // Outside a transaction, sqlx prepares and runs a statement in the same session only while PgBouncer has just one.
    let single = PgPoolOptions::new().max_connections(1).connect_with(options.clone()).await.unwrap();
    autocommit::check_refused_in_postgres(&single).await;
    autocommit::check_later_call_refused_in_postgres(&single).await;
    autocommit::check_correct_uses_in_postgres(&single).await;
    for cache_capacity in [0, 100] {
        let options = options.clone().statement_cache_capacity(cache_capacity);
        let pool = PgPoolOptions::new().max_connections(8).connect_with(options).await.unwrap();
        // Makes PgBouncer open several sessions.
        drop(join_all((0..3).map(|_| pool.begin())).await);
        check(&direct, &pool).await;
        migrate::check_concurrent(&pool).await;
        overlapping::check_claim_waits(&pool, Isolation::ReadCommitted).await;
        prune::check(&pool).await;
        starvation::check(&pool, PgFence::new("orders")).await;
    }
    let pool = PgPoolOptions::new().connect_with(options).await.unwrap();
    ends_only_the_frozen_holders_session(&pool).await;
    pool_reuse::check_in_postgres(&pool, &direct).await;
}

async fn ends_only_the_frozen_holders_session(pool: &PgPool) {
    let fence = PgFence::new("orders");
    let old = token("orders/frozen", 7, 1);
    let frozen = fence.begin(pool, &old).await.unwrap();
    // Each of the other sessions has served the old hold, and now serves another client.
    drop(join_all((0..8).map(|_| fence.begin(pool, &old))).await);
    let bystanders = join_all((0..8).map(|_| pool.begin())).await;
    fence.claim(pool, &token("orders/frozen", 8, 2)).await.unwrap();
    frozen.commit().await.unwrap_err();
    for bystander in bystanders {
        bystander.unwrap().commit().await.unwrap();
    }
}

async fn check(direct: &PgPool, pool: &PgPool) {
    let name = unique_name("orders/it's \\ $1 ");
    let sequential_name = unique_name("orders/");
    let fence = || PgFence::new("orders");
    let rows = PgRowFence::new("orders", "register", "name");
    for name in [name, sequential_name] {
        query("INSERT INTO register (name, value) VALUES ($1, 0)").bind(&name).execute(direct).await.unwrap();
        let increment = || query(INCREMENT).bind(&name).persistent(false);
        let mut sequence = 10;
        for fence in [fence(), fence().sequential(), fence().isolation(Isolation::Serializable)] {
            for _ in 0..4 {
                sequence += 1;
                let ours = token(&name, sequence, 1);
                let mut plain = pool.begin().await.unwrap();
                increment().execute(&mut *plain).await.unwrap();
                rows.set(&ours, name.clone(), "value = value + $1")
                    .bind(1)
                    .execute(&mut plain)
                    .await
                    .unwrap();
                rows.claim_and_read::<_, (i32,)>(&mut plain, &ours, name.clone(), "value").await.unwrap();
                plain.commit().await.unwrap();
                for _ in 0..2 {
                    let mut tx = fence.begin(pool, &ours).await.unwrap();
                    increment().execute(&mut *tx).await.unwrap();
                    tx.commit().await.unwrap();
                }
                let mut own = pool.begin().await.unwrap();
                fence.check(&mut own, &ours).await.unwrap();
                let stale = fence.check(&mut own, &token(&name, sequence - 1, 1)).await;
                assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
                drop(own);
                let stale = fence.begin(pool, &token(&name, sequence - 1, 1)).await;
                assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
            }
        }
        let value = query_scalar::<_, i32>("SELECT value FROM register WHERE name = $1").bind(&name);
        assert_eq!(value.fetch_one(direct).await.unwrap(), 48);
    }
}

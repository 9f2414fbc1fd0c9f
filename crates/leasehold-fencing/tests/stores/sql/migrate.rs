//! Tests that every service can call `migrate` at every start.

use futures_util::future::join_all;
use leasehold_fencing::{Dialect, MySqlFence, PgFence, SqlFence, SqliteFence, migration};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::FenceCheck as _;
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::{AssertSqlSafe, Executor, MySqlPool, PgPool, Pool, raw_sql};

use crate::support::warnings::Warnings;

pub(super) async fn check_concurrent<DB: Dialect>(pool: &Pool<DB>)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    for _ in 0..5 {
        raw_sql("DROP TABLE fence_mark").execute(pool).await.unwrap();
        match DB::NAME {
            "PostgreSQL" => drop(raw_sql("DROP FUNCTION fence_check").execute(pool).await.unwrap()),
            "MySQL" => drop(raw_sql("DROP PROCEDURE fence_check").execute(pool).await.unwrap()),
            _ => {}
        }
        let fence = SqlFence::<DB>::new("orders");
        for result in join_all((0..3).map(|_| fence.migrate_strict(pool))).await {
            result.unwrap();
        }
        let mut tx = pool.begin().await.unwrap();
        fence.check(&mut tx, &token("orders/1", 6, 1)).await.unwrap();
        tx.commit().await.unwrap();
        fence.begin(pool, &token("orders/1", 7, 1)).await.unwrap().commit().await.unwrap();
    }
}

#[tokio::test]
async fn concurrent_migrations_succeed() {
    if let Some((pool, _database)) = databases::postgres().await {
        check_concurrent(&pool).await;
    }
    if let Some((pool, _database)) = databases::sqlite().await {
        check_concurrent(&pool).await;
    }
}

#[tokio::test]
async fn needs_no_right_to_create_an_existing_table_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let role = unique_name("role").replace('-', "_");
    let grant = format!(
        "CREATE ROLE {role} LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC; \
         GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}"
    );
    raw_sql(AssertSqlSafe(grant)).execute(&pool).await.unwrap();
    let service = PgPool::connect_with((*pool.connect_options()).clone().username(&role)).await.unwrap();
    let fence = PgFence::new("orders");
    fence.migrate(&service).await.unwrap();
    fence.begin(&service, &token("orders/1", 7, 1)).await.unwrap().commit().await.unwrap();

    raw_sql("DROP TABLE fence_mark").execute(&pool).await.unwrap();
    let error = fence.migrate(&service).await.unwrap_err();
    assert!(error.to_string().contains("permission denied"), "{error}");
}

#[tokio::test]
async fn does_not_wait_for_open_transactions() {
    if let Some((pool, _database)) = databases::postgres().await {
        let _open = PgFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        PgFence::new("orders").migrate(&pool).await.unwrap();
    }
    if let Some((pool, _database)) = databases::sqlite().await {
        let _open = SqliteFence::new("orders").begin(&pool, &token("orders/1", 7, 1)).await.unwrap();
        SqliteFence::new("orders").migrate(&pool).await.unwrap();
    }
}

/// `service` may use the table, which a released migration has created, but may not create anything.
async fn check_without_the_function<DB: Dialect>(service: &Pool<DB>) {
    let warnings = Warnings::capture();
    let fence = SqlFence::<DB>::new("orders");
    let ours = token("orders/1", 7, 1);
    fence.migrate(service).await.unwrap();
    assert_eq!(warnings.containing("cannot install fence_check").len(), 1);
    fence.migrate_strict(service).await.unwrap_err();
    fence.begin_all(service, &ours).await.unwrap().commit().await.unwrap();
    let error = fence.check(&mut service.begin().await.unwrap(), &ours).await.unwrap_err();
    assert!(error.to_string().contains("fence_check"), "{error}");
}

async fn check_with_the_function<DB: Dialect>(service: &Pool<DB>) {
    let fence = SqlFence::<DB>::new("orders");
    fence.migrate_strict(service).await.unwrap();
    fence.check(&mut service.begin().await.unwrap(), &token("orders/1", 8, 2)).await.unwrap();
}

#[tokio::test]
async fn role_that_may_create_nothing_works_with_and_without_the_function() {
    if let Some((admin, _database)) = databases::postgres().await {
        let setup = "DROP FUNCTION fence_check; REVOKE CREATE ON SCHEMA public FROM PUBLIC; \
                     GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}";
        let service = databases::connect_as_new_role(&admin, setup).await;
        check_without_the_function(&service).await;
        raw_sql(AssertSqlSafe(migration::postgres(None).join(";\n"))).execute(&admin).await.unwrap();
        check_with_the_function(&service).await;
    }
    for (admin, _database) in databases::mariadb_and_mysql().await {
        let user = unique_name("user").replace('-', "_");
        let setup = format!(
            "DROP PROCEDURE fence_check; CREATE USER {user}@localhost; \
             GRANT SELECT, INSERT, UPDATE ON fence_mark TO {user}@localhost"
        );
        raw_sql(AssertSqlSafe(setup)).execute(&admin).await.unwrap();
        let service =
            MySqlPool::connect_with((*admin.connect_options()).clone().username(&user)).await.unwrap();
        check_without_the_function(&service).await;
        for _ in 0..2 {
            raw_sql(AssertSqlSafe(migration::mysql(None).join(";\n"))).execute(&admin).await.unwrap();
        }
        MySqlFence::new("orders").migrate_strict(&service).await.unwrap_err();
        let grant = format!("GRANT EXECUTE ON PROCEDURE fence_check TO {user}@localhost");
        raw_sql(AssertSqlSafe(grant)).execute(&admin).await.unwrap();
        check_with_the_function(&service).await;
    }
}

#[tokio::test]
async fn replaces_only_an_earlier_version_of_the_function() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    for (label, is_replaced, succeeds) in
        [("leasehold_v0", true, true), ("leasehold_v10", false, true), ("the_users_own", false, false)]
    {
        let create = format!(
            "DROP FUNCTION fence_check; \
             CREATE FUNCTION fence_check(tokens text) RETURNS void LANGUAGE plpgsql AS '<<{label}>> BEGIN END'"
        );
        raw_sql(AssertSqlSafe(create)).execute(&pool).await.unwrap();
        assert_eq!(PgFence::new("orders").migrate_strict(&pool).await.is_ok(), succeeds, "{label}");
        let rejects_null = pool.acquire().await.unwrap().fence_check_text(None).await.is_err();
        assert_eq!(rejects_null, is_replaced, "{label}");
    }
}

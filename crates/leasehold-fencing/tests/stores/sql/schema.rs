//! Tests which table a fence uses.

use std::time::Duration;

use leasehold_fencing::{Dialect, FenceError, MySqlFence, PgFence, SqlFence, SqliteFence};
use leasehold_testdb::databases::{self, connect_as_new_role};
use leasehold_testdb::tokens::{token, unique_name};
use sqlx::{AssertSqlSafe, MySqlPool, PgPool, Pool, raw_sql};

use crate::support::warnings::Warnings;

/// Needs quoting in every database.
const SCHEMA: &str = "Shop's \"`$1 $install$ %s MARKS\\";

async fn count_warnings(work: impl Future<Output = ()>) -> usize {
    let warnings = Warnings::capture();
    work.await;
    warnings.containing("").len()
}

async fn check_shared<DB: Dialect>(fence: impl Fn() -> SqlFence<DB>, first: &Pool<DB>, second: &Pool<DB>) {
    let name = unique_name("orders/");
    fence().migrate(first).await.unwrap();
    fence().migrate(second).await.unwrap();
    fence().begin(first, &token(&name, 8, 2)).await.unwrap().commit().await.unwrap();
    let stale = fence().begin(second, &token(&name, 7, 1)).await;
    assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
    let stale = fence().check(&mut second.begin().await.unwrap(), &token(&name, 7, 1)).await;
    assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
}

#[tokio::test]
async fn roles_with_their_own_schemas_fence_each_other() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let quoted = format!("\"{}\"", SCHEMA.replace('"', "\"\""));
    raw_sql(AssertSqlSafe(format!("CREATE SCHEMA {quoted}"))).execute(&admin).await.unwrap();
    let fence = || PgFence::new("orders").schema(SCHEMA);
    fence().migrate(&admin).await.unwrap();
    let setup = format!(
        "CREATE SCHEMA AUTHORIZATION {{role}}; GRANT USAGE ON SCHEMA {quoted} TO {{role}}; \
         GRANT SELECT, INSERT, UPDATE ON {quoted}.fence_mark TO {{role}}"
    );
    let first = connect_as_new_role(&admin, &setup).await;
    let second = connect_as_new_role(&admin, &setup).await;
    let warnings = count_warnings(async {
        check_shared(fence, &first, &second).await;
        check_shared(|| fence().sequential(), &first, &second).await;
    });
    assert_eq!(warnings.await, 0);
}

/// The function was installed without a schema, and the caller's `search_path` has another table.
#[tokio::test]
async fn fence_check_uses_the_table_of_its_own_schema() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let setup = "CREATE SCHEMA AUTHORIZATION {role}; GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}";
    let pool = connect_as_new_role(&admin, setup).await;
    raw_sql("CREATE TABLE fence_mark (LIKE public.fence_mark INCLUDING ALL)").execute(&pool).await.unwrap();
    check_shared(|| PgFence::new("orders").schema("public"), &admin, &pool).await;
}

#[tokio::test]
async fn fences_for_different_schemas_are_independent() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    raw_sql("CREATE SCHEMA other").execute(&pool).await.unwrap();
    let default = PgFence::new("orders").sequential();
    let other = default.clone().schema("other");
    other.migrate(&pool).await.unwrap();
    for sequence in 1..=20 {
        let ours = token("orders/1", sequence, 1);
        let open = default.begin(&pool, &ours).await.unwrap();
        other.begin_within(&pool, &ours, Duration::from_secs(10)).await.unwrap().commit().await.unwrap();
        open.commit().await.unwrap();
    }
    let error = PgFence::new("orders").schema("missing").migrate(&pool).await.unwrap_err();
    assert!(error.to_string().contains(r#"schema "missing" does not exist"#), "{error}");
}

#[tokio::test]
async fn warns_once_if_the_table_depends_on_the_role() {
    let Some((admin, _database)) = databases::postgres().await else { return };
    let warnings = async |pool: &PgPool| {
        let migrating = PgFence::new("orders");
        let other = PgFence::new("orders").sequential();
        let use_fences = async {
            migrating.migrate(pool).await.unwrap();
            for fence in [&migrating, &other, &other, &PgFence::new("orders")] {
                drop(fence.begin(pool, &token(&unique_name("orders/"), 7, 1)).await.unwrap());
            }
        };
        count_warnings(use_fences).await
    };
    assert_eq!(warnings(&admin).await, 0);
    raw_sql("DROP TABLE fence_mark").execute(&admin).await.unwrap();
    for setup in [
        "CREATE SCHEMA AUTHORIZATION {role}",
        "CREATE SCHEMA app AUTHORIZATION {role}; ALTER ROLE {role} SET search_path = app",
    ] {
        let pool = connect_as_new_role(&admin, setup).await;
        assert_eq!(warnings(&pool).await, 3, "one for each fence: {setup}");
        raw_sql("DROP TABLE fence_mark").execute(&pool).await.unwrap();
    }
    PgFence::new("orders").schema("app").migrate(&admin).await.unwrap();
    assert_eq!(warnings(&admin).await, 3, "the database has two tables");
}

#[tokio::test]
async fn accepts_a_schema_in_sqlite() {
    let Some((pool, _database)) = databases::sqlite().await else { return };
    check_shared(|| SqliteFence::new("orders").schema("main"), &pool, &pool).await;
    let error = SqliteFence::new("orders").schema(SCHEMA).migrate(&pool).await.unwrap_err();
    assert!(error.to_string().contains("unknown database"), "{error}");
}

pub(super) async fn check_in_mysql(pool: &MySqlPool) {
    let schema = unique_name(SCHEMA);
    let create = format!("CREATE DATABASE `{}`", schema.replace('`', "``"));
    raw_sql(AssertSqlSafe(create)).execute(pool).await.unwrap();
    let other = MySqlPool::connect_with((*pool.connect_options()).clone().database("mysql")).await.unwrap();
    let fence = || MySqlFence::new("orders").schema(&schema);
    check_shared(fence, pool, &other).await;
    fence().claim(pool, &token("orders/old", 1_600_000_000_000_000, 1)).await.unwrap();
    assert_eq!(fence().prune(&other, Duration::ZERO).await.unwrap(), 1);
}

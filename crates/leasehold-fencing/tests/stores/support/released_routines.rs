//! The `fence_check` routines of release 0.5.0, copied from its `migrations` folder. Do not change them.

use sqlx::{AssertSqlSafe, MySqlPool, PgPool, query_scalar, raw_sql};

const POSTGRES: &str = include_str!("released/0.5.0/postgres_fence_check.sql");
const MYSQL: &str = include_str!("released/0.5.0/mysql_fence_check.sql");

pub(crate) trait ReleasedRoutine {
    /// Replaces the installed routines with the `fence_check` of 0.5.0.
    async fn install_released_routine(&self);
}

impl ReleasedRoutine for PgPool {
    async fn install_released_routine(&self) {
        let all = "SELECT string_agg(proname, ', ') FROM pg_proc WHERE starts_with(proname, 'fence_')";
        let names: String = query_scalar(all).fetch_one(self).await.unwrap();
        raw_sql(AssertSqlSafe(format!("DROP FUNCTION {names}"))).execute(self).await.unwrap();
        raw_sql(POSTGRES).execute(self).await.unwrap();
    }
}

impl ReleasedRoutine for MySqlPool {
    async fn install_released_routine(&self) {
        raw_sql("DROP PROCEDURE fence_check; DROP PROCEDURE IF EXISTS fence_prune")
            .execute(self)
            .await
            .unwrap();
        raw_sql(MYSQL).execute(self).await.unwrap();
    }
}

#[test]
fn released_routines_are_intact() {
    let sha1 = |text: &str| sha1_smol::Sha1::from(text).digest().to_string();
    assert_eq!(sha1(POSTGRES), "e6d599411014f9e834a5d0eef70d0c151e605b7d");
    assert_eq!(sha1(MYSQL), "ed8860073ea83169b424843d4037471b62810798");
}

//! Creates the `fence_mark` table and `fence_check`.

use sqlx::{AssertSqlSafe, Error, SqlSafeStr};

use super::dialect::Dialect;
use super::mark_table::MarkTable;

/// Does nothing if the table exists, so it then needs no right to create one.
pub(super) async fn create_table<DB: Dialect>(
    connection: &mut DB::Connection,
    table: &MarkTable,
) -> Result<(), Error> {
    if DB::table_exists(connection, table).await? {
        return Ok(());
    }
    let create = AssertSqlSafe(table.qualify(DB::MIGRATION)).into_sql_str();
    match DB::execute_text(connection, create).await {
        // Despite IF NOT EXISTS, PostgreSQL fails if another session creates the table meanwhile.
        Err(error) if !DB::table_exists(connection, table).await.unwrap_or(false) => Err(error),
        _ => Ok(()),
    }
}

pub(super) async fn install_function<DB: Dialect>(
    connection: &mut DB::Connection,
    table: &MarkTable,
) -> Result<(), Error> {
    match DB::install_function(connection, table).await {
        // Another session may have installed it meanwhile, which the second attempt sees.
        Err(Error::Database(_)) => DB::install_function(connection, table).await,
        result => result,
    }
}

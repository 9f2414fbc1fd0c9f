//! A table whose rows store their own marks.

use sqlx::{Encode, Error, Type};

use crate::error::FenceError;
use crate::scope::Scope;
use crate::sql::dialect::Dialect;
use crate::sql::statement::Statement;
use crate::token::Token;

#[derive(Clone)]
pub(super) struct Table {
    pub(super) scope: Scope,
    pub(super) name: &'static str,
    pub(super) key_column: &'static str,
}

impl Table {
    /// Builds the `UPDATE` that raises the mark of one row.
    pub(super) fn claim<DB: Dialect, K>(
        &self,
        token: &Token,
        key: K,
    ) -> Result<Statement<DB>, FenceError<Error>>
    where
        K: for<'q> Encode<'q, DB> + Type<DB>,
    {
        self.scope.check(token)?;
        let mut statement = Statement::new(format!("UPDATE {} SET ", self.name));
        statement.set_mark(token)?;
        statement.where_key(self.key_column, key)?;
        statement.and_mark_accepts(token)?;
        Ok(statement)
    }

    /// Builds a locking `SELECT`, which sees the latest version of the row instead of the transaction's
    /// snapshot.
    pub(super) fn select<DB: Dialect, K>(
        &self,
        columns: &str,
        key: K,
    ) -> Result<Statement<DB>, FenceError<Error>>
    where
        K: for<'q> Encode<'q, DB> + Type<DB>,
    {
        // The line break ends any comment in `columns`.
        let mut statement = Statement::new(format!("SELECT {columns}\nFROM {}", self.name));
        statement.where_key(self.key_column, key)?;
        statement.push(DB::SYNTAX.lock_clause);
        Ok(statement)
    }

    /// Finds out why an `UPDATE` matched no row: the row is missing, or its mark is not the token's. Runs
    /// in the same transaction as the `UPDATE`.
    pub(super) async fn check_mark<DB: Dialect, K>(
        &self,
        connection: &mut DB::Connection,
        token: &Token,
        key: K,
    ) -> Result<(), FenceError<Error>>
    where
        K: for<'q> Encode<'q, DB> + Type<DB>,
    {
        let select = self.select::<DB, K>("fence_seq, fence_holder", key)?;
        let row = select.fetch(connection).await.map_err(FenceError::Store)?.pop();
        let Some(row) = row else { return Err(FenceError::NoSuchRow { ours: token.clone() }) };
        FenceError::unless_claimed(token, DB::decode_mark(&row).map_err(FenceError::Store)?)
    }
}

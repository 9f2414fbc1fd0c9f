//! Builds and runs row-level statements.

use sqlx::{Arguments, AssertSqlSafe, Encode, Error, SqlSafeStr, Type};

use crate::error::FenceError;
use crate::sql::dialect::Dialect;
use crate::token::Token;

/// A statement under construction. The text and the arguments grow together, so placeholder numbers match.
pub(super) struct Statement<DB: Dialect> {
    text: String,
    arguments: DB::Arguments,
}

impl<DB: Dialect> Statement<DB> {
    pub(super) fn new(text: String) -> Self {
        Self::with_arguments(text, DB::Arguments::default())
    }

    pub(super) fn with_arguments(text: String, arguments: DB::Arguments) -> Self {
        Self { text, arguments }
    }

    pub(super) fn push(&mut self, sql: &str) {
        self.text.push_str(sql);
    }

    /// Appends a `WHERE` clause that selects the row by its key.
    pub(super) fn where_key<K>(&mut self, column: &str, key: K) -> Result<(), FenceError<Error>>
    where
        K: for<'q> Encode<'q, DB> + Type<DB>,
    {
        self.arguments.add(key).map_err(|error| FenceError::Store(Error::Encode(error)))?;
        self.push_placeholder(&format!(" WHERE {column} = "));
        Ok(())
    }

    /// Appends the assignments that set the mark to `token`.
    pub(super) fn set_mark(&mut self, token: &Token) -> Result<(), FenceError<Error>> {
        self.push_sequence("fence_seq = ", token)?;
        self.push_holder(", fence_holder = ", token)
    }

    /// Appends the condition that the mark equals `token`.
    pub(super) fn and_mark_equals(&mut self, token: &Token) -> Result<(), FenceError<Error>> {
        self.push_sequence(" AND fence_seq = ", token)?;
        self.push_holder(" AND fence_holder = ", token)
    }

    /// Appends the condition that `token` is newer than the mark or equal to it.
    ///
    /// The shorter `(fence_seq, fence_holder) <= (?, ?)` would wrongly accept a duplicate with a larger
    /// holder.
    pub(super) fn and_mark_accepts(&mut self, token: &Token) -> Result<(), FenceError<Error>> {
        self.push_sequence(" AND (fence_seq < ", token)?;
        self.push_sequence(" OR fence_seq = ", token)?;
        self.push_holder(" AND fence_holder = ", token)?;
        self.push(")");
        Ok(())
    }

    /// Runs the statement and returns whether it matched a row.
    pub(super) async fn execute(self, connection: &mut DB::Connection) -> Result<bool, FenceError<Error>> {
        let result = DB::execute(connection, AssertSqlSafe(self.text).into_sql_str(), self.arguments).await;
        Ok(DB::rows_matched(&result.map_err(FenceError::Store)?) > 0)
    }

    pub(super) async fn fetch(
        self,
        connection: &mut DB::Connection,
    ) -> Result<Option<DB::Row>, FenceError<Error>> {
        let sql = AssertSqlSafe(self.text).into_sql_str();
        DB::fetch_row(connection, sql, self.arguments).await.map_err(FenceError::Store)
    }

    fn push_sequence(&mut self, prefix: &str, token: &Token) -> Result<(), FenceError<Error>> {
        DB::add_sequence(&mut self.arguments, token).map_err(FenceError::Store)?;
        self.push_placeholder(prefix);
        Ok(())
    }

    fn push_holder(&mut self, prefix: &str, token: &Token) -> Result<(), FenceError<Error>> {
        DB::add_holder(&mut self.arguments, token).map_err(FenceError::Store)?;
        self.push_placeholder(prefix);
        Ok(())
    }

    /// Appends `prefix` and the placeholder of the last argument.
    fn push_placeholder(&mut self, prefix: &str) {
        self.push(prefix);
        if DB::ROW_SYNTAX.numbered_placeholders {
            self.push(&format!("${}", self.arguments.len()));
        } else {
            self.push("?");
        }
    }
}

//! Builds and runs the statements that differ between databases only in their placeholders.

use sqlx::{Arguments, AssertSqlSafe, Encode, Error, SqlSafeStr, Type};

use crate::error::FenceError;
use crate::sql::dialect::Dialect;
use crate::token::Token;

/// A statement under construction. The text and the arguments grow together, so placeholder numbers match.
pub(super) struct Statement<DB: Dialect> {
    text: String,
    arguments: DB::Arguments,
    cache: bool,
}

impl<DB: Dialect> Statement<DB> {
    pub(super) fn new(text: String) -> Self {
        Self::with_arguments(text, DB::Arguments::default())
    }

    pub(super) fn with_arguments(text: String, arguments: DB::Arguments) -> Self {
        Self { text, arguments, cache: true }
    }

    /// Creates a statement whose text varies, so that it would only displace others from the cache.
    pub(super) fn uncached(text: String) -> Self {
        Self { cache: false, ..Self::new(text) }
    }

    pub(super) fn push(&mut self, sql: &str) {
        self.text.push_str(sql);
    }

    /// Appends `prefix` and a placeholder for `value`.
    pub(super) fn push_value<T>(&mut self, prefix: &str, value: T) -> Result<(), Error>
    where
        T: for<'q> Encode<'q, DB> + Type<DB>,
    {
        self.arguments.add(value).map_err(Error::Encode)?;
        self.push_placeholder(prefix);
        Ok(())
    }

    /// Appends a `WHERE` clause that selects the row by its key.
    pub(super) fn where_key<K>(&mut self, column: &str, key: K) -> Result<(), FenceError<Error>>
    where
        K: for<'q> Encode<'q, DB> + Type<DB>,
    {
        self.push_value(&format!(" WHERE {column} = "), key).map_err(FenceError::Store)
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

    /// Runs the statement and returns how many rows it matched.
    pub(super) async fn execute(self, connection: &mut DB::Connection) -> Result<u64, Error> {
        let cache = self.cache && DB::may_cache_statements(connection);
        let sql = AssertSqlSafe(self.text).into_sql_str();
        Ok(DB::rows_matched(&DB::execute(connection, sql, self.arguments, cache).await?))
    }

    pub(super) async fn fetch(self, connection: &mut DB::Connection) -> Result<Vec<DB::Row>, Error> {
        let cache = self.cache && DB::may_cache_statements(connection);
        DB::fetch_all(connection, AssertSqlSafe(self.text).into_sql_str(), self.arguments, cache).await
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
        if DB::SYNTAX.numbered_placeholders {
            self.push(&format!("${}", self.arguments.len()));
        } else {
            self.push("?");
        }
    }
}

//! The sqlx calls that are the same for every database.

use sqlx::database::HasStatementCache;
use sqlx::{
    Arguments, ColumnIndex, Database, Decode, Encode, Error, Executor, IntoArguments, Row, SqlStr, Type,
    query_with,
};

use crate::token::Token;
use crate::verdict::Mark;

/// Runs statements and converts tokens and marks.
///
/// These sqlx calls need long `where` clauses, which every generic caller would have to repeat. This trait's
/// blanket implementation has them in one place. The trait is `pub` only because it is a supertrait of
/// [`Dialect`](crate::Dialect); other crates cannot name it.
pub trait Driver: Database {
    /// Runs statements without preparing them.
    fn execute_text(
        connection: &mut Self::Connection,
        sql: SqlStr,
    ) -> impl Future<Output = Result<Self::QueryResult, Error>> + Send;

    /// Runs a statement that returns no rows. If `cache` is set, the connection keeps it prepared.
    fn execute(
        connection: &mut Self::Connection,
        sql: SqlStr,
        arguments: Self::Arguments,
        cache: bool,
    ) -> impl Future<Output = Result<Self::QueryResult, Error>> + Send;

    /// Like `execute`, but returns the rows. It reads all of them, because SQLite commits an `UPDATE …
    /// RETURNING` only after the last one.
    fn fetch_all(
        connection: &mut Self::Connection,
        sql: SqlStr,
        arguments: Self::Arguments,
        cache: bool,
    ) -> impl Future<Output = Result<Vec<Self::Row>, Error>> + Send;

    /// Appends the token's sequence to `arguments`.
    fn add_sequence(arguments: &mut Self::Arguments, token: &Token) -> Result<(), Error>;

    /// Appends the token's holder to `arguments`.
    fn add_holder(arguments: &mut Self::Arguments, token: &Token) -> Result<(), Error>;

    /// Decodes a row whose columns are the sequence and the holder. A negative sequence means that the row was never claimed.
    fn decode_mark(row: &Self::Row) -> Result<Option<Mark>, Error>;

    /// Decodes a row whose columns are the resource and the sequence.
    fn decode_resource(row: &Self::Row) -> Result<(String, i64), Error>;
}

impl<DB: Database + HasStatementCache> Driver for DB
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
    DB::Arguments: IntoArguments<DB>,
    i64: for<'a> Encode<'a, DB> + for<'a> Decode<'a, DB> + Type<DB>,
    Vec<u8>: for<'a> Encode<'a, DB> + for<'a> Decode<'a, DB> + Type<DB>,
    String: for<'a> Decode<'a, DB>,
    usize: ColumnIndex<DB::Row>,
{
    fn execute_text(
        connection: &mut DB::Connection,
        sql: SqlStr,
    ) -> impl Future<Output = Result<DB::QueryResult, Error>> + Send {
        connection.execute(sql)
    }

    fn execute(
        connection: &mut DB::Connection,
        sql: SqlStr,
        arguments: DB::Arguments,
        cache: bool,
    ) -> impl Future<Output = Result<DB::QueryResult, Error>> + Send {
        connection.execute(query_with(sql, arguments).persistent(cache))
    }

    fn fetch_all(
        connection: &mut DB::Connection,
        sql: SqlStr,
        arguments: DB::Arguments,
        cache: bool,
    ) -> impl Future<Output = Result<Vec<DB::Row>, Error>> + Send {
        connection.fetch_all(query_with(sql, arguments).persistent(cache))
    }

    fn add_sequence(arguments: &mut DB::Arguments, token: &Token) -> Result<(), Error> {
        arguments.add(signed_sequence(token)).map_err(Error::Encode)
    }

    fn add_holder(arguments: &mut DB::Arguments, token: &Token) -> Result<(), Error> {
        arguments.add(token.holder().to_vec()).map_err(Error::Encode)
    }

    fn decode_mark(row: &DB::Row) -> Result<Option<Mark>, Error> {
        let (sequence, holder): (i64, Vec<u8>) = (row.try_get(0_usize)?, row.try_get(1_usize)?);
        let Ok(sequence) = u64::try_from(sequence) else { return Ok(None) };
        let holder =
            holder.try_into().map_err(|_| Error::Decode("the stored holder is not 16 bytes long".into()))?;
        Ok(Some(Mark::new(sequence, holder)))
    }

    fn decode_resource(row: &DB::Row) -> Result<(String, i64), Error> {
        // Unchecked, because MySQL stores the name in a binary column.
        Ok((row.try_get_unchecked(0_usize)?, row.try_get(1_usize)?))
    }
}

/// Sequences are at most 2^53-1, so this never saturates.
pub(super) fn signed_sequence(token: &Token) -> i64 {
    i64::try_from(token.sequence()).unwrap_or(i64::MAX)
}

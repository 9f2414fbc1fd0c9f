//! The row-level fence.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use sqlx::{Encode, Error, FromRow, Type};

use super::table::Table;
use super::update::{RowClaim, RowUpdate};
use crate::error::FenceError;
use crate::scope::Scope;
use crate::sql::dialect::Dialect;
use crate::token::Token;

/// A fence that stores a mark in each row of a table, for tables where an extra statement per transaction
/// is too costly. The usual way to fence a write is [`SqlFence::begin`](crate::SqlFence::begin).
///
/// It needs two columns, `fence_seq` and `fence_holder`, and adds a condition on them to statements that
/// run anyway. Each lock must correspond to exactly one row. If a hold covers several rows, use
/// [`SqlFence`](crate::SqlFence).
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
/// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
/// use leasehold_fencing::SqliteRowFence;
///
/// let stock = SqliteRowFence::new("orders", "stock", "id");
/// let mut tx = pool.begin().await?;
/// let (claim, (quantity,)): (_, (i64,)) =
///     stock.claim_and_read(&mut tx, &token, 42_i64, "quantity").await?;
/// claim.set("quantity = ?").bind(quantity - 1).execute(&mut tx).await?;
/// tx.commit().await?;
/// # } Ok(()) }
/// ```
///
/// # Rollbacks
///
/// A claim takes effect when its transaction commits, and locks the row until then. If it is rolled back,
/// its reads are no longer protected, so writes under it fail with [`NoClaim`](FenceError::NoClaim). They
/// do succeed if the same token has claimed the row again since. If tasks share a hold, drop the
/// [`RowClaim`] when its transaction rolls back.
///
/// Drop a transaction after a timeout, as after an error. On MySQL and MariaDB, a cancelled `pool.begin()` can also leave
/// a pooled connection in a transaction, so that a later statement on that connection succeeds but is not committed.
///
/// On MySQL and MariaDB with `MySqlConnectOptions::found_rows(false)`, an update that changes nothing also
/// fails with `NoClaim`.
///
/// # Deleted rows
///
/// The mark is deleted with its row, also by `REPLACE`. While the row is missing, every token gets
/// [`NoSuchRow`](FenceError::NoSuchRow). A new row has no mark and accepts any token, so [`claim`](Self::claim) it in
/// the transaction that inserts it. Nothing keeps a stale holder from inserting the row itself. If rows are deleted and
/// inserted again, flag them as deleted instead, or use [`SqlFence`](crate::SqlFence), whose marks outlive the data.
///
/// # Deployment
///
/// - The fence takes only the row's exclusive lock. In PostgreSQL, a few later writes can overtake its claim.
/// - Behind `PgBouncer` in transaction mode, run it in a transaction, like your own queries. It takes one more round
///   trip on a PostgreSQL connection where the application has prepared no statement.
/// - On MySQL with `autocommit = 0`, it runs in your transaction, which you must commit.
/// - Galera needs no further check, because the fence changes its row anyway. A stale write can fail with error 1213
///   instead of `Stale`.
#[doc(alias = "RowLevelFence")]
pub struct RowFence<DB: Dialect> {
    table: Table,
    database: PhantomData<fn() -> DB>,
}

impl<DB: Dialect> RowFence<DB> {
    /// Creates a fence for the rows of `table`, whose primary key column is `key`. Both names are inserted
    /// into the SQL verbatim, so quote them if necessary. For `scope`, see
    /// [`SqlFence::new`](crate::SqlFence::new).
    #[must_use]
    pub fn new(scope: impl Into<Arc<str>>, table: &'static str, key: &'static str) -> Self {
        Self {
            table: Table { scope: Scope::new(scope), name: table, key_column: key },
            database: PhantomData,
        }
    }

    /// Returns the two statements that add the `fence_seq` and `fence_holder` columns.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # #[cfg(feature = "postgres")] {
    /// let [sequence, _holder] = PgRowFence::new("orders", "stock", "id").migration();
    /// assert_eq!(sequence, "ALTER TABLE stock ADD COLUMN fence_seq BIGINT NOT NULL DEFAULT -1");
    /// # }
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn migration(&self) -> [String; 2] {
        let [sequence, holder] = DB::SYNTAX.column_types;
        let table = self.table.name;
        [
            format!("ALTER TABLE {table} ADD COLUMN fence_seq {sequence}"),
            format!("ALTER TABLE {table} ADD COLUMN fence_holder {holder}"),
        ]
    }

    /// Raises the row's mark. The row stays locked until the transaction ends.
    ///
    /// # Errors
    ///
    /// - [`Stale`](FenceError::Stale) or [`Duplicate`](FenceError::Duplicate) if the token is rejected.
    /// - [`NoSuchRow`](FenceError::NoSuchRow) if no row has this key.
    /// - [`WrongResource`](FenceError::WrongResource) if the token is outside the scope.
    /// - [`Store`](FenceError::Store) if the database fails.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the statement may have run.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let stock = SqliteRowFence::new("orders", "stock", "id");
    /// let mut connection = pool.acquire().await?;
    /// stock.claim(&mut connection, &token, 42_i64).await?;
    /// let missing = stock.claim(&mut connection, &token, 43_i64).await;
    /// assert!(matches!(missing, Err(FenceError::NoSuchRow { .. })));
    /// # } Ok(()) }
    /// ```
    pub async fn claim<K>(
        &self,
        connection: &mut DB::Connection,
        token: &Token,
        key: K,
    ) -> Result<RowClaim<DB, K>, FenceError<Error>>
    where
        K: for<'q> Encode<'q, DB> + Type<DB> + Clone + Send + Sync,
    {
        let claim = self.table.claim::<DB, K>(token, key.clone())?;
        if claim.execute(connection).await.map_err(FenceError::Store)? == 0 {
            self.table.check_mark::<DB, K>(connection, token, key.clone()).await?;
        }
        Ok(RowClaim::new(self.table.clone(), token, key))
    }

    /// Raises the row's mark and reads `columns`, a SQL select list such as `"quantity, price"`. This is a
    /// single statement on databases that support `UPDATE … RETURNING`.
    ///
    /// # Errors
    ///
    /// See [`claim`](Self::claim).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark may have been raised.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let stock = SqliteRowFence::new("orders", "stock", "id");
    /// let mut tx = pool.begin().await?;
    /// let (claim, (quantity,)): (_, (i64,)) =
    ///     stock.claim_and_read(&mut tx, &token, 42_i64, "quantity").await?;
    /// assert_eq!(quantity, 10);
    /// # } Ok(()) }
    /// ```
    pub async fn claim_and_read<K, T>(
        &self,
        connection: &mut DB::Connection,
        token: &Token,
        key: K,
        columns: &'static str,
    ) -> Result<(RowClaim<DB, K>, T), FenceError<Error>>
    where
        K: for<'q> Encode<'q, DB> + Type<DB> + Clone + Send + Sync,
        T: for<'r> FromRow<'r, DB::Row>,
    {
        let statement = if DB::SYNTAX.has_returning {
            let mut claim = self.table.claim::<DB, K>(token, key.clone())?;
            claim.push(&format!(" RETURNING {columns}"));
            claim
        } else {
            self.claim(connection, token, key.clone()).await?;
            self.table.select(columns, key.clone())?
        };
        let Some(row) = statement.fetch(connection).await.map_err(FenceError::Store)?.pop() else {
            self.table.check_mark::<DB, K>(connection, token, key).await?;
            return Err(FenceError::NoSuchRow { ours: token.clone() });
        };
        let values = T::from_row(&row).map_err(FenceError::Store)?;
        Ok((RowClaim::new(self.table.clone(), token, key), values))
    }

    /// Builds an update that claims and writes in one statement, for changes that do not depend on an
    /// earlier read. `assignments` is the body of the `SET` clause.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let stock = SqliteRowFence::new("orders", "stock", "id");
    /// let mut connection = pool.acquire().await?;
    /// stock.set(&token, 42_i64, "quantity = quantity - 1").execute(&mut connection).await?;
    /// # } Ok(()) }
    /// ```
    #[doc(alias = "update")]
    pub fn set<K>(&self, token: &Token, key: K, assignments: &'static str) -> RowUpdate<DB, K> {
        RowUpdate::new(self.table.clone(), token, key, assignments, true)
    }
}

impl<DB: Dialect> Clone for RowFence<DB> {
    fn clone(&self) -> Self {
        Self { table: self.table.clone(), database: PhantomData }
    }
}

impl<DB: Dialect> fmt::Debug for RowFence<DB> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RowFence")
            .field("scope", &self.table.scope)
            .field("table", &self.table.name)
            .field("key", &self.table.key_column)
            .finish_non_exhaustive()
    }
}

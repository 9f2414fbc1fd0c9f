//! Creates the `fence_mark` table and the SQL routines.

use sqlx::{AssertSqlSafe, Error, Pool, SqlSafeStr};

use super::dialect::Dialect;
use super::fence::SqlFence;
use super::finish_on_drop::FinishOnDrop;
use super::mark_table::MarkTable;
use super::routines::Routines;

impl<DB: Dialect> SqlFence<DB> {
    /// Creates the `fence_mark` table and, except in SQLite, installs, upgrades or repairs `fence_check` and
    /// `fence_prune`.
    ///
    /// Every service can call this at every start. Concurrent calls succeed, and once the table exists, the
    /// call needs no right to create anything. It waits for no transaction, except for up to 1 s if it has to create
    /// the trigger with which PostgreSQL refuses `fence_check` in autocommit mode. If it cannot create that trigger, it
    /// logs a warning, and the next call tries again.
    ///
    /// If the database refuses to install or repair a routine, this logs a warning and succeeds. If your service depends
    /// on the routines, call [`migrate_strict`](Self::migrate_strict) instead.
    ///
    /// It also logs a warning if it cannot replace the routines of an earlier release, which keep working. That
    /// happens if the role lacks the right, and always in MySQL, which cannot replace a procedure while it is in use.
    ///
    /// # Errors
    ///
    /// Returns the database's error if the table cannot be created or the connection fails.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// SqliteFence::new("orders").migrate(&pool).await?;
    /// # } Ok(()) }
    /// ```
    #[doc(alias = "create_table")]
    pub async fn migrate(&self, pool: &Pool<DB>) -> Result<(), Error> {
        self.migrate_table(pool).await?;
        match self.migrate_routines(pool).await {
            Err(Error::Database(error)) => {
                tracing::warn!(
                    %error,
                    "cannot install fence_check or fence_prune, which SqlFence::check and calls from SQL need; run \
                     the migration with a role that may create or replace them, and let this role execute fence_check"
                );
                Ok(())
            }
            result => result,
        }
    }

    /// Returns [`Dialect::MIGRATION`] for this fence's [`schema`](Self::schema). It creates only the table; the
    /// [`migration`](crate::migration) module also has the statement that installs `fence_check`.
    #[must_use]
    pub fn migration(&self) -> String {
        self.context.table.qualify(DB::MIGRATION)
    }

    /// Like [`migrate`](Self::migrate), but also fails if a routine is missing or damaged, and cannot be installed.
    /// Changes to white space and comments do not count as damage, except for nested block comments.
    ///
    /// # Errors
    ///
    /// Returns the database's error. In MySQL and MariaDB, `fence_check` counts as missing if the user may not execute
    /// it. A user without `CREATE ROUTINE` gets no error for a missing `fence_prune`, which may only be hidden from it.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # #[cfg(feature = "postgres")]
    /// # async fn run(pool: sqlx::PgPool) -> Result<(), Box<dyn std::error::Error>> {
    /// PgFence::new("orders").migrate_strict(&pool).await?;
    /// # Ok(()) }
    /// ```
    pub async fn migrate_strict(&self, pool: &Pool<DB>) -> Result<(), Error> {
        self.migrate_table(pool).await?;
        self.migrate_routines(pool).await
    }

    async fn migrate_table(&self, pool: &Pool<DB>) -> Result<(), Error> {
        let mut connection = pool.acquire().await?;
        let fence = self.clone();
        let migrate = FinishOnDrop::new(async move {
            create_table::<DB>(&mut connection, &fence.context.table).await?;
            fence.context.check_table::<DB>(&mut connection).await;
            Ok(())
        });
        migrate.await
    }

    async fn migrate_routines(&self, pool: &Pool<DB>) -> Result<(), Error> {
        let mut connection = pool.acquire().await?;
        let table = self.context.table.clone();
        FinishOnDrop::new(async move { install_routines::<DB>(&mut connection, &table).await }).await
    }
}

/// Does nothing if the table exists, so it then needs no right to create one.
async fn create_table<DB: Dialect>(connection: &mut DB::Connection, table: &MarkTable) -> Result<(), Error> {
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

/// Does not fail for outdated routines that still work, so that an upgrade of this crate cannot keep a service from
/// starting.
async fn install_routines<DB: Dialect>(
    connection: &mut DB::Connection,
    table: &MarkTable,
) -> Result<(), Error> {
    if DB::routines(connection, table).await? == Routines::Current {
        return Ok(());
    }
    // This also fails if another session installs them meanwhile, so their state afterwards decides.
    let installed = DB::install_routines(connection, table).await;
    match DB::routines(connection, table).await? {
        Routines::Current => {}
        Routines::Incomplete if installed.as_ref().is_err_and(DB::may_hide_routines) => {}
        Routines::Missing | Routines::Incomplete => return installed,
        Routines::WithoutTrigger => tracing::warn!(
            error = installed.err().map(tracing::field::display),
            "fence_check works, but accepts calls in autocommit mode, which protect nothing, because migrate cannot \
             create its trigger. Run the migration again as the owner of fence_mark, while no claim stays open"
        ),
        Routines::Outdated => tracing::warn!(
            error = installed.err().map(tracing::field::display),
            "fence_check is outdated, or fence_prune is, and migrate cannot replace them; they still work, but lack \
             later fixes. Run the migration as their owner. In MySQL, first drop both procedures, and afterwards grant \
             EXECUTE on them again"
        ),
    }
    Ok(())
}

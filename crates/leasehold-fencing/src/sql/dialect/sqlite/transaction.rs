//! A fenced transaction in SQLite.
//!
//! After a rollback, SQLite commits each further statement at once. A commit hook therefore turns every commit into a
//! rollback, until the fenced transaction is ended. No pragma can do that, because it would also apply to the fenced
//! transaction itself.

use std::ops::{Deref, DerefMut};

use sqlx::pool::PoolConnection;
use sqlx::sqlite::SqliteTransactionManager;
use sqlx::{Error, SqlStr, Sqlite, SqliteConnection, Transaction, raw_sql};
use sqlx_core::transaction::TransactionManager as _;

use crate::sql::dialect::traits::{GuardedTransaction, ended_early, taken};
use crate::sql::finish_on_drop::FinishOnDrop;

/// Has `None` once the hook is removed.
pub struct SqliteGuardedTx(Option<Transaction<'static, Sqlite>>);

impl SqliteGuardedTx {
    pub(super) async fn begin(connection: PoolConnection<Sqlite>) -> Result<Self, Error> {
        let begin = SqlStr::from_static("BEGIN IMMEDIATE; SAVEPOINT leasehold_guard");
        let mut guarded = Self(Some(Transaction::begin(connection, Some(begin)).await?));
        guarded.lock_handle().await?.set_commit_hook(|| false);
        Ok(guarded)
    }

    async fn into_unguarded(mut self) -> Result<Transaction<'static, Sqlite>, Error> {
        remove_hook(&mut self).await?;
        Ok(taken(self.0.take()))
    }
}

/// Waits until sqlx's worker thread has run all earlier statements, including cancelled ones. It fails only if that
/// thread has ended, and the pool then discards the connection.
async fn remove_hook(connection: &mut SqliteConnection) -> Result<(), Error> {
    connection.lock_handle().await?.remove_commit_hook();
    Ok(())
}

impl GuardedTransaction<Sqlite> for SqliteGuardedTx {
    /// The savepoint shows that this is still the fenced transaction, and not one that a later statement has begun. Dropping `tx`
    /// tells sqlx that it has ended.
    async fn commit(self) -> Result<(), Error> {
        let mut tx = self.into_unguarded().await?;
        match raw_sql("RELEASE leasehold_guard; COMMIT").execute(&mut *tx).await {
            Err(Error::Database(error)) if error.message().starts_with("no such savepoint") => {
                Err(ended_early())
            }
            result => result.map(drop),
        }
    }

    async fn rollback(self) -> Result<(), Error> {
        self.into_unguarded().await?.rollback().await
    }
}

impl Drop for SqliteGuardedTx {
    fn drop(&mut self) {
        let Some(mut tx) = self.0.take() else { return };
        // This unlocks the database even if the runtime is blocked.
        SqliteTransactionManager::start_rollback(&mut tx);
        drop(FinishOnDrop::new(async move { remove_hook(&mut tx).await }));
    }
}

impl Deref for SqliteGuardedTx {
    type Target = SqliteConnection;

    fn deref(&self) -> &SqliteConnection {
        taken(self.0.as_deref())
    }
}

impl DerefMut for SqliteGuardedTx {
    fn deref_mut(&mut self) -> &mut SqliteConnection {
        taken(self.0.as_deref_mut())
    }
}

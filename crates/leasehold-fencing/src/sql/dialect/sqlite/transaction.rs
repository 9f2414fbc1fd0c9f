//! A fenced transaction in SQLite.
//!
//! After a rollback, SQLite commits each further statement at once. A commit hook therefore turns every commit into a
//! rollback, until the fenced transaction is ended. No pragma can do that, because it would also apply to the fenced
//! transaction itself.

use std::ops::{Deref, DerefMut};

use sqlx::sqlite::SqliteTransactionManager;
use sqlx::{Connection as _, Error, Sqlite, SqliteConnection, Transaction};
use sqlx_core::transaction::TransactionManager as _;

use crate::sql::dialect::traits::{GuardedTransaction, ended_early, taken};
use crate::sql::finish_on_drop::FinishOnDrop;

/// Has `None` once the hook is removed.
pub struct SqliteGuardedTx(Option<Transaction<'static, Sqlite>>);

impl SqliteGuardedTx {
    pub(super) async fn new(tx: Transaction<'static, Sqlite>) -> Result<Self, Error> {
        let mut guarded = Self(Some(tx));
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
    /// SQLite rejects a `COMMIT` after an automatic rollback. But if the caller has begun a nested
    /// transaction since, sqlx has reset its nesting depth and would report success.
    async fn commit(self) -> Result<(), Error> {
        let tx = self.into_unguarded().await?;
        if tx.is_in_transaction() { tx.commit().await } else { Err(ended_early()) }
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

//! A fenced transaction in MySQL and MariaDB.
//!
//! Some errors roll back the whole transaction, and some statements commit it. The session then continues without the lock on
//! the mark. Its [settings](super::session) keep later statements from being stored, and a savepoint lets the commit
//! detect that the transaction has ended.

use std::mem;
use std::ops::{Deref, DerefMut};

use sqlx::pool::PoolConnection;
use sqlx::{AssertSqlSafe, Error, MySql, MySqlConnection, raw_sql};

use super::error::{SAVEPOINT_NOT_FOUND, error_number};
use super::server::Server;
use super::session::Session;
use crate::sql::dialect::traits::{GuardedTransaction, ended_early, taken};
use crate::sql::finish_on_drop::FinishOnDrop;

const MARK_OPEN: &str = "SAVEPOINT leasehold_guard";

/// Fails if the transaction has ended.
const ASSERT_OPEN: &str = "RELEASE SAVEPOINT leasehold_guard";

pub struct MySqlGuardedTx {
    /// `None` once the transaction needs no rollback.
    session: Option<Session>,
    /// For each mark that is not locked, the statements that must check it again at the commit.
    commit_checks: Vec<String>,
}

impl MySqlGuardedTx {
    pub(super) async fn begin(
        connection: PoolConnection<MySql>,
        server: Server,
        begin: &str,
        commit_checks: Vec<String>,
    ) -> Result<Self, Error> {
        let session = Session::begin(connection, server, &format!("{begin}; {MARK_OPEN}")).await?;
        Ok(Self { session: Some(session), commit_checks })
    }

    /// If this fails or is cancelled, the destructor rolls back.
    async fn end(mut self, statements: &[&str]) -> Result<(), Error> {
        taken(self.session.as_mut()).end(statements).await?;
        self.session = None;
        Ok(())
    }

    /// Each step is a message of its own, because MariaDB can lose the error of an abort if another statement follows in the same
    /// message. The destructor restores the session's settings.
    async fn commit_in_cluster(mut self) -> Result<(), Error> {
        raw_sql(ASSERT_OPEN).execute(&mut *self).await.map_err(explain_missing_savepoint)?;
        for check in mem::take(&mut self.commit_checks) {
            if raw_sql(AssertSqlSafe(check)).execute(&mut *self).await?.rows_affected() != 2 {
                self.rollback().await?;
                let message = "the fenced transaction was rolled back, because a newer holder has claimed the \
                               resource, its mark was pruned, or another node has committed first";
                return Err(Error::InvalidArgument(message.into()));
            }
        }
        raw_sql("COMMIT").execute(&mut *self).await.map(drop)
    }
}

fn explain_missing_savepoint(error: Error) -> Error {
    if error_number(&error) == Some(SAVEPOINT_NOT_FOUND) { ended_early() } else { error }
}

impl GuardedTransaction<MySql> for MySqlGuardedTx {
    async fn commit(self) -> Result<(), Error> {
        if !self.commit_checks.is_empty() {
            return self.commit_in_cluster().await;
        }
        self.end(&[ASSERT_OPEN, "COMMIT"]).await.map_err(explain_missing_savepoint)
    }

    async fn rollback(self) -> Result<(), Error> {
        self.end(&["ROLLBACK"]).await
    }
}

impl Drop for MySqlGuardedTx {
    fn drop(&mut self) {
        if let Some(session) = self.session.take() {
            drop(FinishOnDrop::new(session.roll_back()));
        }
    }
}

impl Deref for MySqlGuardedTx {
    type Target = MySqlConnection;

    fn deref(&self) -> &MySqlConnection {
        taken(self.session.as_ref()).connection()
    }
}

impl DerefMut for MySqlGuardedTx {
    fn deref_mut(&mut self) -> &mut MySqlConnection {
        taken(self.session.as_mut()).connection_mut()
    }
}

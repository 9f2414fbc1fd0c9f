//! The session settings that keep MySQL and MariaDB from storing statements after a fenced transaction has ended.
//!
//! The session is made read-only, which applies only to later transactions. The transaction that follows a deadlock is still
//! writable, so autocommit is turned off too.

use std::pin::pin;
use std::time::Duration;

use futures_timer::Delay;
use futures_util::StreamExt as _;
use futures_util::future::select;
use sqlx::mysql::MySqlTransactionManager;
use sqlx::pool::PoolConnection;
use sqlx::{AssertSqlSafe, Error, MySql, MySqlConnection, SqlSafeStr as _, raw_sql};
use sqlx_core::transaction::TransactionManager as _;

use super::server::Server;

/// How long the rollback of a dropped transaction may take before the connection is closed instead. If the caller has cancelled a statement while
/// it was being prepared, sqlx 0.9 can wait forever for a reply.
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection with those settings. Dropping it closes the connection, unless the server has confirmed their restoration.
pub(super) struct Session {
    connection: PoolConnection<MySql>,
    /// The statement that restores the application's settings.
    restore: String,
    is_restored: bool,
}

impl Session {
    /// Runs `begin`, which must start a transaction, and changes the settings in the same message.
    pub(super) async fn begin(
        connection: PoolConnection<MySql>,
        server: Server,
        begin: &str,
    ) -> Result<Self, Error> {
        let read_only = server.read_only_variable;
        let mut change = format!("SET @leasehold_read_only = @@{read_only}, SESSION {read_only} = 1");
        let mut restore = format!("SET SESSION {read_only} = @leasehold_read_only");
        // ProxySQL can turn autocommit on again before the next statement, which would commit the transaction.
        if !server.is_behind_proxysql {
            change.push_str(", @leasehold_autocommit = @@autocommit, SESSION autocommit = 0");
            restore.push_str(", SESSION autocommit = @leasehold_autocommit");
        }
        let mut session = Self { connection, restore, is_restored: false };
        let sql = AssertSqlSafe(format!("{begin}; {change}")).into_sql_str();
        MySqlTransactionManager::begin(&mut session.connection, Some(sql)).await?;
        Ok(session)
    }

    pub(super) fn connection(&self) -> &MySqlConnection {
        &self.connection
    }

    pub(super) fn connection_mut(&mut self) -> &mut MySqlConnection {
        &mut self.connection
    }

    /// Runs `statements`, whose last one ends the transaction, and restores the settings in the same message. The
    /// settings come last, because turning autocommit on commits.
    pub(super) async fn end(&mut self, statements: &[&str]) -> Result<(), Error> {
        let sql = format!("{}; {}", statements.join("; "), self.restore);
        let mut results = raw_sql(AssertSqlSafe(sql)).execute_many(&mut *self.connection);
        let mut completed = 0;
        while let Some(result) = results.next().await {
            match result {
                Ok(_) => completed += 1,
                // The transaction has ended as requested, and only the restoration has failed.
                Err(_) if completed == statements.len() => return Ok(()),
                Err(error) => return Err(error),
            }
        }
        if completed != statements.len() + 1 {
            return Err(Error::Protocol(
                "the connection has returned the replies of other statements".into(),
            ));
        }
        self.is_restored = true;
        Ok(())
    }

    /// If this fails or takes too long, closing the connection rolls back.
    pub(super) async fn roll_back(mut self) {
        select(pin!(self.end(&["ROLLBACK"])), Delay::new(ROLLBACK_TIMEOUT)).await;
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if self.is_restored {
            // sqlx does not know that the transaction has ended, so it sends a harmless `ROLLBACK`.
            MySqlTransactionManager::start_rollback(&mut self.connection);
        } else {
            self.connection.close_on_drop();
        }
    }
}

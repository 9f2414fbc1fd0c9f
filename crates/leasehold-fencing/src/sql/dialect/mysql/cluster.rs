//! Clusters in which several nodes take writes: Galera, and Group Replication in multi-primary mode.
//!
//! Row locks stay on one node there. The cluster instead *certifies* each commit, and rejects it if another node has
//! changed one of its rows in the meantime. A fenced transaction must therefore change the mark to conflict with a
//! claim. It does so only when it commits, and takes no lock before, so the transactions of a hold can still overlap.
//!
//! MariaDB can lose the error of an abort that happens between two statements of one message. The rest of the message
//! then runs outside a transaction, and its `COMMIT` succeeds.

use sqlx::{Error, MySqlConnection, raw_sql};

use crate::sql::mark_table::MarkTable;

/// Waits until a Galera node has applied all writes that the cluster has committed. `BEGIN` does the waiting.
const CATCH_UP: &str = "COMMIT; SET @leasehold_sync_wait = @@wsrep_sync_wait; SET wsrep_sync_wait = 1; BEGIN";

const RESTORE_SESSION: &str = "SET wsrep_sync_wait = @leasehold_sync_wait";

#[derive(Clone, Copy)]
pub(super) struct Cluster {
    pub(super) is_galera: bool,
    pub(super) has_snapshot_isolation: bool,
}

impl Cluster {
    /// Makes the next read see the latest mark. Safety does not depend on it, but a node that lags would report a
    /// claim as lost, and fail the commits of the current holder.
    pub(super) async fn catch_up(self, connection: &mut MySqlConnection) -> Result<(), Error> {
        if !self.is_galera {
            return Ok(());
        }
        let sql = sqlx::AssertSqlSafe(format!("{CATCH_UP}; {RESTORE_SESSION}"));
        let result = raw_sql(sql).execute(&mut *connection).await;
        if result.is_err() {
            // If this fails too, the connection is broken or the setting was never changed.
            let _ = raw_sql(RESTORE_SESSION).execute(connection).await;
        }
        result.map(drop)
    }

    /// Returns two statements that each change one row if the mark is the given one, and together leave it as it
    /// was. An update that changes nothing is not certified.
    pub(super) fn rewrite_mark(
        self,
        table: &MarkTable,
        resource: &str,
        sequence: u64,
        holder: &str,
    ) -> String {
        // Otherwise the update fails if another transaction of the hold has committed since the snapshot.
        let update = if self.has_snapshot_isolation {
            "SET STATEMENT innodb_snapshot_isolation = OFF FOR UPDATE"
        } else {
            "UPDATE"
        };
        let mark = format!("resource = {resource} AND holder = {holder}");
        format!(
            "{update} {table} SET seq = -1 WHERE {mark} AND seq = {sequence}; \
             {update} {table} SET seq = {sequence} WHERE {mark} AND seq = -1"
        )
    }
}

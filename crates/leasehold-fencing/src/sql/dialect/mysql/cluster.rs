//! Clusters in which several nodes take writes: Galera, and Group Replication in multi-primary mode.
//!
//! Row locks stay on one node there. The cluster instead *certifies* each commit, and rejects it if another node has
//! changed one of its rows in the meantime. A fenced transaction must therefore change the mark to conflict with a
//! claim. It does so only when it commits, and takes no lock before, so the transactions of a hold can still overlap.
//!
//! MariaDB can lose the error of an abort that happens between two statements of one message. The rest of the message
//! then runs outside a transaction, and its `COMMIT` succeeds.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use sqlx::mysql::MySqlConnectOptions;
use sqlx::{Error, MySqlConnection, MySqlPool, Row as _, raw_sql};

use crate::sql::mark_table::MarkTable;

/// `SELECT @@name` would fail on a server that lacks the variable.
const PROBE: &str = "SHOW VARIABLES WHERE Variable_name IN \
                     ('wsrep_on', 'group_replication_single_primary_mode', 'innodb_snapshot_isolation')";

/// Waits until a Galera node has applied all writes that the cluster has committed. `BEGIN` does the waiting.
const CATCH_UP: &str = "COMMIT; SET @leasehold_sync_wait = @@wsrep_sync_wait; SET wsrep_sync_wait = 1; BEGIN";

const RESTORE_SESSION: &str = "SET wsrep_sync_wait = @leasehold_sync_wait";

/// What the server of each live pool has replied. A pool is identified by the address of its options.
static PROBED: Mutex<Vec<(Weak<MySqlConnectOptions>, Option<Cluster>)>> = Mutex::new(Vec::new());

#[derive(Clone, Copy)]
pub(super) struct Cluster {
    is_galera: bool,
    has_snapshot_isolation: bool,
}

impl Cluster {
    /// Returns `None` for an ordinary server. Asks the server once per pool, on `connection`.
    pub(super) async fn of(
        pool: &MySqlPool,
        connection: &mut MySqlConnection,
    ) -> Result<Option<Self>, Error> {
        let options = Arc::downgrade(&pool.connect_options());
        let probed = || PROBED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, cluster)) = probed().iter().find(|(known, _)| known.ptr_eq(&options)) {
            return Ok(*cluster);
        }
        let mut cluster = Self { is_galera: false, has_snapshot_isolation: false };
        let mut is_multi_primary = false;
        for row in raw_sql(PROBE).fetch_all(connection).await? {
            // Unchecked, because the columns' collation depends on the server.
            match (row.try_get_unchecked::<&str, _>(0)?, row.try_get_unchecked::<&str, _>(1)?) {
                ("wsrep_on", "ON") => cluster.is_galera = true,
                ("group_replication_single_primary_mode", "OFF") => is_multi_primary = true,
                ("innodb_snapshot_isolation", _) => cluster.has_snapshot_isolation = true,
                _ => {}
            }
        }
        let cluster = (cluster.is_galera || is_multi_primary).then_some(cluster);
        let mut probed = probed();
        probed.retain(|(known, _)| known.strong_count() > 0 && !known.ptr_eq(&options));
        probed.push((options, cluster));
        Ok(cluster)
    }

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

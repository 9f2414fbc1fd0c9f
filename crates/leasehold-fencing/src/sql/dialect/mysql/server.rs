//! Finds out what kind of server a pool reaches.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use sqlx::mysql::MySqlConnectOptions;
use sqlx::{Error, MySqlConnection, MySqlPool, Row as _, raw_sql};

use super::cluster::Cluster;

/// `SELECT @@name` would fail on a server that lacks the variable.
const VARIABLES: &str = "SHOW VARIABLES WHERE Variable_name IN \
    ('wsrep_on', 'group_replication_single_primary_mode', 'innodb_snapshot_isolation', 'transaction_read_only')";

/// `ProxySQL` answers exactly this text itself.
const VERSION_COMMENT: &str = "select @@version_comment limit 1";

/// What the server of each live pool has replied. A pool is identified by the address of its options.
static PROBED: Mutex<Vec<(Weak<MySqlConnectOptions>, Server)>> = Mutex::new(Vec::new());

#[derive(Clone, Copy)]
pub(super) struct Server {
    /// `None` for an ordinary server.
    pub(super) cluster: Option<Cluster>,
    /// The name of the variable that makes a session read-only.
    pub(super) read_only_variable: &'static str,
    pub(super) is_behind_proxysql: bool,
}

impl Server {
    /// Asks the server once per pool, on `connection`.
    pub(super) async fn of(pool: &MySqlPool, connection: &mut MySqlConnection) -> Result<Self, Error> {
        let options = Arc::downgrade(&pool.connect_options());
        let probed = || PROBED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, server)) = probed().iter().find(|(known, _)| known.ptr_eq(&options)) {
            return Ok(*server);
        }
        let server = Self::probe(connection).await?;
        let mut probed = probed();
        probed.retain(|(known, _)| known.strong_count() > 0 && !known.ptr_eq(&options));
        probed.push((options, server));
        Ok(server)
    }

    /// The columns are read unchecked, because their collation depends on the server.
    async fn probe(connection: &mut MySqlConnection) -> Result<Self, Error> {
        let mut cluster = Cluster { is_galera: false, has_snapshot_isolation: false };
        let mut is_multi_primary = false;
        // MariaDB has only this name before 11.1.
        let mut read_only_variable = "tx_read_only";
        for row in raw_sql(VARIABLES).fetch_all(&mut *connection).await? {
            match (row.try_get_unchecked::<&str, _>(0)?, row.try_get_unchecked::<&str, _>(1)?) {
                ("wsrep_on", "ON") => cluster.is_galera = true,
                ("group_replication_single_primary_mode", "OFF") => is_multi_primary = true,
                ("innodb_snapshot_isolation", _) => cluster.has_snapshot_isolation = true,
                ("transaction_read_only", _) => read_only_variable = "transaction_read_only",
                _ => {}
            }
        }
        let comment = raw_sql(VERSION_COMMENT).fetch_one(connection).await?;
        Ok(Self {
            cluster: (cluster.is_galera || is_multi_primary).then_some(cluster),
            read_only_variable,
            is_behind_proxysql: comment.try_get_unchecked::<Option<&str>, _>(0)? == Some("(ProxySQL)"),
        })
    }
}

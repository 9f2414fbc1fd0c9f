//! Fences on a Galera cluster whose two nodes both take writes. The checks share one cluster, which starts slowly.
//!
//! This is the longest test, so it should start early. Tests start in alphabetical order, which decides the module's name.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{join, join_all};
use leasehold_fencing::{FenceError, FencedTx, Isolation, MySqlFence, MySqlRowFence, conformance};
use leasehold_testdb::fence_check::{BeginAt as _, FenceCheck as _, FunctionStore, LEVELS};
use leasehold_testdb::sql_store::MySqlStore;
use leasehold_testdb::tokens::token;
use leasehold_testdb::{databases, galera};
use leasehold_testkit::eventually;
use sqlx::mysql::{MySqlConnectOptions, MySqlPoolOptions};
use sqlx::{Connection as _, Error, MySql, MySqlConnection, MySqlPool, Row as _};
use sqlx::{query, query_scalar, raw_sql};

use super::{function, plain_sql};

const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test]
async fn a_stale_holder_is_fenced_on_every_galera_node() {
    let Some([first, second]) = galera::start() else { return };
    let options = second.url.parse::<MySqlConnectOptions>().unwrap();
    eventually("the second node has joined", TIMEOUT, async || {
        let Ok(mut connection) = MySqlConnection::connect_with(&options).await else { return false };
        raw_sql("SELECT 1 FROM mysql.db").execute(&mut connection).await.is_ok()
    })
    .await;
    let (near, _database) = databases::mysql_on(Arc::new(first)).await;
    raw_sql("CREATE TABLE gate (id SERIAL) ENGINE = InnoDB").execute(&near).await.unwrap();
    sync(&MySqlPool::connect_with(options.clone()).await.unwrap()).await;
    let options = options.database(near.connect_options().get_database().unwrap());
    let cluster = Cluster { near, far: MySqlPool::connect_with(options).await.unwrap() };

    let checks = [
        ("commit", a_stale_commit_fails_on_a_node_that_lags(&cluster).boxed_local()),
        ("claim", a_claim_on_a_node_that_lags_sees_the_last_commit(&cluster).boxed_local()),
        ("begin", a_hold_can_continue_on_a_node_that_lags(&cluster).boxed_local()),
        ("same node", a_commit_fails_after_a_claim_on_the_same_node(&cluster.near).boxed_local()),
        ("overlap", the_transactions_of_a_hold_can_overlap(&cluster.near).boxed_local()),
        ("ended", a_transaction_that_has_ended_leaves_the_mark_alone(&cluster.near).boxed_local()),
        ("busy", a_busy_stale_holder_does_not_keep_its_successor_out(&cluster).boxed_local()),
        ("row", a_stale_row_update_fails_on_a_node_that_lags(&cluster).boxed_local()),
        ("function", fence_check_is_safe_on_a_node_that_lags(&cluster).boxed_local()),
        ("earlier read", function::check_earlier_read(&cluster.near).boxed_local()),
        ("conflicts", every_reported_commit_is_stored_despite_conflicts(&cluster).boxed_local()),
        ("several", a_commit_checks_every_token(&cluster).boxed_local()),
        ("plain", the_documented_sql_fails_on_a_node_that_lags(&cluster).boxed_local()),
    ];
    let mut failed = Vec::new();
    for (name, check) in checks {
        if std::panic::AssertUnwindSafe(check).catch_unwind().await.is_err() {
            failed.push(name);
        }
    }
    assert!(failed.is_empty(), "{failed:?}");
    conformance(&MySqlStore::new(cluster.far.clone(), "run").await, "run/1").await.unwrap();
    conformance(&FunctionStore { pool: cluster.far, level: "REPEATABLE READ" }, "run/2").await.unwrap();
}

struct Cluster {
    near: MySqlPool,
    /// The node that is made to lag.
    far: MySqlPool,
}

impl Cluster {
    /// Runs `ahead`, and then starts `behind` while the far node has applied nothing of it.
    async fn with_lag<T>(&self, ahead: impl Future, behind: impl Future<Output = T>) -> T {
        sync(&self.far).await;
        // The node applies writes in order, so one that waits for a table holds up all later ones.
        let mut gate = self.far.acquire().await.unwrap().detach();
        raw_sql("LOCK TABLES gate WRITE").execute(&mut gate).await.unwrap();
        raw_sql("INSERT INTO gate VALUES ()").execute(&self.near).await.unwrap();
        ahead.await;
        let open_gate = async {
            // If `behind` is slower than this, it meets no lag and must have the same outcome.
            tokio::time::sleep(Duration::from_millis(400)).await;
            gate.close().await.unwrap();
        };
        join(behind, open_gate).await.0
    }
}

/// Waits until the node has applied every write of the cluster.
async fn sync(node: &MySqlPool) {
    raw_sql("SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1 FROM mysql.db").execute(node).await.unwrap();
}

async fn insert(connection: &mut MySqlConnection, name: &str) {
    query("INSERT INTO register (name, value) VALUES (?, 1)").bind(name).execute(connection).await.unwrap();
}

async fn exists(node: &MySqlPool, name: &str) -> bool {
    sync(node).await;
    query("SELECT 1 FROM register WHERE name = ?").bind(name).fetch_optional(node).await.unwrap().is_some()
}

/// Begins a transaction as another process would, with a fence of its own.
async fn begin(node: &MySqlPool, name: &str, sequence: u64) -> FencedTx<MySql> {
    MySqlFence::new("orders").begin(node, &token(name, sequence, 1)).await.unwrap()
}

async fn a_stale_commit_fails_on_a_node_that_lags(cluster: &Cluster) {
    let name = "orders/commit";
    let mut stale = begin(&cluster.far, name, 7).await;
    insert(&mut stale, name).await;
    let commit = cluster.with_lag(begin(&cluster.near, name, 8), stale.commit()).await;
    assert!(commit.is_err() && !exists(&cluster.near, name).await, "{commit:?}");
}

async fn a_claim_on_a_node_that_lags_sees_the_last_commit(cluster: &Cluster) {
    let name = "orders/claim";
    let mut last = begin(&cluster.near, name, 7).await;
    insert(&mut last, name).await;
    let mut next =
        cluster.with_lag(async { last.commit().await.unwrap() }, begin(&cluster.far, name, 8)).await;
    query("SELECT 1 FROM register WHERE name = ?").bind(name).fetch_one(&mut *next).await.unwrap();
    next.commit().await.unwrap();
}

async fn a_hold_can_continue_on_a_node_that_lags(cluster: &Cluster) {
    let fence = MySqlFence::new("orders");
    let ours = token("orders/begin", 7, 1);
    let claim = async { fence.claim(&cluster.near, &ours).await.unwrap() };
    let mut tx = cluster.with_lag(claim, fence.begin(&cluster.far, &ours)).await.unwrap();
    let setting = raw_sql("SELECT @@wsrep_sync_wait").fetch_one(&mut *tx).await.unwrap();
    assert_eq!(setting.get::<u64, _>(0), 0, "the session's setting is restored");
    tx.commit().await.unwrap();
    let stale =
        cluster.with_lag(begin(&cluster.near, "orders/begin", 8), fence.begin(&cluster.far, &ours)).await;
    assert!(matches!(stale, Err(FenceError::Stale { .. })), "{stale:?}");
}

async fn a_commit_fails_after_a_claim_on_the_same_node(node: &MySqlPool) {
    let name = "orders/same-node";
    let mut stale = begin(node, name, 7).await;
    insert(&mut stale, name).await;
    let next = tokio::time::timeout(TIMEOUT / 4, begin(node, name, 8)).await.unwrap();
    let error = stale.commit().await.unwrap_err();
    assert!(error.to_string().contains("newer holder"), "{error}");
    next.commit().await.unwrap();
    assert!(!exists(node, name).await);
}

async fn the_transactions_of_a_hold_can_overlap(node: &MySqlPool) {
    // The default from MariaDB 11.6. Releases before 10.11.8 lack the setting.
    let strict = MySqlPoolOptions::new().after_connect(|connection, _| {
        Box::pin(async move {
            let _ = query("SET innodb_snapshot_isolation = ON").execute(connection).await;
            Ok(())
        })
    });
    let strict = strict.connect_with((*node.connect_options()).clone()).await.unwrap();
    for isolation in [Isolation::Inherited, Isolation::ReadCommitted, Isolation::Serializable] {
        let fence = MySqlFence::new("orders").isolation(isolation);
        let mut open = Vec::new();
        for number in 0..3 {
            let mut tx = fence.begin(&strict, &token("orders/overlap", 7, 1)).await.unwrap();
            query("SELECT * FROM appended").fetch_all(&mut *tx).await.unwrap();
            insert(&mut tx, &format!("{isolation:?} {number}")).await;
            open.push(tx);
        }
        open.pop().unwrap().commit().await.unwrap();
        for commit in join_all(open.into_iter().map(FencedTx::commit)).await {
            commit.unwrap();
        }
    }
}

async fn a_transaction_that_has_ended_leaves_the_mark_alone(node: &MySqlPool) {
    let mut tx = begin(node, "orders/ended", 7).await;
    raw_sql("ROLLBACK").execute(&mut *tx).await.unwrap();
    let commit = tx.commit().await;
    assert!(matches!(commit, Err(Error::InvalidArgument(_))), "{commit:?}");
    let mark = query_scalar::<_, i64>("SELECT seq FROM fence_mark WHERE resource = 'orders/ended'");
    assert_eq!(mark.fetch_one(node).await.unwrap(), 7);
}

/// Each of the stale holder's commits can make the claim fail certification.
async fn a_busy_stale_holder_does_not_keep_its_successor_out(cluster: &Cluster) {
    for sequence in [10, 12, 14] {
        let ours = token("orders/busy", sequence, 1);
        let stale = MySqlFence::new("orders").claim(&cluster.far, &ours).await.unwrap();
        let commits = std::cell::Cell::new(0);
        let work = async || {
            while let Ok(tx) = stale.begin(&cluster.far).await {
                commits.set(commits.get() + u32::from(tx.commit().await.is_ok()));
            }
        };
        let successor = async {
            eventually("the holder commits", TIMEOUT, async || commits.get() > 4).await;
            drop(begin(&cluster.near, "orders/busy", sequence + 1).await);
        };
        join(join_all([work(), work(), work(), work()]), successor).await;
    }
}

async fn a_stale_row_update_fails_on_a_node_that_lags(cluster: &Cluster) {
    let (name, fence) = ("orders/row", MySqlRowFence::new("orders", "register", "name"));
    let mut near = cluster.near.acquire().await.unwrap();
    let mut far = cluster.far.acquire().await.unwrap();
    insert(&mut far, name).await;
    let stale = fence.claim(&mut far, &token(name, 7, 1), name).await.unwrap();
    sync(&cluster.near).await;
    let claim = async { fence.claim(&mut near, &token(name, 8, 2), name).await.unwrap() };
    let update = cluster.with_lag(claim, stale.set("value = 2").execute(&mut far)).await;
    assert!(update.is_err());
}

async fn the_documented_sql_fails_on_a_node_that_lags(cluster: &Cluster) {
    let name = "orders/plain";
    begin(&cluster.far, name, 7).await.commit().await.unwrap();
    sync(&cluster.near).await;
    let values = [
        (":resource", format!("'{name}'")),
        (":fence", "7".into()),
        (":holder", format!("X'{}'", "01".repeat(16))),
    ];
    let mut stale = cluster.far.acquire().await.unwrap().detach();
    for heading in ["MySQL and MariaDB", "Galera"] {
        for statement in plain_sql::statements(heading, &values) {
            raw_sql(statement).execute(&mut stale).await.unwrap();
        }
    }
    insert(&mut stale, name).await;
    let commit = cluster.with_lag(begin(&cluster.near, name, 8), raw_sql("COMMIT").execute(&mut stale)).await;
    assert!(commit.is_err() && !exists(&cluster.near, name).await, "{commit:?}");
}

async fn fence_check_is_safe_on_a_node_that_lags(cluster: &Cluster) {
    for level in LEVELS {
        let name = &format!("orders/{level}");
        let check = async |node: &MySqlPool, sequence| {
            let mut tx = node.begin_at(level).await;
            tx.fence_check(token(name, sequence, 1)).await.map(|()| tx)
        };
        // The stale holder's node has not seen the newer claim.
        check(&cluster.near, 7).await.unwrap().commit().await.unwrap();
        let claim = async { check(&cluster.near, 8).await.unwrap().commit().await.unwrap() };
        let write = async {
            let mut stale = check(&cluster.far, 7).await.ok()?;
            query("INSERT INTO register (name) VALUES (?)").bind(name).execute(&mut *stale).await.ok()?;
            stale.commit().await.ok()
        };
        assert!(
            cluster.with_lag(claim, write).await.is_none() && !exists(&cluster.near, name).await,
            "{level}"
        );

        // The next holder's node has not seen the last commit.
        let last_commit = async {
            let mut last = check(&cluster.near, 8).await.unwrap();
            insert(&mut last, name).await;
            last.commit().await.unwrap();
        };
        let read = async {
            let mut next = check(&cluster.far, 9).await.ok()?;
            let row = query("SELECT 1 FROM register WHERE name = ?")
                .bind(name)
                .fetch_optional(&mut *next)
                .await
                .ok()?;
            next.commit().await.ok().map(|()| row.is_some())
        };
        assert_ne!(cluster.with_lag(last_commit, read).await, Some(false), "{level}");
    }
}

async fn a_commit_checks_every_token(cluster: &Cluster) {
    let tokens = ["orders/first", "orders/second"].map(|name| token(name, 7, 1));
    let fence = MySqlFence::new("orders");
    fence.begin_all(&cluster.far, &tokens).await.unwrap().commit().await.unwrap();
    let stale = fence.begin_all(&cluster.far, &tokens).await.unwrap();
    cluster.with_lag(begin(&cluster.near, "orders/second", 8), stale.commit()).await.unwrap_err();
}

/// One hold increments a counter on both nodes, so the cluster keeps aborting its transactions. MariaDB can lose the
/// error of an abort that happens between two statements of one message.
async fn every_reported_commit_is_stored_despite_conflicts(cluster: &Cluster) {
    const INCREMENT: &str = "UPDATE register SET value = value + 1 WHERE name = ?";
    let tokens = ["orders/conflicts/1", "orders/conflicts/2"].map(|name| token(name, 7, 1));
    for name in ["begin_all", "fence_check"] {
        insert(&mut cluster.near.acquire().await.unwrap(), name).await;
        let fence = MySqlFence::new("orders");
        fence.begin_all(&cluster.near, &tokens).await.unwrap().commit().await.unwrap();
        sync(&cluster.far).await;
        let increment = async |node: &MySqlPool| {
            if name == "begin_all" {
                let mut tx = fence.begin_all(node, &tokens).await.unwrap();
                query(INCREMENT).bind(name).execute(&mut *tx).await.ok()?;
                tx.commit().await.ok()
            } else {
                let mut tx = node.begin().await.ok()?;
                tx.fence_check(&tokens).await.ok()?;
                let open =
                    raw_sql("SELECT 1 FROM DUAL WHERE @@in_transaction").fetch_all(&mut *tx).await.ok()?;
                assert!(!open.is_empty(), "the call has hidden an abort");
                query(INCREMENT).bind(name).execute(&mut *tx).await.ok()?;
                tx.commit().await.ok()
            }
        };
        let work = async |node| {
            let mut commits = 0;
            for _ in 0..1000 {
                commits += i32::from(increment(node).await.is_some());
            }
            commits
        };
        let commits: i32 = join_all([&cluster.near, &cluster.far].map(work)).await.into_iter().sum();
        sync(&cluster.near).await;
        let read = query_scalar::<_, i32>("SELECT value FROM register WHERE name = ?").bind(name);
        assert_eq!(read.fetch_one(&cluster.near).await.unwrap(), 1 + commits, "{name}");
    }
}

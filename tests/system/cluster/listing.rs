//! Scans during which a hash slot moves.

use leasehold::{Client, Error, ErrorKind, Guard, Scan};
use leasehold_testkit::{ACL_RULE, Cluster, ClusterBuilder, Server};

use crate::support::{LONG, builder};

/// Two primaries. The first has a held lock, and so many other keys that its scan takes many steps.
struct Fixture {
    cluster: Cluster,
    client: Client,
    guard: Guard,
}

impl Fixture {
    /// `rules` are added to the documented ACL rules for listing.
    async fn start(cluster: ClusterBuilder, rules: &str) -> Option<Self> {
        let nodes = Server::builder().acl(&format!("{ACL_RULE} +scan {rules}"));
        let cluster = cluster.primaries(2).nodes(nodes).start().await?;
        let source = &cluster.nodes()[0];
        let client = builder(&cluster.url(), cluster.prefix()).lease(LONG).connect().await.unwrap();
        let guard = client.lock(&cluster.name_on(source, "job").await).unwrap().acquire().await.unwrap();
        let tag = format!("{}{}", cluster.prefix(), cluster.name_on(source, "filler").await);
        let fill = "for n = 1, 5000 do redis.call('SET', '{' .. KEYS[1] .. '}' .. n, '') end";
        assert_eq!(source.admin().await.call(&["EVAL", fill, "1", &tag]).await.error(), None);
        Some(Self { cluster, client, guard })
    }

    fn source(&self) -> &Server {
        &self.cluster.nodes()[0]
    }

    fn target(&self) -> &Server {
        &self.cluster.nodes()[1]
    }

    /// Starts a scan, and continues it until it has ended on the target but not on the source.
    async fn begin_scan(&self) -> Scan {
        let mut scan = self.client.scan(None);
        for _ in 0..5 {
            assert!(scan.step().await.unwrap().iter().all(Result::is_ok));
        }
        scan
    }

    async fn assert_reports_the_source(&self, mut scan: Scan) {
        let mut errors: Vec<Error> = Vec::new();
        while !scan.is_complete() {
            errors.extend(scan.step().await.unwrap().into_iter().filter_map(Result::err));
        }
        let [error] = errors.as_slice() else { panic!("expected one error: {errors:?}") };
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
        assert_eq!(error.address(), Some(self.source().address()));
        assert!(error.to_string().contains("during the scan"), "{error}");
    }

    async fn assert_next_list_is_complete(&self) {
        let mut locks = self.client.list(None);
        assert_eq!(locks.next().await.unwrap().unwrap().key(), self.guard.lock());
        assert!(locks.next().await.is_none());
    }
}

/// Without `INFO`, only the slot map shows the migration.
#[tokio::test]
async fn a_scan_reports_an_atomic_migration_between_two_steps() {
    let Some(f) = Fixture::start(Cluster::builder().with_atomic_migration(), "-info").await else { return };
    // The client cannot detect a cluster without `INFO`.
    let client = builder(&f.cluster.seeds_url(), f.cluster.prefix()).connect().await.unwrap();
    let f = Fixture { client, ..f };
    let scan = f.begin_scan().await;
    f.cluster.migrate_atomically(f.guard.lock(), f.target()).await;
    f.assert_reports_the_source(scan).await;
    f.assert_next_list_is_complete().await;
}

/// The slot map is the same before and after the scan.
#[tokio::test]
async fn a_scan_reports_an_atomic_migration_away_and_back() {
    let Some(f) = Fixture::start(Cluster::builder().with_atomic_migration(), "").await else { return };
    let mut scan = f.begin_scan().await;
    f.cluster.migrate_atomically(f.guard.lock(), f.target()).await;
    scan.step().await.unwrap();
    f.cluster.migrate_atomically(f.guard.lock(), f.source()).await;
    f.assert_reports_the_source(scan).await;
    f.assert_next_list_is_complete().await;
}

#[tokio::test]
async fn a_scan_reports_keys_that_move_before_their_slot() {
    let Some(f) = Fixture::start(Cluster::builder(), "").await else { return };
    let scan = f.begin_scan().await;
    let migration = f.cluster.begin_migration(f.guard.lock(), f.target()).await;
    migration.move_keys(&[f.guard.lock()]).await;
    f.assert_reports_the_source(scan).await;
    migration.finish().await;
    f.assert_next_list_is_complete().await;
}

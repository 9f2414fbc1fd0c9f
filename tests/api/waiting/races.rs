//! Releases that race with calls on other threads.

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::is_cluster;
use leasehold_tests::{own_process, redis_only};
use tokio::task::JoinSet;

use crate::support::{patient_client, within};
use crate::waiting::support::TIMEOUT;

/// The number of races that run concurrently, each on its own lock.
const LANES: usize = 8;

/// Each lane tries every pair of [`stagger`] delays twice.
const ROUNDS: usize = 2 * 7 * 7;

/// Yields a few times, to vary when one side of a race starts.
async fn stagger(yields: usize) {
    for _ in 0..yields % 7 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn releases_racing_with_enqueues_miss_no_wake_up() {
    redis_only!("counts Redis commands");
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = patient_client(&server).await;
    let two = patient_client(&server).await;
    let mut lanes = JoinSet::new();
    for lane in 0..LANES {
        let name = format!("a{lane}");
        let one = one.lock(&name).unwrap();
        let two = two.lock(&name).unwrap();
        lanes.spawn(async move {
            for round in 0..ROUNDS {
                let guard = one.no_wait().acquire().await.expect("the lock is free");
                let releases = async {
                    stagger(round).await;
                    guard.release().await.unwrap()
                };
                let enqueues = async {
                    stagger(round / 7).await;
                    two.acquire().await.unwrap()
                };
                let race = async { tokio::join!(releases, enqueues) };
                let (released, next) = within("the race finishes", TIMEOUT, race).await;
                assert_eq!(released, Outcome::Released, "{round}");
                assert!(next.is_held(), "{round}");
                assert_eq!(next.release().await.unwrap(), Outcome::Released, "{round}");
            }
        });
    }
    lanes.join_all().await;
    let calls = inspector.stats().await;
    let pushed = calls.of(if is_cluster() { "spublish" } else { "publish" });
    assert!((1..(LANES * ROUNDS) as u64).contains(&pushed), "one side always won: {pushed}");
    inspector.wait_until_clean(TIMEOUT).await;
}

/// `confirm`, which also renews, runs at the same time as the release.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn releases_racing_with_confirms_report_no_false_loss() {
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = patient_client(&server).await;
    let mut lanes = JoinSet::new();
    for lane in 0..LANES {
        let lock = client.lock(&format!("a{lane}")).unwrap();
        lanes.spawn(async move {
            for round in 0..ROUNDS {
                let guard = lock.no_wait().acquire().await.expect("the lock is free");
                let held = guard.held();
                let confirms = async {
                    stagger(round / 7).await;
                    held.confirm().await
                };
                let releases = async {
                    stagger(round).await;
                    guard.release().await.unwrap()
                };
                let race = async { tokio::join!(confirms, releases) };
                let (confirmed, released) = within("the race finishes", TIMEOUT, race).await;
                assert_eq!(released, Outcome::Released, "{round}");
                if let Err(error) = confirmed {
                    assert_eq!(error.kind(), ErrorKind::Invalid, "{round}: a false loss: {error}");
                }
                assert!(!held.state().is_lost(), "{round}");
            }
        });
    }
    lanes.join_all().await;
    inspector.wait_until_clean(TIMEOUT).await;
}

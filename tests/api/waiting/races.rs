//! Releases that race with other commands on the server, thousands of times.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::is_cluster;
use leasehold_tests::{own_process, redis_only};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::support::{patient_client, within};
use crate::waiting::support::TIMEOUT;

/// A missed wake-up costs at least the claim time of the default lease, which is longer than this.
const MISSED_WAKE_UP: Duration = Duration::from_secs(4);

/// The number of races that run concurrently, each on its own lock.
const LANES: usize = 8;

/// Yields a few times, to vary when one side of a race starts.
async fn stagger(yields: usize) {
    for _ in 0..yields % 7 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn releases_racing_with_enqueues_miss_no_wake_up() {
    const ROUNDS: usize = 10_000 / LANES;
    redis_only!("counts Redis commands");
    own_process!();
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (one, two) = (patient_client(&server).await, patient_client(&server).await);
    let mut lanes = JoinSet::new();
    for lane in 0..LANES {
        let name = format!("a{lane}");
        let (one, two) = (one.lock(&name).unwrap(), two.lock(&name).unwrap());
        lanes.spawn(async move {
            let mut slowest = Duration::ZERO;
            for round in 0..ROUNDS {
                let guard = one.no_wait().acquire().await.expect("the lock is free");
                let start = Instant::now();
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
                slowest = slowest.max(start.elapsed());
                assert!(slowest < MISSED_WAKE_UP, "{round}: a wake-up was missed: {slowest:?}");
                assert_eq!(released, Outcome::Released, "{round}");
                assert!(next.is_held(), "{round}");
                assert_eq!(next.release().await.unwrap(), Outcome::Released, "{round}");
            }
            slowest
        });
    }
    let slowest = lanes.join_all().await.into_iter().max().unwrap();
    let calls = inspector.stats().await;
    let pushed = calls.of(if is_cluster() { "spublish" } else { "publish" });
    println!("slowest of 10,000: {slowest:?}; enqueued before the release: {pushed}");
    assert!((1..10_000).contains(&pushed), "one side always won: {pushed}");
    inspector.wait_until_clean(TIMEOUT).await;
}

/// Each hold is released at about the time of its first renewal.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn releases_racing_with_renewals_report_no_false_loss() {
    const LOCKS: usize = 1_000;
    const ROUNDS: usize = 10;
    redis_only!("counts Redis commands");
    own_process!();
    // Longer than any stall of a busy machine.
    let lease = Duration::from_secs(6);
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = patient_client(&server).await;
    let mut holds = JoinSet::new();
    for n in 0..LOCKS {
        let lock = client.lock(&format!("a{n}")).unwrap().renewed(lease).unwrap();
        holds.spawn(async move {
            // Spread the starts, so that each release races only with its own renewal.
            tokio::time::sleep(lease / 3 * u32::try_from(n).unwrap() / 1_000).await;
            let mut unknown = 0;
            for round in 0..ROUNDS {
                let start = Instant::now();
                let guard = lock.acquire().await.unwrap();
                let held = guard.held();
                let offset = Duration::from_micros(((n * 7 + round * 131) % 1_000) as u64 * 16);
                let due = start + (lease / 3).saturating_sub(Duration::from_millis(8)) + offset;
                tokio::time::sleep_until(due).await;
                match guard.release().await.unwrap() {
                    Outcome::Released => {}
                    // The machine was so busy that the client timed out and replaced the connection.
                    Outcome::Unknown => unknown += 1,
                    // The machine stalled for a whole lease, so the loss is real.
                    Outcome::Lost(_) if start.elapsed() >= lease => unknown += 1,
                    outcome => panic!("{n} {round}: a false loss: {outcome:?}"),
                }
                assert!(!held.state().is_lost() || start.elapsed() >= lease, "{n} {round}: a false loss");
            }
            unknown
        });
    }
    let unknown: usize =
        within("all locks are released", TIMEOUT * 4, holds.join_all()).await.into_iter().sum();
    let calls = inspector.stats().await;
    // PEXPIRE runs once per acquire and once per renewal.
    let renewals = calls.of("pexpire").saturating_sub(u64::try_from(LOCKS * ROUNDS).unwrap());
    println!("{renewals} renewals during 10,000 holds, {unknown} unknown outcomes");
    assert!(unknown < 500, "{unknown} outcomes are unknown");
    assert!(renewals > 100, "renewals were never due");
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
            for round in 0..250 {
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

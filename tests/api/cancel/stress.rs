//! Many waits are cancelled at random times while connections are killed.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use leasehold::{Client, Error, ErrorKind, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::rng::Rng;
use leasehold_tests::{busy_as_none, client, own_process, redis_only};
use tokio::task::JoinSet;

use crate::cancel::support::{TIMEOUT, until_tasks_at_most};
use crate::support::task_count;

/// Which connections the test kills.
#[derive(Clone, Copy, PartialEq)]
enum Killed {
    Pushes,
    Everything,
}

/// The number of current holders, indexed by test and by lock.
static HOLDERS: [[AtomicUsize; 2]; 2] = [const { [const { AtomicUsize::new(0) }; 2] }; 2];

/// Acquires with a random method and a short random timeout multiplied by `scale`, then releases in one of
/// three ways. Returns whether the lock was acquired.
async fn acquire_once(client: &Client, rng: &mut Rng, lock_index: usize, killed: Killed, scale: u32) -> bool {
    let lock = client.lock(["a", "b"][lock_index]).unwrap();
    let timeout = Duration::from_micros(rng.below(120_000)) * scale;
    let method = rng.below(4);
    let acquire = async {
        let may_fail = |error: Error| {
            assert!(killed == Killed::Everything && error.kind() == ErrorKind::Unavailable, "{error}");
        };
        match method {
            0 => busy_as_none(lock.no_wait().acquire().await).map_err(may_fail).ok()?,
            1 => busy_as_none(lock.max_wait(TIMEOUT).acquire().await).map_err(may_fail).ok()?,
            2 => lock.wait_until_free().await.map(|()| None).unwrap(),
            _ => Some(lock.acquire().await.unwrap()),
        }
    };
    let Ok(Some(guard)) = tokio::time::timeout(timeout, acquire).await else { return false };
    let holders = &HOLDERS[usize::from(killed == Killed::Everything)][lock_index];
    assert_eq!(holders.fetch_add(1, Ordering::SeqCst), 0, "two holders");
    assert!(guard.is_held());
    tokio::task::yield_now().await;
    holders.fetch_sub(1, Ordering::SeqCst);
    match rng.below(3) {
        0 => drop(guard),
        1 => drop(tokio::time::timeout(Duration::from_micros(300), guard.release()).await),
        _ => match (guard.release().await.unwrap(), killed) {
            (Outcome::Released, _) | (Outcome::Unknown, Killed::Everything) => {}
            (outcome, _) => panic!("{outcome:?}"),
        },
    }
    true
}

async fn storm(killed: Killed) {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let mut clients: Vec<Client> = Vec::new();
    for _ in 0..3 {
        clients.push(client(&server).await);
    }
    let tasks = task_count();
    let mut workers = JoinSet::new();
    for worker in 0..24_usize {
        let client = clients[worker % 3].clone();
        workers.spawn(async move {
            let mut rng = Rng::new(worker as u64);
            let mut served = 0;
            // How often a worker acquires within its timeouts depends on the machine. A worker with too few
            // successes continues with longer timeouts.
            for turn in 0..100_u32 {
                let scale = turn.saturating_sub(49) + 1;
                if scale > 1 && served >= 3 {
                    break;
                }
                served += usize::from(acquire_once(&client, &mut rng, worker % 2, killed, scale).await);
            }
            served
        });
    }
    let killer = async {
        for _ in 0..20 {
            tokio::time::sleep(Duration::from_millis(100)).await;
            let filter = if killed == Killed::Pushes { ["TYPE", "pubsub"] } else { ["USER", "lease"] };
            let count = inspector.admin.call(&["CLIENT", "KILL", filter[0], filter[1]]).await;
            assert_eq!(count.error(), None);
        }
    };
    let (served, ()) = tokio::join!(workers.join_all(), killer);
    assert!(served.iter().all(|served| *served >= 3), "{served:?}");
    inspector.wait_until_clean(TIMEOUT).await;
    // Each client's push connection keeps a few tasks.
    until_tasks_at_most(tasks + 3 * 8).await;
    for client in clients {
        client.close_within(TIMEOUT).await;
    }
    until_tasks_at_most(0).await;
    eventually("all channels are closed", TIMEOUT, async || inspector.channels().await.is_empty()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_cancellation_leaves_nothing() {
    redis_only!("pauses or kills connections");
    own_process!();
    storm(Killed::Pushes).await;
}

/// Also kills command connections. A release may then report `Unknown`, but holds must not overlap.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_cancellation_with_broken_connections_leaves_nothing() {
    redis_only!("pauses or kills connections");
    own_process!();
    storm(Killed::Everything).await;
}

//! Many at once: no update is lost, and nobody is refused a name that was good for another kind.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use leasehold::ErrorKind;
use leasehold_testkit::Server;
use leasehold_tests::client;
use leasehold_tests::kinds::{KINDS, Kind, PERMITS};
use leasehold_tests::rng::Rng;
use tokio::task::JoinSet;

/// How much of a name is in use, and what its users have counted.
#[derive(Default)]
struct Inside {
    used: AtomicUsize,
    counted: AtomicUsize,
}

/// 16 tasks of 4 clients, 25 rounds each; half of them try, as other kinds of the same name do.
async fn together(kinds: &'static [Kind]) {
    let server = Server::start().await;
    let (inside, mut tasks) = (Arc::<Inside>::default(), JoinSet::new());
    for n in 0..4 {
        let client = client(&server).await;
        for task in 0..4 {
            let (inside, client) = (inside.clone(), client.clone());
            tasks.spawn(async move {
                let (mut rng, mut rounds) = (Rng::new(n * 4 + task), 0);
                for _ in 0..25 {
                    let kind = *rng.one_of(kinds);
                    let handle = kind.of(&client, "a");
                    let hold = if rng.once_in(2) {
                        handle.try_acquire().await.unwrap()
                    } else {
                        Some(handle.acquire().await.unwrap())
                    };
                    let Some(hold) = hold else { continue };
                    let (share, of) = kind.share();
                    let (share, of) = (usize::try_from(share).unwrap(), usize::try_from(of).unwrap());
                    let used = inside.used.fetch_add(share, Ordering::SeqCst) + share;
                    assert!(used <= of, "{kind:?}: {used} of {of}");
                    if share == of {
                        // Two steps, between which nobody else may come.
                        let counted = inside.counted.load(Ordering::SeqCst);
                        tokio::time::sleep(Duration::from_micros(rng.below(500))).await;
                        inside.counted.store(counted + 1, Ordering::SeqCst);
                        rounds += 1;
                    }
                    inside.used.fetch_sub(share, Ordering::SeqCst);
                    drop(hold);
                }
                rounds
            });
        }
    }
    let rounds: usize = tasks.join_all().await.iter().sum();
    assert_eq!(inside.counted.load(Ordering::SeqCst), rounds, "an update was lost");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conf_3_concurrency_of_readers_and_writers() {
    together(&[Kind::Reader, Kind::Reader, Kind::Writer]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conf_5_6_concurrency_of_permits() {
    assert_eq!(PERMITS, 3);
    together(&[Kind::Permit, Kind::Permit, Kind::Permits]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conf_8_10_concurrency_of_locks_and_several_as_one() {
    together(&[Kind::Lock, Kind::All]).await;
}

#[tokio::test]
async fn case_c13_names_whose_side_keys_would_land_elsewhere_are_refused_to_every_kind() {
    let server = Server::start().await;
    let client = client(&server).await;
    for name in ["foo{bar", "foo}bar", "{}x", ""] {
        let errors = [
            client.lock(name).map(drop).unwrap_err(),
            client.rw_lock(name).map(drop).unwrap_err(),
            client.semaphore(name, 1).map(drop).unwrap_err(),
            client.latch(name).map(drop).unwrap_err(),
            client.barrier(name, 2).map(drop).unwrap_err(),
            client.all(["a", name]).map(drop).unwrap_err(),
        ];
        assert!(errors.iter().all(|error| error.kind() == ErrorKind::Invalid), "{name}: {errors:?}");
    }
    for kind in KINDS {
        drop(kind.of(&client, &format!("{{{kind:?}}}:abc:key")).take().await);
    }
}

//! The figures and the advice in the manual.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use leasehold::__command::{Detector, HeldBy};
use leasehold::memory::Store;
use tokio::task::JoinSet;
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the default of the detector's setting, the library's lease and the command's, from the table of leases.
fn advised(detector: Detector) -> [Duration; 3] {
    let page = fs::read_to_string(root().join("docs/reference/deployments.md")).unwrap();
    let row = page.lines().find(|line| line.starts_with('|') && line.contains(detector.setting())).unwrap();
    let words: Vec<_> = row.split(' ').collect();
    let seconds = words.windows(2).filter(|pair| pair[1] == "s");
    let figures: Vec<_> = seconds.map(|pair| Duration::from_secs(pair[0].parse().unwrap())).collect();
    figures.try_into().unwrap()
}

#[test]
fn the_advised_leases_follow_the_formula() {
    for detector in [Detector::Cluster, Detector::Sentinel] {
        let [timeout, leases @ ..] = advised(detector);
        let outage = detector.outage(timeout, None);
        assert_eq!(leases, [HeldBy::Library.lease(outage), HeldBy::Command.lease(outage)], "{detector:?}");
    }
}

#[test]
fn the_grown_lease_covers_the_default_timeouts() {
    let page = fs::read_to_string(root().join("docs/leases.md")).unwrap();
    let [library, command] = [HeldBy::Library, HeldBy::Command].map(HeldBy::outage_with_grown_lease);
    assert!(page.contains(&format!(
        "an outage of {} s, or {} s under",
        library.as_secs(),
        command.as_secs()
    )));
    for detector in [Detector::Cluster, Detector::Sentinel] {
        assert!(detector.outage(advised(detector)[0], None) <= command, "{detector:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_advised_lease_outlasts_the_slowest_failover_of_a_cluster() {
    /// The longest outage that was measured with default settings.
    const OUTAGE: Duration = Duration::from_secs(24);
    let [_, lease, _] = advised(Detector::Cluster);
    // The outage starts at each point between two renewals.
    for start in 0..=lease.as_secs() / 3 {
        let store = Store::new();
        let client = store.client();
        let guard = client.lock("a").unwrap().renewed(lease).unwrap().acquire().await.unwrap();
        sleep(Duration::from_secs(start)).await;
        store.disconnect_all();
        sleep(OUTAGE).await;
        store.reconnect_all();
        sleep(lease).await;
        assert!(guard.is_held(), "lost in an outage that started after {start} s");
    }
}

/// Adds the files in `directory` and below it to `files`.
fn collect_files(directory: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_files(&path, files);
        } else {
            files.push(path);
        }
    }
}

#[test]
fn every_program_that_shuts_down_handles_term() {
    let mut files = vec![root().join("README.md"), root().join("crates/leasehold/README.md")];
    collect_files(&root().join("docs"), &mut files);
    let mut count = 0;
    for file in files {
        let text = match file.extension().and_then(|extension| extension.to_str()) {
            Some("md") => fs::read_to_string(&file).unwrap(),
            Some("rs") => format!("```{}", fs::read_to_string(&file).unwrap()),
            _ => continue,
        };
        let shuts_down = |code: &&str| {
            ["ctrl_c", "graceful_shutdown", "shutdown_signal"].iter().any(|call| code.contains(call))
        };
        for code in text.split("```").skip(1).step_by(2).filter(shuts_down) {
            assert!(code.contains("SignalKind::terminate()"), "{} ignores TERM", file.display());
            count += 1;
        }
    }
    assert!(count >= 3, "only {count} programs were found");
}

/// Returns how many of 20 requests are served, while a batch job keeps `batch_calls` calls in progress on the same permits.
async fn requests_served_behind_a_batch(size: u32, batch_calls: u32) -> usize {
    let store = Store::new();
    let [batch, web] = [(); 2].map(|()| store.client().semaphore("account", size).unwrap());
    let import = async || {
        loop {
            batch.run(|_| sleep(SECOND / 2)).await.unwrap().into_output().unwrap();
        }
    };
    let request = async |number| {
        sleep(SECOND * number).await;
        web.max_wait(SECOND * 2).run(|_| sleep(SECOND / 10)).await.is_ok()
    };
    tokio::select! {
        _ = join_all((0..batch_calls).map(|_| import())) => unreachable!("the imports do not end"),
        served = join_all((1..=20).map(request)) => served.into_iter().filter(|is_served| *is_served).count(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_with_as_many_calls_as_can_hold_starves_no_request() {
    for size in [1, 5] {
        assert_eq!(requests_served_behind_a_batch(size, 50).await, 0);
        assert_eq!(requests_served_behind_a_batch(size, size).await, 20);
    }
}

/// rustdoc does not list the names that a glob re-exports.
#[test]
fn the_crate_root_names_each_type_that_the_manual_imports_from_it() {
    let words = |text: &str| -> Vec<String> {
        let words = text.split(|character: char| !character.is_alphanumeric() && character != ':');
        words.filter(|word| word.starts_with(char::is_uppercase)).map(str::to_owned).collect()
    };
    let statements = |text: &str, start: &str| -> Vec<String> {
        text.split(start).skip(1).flat_map(|rest| words(rest.split(';').next().unwrap())).collect()
    };
    let crate_root = fs::read_to_string(root().join("crates/leasehold/src/lib.rs")).unwrap();
    let listed = statements(&crate_root.replace("::", " "), "\npub use ");
    let mut files = vec![root().join("README.md")];
    collect_files(&root().join("docs"), &mut files);
    let pages = files.iter().filter_map(|file| fs::read_to_string(file).ok());
    let mut imported: Vec<_> = pages.flat_map(|page| statements(&page, "use leasehold::{")).collect();
    assert!(imported.contains(&"Slot".to_owned()));
    imported.retain(|name| !listed.contains(name));
    assert_eq!(imported, [""; 0]);
}

/// Closes the client while spawned work makes 20 calls under a semaphore of 5. Returns how many of them finish.
async fn calls_that_finish_at_a_shutdown(spawns_tasks: bool) -> u32 {
    let client = Store::new().client();
    let permits = client.semaphore("api", 5).unwrap();
    let finished = Arc::new(AtomicU32::new(0));
    let calls: Vec<_> = (0..20)
        .map(|_| {
            let permits = permits.clone();
            let finished = finished.clone();
            async move {
                let call = move |_| async move {
                    sleep(SECOND).await;
                    finished.fetch_add(1, Ordering::Relaxed);
                };
                drop(permits.run(call).await);
            }
        })
        .collect();
    let lock = client.lock("order").unwrap();
    let work = lock.run_spawned(move |_| async move {
        if spawns_tasks {
            calls.into_iter().collect::<JoinSet<_>>().join_all().await;
        } else {
            join_all(calls).await;
        }
    });
    let close = async {
        sleep(SECOND * 3 / 2).await;
        client.close_within(SECOND * 60).await;
    };
    tokio::join!(work, close).0.unwrap().into_output().unwrap();
    finished.load(Ordering::Relaxed)
}

#[tokio::test(start_paused = true)]
async fn join_all_keeps_calls_in_spawned_work_and_a_join_set_does_not() {
    assert_eq!(calls_that_finish_at_a_shutdown(false).await, 20);
    // The five calls that have a permit finish, and those that wait for one fail.
    assert_eq!(calls_that_finish_at_a_shutdown(true).await, 10);
}

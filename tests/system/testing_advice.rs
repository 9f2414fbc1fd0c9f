//! Checks that a test which follows "Testing your code" fails if the code under test is wrong.

#[path = "../../docs/examples/job_test.rs"]
mod job_test;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, Schedule, Slot};
use tokio::time::{sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);
const PAGES: u32 = 20;

#[tokio::test(start_paused = true)]
async fn last_success_names_the_slot_only_if_the_jobs_assertion_holds() {
    for (holds, expected) in [(true, Some("2026-01-01T00:30:00Z")), (false, None)] {
        let lock = Store::new().client().lock("job").unwrap();
        let scheduler = lock.scheduler(Slot::cron(Schedule::new("30 * * * *", "UTC").unwrap())).unwrap();
        let job = async |_, _| {
            assert!(holds);
            Ok::<_, String>(())
        };
        scheduler.run(sleep(SECOND * 3_600), job).await.unwrap();
        let slot = lock.last_success().await.unwrap().and_then(|success| success.slot_name());
        assert_eq!(slot.as_deref(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeout_ends_an_election_whose_work_keeps_panicking() {
    let election = Store::new().client().election("leader").unwrap();
    let run = election.run("me", async |held| assert!(!held.is_held()));
    timeout(SECOND * 10, run).await.unwrap_err();
}

/// The advised test of a leader, whose assertion is false in its first `false_terms` terms.
async fn test_leader(false_terms: u32) {
    let election = Store::new().client().election("leader").unwrap();
    let calls = AtomicU32::new(0);
    let run = election.run("me", async |_| assert!(calls.fetch_add(1, SeqCst) >= false_terms));
    timeout(SECOND * 60, run).await.unwrap().unwrap().into_output().unwrap();
    assert_eq!(calls.load(SeqCst), 1, "the work was repeated");
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_assertion_holds_passes() {
    test_leader(0).await;
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "the work was repeated")]
async fn a_leader_with_one_false_assertion_fails() {
    test_leader(1).await;
}

/// The advised ways to drop the work of a disconnected client.
#[derive(Clone, Copy)]
enum Crash {
    AbortTask,
    CloseClient,
}

/// Imports the pages from `done` on. Without recovery, it takes an import that has begun for a complete one.
async fn import(done: Arc<AtomicU32>, recovers: bool) {
    if done.load(SeqCst) > 0 && !recovers {
        return;
    }
    while done.load(SeqCst) < PAGES {
        sleep(SECOND).await;
        done.fetch_add(1, SeqCst);
    }
}

/// The advised test of a crash. One instance crashes after two pages, and then another runs the job.
async fn test_crash(crash: Crash, recovers: bool) {
    let store = Store::new();
    let done = Arc::new(AtomicU32::new(0));
    let start = |client: &Client| {
        let lock = client.lock("import").unwrap();
        let work = import(Arc::clone(&done), recovers);
        tokio::spawn(async move {
            match crash {
                Crash::AbortTask => lock.run(|_| work).await,
                // Aborting the caller does not drop spawned work.
                Crash::CloseClient => lock.run_spawned(|_| work).await,
            }
        })
    };
    let first = store.client();
    let task = start(&first);
    sleep(SECOND * 5 / 2).await;
    assert!(store.disconnect(&first));
    match crash {
        Crash::AbortTask => task.abort(),
        Crash::CloseClient => first.close_within(Duration::ZERO).await,
    }
    assert_eq!(done.load(SeqCst), 2);

    start(&store.client()).await.unwrap().unwrap().into_output().unwrap();
    assert_eq!(done.load(SeqCst), PAGES, "pages are missing");
}

#[tokio::test(start_paused = true)]
async fn a_job_that_recovers_from_a_crash_passes() {
    test_crash(Crash::AbortTask, true).await;
    test_crash(Crash::CloseClient, true).await;
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "pages are missing")]
async fn a_job_without_recovery_fails_if_its_task_is_aborted() {
    test_crash(Crash::AbortTask, false).await;
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "pages are missing")]
async fn a_job_without_recovery_fails_if_its_client_is_closed() {
    test_crash(Crash::CloseClient, false).await;
}

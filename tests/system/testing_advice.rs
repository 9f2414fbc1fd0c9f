//! Checks that a test which follows "Testing your code" fails if the code under test is wrong.

#[path = "../../docs/examples/job_test.rs"]
mod job_test;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Client, Schedule, Slot};
use leasehold_tests::cancelled_after;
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
        scheduler.until(cancelled_after(SECOND * 3_600)).run(job).await.unwrap();
        let slot = lock.last_success().await.unwrap().and_then(|success| success.slot_name());
        assert_eq!(slot.as_deref(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeout_ends_an_election_whose_work_keeps_panicking() {
    let election = Store::new().client().election("leader").unwrap();
    let run = election.run("me", async |held| {
        assert!(!held.is_held());
        anyhow::Ok(())
    });
    timeout(SECOND * 10, run).await.unwrap_err();
}

/// The advised test of a leader, whose assertion is false in its first `false_terms` terms.
async fn test_leader(false_terms: u32) {
    let election = Store::new().client().election("leader").unwrap();
    let calls = AtomicU32::new(0);
    let run = election.run("me", async |_| {
        assert!(calls.fetch_add(1, SeqCst) >= false_terms);
        anyhow::Ok(())
    });
    timeout(SECOND * 60, run).await.unwrap().unwrap();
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

/// How a job takes its lock. Aborting its task does not drop spawned work, and closing its client does not stop the code under
/// a guard.
#[derive(Clone, Copy)]
enum Call {
    Run,
    RunSpawned,
    Acquire,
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
async fn test_crash(call: Call, recovers: bool) {
    let store = Store::new();
    let done = Arc::new(AtomicU32::new(0));
    let start = |client: &Client| {
        let lock = client.lock("import").unwrap();
        let work = import(Arc::clone(&done), recovers);
        tokio::spawn(async move {
            match call {
                Call::Run => lock.run(|_| work).await?.into_output(),
                Call::RunSpawned => lock.run_spawned(|_| work).await?.into_output(),
                Call::Acquire => {
                    let _guard = lock.acquire().await?;
                    work.await;
                    Ok(())
                }
            }
        })
    };
    let first = store.client();
    let task = start(&first);
    sleep(SECOND * 5 / 2).await;
    assert!(store.disconnect(&first));
    task.abort();
    first.close_within(Duration::ZERO).await;
    assert_eq!(done.load(SeqCst), 2);

    start(&store.client()).await.unwrap().unwrap();
    assert_eq!(done.load(SeqCst), PAGES, "pages are missing");
}

#[tokio::test(start_paused = true)]
async fn a_job_that_recovers_from_a_crash_passes() {
    for call in [Call::Run, Call::RunSpawned, Call::Acquire] {
        test_crash(call, true).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_without_recovery_fails() {
    for call in [Call::Run, Call::RunSpawned, Call::Acquire] {
        let failure = tokio::spawn(test_crash(call, false)).await.unwrap_err().to_string();
        assert!(failure.contains("pages are missing"), "{failure}");
    }
}

//! Attempts that start while another attempt's work is running under the same hold.

use std::future::pending;

use leasehold::__command::Start;
use leasehold::{CancellationToken, Error, Held, Lock, Once, Slot};
use leasehold_testkit::Server;
use leasehold_tests::log::Log;
use leasehold_tests::{acquire_free, client, client_builder};

use super::support::{already_done, close, cron, expect_open, fail, must_not_run, named, ran, status};

async fn reentrant_lock(server: &Server) -> Lock {
    client_builder(server).reentrant().connect().await.unwrap().lock("report").unwrap()
}

/// Returns everything that is stored about the job, without the times of the read.
async fn job_records(lock: &Lock) -> String {
    let records = format!("{:#?}", (status(lock).await, lock.last_success().await.unwrap()));
    let mut lines = records.lines();
    let mut kept = Vec::new();
    while let Some(line) = lines.next() {
        if line.contains("read_at") || line.contains("observed_at") {
            lines.next();
        } else {
            kept.push(line);
        }
    }
    kept.join("\n")
}

/// Starts an attempt in `slot`, and drops its work.
async fn cancel_attempt(lock: &Lock, slot: &Slot) {
    let started = CancellationToken::new();
    let work = |_| {
        started.cancel();
        pending::<Result<(), ()>>()
    };
    assert!(started.run_until_cancelled(Box::pin(lock.once(slot, work))).await.is_none());
}

#[tokio::test]
async fn a_nested_attempt_writes_only_the_records_of_its_slot() {
    let log = Log::capture();
    let server = Server::start().await;
    let lock = reentrant_lock(&server).await;
    close(&lock, &named("earlier")).await;
    let work = async |_| {
        let before = job_records(&lock).await;
        for slot in [named("customer 1"), cron("0 0 1 7 *", "UTC")] {
            let slot = slot.attempts(3).unwrap();
            assert_eq!(Box::pin(fail(&lock, &slot, "no mail")).await, 1);
            assert_eq!(expect_open(&lock, &slot).await.last_failure().unwrap().error(), Some("no mail"));
            assert_eq!(Box::pin(close(&lock, &slot)).await.attempt(), 2);
            already_done(Box::pin(lock.once(&slot, must_not_run)).await);
        }
        cancel_attempt(&lock, &named("customer 2")).await;
        Box::pin(fail(&lock, &named("customer 3").attempts(1).unwrap(), "no mail")).await;
        assert_eq!(job_records(&lock).await, before);
        Ok::<_, ()>(())
    };
    let success = ran(Box::pin(lock.once(&cron("0 0 1 1 *", "UTC"), work)).await).record.unwrap();

    let job = status(&lock).await;
    assert!(!job.is_failed() && job.last_failure().is_none() && job.lost_runs() == 0, "{job:?}");
    assert_eq!(job.last_success().unwrap().holder(), success.holder());
    let mut warnings = log.warnings();
    // The test Sentinels never detect a failure, which causes this unrelated warning.
    warnings.retain(|line| !line.contains("a failover takes too long"));
    assert_eq!(warnings, [""; 0]);
}

#[tokio::test]
async fn an_attempt_is_nested_in_a_schedulers_run_until_that_is_recorded_or_dropped() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let mut scheduler = lock.scheduler(cron("* * * * * *", "UTC")).unwrap();
    let run = Box::pin(scheduler.next(pending::<()>())).await.unwrap().unwrap();
    run.guard.scope(Box::pin(close(&lock, &named("nested")))).await;
    expect_open(&lock, &named("without a start")).await.record_success(&run.guard).await.unwrap();
    run.slot.record_failure(&run.attempt, "no disk", None).await.unwrap();
    let job = status(&lock).await;
    assert!(job.is_failed() && job.last_success().is_none(), "{job:?}");

    let latest_success = async || status(&lock).await.last_success().unwrap().slot_name().unwrap().clone();
    run.guard.scope(Box::pin(close(&lock, &named("after a result")))).await;
    assert_eq!(latest_success().await, "after a result");
    drop(run.guard.scope(Box::pin(scheduler.next(pending::<()>()))).await.unwrap());
    run.guard.scope(Box::pin(close(&lock, &named("after a drop")))).await;
    assert_eq!(latest_success().await, "after a drop");
}

#[tokio::test]
async fn a_schedulers_run_is_not_nested_in_its_previous_run() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let mut scheduler = lock.scheduler(cron("* * * * * *", "UTC")).unwrap();
    let guard = acquire_free(&lock).await;
    let _unrecorded = guard.scope(Box::pin(scheduler.next(pending::<()>()))).await.unwrap().unwrap();
    let run = guard.scope(Box::pin(scheduler.next(pending::<()>()))).await.unwrap().unwrap();
    run.slot.record_success(&run.guard).await.unwrap();
    let job = status(&lock).await;
    assert!(!job.is_failed() && job.last_success().is_some(), "{job:?}");
}

/// This is the case of a loop that spawns the work of each run.
#[tokio::test]
async fn an_attempt_is_nested_in_a_schedulers_run_while_the_scheduler_waits_for_the_next_one() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let mut scheduler = lock.scheduler(cron("* * * * * *", "UTC")).unwrap();
    let run = Box::pin(scheduler.next(pending::<()>())).await.unwrap().unwrap();
    let slot = named("nested");
    let work = run.guard.scope(Box::pin(close(&lock, &slot)));
    assert!(Box::pin(scheduler.next(work)).await.unwrap().is_none());
    assert!(status(&lock).await.last_success().is_none());
}

#[tokio::test]
async fn an_attempt_after_an_abandoned_manual_one_is_not_nested() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let monday = expect_open(&lock, &named("monday")).await;
    let tuesday = expect_open(&lock, &named("tuesday")).await;
    let guard = acquire_free(&lock).await;
    for slot in [&monday, &tuesday] {
        assert!(matches!(slot.start(&guard).await, Ok(Start::Attempt(_))));
    }
    tuesday.record_success(&guard).await.unwrap();
    assert_eq!(status(&lock).await.last_success().unwrap().slot_name().unwrap(), "tuesday");
}

#[tokio::test]
async fn an_attempt_after_a_cancelled_one_under_the_same_guard_is_not_nested() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let guard = acquire_free(&lock).await;
    guard.scope(cancel_attempt(&lock, &named("first"))).await;
    assert_eq!(status(&lock).await.running().unwrap().slot(), "first");
    guard.scope(Box::pin(fail(&lock, &named("second"), "no disk"))).await;
    assert_eq!(status(&lock).await.last_failure().unwrap().attempt().slot(), "second");
}

#[tokio::test]
async fn a_nested_attempt_stays_nested_if_it_outlasts_the_job() {
    let server = Server::start().await;
    let lock = reentrant_lock(&server).await;
    let started = CancellationToken::new();
    let job_has_failed = CancellationToken::new();
    let nested = {
        let lock = lock.clone();
        let started = started.clone();
        let job_has_failed = job_has_failed.clone();
        async move |_| {
            let work = async move |_| {
                started.cancel();
                job_has_failed.cancelled().await;
                Ok::<_, Error>(())
            };
            Box::pin(lock.once(&named("nested"), work)).await
        }
    };
    let job = async |held: Held| {
        started.run_until_cancelled(Box::pin(lock.run_spawned(nested))).await;
        Err::<(), _>(held)
    };
    let Ok(Once::Failed(held)) = Box::pin(lock.once(&named("job"), job)).await else { panic!("no failure") };
    job_has_failed.cancel();
    held.ended().await;

    already_done(lock.once(&named("nested"), must_not_run).await);
    assert!(status(&lock).await.is_failed());
}

#[tokio::test]
async fn a_nested_success_in_the_slot_of_the_job_is_that_of_the_job() {
    let server = Server::start().await;
    let lock = reentrant_lock(&server).await;
    let slot = named("job");
    let work = async |_| Err::<(), _>(Box::pin(close(&lock, &slot)).await);
    assert!(matches!(Box::pin(lock.once(&slot, work)).await, Ok(Once::Failed(_))));
    assert_eq!(status(&lock).await.last_success().unwrap().attempt(), 2);
}

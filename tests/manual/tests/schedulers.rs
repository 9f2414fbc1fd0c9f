//! The services that write a nightly report.

use crate::Program;
use crate::night::Night;
use crate::setup::Setup;
use crate::work::FAILURE;

const REPORTS: [Program; 3] = [Program::Report, Program::Shutdown, Program::RedissonReport];

#[tokio::test]
async fn the_report_outlasts_an_outage_of_its_database() {
    let night = Night::start(Program::Report).await;
    let first = night.attempt().await;
    let second = night.retry_of(first).await;
    let third = night.retry_of(second).await;
    third.succeed().await;
    night.assert_succeeded_once().await;
}

#[tokio::test]
async fn every_report_runs_once() {
    for program in REPORTS {
        let night = Night::start(program).await;
        night.attempt().await.succeed().await;
        night.assert_succeeded_once().await;
    }
}

#[tokio::test]
async fn every_report_logs_the_error_of_its_work() {
    for program in REPORTS {
        let mut night = Night::start(program).await;
        let attempt = night.attempt().await;
        let running = night.take_instance_of(&attempt);
        attempt.fail().await;
        running.logged(FAILURE).await;
    }
}

#[tokio::test]
async fn the_totals_have_no_gap_after_a_failed_run_or_a_loss_of_data() {
    let mut setup = Setup::new().await;
    setup.set("SCHEDULE", "* * * * * *");
    let _instances = [(); 2].map(|()| setup.start(Program::Totals));
    let next = async |expected_start: &str| {
        let (run, range) = setup.work.next().await;
        let (start, end) = range.split_once(' ').unwrap();
        assert_eq!(start, expected_start);
        (run, end.to_owned())
    };
    let (first, end) = next("0").await;
    first.succeed().await;
    next(&end).await.0.fail().await;
    let (third, end) = next(&end).await;
    third.succeed().await;
    // No loop can restore the success while this run has the lock.
    let (fourth, _) = next(&end).await;
    assert!(setup.client.lock("lock:report").unwrap().forget_job().await.unwrap());
    fourth.fail().await;
    next("0").await;
}

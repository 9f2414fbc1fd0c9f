//! The services that write a nightly report.

use crate::Program;
use crate::night::Night;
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

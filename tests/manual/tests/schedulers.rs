//! The services that write a nightly report.

use std::time::{Duration, Instant, UNIX_EPOCH};

use leasehold::{Schedule, Slot};
use leasehold_testkit::eventually;

use crate::instance::Instance;
use crate::setup::Setup;
use crate::work::{FAILURE, Run};
use crate::{Program, TIMEOUT};

const REPORTS: [Program; 3] = [Program::Report, Program::ReportBesideServer, Program::RedissonReport];
const JOB: &str = "lock:report";
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Three instances of a service, and the only occurrence of their job. A later one would hide a lost run.
struct Night {
    instances: Vec<Instance>,
    setup: Setup,
    slot: String,
}

impl Night {
    async fn start(program: Program) -> Self {
        let mut setup = Setup::new().await;
        let slot = register_occurrence(&mut setup).await;
        setup.set("RETRY_SECONDS", RETRY_DELAY.as_secs().to_string());
        // As in a container with one CPU.
        setup.set("TOKIO_WORKER_THREADS", "1");
        Self { instances: (0..3).map(|_| setup.start(program)).collect(), setup, slot }
    }

    async fn attempt(&self) -> Run {
        self.setup.work.started(&self.slot).await
    }

    /// Lets an attempt fail, and returns the next.
    async fn retry_of(&self, attempt: Run) -> Run {
        let before_failure = Instant::now();
        attempt.fail().await;
        let retry = self.attempt().await;
        let delay = before_failure.elapsed();
        assert!(delay >= RETRY_DELAY, "the retry started after only {delay:?}");
        retry
    }

    fn take_instance_of(&mut self, attempt: &Run) -> Instance {
        let index = self.instances.iter().position(|instance| instance.id() == attempt.process);
        self.instances.remove(index.unwrap())
    }

    /// Checks that the one success of the test is recorded, and that no instance repeats it.
    async fn assert_succeeded_once(&self) {
        eventually("the job has ended", TIMEOUT, async || self.setup.is_free(JOB).await).await;
        let success = self.setup.client.lock(JOB).unwrap().last_success().await.unwrap();
        assert_eq!(success.and_then(|success| success.slot_name()).as_ref(), Some(&self.slot));
        self.setup.work.assert_none_starts().await;
    }
}

/// Registers a daily schedule that is about to be due, and returns that slot. An instance runs it even if it starts late.
async fn register_occurrence(setup: &mut Setup) -> String {
    let lock = setup.client.lock(JOB).unwrap();
    for lead in 1..60 {
        let now: u64 = setup.server.admin().await.call(&["TIME"]).await.array()[0].text().parse().unwrap();
        let due = now + lead;
        let expression = format!("{} {} {} * * *", due % 60, due / 60 % 60, due / 3600 % 24);
        let job = lock.register_job(&Slot::cron(Schedule::new(&expression, "UTC").unwrap())).await.unwrap();
        let due = UNIX_EPOCH + Duration::from_secs(due);
        // If that time passed before the registration, the job is due only tomorrow.
        if job.next_occurrence() == Some(due) {
            setup.set("SCHEDULE", expression);
            return humantime::format_rfc3339_seconds(due).to_string();
        }
    }
    panic!("every registration was too late");
}

async fn check_database_outage(program: Program) {
    let night = Night::start(program).await;
    let first = night.attempt().await;
    let second = night.retry_of(first).await;
    let third = night.retry_of(second).await;
    third.succeed().await;
    night.assert_succeeded_once().await;
}

#[tokio::test]
async fn the_report_outlasts_an_outage_of_its_database() {
    check_database_outage(Program::Report).await;
}

#[tokio::test]
async fn the_report_beside_a_server_outlasts_an_outage_of_its_database() {
    check_database_outage(Program::ReportBesideServer).await;
}

/// Replaces the instances one by one. The first has the run, which ends early.
async fn check_deployment(program: Program) {
    let mut night = Night::start(program).await;
    let first = night.attempt().await;
    // An instance that waits to take over has installed its signal handler.
    night.setup.wait_for_waiters(JOB, 2).await;
    let running = night.take_instance_of(&first);
    let others = std::mem::take(&mut night.instances);

    running.terminate();
    let deployment = async {
        running.exited().await.unwrap();
        let mut new = vec![night.setup.start(program)];
        for old in others {
            old.terminate();
            old.exited().await.unwrap();
            new.push(night.setup.start(program));
        }
        new
    };
    let retry = async { night.retry_of(first).await.succeed().await };
    let (_new, ()) = tokio::join!(deployment, retry);
    night.assert_succeeded_once().await;
}

#[tokio::test]
async fn the_report_outlasts_a_deployment() {
    check_deployment(Program::Report).await;
}

#[tokio::test]
async fn the_report_beside_a_server_outlasts_a_deployment() {
    check_deployment(Program::ReportBesideServer).await;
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
async fn every_report_finishes_after_term() {
    for program in REPORTS {
        let mut night = Night::start(program).await;
        let attempt = night.attempt().await;
        let running = night.take_instance_of(&attempt);
        running.terminate();
        night.setup.work.assert_none_starts().await;
        attempt.succeed().await;
        running.exited().await.unwrap();
        night.assert_succeeded_once().await;
    }
}

#[tokio::test]
async fn the_web_server_handles_requests_and_term_while_the_report_computes() {
    let mut night = Night::start(Program::ReportBesideServer).await;
    let mut attempt = night.attempt().await;
    let running = night.take_instance_of(&attempt);
    attempt.compute().await;
    assert_eq!(running.status_of("GET /").await, 200);
    running.terminate();
    running.stopped_listening().await;

    attempt.succeed().await;
    running.exited().await.unwrap();
    night.assert_succeeded_once().await;
    assert_eq!(std::fs::read_to_string(night.setup.directory.join("report.txt")).unwrap(), night.slot);
}

#[tokio::test]
async fn the_web_server_stops_if_its_scheduler_fails() {
    let mut setup = Setup::new().await;
    setup.set("SCHEDULE", "@daily");
    setup.set("RETRY_SECONDS", "1");
    setup.server.admin().await.call(&["ACL", "SETUSER", setup.server.user(), "resetkeys"]).await;
    let output = setup.run(Program::ReportBesideServer).await.unwrap_err();
    assert!(output.contains("Denied") && output.contains(JOB), "{output}");
}

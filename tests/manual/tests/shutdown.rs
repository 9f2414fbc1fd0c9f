//! The `main` of "Shutdown and deployment".

use std::time::Duration;

use rustix::process::Signal;
use tokio::io::AsyncWriteExt as _;
use tokio::time::sleep;

use crate::Program;
use crate::instance::Instance;
use crate::night::{JOB, Night};
use crate::setup::Setup;
use crate::work::FAILURE;

const OUTBOX: &str = "lock:outbox";

/// Returns a set-up in which the test controls the leader's work, and the job has none.
async fn setup_for_leaders() -> Setup {
    let mut setup = Setup::new().await;
    setup.set("SCHEDULE", "@yearly");
    setup.set("PAGES", "0");
    setup
}

async fn assert_exits_without_a_warning(instance: Instance) {
    let log = instance.exited().await.unwrap();
    assert!(!log.contains("WARN") && !log.contains("ERROR"), "{log}");
}

#[test]
fn the_examples_shut_down_as_the_page_does() {
    let shutdown_in = |code: &'static str| {
        let start = code.find("let ended = ").unwrap();
        &code[start..start + code[start..].find("Ok(())").unwrap()]
    };
    let page = shutdown_in(include_str!("../../../docs/shutdown.md"));
    assert_eq!(shutdown_in(include_str!("../../../docs/examples/axum_service.rs")), page);
    let example = include_str!("../../../crates/leasehold-examples/examples/rolling_deployment/service.rs");
    assert_eq!(shutdown_in(example), page);
}

#[tokio::test]
async fn a_short_run_finishes_after_either_signal() {
    for signal in [Signal::TERM, Signal::INT] {
        let mut night = Night::start(Program::Shutdown).await;
        let attempt = night.attempt().await;
        let running = night.take_instance_of(&attempt);
        assert_eq!(running.status_of("GET /").await, 200);
        running.signal(signal);
        running.stopped_listening().await;
        night.setup.work.assert_none_starts().await;
        attempt.succeed().await;
        assert_exits_without_a_warning(running).await;
        night.assert_succeeded_once().await;
    }
}

#[tokio::test]
async fn a_long_run_is_handed_over_although_it_has_one_attempt() {
    const PAGES: u32 = 100;
    let mut setup = Setup::new().await;
    setup.set("PAGES", PAGES.to_string());
    setup.set("CLOSING_SECONDS", "20");
    let mut night = Night::start_in(setup, Program::Shutdown).await;
    let mut page = night.attempt().await;
    let running = night.take_instance_of(&page);
    running.terminate();
    // At this pace, the run needs longer than the limit.
    while page.process == running.id() {
        sleep(Duration::from_millis(250)).await;
        page.succeed().await;
        page = night.attempt().await;
    }
    running.logged("is handed over").await;
    assert_exits_without_a_warning(running).await;

    page.succeed().await;
    for _ in 1..PAGES {
        night.attempt().await.succeed().await;
    }
    night.assert_succeeded_once().await;
}

#[tokio::test]
async fn a_leader_finishes_its_step_before_the_next_one_leads() {
    let setup = setup_for_leaders().await;
    let leader = setup.start(Program::Shutdown);
    let step = setup.work.started("outbox").await;
    let next = setup.start(Program::Shutdown);
    setup.wait_for_waiters(OUTBOX, 1).await;

    leader.terminate();
    leader.stopped_listening().await;
    setup.work.assert_none_starts().await;
    step.succeed().await;
    assert_eq!(setup.work.started("outbox").await.process, next.id());
    assert_exits_without_a_warning(leader).await;
}

#[tokio::test]
async fn the_service_outlasts_an_error_of_its_leader() {
    let setup = setup_for_leaders().await;
    let service = setup.start(Program::Shutdown);
    setup.work.started("outbox").await.fail().await;
    service.logged(FAILURE).await;
    assert_eq!(service.status_of("GET /").await, 200);
    setup.work.started("outbox").await;
}

#[tokio::test]
async fn a_request_that_never_ends_does_not_prevent_the_exit() {
    let setup = setup_for_leaders().await;
    let _leader = setup.hold(OUTBOX).await;
    let service = setup.start(Program::Shutdown);
    let mut unfinished = service.connect().await;
    unfinished.write_all(b"GET / HTTP/1.1\r\n").await.unwrap();
    assert_eq!(service.status_of("GET /").await, 200);
    service.terminate();
    assert_exits_without_a_warning(service).await;
}

#[tokio::test]
async fn the_service_exits_with_the_error_of_a_loop() {
    let setup = setup_for_leaders().await;
    setup.server.admin().await.call(&["ACL", "SETUSER", setup.server.user(), "resetkeys"]).await;
    let output = setup.run(Program::Shutdown).await.unwrap_err();
    assert!(output.contains("Denied") && (output.contains(JOB) || output.contains(OUTBOX)), "{output}");
}

#[tokio::test]
async fn the_service_fails_if_a_loop_ends_by_itself() {
    let mut setup = setup_for_leaders().await;
    setup.set("OUTBOX_ENDS", "1");
    let output = setup.run(Program::Shutdown).await.unwrap_err();
    assert!(output.contains("a loop has ended"), "{output}");
}

#[tokio::test]
async fn a_service_with_one_worker_thread_replies_while_its_job_blocks_in_spawn_blocking() {
    let mut setup = Setup::new().await;
    setup.set("PAGES", "1");
    setup.set("PAGES_BLOCK", "1");
    let mut night = Night::start_in(setup, Program::Shutdown).await;
    let attempt = night.attempt().await;
    let running = night.take_instance_of(&attempt);
    assert_eq!(running.status_of("GET /").await, 200);
    attempt.succeed().await;
    night.assert_succeeded_once().await;
}

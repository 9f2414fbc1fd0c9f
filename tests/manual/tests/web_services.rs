//! The services that take a lock per order.

use std::time::{Duration, Instant};

use leasehold::Guard;
use leasehold_testkit::eventually;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::instance::Instance;
use crate::setup::Setup;
use crate::work::{FAILURE, Run};
use crate::{Program, QUIET_TIME, TIMEOUT, in_time};

const SERVICES: [Program; 2] = [Program::Handlers, Program::AxumService];
const SHIP: &str = "POST /orders/7/ship";
/// The time between an error of a leader's work and its next campaign.
const PAUSE: Duration = Duration::from_secs(5);

/// Starts a service that cannot become the leader until the guard is dropped.
async fn start(program: Program) -> (Setup, Instance, Guard) {
    let mut setup = Setup::new().await;
    setup.set("POD_IP", "127.0.0.1");
    setup.set("TOKIO_WORKER_THREADS", "1");
    let leader = setup.hold("lock:outbox").await;
    let service = setup.start(program);
    (setup, service, leader)
}

/// Repeats a request while it gets the status 503, which a late reply of Redis causes on a busy machine.
async fn status_when_available(service: &Instance, request: &str) -> u16 {
    let mut status = 0;
    let is_available = async || {
        status = service.status_of(request).await;
        status != 503
    };
    eventually("the service is available", TIMEOUT, is_available).await;
    status
}

/// Sends an order, and disconnects when its work starts.
async fn order_and_disconnect(setup: &Setup, service: &Instance) -> Run {
    tokio::select! {
        shipping = setup.work.started("order 7") => shipping,
        status = status_when_available(service, SHIP) => panic!("the service replied with {status}"),
    }
}

#[tokio::test]
async fn the_status_shows_a_shipped_order_a_busy_one_a_failure_and_an_outage() {
    for program in SERVICES {
        let (setup, service, _leader) = start(program).await;
        let (status, ()) = tokio::join!(status_when_available(&service, SHIP), async {
            let shipping = setup.work.started("order 7").await;
            assert_eq!(status_when_available(&service, SHIP).await, 409, "{program:?}");
            shipping.succeed().await;
        });
        assert_eq!(status, 204, "{program:?}");

        let failure = async { setup.work.started("order 7").await.fail().await };
        assert_eq!(tokio::join!(status_when_available(&service, SHIP), failure).0, 500, "{program:?}");

        setup.server.kill().await;
        assert_eq!(service.status_of(SHIP).await, 503, "{program:?}");
    }
}

#[tokio::test]
async fn the_handler_logs_the_librarys_warnings_unless_rust_log_hides_them() {
    // The manual's filters for one target must keep the other targets' warnings.
    let page = include_str!("../../../docs/reference/monitoring.md");
    let advised: Vec<_> =
        page.split('`').filter(|code| code.contains("leasehold::") && code.ends_with("=off")).collect();
    assert_eq!(advised.len(), 2);
    for (filter, is_logged) in [("", true), ("error", false), (advised[0], true), (advised[1], true)] {
        let mut setup = Setup::new().await;
        setup.set("RUST_LOG", filter);
        let service = setup.start(Program::Handlers);
        assert_eq!(service.status_of("GET /").await, 404);
        setup.server.admin().await.call(&["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
        assert_eq!(service.status_of(SHIP).await, 503);
        // The handler logs its error after the library's warning.
        service.logged("ERROR").await;
        let log = service.output();
        assert_eq!(log.contains("the server is unavailable; retrying"), is_logged, "{log}");
    }
}

#[tokio::test]
async fn an_order_whose_caller_has_gone_finishes_under_its_lock_after_term() {
    let (setup, service, _leader) = start(Program::AxumService).await;
    let shipping = order_and_disconnect(&setup, &service).await;
    service.terminate();
    service.stopped_listening().await;
    tokio::time::sleep(QUIET_TIME).await;
    assert!(!setup.is_free("lock:orders:7").await);

    shipping.succeed().await;
    assert!(service.exited().await.unwrap().contains("shipping order 7"));
    assert!(setup.is_free("lock:orders:7").await);
}

#[tokio::test]
async fn a_request_that_reaches_a_closing_client_gets_503() {
    let (setup, service, _leader) = start(Program::AxumService).await;
    // This order keeps the process alive.
    let shipping = order_and_disconnect(&setup, &service).await;
    let mut late = service.connect().await;
    late.write_all(b"POST /orders/8/ship HTTP/1.0\r\n").await.unwrap();
    setup.wait_for_waiters("lock:outbox", 1).await;
    assert_eq!(status_when_available(&service, "GET /readyz").await, 200);
    service.terminate();
    // The candidate leaves the queue when the client begins to close.
    setup.wait_for_waiters("lock:outbox", 0).await;

    late.write_all(b"\r\n").await.unwrap();
    let mut reply = String::new();
    in_time("the web server replies", late.read_to_string(&mut reply)).await.unwrap();
    assert!(reply.starts_with("HTTP/1.0 503"), "{reply}");
    shipping.succeed().await;
    service.exited().await.unwrap();
}

#[tokio::test]
async fn an_order_that_fails_after_its_caller_has_gone_is_logged() {
    for program in SERVICES {
        let (setup, service, _leader) = start(program).await;
        let shipping = order_and_disconnect(&setup, &service).await;
        // axum needs time to notice the disconnect. Until then, the handler would log the error too.
        tokio::time::sleep(QUIET_TIME).await;
        shipping.fail().await;
        service.logged(&format!("cannot ship order 7: {FAILURE}")).await;
    }
}

#[tokio::test]
async fn the_service_names_a_missing_variable() {
    let output = Setup::new().await.start(Program::AxumService).exited().await.unwrap_err();
    assert!(output.contains("cannot read POD_IP"), "{output}");
}

#[tokio::test]
async fn a_leader_serves_requests_and_resigns_after_term() {
    let (setup, service, former_leader) = start(Program::AxumService).await;
    drop(former_leader);
    let outbox = setup.work.started("outbox").await;
    let leader = setup.client.election("lock:outbox").unwrap().leader().await.unwrap();
    assert_eq!(leader.unwrap().value(), "127.0.0.1:8080");

    assert_eq!(status_when_available(&service, "GET /readyz").await, 200);
    service.terminate();
    service.stopped_listening().await;
    outbox.succeed().await;
    service.exited().await.unwrap();
    assert!(setup.is_free("lock:outbox").await);
}

#[tokio::test]
async fn leaders_whose_work_fails_log_its_error_and_keep_serving() {
    let (setup, first, former_leader) = start(Program::AxumService).await;
    let services = [first, setup.start(Program::AxumService), setup.start(Program::AxumService)];
    setup.wait_for_waiters("lock:outbox", services.len()).await;
    drop(former_leader);
    for _ in &services {
        setup.work.started("outbox").await.fail().await;
    }
    for service in &services {
        service.logged(FAILURE).await;
        assert_eq!(status_when_available(service, "GET /readyz").await, 200);
    }
}

#[tokio::test]
async fn a_leader_pauses_and_campaigns_again_after_an_error_of_its_work() {
    let (setup, _service, former_leader) = start(Program::AxumService).await;
    drop(former_leader);
    let outbox = setup.work.started("outbox").await;
    let before_end = Instant::now();
    outbox.fail().await;
    setup.work.started("outbox").await;
    assert!(before_end.elapsed() >= PAUSE);
}

#[tokio::test]
async fn a_candidate_that_the_server_refuses_logs_the_error_and_leads_later() {
    let (setup, service, former_leader) = start(Program::AxumService).await;
    drop(former_leader);
    let outbox = setup.work.started("outbox").await;
    let mut admin = setup.server.admin().await;
    admin.call(&["CONFIG", "SET", "maxmemory", "1"]).await;
    outbox.fail().await;
    service.logged("OOM").await;
    admin.call(&["CONFIG", "SET", "maxmemory", "0"]).await;
    setup.work.started("outbox").await;
}

#[tokio::test]
async fn the_readiness_probe_fails_during_an_outage() {
    let (setup, service, _leader) = start(Program::AxumService).await;
    assert_eq!(status_when_available(&service, "GET /readyz").await, 200);
    setup.server.kill().await;
    assert_eq!(service.status_of("GET /readyz").await, 503);
}

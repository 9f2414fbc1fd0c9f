//! The server is healthy, but the clients' runtime is blocked or their link is slow.

use std::time::Duration;

use leasehold_testkit::{Direction, Server};
use tokio::time::sleep;

use super::harness::FaultTest;

#[tokio::test]
async fn fault_f39_the_runtime_is_blocked_for_several_leases() {
    const LEASE: Duration = Duration::from_secs(2);
    let test = FaultTest::on(Server::builder()).require_holds_survive(LEASE);
    test.run(async |harness| {
        // The first block catches requests in flight, and the second the recovery from the first.
        for leases in [2, 1] {
            std::thread::sleep(LEASE * leases);
            harness.wait_for_progress().await;
        }
    })
    .await;
}

/// Every reply takes longer than the command timeout of 300 ms, so only late replies renew the holds.
#[tokio::test]
async fn fault_f42_the_link_is_slower_than_the_timeout() {
    // Still several round trips when a busy machine doubles the delay.
    const LEASE: Duration = Duration::from_secs(5);
    let test = FaultTest::on(Server::builder()).require_holds_survive(LEASE);
    test.run(async |harness| {
        harness.relay.delay(Direction::Both, Duration::from_millis(170));
        sleep(LEASE * 3 / 2).await;
        harness.relay.delay(Direction::Both, Duration::ZERO);
    })
    .await;
}

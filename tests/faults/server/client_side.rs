//! The server is healthy, but the clients' runtime is blocked.

use std::time::Duration;

use leasehold_testkit::Server;

use super::harness::FaultTest;

#[tokio::test]
async fn fault_f39_the_runtime_is_blocked_for_several_leases() {
    // A renewal may take half of the lease. On a busy machine, the recovery can delay one by over a second.
    const LEASE: Duration = Duration::from_secs(5);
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

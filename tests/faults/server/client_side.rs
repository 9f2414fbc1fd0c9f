//! The server is healthy, but the clients' runtime is blocked or their link is slow.

use std::time::Duration;

use leasehold_testkit::{Direction, Server};
use tokio::time::sleep;

use super::stage::Row;

#[tokio::test]
async fn fault_f39_the_runtime_is_blocked_for_several_leases() {
    const LEASE: Duration = Duration::from_secs(2);
    let row = Row::on(Server::builder()).keeps_long_holds(LEASE);
    row.strike(async |stage| {
        // The first block catches requests in flight, and the second the recovery from the first.
        for leases in [2, 1] {
            std::thread::sleep(LEASE * leases);
            stage.goes_on().await;
        }
    })
    .await;
}

/// Every reply takes longer than the command timeout of 300 ms, so only late replies renew the holds.
#[tokio::test]
async fn fault_f42_the_link_is_slower_than_the_timeout() {
    // Still several round trips when a busy machine doubles the delay.
    const LEASE: Duration = Duration::from_secs(5);
    let row = Row::on(Server::builder()).keeps_long_holds(LEASE);
    row.strike(async |stage| {
        stage.relay.delay(Direction::Both, Duration::from_millis(170));
        sleep(LEASE * 3 / 2).await;
        stage.relay.delay(Direction::Both, Duration::ZERO);
    })
    .await;
}

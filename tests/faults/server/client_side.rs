//! The server is healthy, but the clients' runtime is blocked or their link is slow.

use std::time::Duration;

use leasehold_testkit::{Direction, Server};
use tokio::time::sleep;

use super::stage::Row;
use crate::crew::Phase;

const LEASE: Duration = Phase::Holding.cast().lease;

#[tokio::test]
async fn fault_f39_the_runtime_is_blocked_for_several_leases() {
    let row = Row::on(Server::builder()).keeps_long_holds();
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
    let row = Row::on(Server::builder()).keeps_long_holds();
    row.strike(async |stage| {
        stage.relay.delay(Direction::Both, LEASE / 12);
        sleep(LEASE * 2).await;
        stage.relay.delay(Direction::Both, Duration::ZERO);
    })
    .await;
}

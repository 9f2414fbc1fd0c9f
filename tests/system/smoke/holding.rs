//! Leases and tokens.

use std::time::Duration;

use leasehold::{HoldState, LostReason, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{acquire_free, client, ms};

use crate::smoke::SOON;
use crate::support::SHORT;

#[tokio::test]
async fn a_renewed_hold_outlives_its_lease() {
    let server = Server::start().await;
    let client = client(&server).await;
    let guard = acquire_free(&client.lock("a").unwrap().renewed(SHORT).unwrap()).await;
    eventually("the hold is older than its lease", SHORT + SOON, async || {
        let seen = client.lock("a").unwrap().inspect().await.unwrap();
        seen.held().unwrap().holder().held_for() > Some(SHORT + ms(1_000)) && guard.state() == HoldState::Safe
    })
    .await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn fixed_lease_expires_and_can_be_extended() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().fixed(ms(500)).unwrap();
    let guard = acquire_free(&lock).await;
    assert_eq!(guard.lost().await, LostReason::Expired);
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
    let guard = lock.fixed(SHORT).unwrap().acquire().await.unwrap();
    for _ in 0..10 {
        let remaining = guard.extend_to(Duration::from_secs(10)).await.unwrap();
        assert!(remaining > Duration::from_secs(5) && remaining <= Duration::from_secs(10));
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn tokens_increase_and_have_sixteen_digits() {
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await];
    let mut last = 0;
    for n in 0..20 {
        let lock = clients[n % 2].lock("a").unwrap();
        let guard = acquire_free(&lock).await;
        let token = guard.token().sequence();
        assert!(token > last && token.to_string().len() == 16, "{token} after {last}");
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().holder().token(), token);
        last = token;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

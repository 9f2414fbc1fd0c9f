//! The server is unreachable for part of a lease or for all of it.

use std::time::Duration;

use leasehold::{ErrorKind, Guard, HoldState, LostReason, Outcome};
use leasehold_testkit::{Relay, Server, eventually};
use leasehold_tests::log::Log;
use leasehold_tests::{acquire_free, builder_via, client, client_builder, ms, redis_only};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::renewal::support::{LEASE, TIMEOUT, check_during};
use crate::support::{exists, loss_reason};

/// A lease whose safety margin, slightly over a tenth, exceeds the delays of a busy machine.
const LONG_LEASE: Duration = Duration::from_secs(3);

/// Records each state of the hold with its time, until the hold ends.
fn record_states(guard: &Guard) -> JoinHandle<Vec<(Instant, HoldState)>> {
    let mut states = guard.states();
    tokio::spawn(async move {
        let mut seen = vec![(Instant::now(), states.get())];
        while let Some(state) = states.changed().await {
            seen.push((Instant::now(), state));
        }
        seen
    })
}

#[tokio::test]
async fn hold_survives_an_outage_shorter_than_its_lease() {
    redis_only!("configures the server");
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    // Reconnect at least every 200 ms, so that the client recovers soon after the server does.
    let client = client_builder(&server).retry(ms(20), ms(200), ms(20)).connect().await.unwrap();
    let lease = LONG_LEASE * 3 / 2;
    let lock = client.lock("a").unwrap().renewed(lease).unwrap();
    let guard = acquire_free(&lock).await;
    let token = guard.token();
    let seen = record_states(&guard);
    server.kill().await;
    eventually("a renewal fails", TIMEOUT, async || guard.state().is_at_risk()).await;
    assert!(guard.is_held(), "a hold at risk is still held");
    server.restart().await;
    eventually("a renewal succeeds", TIMEOUT, async || guard.state() == HoldState::Safe).await;
    check_during(lease, async || assert!(guard.is_held(), "{guard:?}")).await;
    assert_eq!(guard.token(), token);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let seen = seen.await.unwrap();
    assert!(seen.iter().any(|(_, state)| state.is_at_risk()), "{seen:?}");
    assert!(!seen.iter().any(|(_, state)| state.is_lost()), "{seen:?}");
}

#[tokio::test]
async fn unreachable_server_is_reported_as_at_risk_then_lost() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let relay = Relay::to(&server);
    let log = Log::capture();
    let client = builder_via(&relay, &server).connect().await.unwrap();
    let lock = client.lock("a").unwrap().renewed(LONG_LEASE).unwrap();
    let guard = acquire_free(&lock).await;
    let (seen, cancelled) = (record_states(&guard), guard.cancellation_token());
    relay.refuse();
    relay.cut();
    assert_eq!(loss_reason(&guard).await, LostReason::Unreachable);
    assert!(exists(&mut admin, "t:a").await, "the loss is reported before the key expires");
    assert!(cancelled.is_cancelled() && guard.cancellation_token().is_cancelled());
    assert!(!guard.is_held());
    assert_eq!(guard.remaining(), Duration::ZERO);

    // The loss is final and is not reported again, even after the server is reachable.
    relay.accept();
    eventually("the server is reachable", TIMEOUT, async || lock.inspect().await.is_ok()).await;
    let error = guard.confirm().await.unwrap_err();
    assert_eq!(error.lost_reason(), Some(LostReason::Unreachable), "{error}");
    let error = guard.extend_to(LONG_LEASE).await.unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Unreachable)));
    eventually("the cleanup removes the record", TIMEOUT, async || !exists(&mut admin, "t:a").await).await;
    check_during(LEASE, async || assert!(!guard.is_held() && !guard.states().has_changed())).await;
    assert_eq!(loss_reason(&guard).await, LostReason::Unreachable);
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Unreachable));

    let seen: Vec<_> = seen.await.unwrap().into_iter().map(|(_, state)| state).collect();
    assert!(
        matches!(
            seen[..],
            [HoldState::Safe, HoldState::AtRisk { .. }, HoldState::Lost(LostReason::Unreachable)]
        ),
        "{seen:?}"
    );
    log.wait_for_count("lock lost", 1).await;
    assert_eq!(log.containing("at risk").len(), 1, "warned once");
}

/// The server is paused with its connections open.
#[tokio::test]
async fn hold_survives_a_short_server_pause() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let guard = acquire_free(&client.lock("a").unwrap().renewed(LONG_LEASE).unwrap()).await;
    server.pause().await;
    eventually("a renewal fails", TIMEOUT, async || guard.state().is_at_risk()).await;
    server.resume().await;
    eventually("a renewal succeeds", TIMEOUT, async || guard.state() == HoldState::Safe).await;
    check_during(LONG_LEASE, async || assert!(guard.is_held(), "{guard:?}")).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

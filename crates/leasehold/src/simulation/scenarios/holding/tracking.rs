//! Losses that the server reports long before the next renewal.

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);

async fn hold_tracked(rig: &Rig, name: &str) -> Guard {
    let guard = rig.hold(name, HOUR).await;
    sleep(SECOND * 2).await;
    guard
}

async fn assert_deletion_is_reported(rig: &Rig, guard: &Guard) {
    rig.admin(&["DEL", "a"]);
    assert_eq!(timeout(SHORT, guard.lost()).await, Ok(LostReason::Gone));
}

/// The server stops tracking a key when the holder's own client changes the record.
#[test]
fn key_is_tracked_again_after_a_token_reissue() {
    Rig::run(async |rig| {
        let guard = hold_tracked(&rig, "a").await;
        crate::engine::reissue(&guard.driver.context, &guard.record, guard.token().sequence() + 1)
            .await
            .unwrap();
        sleep(SECOND * 2).await;
        assert_deletion_is_reported(&rig, &guard).await;
    });
}

/// The limit on consecutive false invalidations does not apply to the rechecks that reconnects cause.
#[test]
fn loss_is_reported_after_many_reconnects() {
    Rig::run(async |rig| {
        let guard = hold_tracked(&rig, "a").await;
        for _ in 0..5 {
            rig.reset_push_connection();
            calls_within(&rig, SECOND).await;
            assert!(rig.count("renew a") > 0);
        }
        assert_deletion_is_reported(&rig, &guard).await;
    });
}

#[test]
fn flush_causes_batched_rechecks() {
    Rig::run(async |rig| {
        let guards = hold_many(&rig.client, 300, HOUR).await;
        rig.sent_within(SECOND * 2).await;
        rig.admin(&["FLUSHALL"]);
        sleep(SOON).await;
        assert!(guards.iter().all(|guard| guard.state() == HoldState::Lost(LostReason::Gone)));
        assert_eq!(rig.count("renew"), 2);
    });
}

#[test]
fn own_renewals_and_releases_cause_no_recheck() {
    Rig::run(async |rig| {
        let guard = hold_tracked(&rig, "a").await;
        let other = hold_tracked(&rig, "b").await;
        rig.sent();
        for _ in 0..3 {
            guard.extend_to(HOUR).await.unwrap();
            sleep(SECOND * 2).await;
        }
        release(other).await;
        sleep(LEASE).await;
        assert_eq!(rig.tap.lock().log, ["renew a", "renew a", "renew a", "release 2"]);
        assert_deletion_is_reported(&rig, &guard).await;
    });
}

#[test]
fn eviction_is_reported_by_push() {
    on_each_backend(async |one, two| {
        let guard = hold(&one.lock("a").unwrap()).await;
        let operator = two.lock("a").unwrap();
        sleep(SECOND * 2).await;
        assert_eq!(
            operator.force_release(&operator.inspect().await.unwrap()).await.unwrap(),
            crate::Evicted::Freed
        );
        timeout(SOON, guard.cancellation_token().cancelled()).await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Taken));
    });
}

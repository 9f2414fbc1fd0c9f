//! Requests to stop.

use leasehold::{Held, Outcome, StopOutcome};

use super::support::{Fixture, for_each_kind};
use crate::support::{TIMEOUT, within};

#[tokio::test]
async fn asked_holder_keeps_its_hold_until_it_releases() {
    for_each_kind(|mut fixture: Fixture| async move {
        let hold = fixture.handle().acquire_free().await;
        let first = hold.holds().remove(0);
        let waiter = tokio::spawn({
            let rival = fixture.rival();
            async move { rival.acquire().await.unwrap() }
        });
        fixture.until_queued().await;
        let operator = fixture.kind.handle(&fixture.two, "a");
        let seen = operator.inspect_holds().await.remove(0);
        assert!(seen.stop_reason().is_none() && !first.is_stop_requested());

        assert_eq!(operator.request_stop(&seen, "deploy").await.unwrap(), StopOutcome::Requested);
        assert_eq!(within("the request arrives", TIMEOUT, hold.stop_requested()).await, "deploy");
        assert!(first.is_stop_requested());
        assert!(!first.cancellation_token().is_cancelled());
        hold.confirm().await.unwrap();
        assert!(hold.is_held() && !waiter.is_finished());
        assert_eq!(operator.inspect_holds().await[0].stop_reason(), Some("deploy"));

        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
        let next = within("the waiter acquires", TIMEOUT, waiter).await.unwrap();
        next.confirm().await.unwrap();
        assert!(!next.holds().iter().any(Held::is_stop_requested));
    })
    .await;
}

#[tokio::test]
async fn request_for_an_ended_hold_does_not_reach_the_next_one() {
    for_each_kind(|fixture: Fixture| async move {
        let operator = fixture.kind.handle(&fixture.two, "a");
        let first = fixture.handle().acquire_free().await;
        let seen = operator.inspect_holds().await.remove(0);
        assert_eq!(first.release().await.unwrap(), Outcome::Released);
        assert_eq!(operator.request_stop(&seen, "late").await.unwrap(), StopOutcome::Changed);

        let second = fixture.handle().acquire_free().await;
        assert_eq!(operator.request_stop(&seen, "late").await.unwrap(), StopOutcome::Changed);
        second.confirm().await.unwrap();
        assert!(!second.holds().iter().any(Held::is_stop_requested));
        assert_eq!(operator.inspect_holds().await[0].stop_reason(), None);
    })
    .await;
}

/// Spaces and `+` separate the items of a stored hold.
#[tokio::test]
async fn first_reason_is_kept_as_it_was_written() {
    for_each_kind(|fixture: Fixture| async move {
        let operator = fixture.kind.handle(&fixture.two, "a");
        for reason in ["", " q+n7 %41|\n\0é", &"\u{1}".repeat(256)] {
            let hold = fixture.handle().label("worker").acquire_free().await;
            let seen = operator.inspect_holds().await.remove(0);
            for reason in [reason, "second"] {
                assert_eq!(operator.request_stop(&seen, reason).await.unwrap(), StopOutcome::Requested);
            }
            assert_eq!(
                within("the request arrives", TIMEOUT, async {
                    hold.confirm().await.unwrap();
                    hold.stop_requested().await
                })
                .await,
                reason
            );
            let after = operator.inspect_holds().await.remove(0);
            assert_eq!((after.stop_reason(), after.holder().label()), (Some(reason), Some("worker")));
            assert_eq!((after.holder().token(), after.number()), (seen.holder().token(), seen.number()));
            assert_eq!(hold.release().await.unwrap(), Outcome::Released);
        }
    })
    .await;
}

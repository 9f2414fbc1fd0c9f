//! Re-entering a hold.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome};
use leasehold_tests::Limited;
use leasehold_tests::kinds::{Hold, Kind};

use crate::all_kinds::support::{Fixture, for_each_kind, tokens};
use crate::support::TIMEOUT;

#[tokio::test]
async fn last_guard_releases_a_reentered_hold() {
    for_each_kind(|fixture: Fixture| async move {
        let hold = fixture.handle().acquire_free().await;
        let again = hold.reenter();
        assert_eq!(tokens(&again), tokens(&hold));
        assert_eq!(again.holds()[0].owner_id(), hold.holds()[0].owner_id());
        assert_eq!(hold.release().await.unwrap(), Outcome::StillHeld, "one guard remains");
        assert!(again.is_held() && again.confirm().await.is_ok());
        assert!(fixture.rival().no_wait().acquire().await.is_busy());
        let third = again.reenter();
        drop(again);
        assert_eq!(third.release().await.unwrap(), Outcome::Released, "this was the last guard");
        assert!(fixture.rival().no_wait().acquire().await.is_ok());
    })
    .await;
}

/// Outside a scope, a second acquire by the same task is an independent request.
#[tokio::test]
async fn acquire_reenters_only_inside_a_scope() {
    for_each_kind(|fixture: Fixture| async move {
        let hold = fixture.handle().acquire_free().await;
        let again = fixture.handle().no_wait().acquire().await.unless_busy();
        assert_eq!(again.is_some(), matches!(fixture.kind, Kind::Reader | Kind::Permit));
        assert!(
            again.is_none_or(|again| tokens(&again) != tokens(&hold)),
            "the second acquire is a separate hold"
        );
        hold.scope(async {
            for again in [
                fixture.handle().acquire_free().await,
                fixture.handle().acquire().await.unwrap(),
                fixture.handle().max_wait(TIMEOUT).acquire().await.unwrap(),
            ] {
                assert_eq!(tokens(&again), tokens(&hold));
                assert_eq!(again.release().await.unwrap(), Outcome::StillHeld);
            }
        })
        .await;
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn reentry_does_not_change_the_lease() {
    for_each_kind(|fixture: Fixture| async move {
        let lease = Duration::from_secs(60);
        let hold = fixture.handle().fixed(lease).acquire_free().await;
        let mut inner = vec![hold.reenter()];
        for other in [Duration::from_secs(1), Duration::from_secs(600)] {
            inner.push(hold.scope(async { fixture.handle().renewed(other).acquire_free().await }).await);
            fixture.assert_remaining(lease / 2..=lease).await;
        }
        for entered in inner {
            assert_eq!(entered.release().await.unwrap(), Outcome::StillHeld);
            fixture.assert_remaining(lease / 2..=lease).await;
        }
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

/// An owner re-enters its hold only through the primitive that acquired it.
#[tokio::test]
async fn owner_reenters_only_its_own_kind() {
    for_each_kind(|fixture: Fixture| async move {
        let hold = fixture.handle().acquire_free().await;
        let Hold::One(guard) = &hold else { return };
        let owner = guard.owner();
        let lock = fixture.one.lock("a").unwrap();
        let rw_lock = fixture.one.rw_lock("a").unwrap();
        let semaphore = fixture.one.semaphore("a", 3).unwrap();
        let numbered = fixture.one.numbered_permits("a", 1).unwrap();
        let entered = [
            lock.acquire_as(&owner),
            rw_lock.acquire_as(&owner),
            semaphore.acquire_as(&owner),
            numbered.acquire_as(&owner),
        ];
        let own = match fixture.kind {
            Kind::Lock | Kind::All => 0,
            Kind::Reader | Kind::Writer => 1,
            Kind::Permit | Kind::Permits => 2,
            Kind::Numbered => 3,
        };
        for (n, entered) in entered.into_iter().enumerate() {
            match entered {
                Ok(again) => assert_eq!((n, again.token()), (own, guard.token())),
                Err(error) => assert!(n != own && error.kind() == ErrorKind::Invalid, "{error}"),
            }
        }
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

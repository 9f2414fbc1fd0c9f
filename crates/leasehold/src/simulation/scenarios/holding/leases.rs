//! Fixed and renewed leases, and extensions.

use super::*;

/// How long a client relies on a fixed lease of one second.
const USABLE: Duration = ms(940);

#[test]
fn remaining_never_exceeds_the_server_ttl() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap().renewed(SECOND).unwrap();
        let guard = hold(&lock).await;
        for _ in 0..150 {
            let local = guard.remaining();
            let on_server = ttl(&lock).await;
            assert!(
                local < on_server && (ms(650)..=SECOND).contains(&on_server),
                "{local:?} of {on_server:?}"
            );
            sleep(ms(20)).await;
        }
        release(guard).await;
    });
}

#[test]
fn token_is_stable_across_renewal_reentry_and_extension() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap().renewed(SECOND).unwrap();
        let guard = hold(&lock).await;
        let token = guard.token();
        let inner = guard.reenter();
        assert!(guard.extend_to(SECOND * 2).await.unwrap() > SECOND);
        sleep(SECOND * 5).await;
        guard.confirm().await.expect("an extended hold is still renewed");
        assert!(guard.token() == token && inner.token() == token);
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().holder().token(), token.sequence());
    });
}

#[test]
fn fixed_hold_is_never_renewed() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap().fixed(SECOND * 3).unwrap();
        // A confirmation postpones the background checks.
        for confirms in [false, true] {
            let guard = hold(&lock).await;
            let started = Instant::now();
            while guard.is_held() {
                assert!(started.elapsed() + ttl(&lock).await <= SECOND * 3);
                assert!(!confirms || guard.confirm().await.is_ok() || !guard.is_held());
                sleep(ms(100)).await;
            }
            assert_eq!(guard.state(), HoldState::Lost(LostReason::Expired));
        }
    });
}

#[test]
fn earlier_lease_does_not_affect_the_next_hold() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap().renewed(SECOND * 3).unwrap();
        for _ in 0..2 {
            let fixed = hold(&lock.clone().fixed(SECOND).unwrap()).await;
            assert_eq!(takes(USABLE, fixed.lost()).await, LostReason::Expired);
            let renewed = hold(&lock).await;
            assert!(ttl(&lock).await > SECOND * 2 && renewed.owner_id() != fixed.owner_id());
            drop(fixed);
            sleep(SECOND * 5).await;
            release(renewed).await;
        }
    });
}

#[test]
fn extended_fixed_hold_expires_at_the_new_deadline() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap().fixed(SHORT).unwrap();
        let guard = hold(&lock).await;
        guard.extend_to(SECOND).await.unwrap();
        assert_eq!(takes(USABLE, guard.lost()).await, LostReason::Expired);
        assert_eq!(guard.extend_to(SECOND).await.unwrap_err().lost_reason(), Some(LostReason::Expired));
        assert!(lock.inspect().await.unwrap().is_free());
    });
}

#[test]
fn expiry_is_reported_by_every_accessor() {
    on_each_backend(async |one, two| {
        for (successor, losses) in [(one, 1), (two, 2)] {
            let guard = hold(&one.lock("a").unwrap().fixed(SECOND).unwrap()).await;
            let states = guard.states();
            let inner = guard.reenter();
            let next = takes(USABLE, successor.lock("a").unwrap().acquire()).await.unwrap();
            assert_eq!(
                [states.get(), guard.state(), inner.state()],
                [HoldState::Lost(LostReason::Expired); 3]
            );
            assert!(
                !guard.is_held() && guard.remaining().is_zero() && guard.cancellation_token().is_cancelled()
            );
            assert_eq!(guard.confirm().await.unwrap_err().kind(), ErrorKind::Lost);
            drop(guard);
            assert_eq!(inner.lost().await, LostReason::Expired);
            assert_eq!(inner.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
            sleep(SHORT).await;
            release(next).await;
            assert_eq!(Trace::current().count("lock lost"), losses);
        }
    });
}

#[test]
fn rejected_hand_off_keeps_the_hold() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap().fixed(LEASE).unwrap();
        let guard = hold(&lock).await;
        for guard in [&guard, &guard.reenter()] {
            let error = guard.hand_off().unwrap_err();
            assert!(
                error.kind() == ErrorKind::Invalid && error.to_string().contains("other guards"),
                "{error}"
            );
        }
        sleep(LEASE * 2 / 3).await;
        assert!(guard.hand_off().unwrap_err().to_string().contains("third"));
        guard.extend_to(LEASE).await.unwrap();
        let adopted = lock.adopt(&guard.hand_off().unwrap()).await.unwrap();
        adopted.lost().await;
        assert_eq!(adopted.hand_off().unwrap_err().lost_reason(), Some(LostReason::Expired));
    });
}

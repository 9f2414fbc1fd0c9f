//! `max_hold`, `min_hold` and `stall_after`.

use super::*;
use crate::simulation::world::PushFault;

const LIMIT: Duration = ms(2_500);

#[test]
fn max_hold_ends_a_hung_hold_and_admits_the_next() {
    on_each_backend(async |one, two| {
        let lock = || one.lock("a").unwrap().max_hold(LIMIT).unwrap();
        for lock in [lock().renewed(SECOND), lock().renewed(LEASE), lock().fixed(LEASE)] {
            let hung = hold(&lock.unwrap()).await;
            let next = takes(LIMIT, two.lock("a").unwrap().acquire()).await.unwrap();
            assert_eq!(hung.release().await.unwrap(), Outcome::Lost(LostReason::MaxHold));
            release(next).await;
        }
    });
}

#[test]
fn max_hold_caps_a_renewed_lease() {
    on_each_backend(async |one, _| {
        let lock = |name| one.lock(name).unwrap().max_hold(SECOND * 10).unwrap();
        let long = SECOND * 100;
        for (lock, lease) in [
            (Ok(lock("default")), SECOND * 16),
            (lock("long").renewed(long), SECOND * 16),
            (lock("short").renewed(SECOND * 9), SECOND * 9),
            (lock("reserved").min_hold(SECOND * 20), SECOND * 20),
            (lock("raised").renewed(long).unwrap().max_hold(long), long),
            (lock("fixed").fixed(long), long),
        ] {
            let lock = lock.unwrap();
            let guard = hold(&lock).await;
            assert!(ttl(&lock).await.abs_diff(lease) <= SOON, "{lock:?}");
            guard.extend_to(long * 2).await.unwrap();
            assert!(ttl(&lock).await > long, "{lock:?}");
        }
    });
}

#[test]
fn max_hold_is_not_moved_by_extension_or_reentry() {
    Rig::run(async |rig| {
        let guard =
            hold(&rig.lock.clone().max_hold(SECOND * 2).unwrap().stall_after(Duration::MAX).unwrap()).await;
        sleep(SECOND).await;
        guard.progress();
        assert!(guard.extend_to(LEASE * 2).await.unwrap() <= SECOND && guard.remaining() <= SECOND);
        let inner = guard.reenter();
        let another = guard.reenter();
        drop(guard);
        assert_eq!(takes(SECOND, inner.lost()).await, LostReason::MaxHold);
        assert_eq!(another.release().await.unwrap(), Outcome::Lost(LostReason::MaxHold));
    });
}

#[test]
fn progress_keeps_a_hold_and_its_absence_admits_the_next() {
    on_each_backend(async |one, two| {
        let guard = hold(&one.lock("a").unwrap().stall_after(SECOND).unwrap()).await;
        for _ in 0..5 {
            sleep(ms(900)).await;
            guard.progress();
        }
        assert_eq!(guard.remaining(), SECOND);
        // Nothing reads the guard's state here, so the client's own timer must end the hold.
        assert!(takes(SECOND, two.lock("a").unwrap().acquire()).await.unwrap().token() > guard.token());
        assert_eq!(guard.state(), HoldState::Lost(LostReason::Stalled));
    });
}

#[test]
fn waiter_acquires_when_min_hold_ends() {
    on_each_backend(async |one, two| {
        for lock in [two, one].map(|client| client.lock("a").unwrap()) {
            let started = Instant::now();
            let guard = hold(&one.lock("a").unwrap().min_hold(LIMIT).unwrap()).await;
            let (next, ()) = join!(biased; lock.acquire(), async {
                sleep(SHORT).await;
                drop(guard);
            });
            assert!((LIMIT..LIMIT + SHORT).contains(&started.elapsed()), "{:?}", started.elapsed());
            release(next.unwrap()).await;
            assert!(lock.inspect().await.unwrap().is_free(), "the second hold has no minimum");
        }
    });
}

/// The first waiter is sent the time to recheck, but then cancels or never receives the message.
#[test]
fn second_waiter_is_woken_when_a_lock_rests() {
    for leaves in [true, false] {
        Rig::run(async |rig| {
            let guard = hold(&rig.other().await.1.lock("a").unwrap().min_hold(LIMIT).unwrap()).await;
            let first = rig.queue(&rig.lock).await;
            let second = rig.spawn(&rig.other().await.1.lock("a").unwrap());
            sleep(SHORT).await;
            rig.world.network().on_push(rig.process.host, move || (!leaves).then_some(PushFault::Lost));
            release(guard).await;
            let _first = (!leaves).then_some(first);
            release(ends_within(LEASE / 3, second).await.unwrap()).await;
        });
    }
}

#[test]
fn expired_lease_ignores_min_hold() {
    on_each_backend(async |one, two| {
        for is_handed_off in [false, true] {
            let guard = hold(&one.lock("a").unwrap().fixed(SECOND).unwrap().min_hold(LEASE).unwrap()).await;
            let _never_adopted = is_handed_off.then(|| guard.hand_off().unwrap());
            release(two.lock("a").unwrap().max_wait(SECOND).acquire().await.unwrap()).await;
        }
    });
}

//! Each live hold is renewed, whatever happens to other holds, and nothing else is.

use super::*;
use crate::ClientBuilder;
use crate::base::test_size;

#[test]
fn lost_hold_does_not_affect_renewal_of_the_next() {
    Rig::run(async |mut rig| {
        let lost = rig.hold("a", LEASE).await;
        rig.deployment.restart(0, SOON, false).await;
        sleep(SHORT).await;
        assert_eq!(lost.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
        let guard = rig.hold("a", LEASE).await;
        sleep(LEASE * 3).await;
        release(guard).await;
    });
}

#[test]
fn releasing_a_reentered_hold_does_not_stop_renewal_of_the_next() {
    Rig::run(async |rig| {
        for client in [&rig.client, &rig.other().await.1] {
            let outer = hold(&client.lock("a").unwrap()).await;
            let inner = outer.reenter();
            let waiter = rig.queue(&rig.lock).await;
            assert_eq!(outer.release().await.unwrap(), Outcome::StillHeld);
            release(inner).await;
            let guard = ends_within(SOON, waiter).await.unwrap();
            sleep(LEASE * 3 / 2).await;
            release(guard).await;
        }
    });
}

/// The calls are cancelled at every point of an acquisition and a release.
#[test]
fn churn_loses_no_hold_and_leaves_nothing_to_renew() {
    Rig::run(async |rig| {
        let kept = rig.hold("kept", SHORT).await;
        sleep(SHORT).await;
        let lock = rig.lock.clone().renewed(SECOND).unwrap();
        let tasks = rig.process.task_count();
        let churn = async |mut rng: fastrand::Rng| {
            for _ in 0..150 {
                let lock = if rng.bool() { lock.no_wait() } else { lock.clone() };
                if let Ok(Ok(guard)) = timeout(ms(rng.u64(..8)), lock.acquire()).await
                    && rng.bool()
                {
                    drop(timeout(ms(rng.u64(..4)), guard.release()).await);
                }
            }
        };
        join!(biased; churn(rig.world.rng()), churn(rig.world.rng()));
        sleep(SHORT).await;
        assert!(rig.deployment.leftovers(&["a"]).is_empty());
        assert_eq!(calls_within(&rig, SHORT * 3).await, 9, "one renewal per third of the lease");
        assert_eq!((rig.count("renew a"), rig.process.task_count()), (0, tasks));
        release(kept).await;
        assert_eq!(calls_within(&rig, LEASE).await, 0);
    });
}

#[test]
fn thousands_of_holds_are_renewed_in_time() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let tasks = rig.process.task_count();
        let count = test_size::choose(2_000, 10_000, 10_000);
        let guards = hold_many(&rig.client, count, LEASE).await;
        let calls = calls_within(&rig, LEASE / 2).await;
        assert!(calls <= count / 100, "{calls} calls");
        assert!(guards.iter().all(|guard| guard.remaining() > LEASE * 2 / 3));
        let names: Vec<_> = guards.iter().map(|guard| guard.lock().to_owned()).collect();
        drop(guards);
        for _ in 0..300 {
            assert_eq!(rig.process.task_count(), tasks, "a hold or its release has a task");
            sleep(ms(1)).await;
        }
        assert!(rig.deployment.leftovers(&names).is_empty());
    });
}

#[test]
fn deleted_or_taken_hold_is_lost_by_the_next_renewal() {
    for reason in [LostReason::Gone, LostReason::Taken] {
        Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
            let guard = rig.hold("a", LEASE).await;
            rig.admin(&["DEL", "a"]);
            let next = if reason == LostReason::Taken { Some(rig.holder(LEASE).await) } else { None };
            assert_eq!(timeout(LEASE / 3 + SOON, guard.lost()).await, Ok(reason));
            assert_eq!(rig.exists("a"), next.is_some());
            sleep(SOON).await;
            assert_eq!((calls_within(&rig, LEASE).await, Trace::current().count("lock lost")), (0, 1));
        });
    }
}

#[test]
fn run_drops_the_work_on_loss() {
    Rig::run(async |rig| {
        let (alive, work_state) = tokio::sync::oneshot::channel::<()>();
        let work = async |_| {
            rig.admin(&["DEL", "a"]);
            work_state.await
        };
        let error = rig.lock.run(work).await.unwrap_err();
        assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Gone)));
        assert!(alive.is_closed());
    });
}

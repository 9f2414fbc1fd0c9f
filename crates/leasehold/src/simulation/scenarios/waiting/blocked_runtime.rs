//! A client whose callers are not running, while its background tasks are.

use std::pin::pin;

use super::*;

#[test]
fn a_blocked_runtime_costs_the_others_one_claim_time_as_a_frozen_process_does() {
    for failure in Failure::ALL {
        for is_shared in [false, true] {
            Rig::run(async |rig| {
                let handle = |lock: Lock| if is_shared { permits(&lock, 1, 1) } else { lock };
                let lock = handle(rig.lock.clone());
                let holder = hold(&lock).await;
                let (process, client) = rig.other().await;
                let job = hold(&client.lock("job").unwrap().renewed(SECOND * 3).unwrap()).await;
                let served = start_calls(&process, &handle(client.lock("a").unwrap()), 10).await;
                failure.hit(&process).await;
                release(holder).await;

                let ask = async |number: u32| {
                    sleep(ms(200) * number).await;
                    lock.max_wait(SECOND * 2).acquire().await.is_err()
                };
                let refused =
                    join_all((0..110).map(ask)).await.into_iter().filter(|is_refused| *is_refused).count();
                let expected = if failure == Failure::Killed { 0..=0 } else { 14..=16 };
                assert!(expected.contains(&refused), "{failure:?}, shared: {is_shared}: {refused} refused");

                if failure == Failure::BlockedRuntime {
                    assert!(job.is_held());
                    resume(&process).await;
                    sleep(SECOND).await;
                    assert_eq!(served.lock().len(), 10);
                }
            });
        }
    }
}

/// The test's own task stands for the running runtime.
#[test]
fn a_running_runtime_that_shares_the_client_is_served() {
    Rig::run(async |rig| {
        let holder = hold(&rig.lock).await;
        let (process, client) = rig.other().await;
        let lock = client.lock("a").unwrap();
        start_calls(&process, &lock, 1).await;
        Failure::BlockedRuntime.hit(&process).await;
        let mut waiter = pin!(lock.acquire());
        timeout(SHORT, &mut waiter).await.unwrap_err();
        release(holder).await;
        release(timeout(CLAIM_TIME + SECOND, waiter).await.unwrap().unwrap()).await;
    });
}

#[test]
fn an_unpolled_call_with_a_grant_does_not_stop_the_rechecks_of_other_calls() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let mut unpolled = pin!(rig.lock.acquire());
        timeout(SHORT, &mut unpolled).await.unwrap_err();
        let waiter = rig.queue(&rig.lock).await;
        release(holder).await;
        serve(CLAIM_TIME + SECOND, [waiter]).await;
    });
}

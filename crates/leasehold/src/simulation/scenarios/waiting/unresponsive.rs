//! Killed holders and stopped waiters delay live waiters by a bounded time.

use super::*;

/// Its claim time is 1 s.
const SHORT_LEASE: Duration = ms(2_000);

/// Queues a waiter in a new process, and stops the process. Its connections stay open.
async fn stopped_waiter(rig: &Rig) -> (Process, Waiter) {
    let (process, client) = rig.other().await;
    let (sender, waiter) = tokio::sync::oneshot::channel();
    let lock = client.lock("a").unwrap().renewed(SHORT_LEASE).unwrap();
    process.spawn(async move { drop(sender.send(lock.acquire().await)) });
    sleep(ms(30)).await;
    timeout(ms(1), process.pause_for(LEASE)).await.unwrap_err();
    (process, waiter)
}

#[test]
fn waiter_acquires_when_a_killed_holders_lease_expires() {
    Rig::run(async |rig| {
        let (process, client) = rig.other().await;
        let _holder = hold(&client.lock("a").unwrap()).await;
        let mut waiters =
            queue_up(&rig, &[rig.lock.clone(), other_lock(&rig).await.max_wait(LEASE * 3)], 2).await;
        sleep(LEASE / 2).await;
        process.kill();
        let expiry = rig.world.network().latest_expiry("a").unwrap();
        timeout(expiry.saturating_sub(rig.world.now()), &mut waiters[0]).await.unwrap_err();
        serve(PROMPT, waiters).await;
    });
}

#[test]
fn stopped_waiter_causes_one_bounded_delay_and_no_polling() {
    Rig::run(async |rig| {
        let holder = rig.holder(SHORT_LEASE).await;
        let (process, stopped) = stopped_waiter(&rig).await;
        let live = rig.queue(&rig.lock).await;
        let behind = rig.queue(&rig.lock).await;
        release(holder).await;
        let guard = ends_within(SHORT_LEASE + SHORT, live).await.unwrap();
        assert_eq!(rig.count("wait"), 1);
        // The resumed waiter has lost only its grant. Its ticket puts it first again.
        process.pause_for(Duration::ZERO).await;
        sleep(SHORT).await;
        release(guard).await;
        serve(PROMPT, [stopped, behind]).await;
        assert_clean(&rig);
    });
}

/// They miss their liveness deadlines together, so the delay is at most two recheck intervals and one claim time.
#[test]
fn ten_stopped_waiters_cause_one_bounded_delay() {
    for is_deleted in [false, true] {
        Rig::run(async |rig| {
            let holder = rig.holder(SHORT_LEASE).await;
            let _stopped = join_all((0..10).map(|_| stopped_waiter(&rig))).await;
            let live = rig.queue(&rig.lock).await;
            if is_deleted {
                rig.admin(&["DEL", "a"]);
            } else {
                release(holder).await;
            }
            serve(SHORT_LEASE * 2 + SECOND, [live]).await;
            assert_eq!(rig.count("wait"), 2);
        });
    }
}

#[test]
fn stopped_client_blocks_the_lock_for_one_claim_time_however_many_waiters_it_has() {
    for is_shared in [false, true] {
        Rig::run(async |rig| {
            let handle = |client: &crate::Client| {
                let lock = client.lock("a").unwrap().renewed(SHORT_LEASE).unwrap();
                if is_shared { shared(&lock, crate::backend::api::Share::WRITER) } else { lock }
            };
            let holder = hold(&handle(&rig.client)).await;
            let (process, client) = rig.other().await;
            let served = std::sync::Arc::new(parking_lot::Mutex::new(Vec::new()));
            for index in 0..20 {
                let lock = handle(&client);
                let served = served.clone();
                process.spawn(async move {
                    let _guard = lock.acquire().await.unwrap();
                    served.lock().push(index);
                });
                sleep(ms(30)).await;
            }
            timeout(ms(1), process.pause_for(LEASE)).await.unwrap_err();
            release(holder).await;

            sleep(SECOND).await;
            for _ in 0..5 {
                release(handle(&rig.client).max_wait(SHORT).acquire().await.unwrap()).await;
            }
            process.pause_for(Duration::ZERO).await;
            sleep(SECOND).await;
            assert!(served.lock().iter().copied().eq(0..20), "{:?}", served.lock());
        });
    }
}

#[test]
fn resumed_client_is_served_at_once_although_its_granted_call_has_timed_out() {
    for is_shared in [false, true] {
        Rig::run(async |rig| {
            let handle = |client: &crate::Client| {
                let lock = client.lock("a").unwrap().renewed(SECOND * 10).unwrap();
                if is_shared { shared(&lock, crate::backend::api::Share::WRITER) } else { lock }
            };
            let holder = hold(&handle(&rig.client)).await;
            let (process, client) = rig.other().await;
            let limited = handle(&client).max_wait(SECOND * 4);
            process.spawn(async move { drop(limited.acquire().await) });
            sleep(ms(100)).await;
            let unlimited = handle(&client);
            let waiter = process.spawn(async move { drop(unlimited.acquire().await.unwrap()) });
            sleep(SECOND).await;
            timeout(ms(1), process.pause_for(LEASE)).await.unwrap_err();
            release(holder).await;

            sleep(SECOND * 6).await;
            let holder = hold(&handle(&rig.client)).await;
            process.pause_for(Duration::ZERO).await;
            sleep(SECOND).await;
            release(holder).await;
            timeout(ms(100), waiter).await.expect("the waiter is still skipped").unwrap();
        });
    }
}

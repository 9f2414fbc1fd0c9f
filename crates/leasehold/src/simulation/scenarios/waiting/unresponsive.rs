//! Killed holders and stopped waiters delay live waiters by a bounded time.

use super::*;
use crate::simulation::world::Process;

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

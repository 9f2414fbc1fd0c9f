//! Waits during which the server restarts, stops, fails or loses the queue.

use super::*;
use crate::Phase;

#[test]
fn queue_order_is_rebuilt_from_tickets_after_a_restart() {
    Rig::run(async |mut rig| {
        let holder = hold(&rig.lock).await;
        let peers = join_all([(); 3].map(|()| rig.other())).await;
        let waiters = queue_up(&rig, &[0, 1, 2].map(|n| peers[n].1.lock("a").unwrap()), 9).await;
        rig.world.network().partitions = peers.iter().map(|(process, _)| (process.host, None)).collect();
        rig.deployment.restart(0, SHORT, false).await;
        let interim = rig.holder(LEASE).await;
        assert!(interim.token() > holder.token());
        // The clients return in the opposite order.
        for _ in &peers {
            rig.world.network().partitions.pop();
            sleep(SECOND * 2).await;
        }
        // The last one pauses its acquisitions after it has found the new process.
        sleep(SECOND * 3).await;
        release(interim).await;
        serve(PROMPT, waiters).await;
        assert_clean(&rig);
    });
}

/// The server runs every request, and every retry, when it continues.
#[test]
fn requests_sent_during_a_server_pause_leave_one_hold_and_no_waiter() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let queued = rig.queue(&rig.lock.max_wait(SECOND)).await;
        rig.world.network().machines[0].is_frozen = true;
        let free = rig.spawn(&rig.client.lock("b").unwrap());
        rig.lock.max_wait(SECOND * 5).acquire().await.unwrap_err();
        ends_within(PROMPT, queued).await.unwrap_err();
        rig.world.network().machines[0].is_frozen = false;
        serve(SECOND, [free]).await;
        release(holder).await;
        sleep(SECOND).await;
        assert_eq!(rig.deployment.leftovers(&["a", "b"]), [""; 0]);
    });
}

#[test]
fn server_clock_step_during_a_wait_does_not_extend_the_deadline() {
    for offset in [10_000, -10_000] {
        Rig::run(async |rig| {
            let holder = rig.holder(LEASE).await;
            let waiter = rig.queue(&rig.lock).await;
            rig.world.network().machines[0].clock_offset = offset;
            release(holder).await;
            let guard = ends_within(PROMPT, waiter).await.unwrap();
            assert!(rig.world.now() + guard.remaining() <= rig.world.network().latest_expiry("a").unwrap());
            release(guard).await;
        });
    }
}

/// The replies to the client's other tasks must not postpone the recheck for ever.
#[test]
fn waiter_with_an_evicted_entry_is_not_starved() {
    Rig::run(async |rig| {
        let lock = rig.lock.clone().renewed(SECOND).unwrap();
        let holder = hold(&lock).await;
        let evicted = rig.queue(&lock).await;
        rig.admin(&["DEL", "{a}:queue", "{a}:waiters"]);
        for lock in vec![lock; 3] {
            rig.process.spawn(async move {
                while let Ok(_guard) = lock.acquire().await {
                    sleep(ms(20)).await;
                }
            });
        }
        sleep(PROMPT).await;
        release(holder).await;
        serve(SECOND * 2, [evicted]).await;
    });
}

#[test]
fn wait_on_a_dead_server_backs_off() {
    Rig::run(async |rig| {
        let lock = other_lock(&rig).await;
        rig.client.close_within(LEASE).await;
        rig.world.network().kill(0);
        let error = timeout(SECOND * 2, lock.max_wait(SECOND).acquire()).await.unwrap().unwrap_err();
        assert!(error.is_temporary() && error.to_string().contains("redis-0a:6379"), "{error}");
        let before = rig.world.network().attempts;
        let waiter = rig.spawn(&lock);
        sleep(SECOND * 10).await;
        let attempts = rig.world.network().attempts - before;
        assert!((1..40).contains(&attempts), "{attempts} attempts");
        rig.deployment.start_again(0, None);
        serve(SECOND * 6, [waiter]).await;
    });
}

/// The rig's longest backoff is 50 ms.
#[test]
fn wait_on_a_rejecting_server_backs_off() {
    Rig::run(async |rig| {
        rig.plan("acquire", repeat(Fail("NOREPLICAS Not enough good replicas to write.")));
        let error = rig.lock.max_wait(SHORT).acquire().await.unwrap_err();
        assert!(
            error.kind() == ErrorKind::Unavailable && error.to_string().contains("NOREPLICAS"),
            "{error}"
        );
        rig.sent();
        let waiter = rig.spawn(&rig.lock);
        let attempts = rig.sent_within(SECOND).await.len();
        assert!((20..50).contains(&attempts), "{attempts} attempts");
        rig.tap.lock().plans.clear();
        serve(ms(50) + PROMPT, [waiter]).await;
    });
}

#[test]
fn timeout_applies_before_the_waiter_is_queued() {
    for (request, kind) in [("wait", ErrorKind::TimedOut), ("subscribe", ErrorKind::Busy)] {
        Rig::run(async |rig| {
            let _holder = rig.holder(LEASE).await;
            let started = Instant::now();
            rig.plan(request, [Ignore]);
            let error = rig.lock.max_wait(ms(100)).acquire().await.unwrap_err();
            assert!(error.kind() == kind && (ms(100)..SECOND).contains(&started.elapsed()), "{error}");
            assert!(request != "wait" || error.phase() == Some(Phase::Acquire), "{error:?}");
        });
    }
}

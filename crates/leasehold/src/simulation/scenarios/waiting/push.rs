//! Grants that are early, late or lost, and push connections that break.

use super::*;

#[test]
fn waiter_recovers_when_push_is_killed_at_the_release() {
    for layout in [Layout::Standalone, Layout::Cluster] {
        // The connection breaks before the release, or while the grant is in flight.
        for is_before in [true, false] {
            Rig::run_with(layout, identity, async |rig| {
                let holder = rig.holder(LEASE).await;
                let waiter = rig.queue(&rig.lock).await;
                lose_pushes(&rig);
                if is_before {
                    rig.reset_push_connection();
                    release(holder).await;
                } else {
                    release(holder).await;
                    rig.reset_push_connection();
                }
                serve(SHORT, [waiter]).await;
                assert_clean(&rig);
            });
        }
    }
}

/// The recheck finds the grant or, after the claim time, a free lock.
#[test]
fn recheck_recovers_a_grant_that_never_arrives() {
    for lease in [SECOND, LEASE] {
        Rig::run(async |rig| {
            let holder = rig.holder(lease).await;
            let waiter = rig.queue(&rig.lock).await;
            lose_pushes(&rig);
            release(holder).await;
            serve(lease, [waiter]).await;
        });
    }
}

/// The late reply says "queued", and would schedule the next recheck in 30 s.
#[test]
fn stale_enqueue_reply_does_not_hide_a_grant() {
    for is_missed in [false, true] {
        Rig::run(async |rig| {
            rig.plan("wait", [DelayReply(SHORT)]);
            let holder = rig.holder(LEASE).await;
            let waiter = rig.queue(&rig.lock).await;
            if is_missed {
                rig.reset_push_connection();
            }
            release(holder).await;
            serve(if is_missed { SECOND * 2 } else { SHORT }, [waiter]).await;
            assert_clean(&rig);
        });
    }
}

/// Rechecking all locks takes 400 ms, and the connection breaks again before that. Half of the locks stay held.
#[test]
fn repeated_push_reconnects_starve_no_lock() {
    Rig::run(async |rig| {
        let other = rig.other().await.1;
        let mut pairs = Vec::new();
        for name in (0..200).map(|n| format!("a{n}")) {
            pairs
                .push((hold(&other.lock(&name).unwrap()).await, rig.spawn(&rig.client.lock(&name).unwrap())));
        }
        sleep(SHORT).await;
        lose_pushes(&rig);
        let freed: Vec<_> = (0..100).map(|n| pairs.remove(n).1).collect();
        for _ in 0..8 {
            sleep(ms(100)).await;
            rig.reset_push_connection();
        }
        serve_in_any_order(PROMPT, freed).await;
        assert!(pairs.iter().all(|(holder, waiter)| holder.is_held() && waiter.is_empty()));
    });
}

/// Every message arrives after its claim time of 1 s. The lock must not circulate among the waiters for ever.
#[test]
fn always_late_grant_messages_starve_no_waiter() {
    Rig::run(async |rig| {
        let holder = rig.holder(SECOND * 2).await;
        let mut locks = Vec::new();
        for _ in 0..3 {
            let (process, client) = rig.other().await;
            rig.world.network().on_push(process.host, || Some(PushFault::Delayed(ms(1_500))));
            locks.push(client.lock("a").unwrap().renewed(SECOND * 2).unwrap());
        }
        let waiters = queue_up(&rig, &locks, 3).await;
        release(holder).await;
        serve_in_any_order(SECOND * 10, waiters).await;
        assert_clean(&rig);
    });
}

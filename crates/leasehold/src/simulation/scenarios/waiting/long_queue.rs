//! A queue of more than 64 waiters drops those of a client that cannot be served.

use super::*;
use crate::base::test_size;

fn queue_length(rig: &Rig) -> usize {
    let is_waiter = |field: &&leasehold_model::Bytes| field.starts_with(b"w:");
    let count = |server: &mut leasehold_model::Server| {
        server.entries().values().flat_map(leasehold_model::Entry::fields).filter(is_waiter).count()
    };
    rig.world.network().with_server(0, count).unwrap()
}

fn handle(lock: Lock, is_shared: bool) -> Lock {
    if is_shared { permits(&lock, 1, 1) } else { lock }
}

/// One script reads at most 4,096 waiters.
#[test]
fn thousands_of_dead_waiters_delay_a_live_one_no_more_than_one_does() {
    let cases = [(Failure::Killed, false), (Failure::Killed, true), (Failure::Frozen, true)];
    for (failure, is_shared) in test_size::sample(cases, 3) {
        Rig::run(async |rig| {
            let lock = handle(rig.lock.clone(), is_shared);
            let holder = hold(&lock).await;
            let (process, client) = rig.other().await;
            start_calls(&process, &handle(client.lock("a").unwrap(), is_shared), 4_200).await;
            let waiters = queue_up(&rig, &[lock], 5).await;
            failure.hit(&process).await;
            release(holder).await;
            if failure == Failure::Frozen {
                // The next request finds the expired grant.
                sleep(CLAIM_TIME).await;
                let _ = handle(rig.lock.no_wait(), is_shared).acquire().await;
            }
            serve(PROMPT * 2, waiters).await;
        });
    }
}

#[test]
fn only_a_long_queue_drops_the_waiters_and_their_client_rejoins_in_order() {
    for failure in Failure::ALL {
        for (count, is_shared) in [(150, false), (150, true), (60, false)] {
            Rig::run(async |rig| {
                let case = format!("{failure:?}, {count} waiters, shared: {is_shared}");
                let lock = handle(rig.lock.clone(), is_shared);
                let holder = hold(&lock).await;
                let (process, client) = rig.other().await;
                let served =
                    start_calls(&process, &handle(client.lock("a").unwrap(), is_shared), count).await;
                failure.hit(&process).await;
                release(holder).await;
                sleep(CLAIM_TIME + SECOND).await;
                let holder = hold(&lock).await;
                let left = queue_length(&rig);
                assert!(if count > 64 { left == 0 } else { left >= 59 }, "{case}: {left} left");

                if failure != Failure::Killed {
                    let later = rig.queue(&lock).await;
                    resume(&process).await;
                    sleep(ms(500)).await;
                    release(holder).await;
                    let _later = ends_within(SECOND, later).await.unwrap();
                    assert!(served.lock().iter().copied().eq(0..count), "{case}: {:?}", served.lock());
                }
            });
        }
    }
}

/// All of the first five waiters miss their grants, and ask again at the same time.
#[test]
fn a_resumed_client_uses_all_permits_at_once_although_its_waiters_were_dropped() {
    for max_latency in test_size::sample((1..=6).rev(), 3) {
        Rig::run(async |rig| {
            let holder = hold(&permits(&rig.lock, 5, 5)).await;
            let (process, client) = rig.other().await;
            let served = start_calls(&process, &permits(&client.lock("a").unwrap(), 1, 5), 100).await;
            Failure::Frozen.hit(&process).await;
            release(holder).await;
            sleep(CLAIM_TIME + SECOND).await;
            release(hold(&permits(&rig.lock, 1, 5)).await).await;
            rig.world.network().latency = 1..=max_latency;
            resume(&process).await;
            sleep(ms(800)).await;
            assert_eq!(served.lock().len(), 100);
        });
    }
}

/// Live waiters always come first, so the frozen client never misses a grant.
#[test]
fn a_long_queue_drops_a_frozen_client_that_has_missed_its_deadline() {
    Rig::run(async |rig| {
        let holder = hold(&rig.lock.clone().renewed(SECOND * 3).unwrap()).await;
        let (process, client) = rig.other().await;
        start_calls(&process, &client.lock("a").unwrap(), 100).await;
        let waiter = rig.queue(&rig.lock).await;
        Failure::Frozen.hit(&process).await;
        sleep(SECOND * 10).await;
        release(holder).await;
        let _holder = ends_within(PROMPT, waiter).await.unwrap();
        assert_eq!(queue_length(&rig), 0);
    });
}

#[test]
fn the_waiters_of_a_reconnecting_client_are_served_in_order() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let served = start_calls(&rig.process, &rig.lock, 100).await;
        let other = queue_up(&rig, &[other_lock(&rig).await], 1).await.remove(0);
        rig.plan("subscribe", [DelayRequest(SHORT)]);
        rig.reset_push_connection();
        sleep(PROMPT).await;
        release(holder).await;
        let holder = ends_within(PROMPT, other).await.unwrap();
        assert_eq!(queue_length(&rig), 0);
        sleep(SECOND).await;
        release(holder).await;
        sleep(SECOND).await;
        assert!(served.lock().iter().copied().eq(0..100), "{:?}", served.lock());
    });
}

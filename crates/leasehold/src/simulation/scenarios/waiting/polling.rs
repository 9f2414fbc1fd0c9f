//! Waiters whose client has no push connection.

use super::*;
use crate::simulation::world::Process;

/// The longest time between two polls, which is a third of the claim time, and then a claim.
const POLL: Duration = ms(5_000 / 3 + 10);

#[test]
fn waiters_of_one_client_share_a_poll() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let _queue = (rig.holder(LEASE).await, queue_up(&rig, std::slice::from_ref(&rig.lock), 50).await);
        rig.sent();
        let polls = rig.sent_within(CLAIM_TIME * 3).await;
        assert!((9..=12).contains(&polls.len()), "{polls:?}");
    });
}

/// A missing subscription must not be taken as a sign that a polling client is dead.
#[test]
fn release_does_not_skip_a_polling_waiter() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let environment = Process::start(&rig.world, "polling", 1.0).environment(false);
        let polling = rig.deployment.builder().without_push().connect_in(environment).await.unwrap();
        let locks = [rig.lock.clone(), polling.lock("a").unwrap(), other_lock(&rig).await];
        let holder = rig.holder(LEASE).await;
        let waiters = queue_up(&rig, &locks, 6).await;
        release(holder).await;
        serve(POLL, waiters).await;
    });
}

#[test]
fn polling_readers_acquire_together() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let other = other_lock(&rig).await;
        let writer = hold(&shared(&other, Share::WRITER)).await;
        let readers = queue_up(&rig, &[&rig.lock, &other].map(|lock| shared(lock, Share::READER)), 40).await;
        release(writer).await;
        for reader in timeout(POLL, try_join_all(readers)).await.unwrap().unwrap() {
            release(reader.unwrap()).await;
        }
    });
}

#[test]
fn polling_waiters_get_permits_in_order() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let pool = permits(&other_lock(&rig).await, 1, 2);
        let mut held = vec![hold(&pool).await, hold(&pool).await];
        for waiter in queue_up(&rig, &[permits(&rig.lock, 1, 2)], 4).await {
            release(held.remove(0)).await;
            held.push(ends_within(POLL, waiter).await.unwrap());
        }
    });
}

/// With the shorter limit, the next poll is due too late, so the parties check once more at their timeout.
#[test]
fn polling_parties_pass_a_barrier() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let [polling, last] =
            [&rig.client, &rig.other().await.1].map(|client| client.barrier("a", 3).unwrap());
        for limit in [LEASE, LEASE, SECOND] {
            let parties =
                timeout(POLL, try_join_all([polling.wait_timeout(limit), polling.wait_timeout(limit)]));
            let (passed, ()) = join!(biased; parties, async {
            sleep(SHORT).await;
            last.wait().await.unwrap();
            });
            assert!(passed.unwrap().unwrap().iter().all(Result::is_ok));
        }
    });
}

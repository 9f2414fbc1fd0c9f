//! The requests, messages and connections that waiting costs.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::*;
use crate::base::test_size;

/// Starts clients whose push connections are open. Returns their locks, and the count of their push messages.
async fn subscribed(rig: &Rig, clients: usize) -> (Vec<Lock>, Arc<AtomicUsize>) {
    let mut locks = Vec::new();
    let messages = Arc::<AtomicUsize>::default();
    for _ in 0..clients {
        let (process, client) = rig.other().await;
        let messages = messages.clone();
        assert!(client.health().await.is_push_working());
        rig.world.network().on_push(process.host, move || {
            messages.fetch_add(1, Relaxed);
            None
        });
        locks.push(client.lock("a").unwrap());
    }
    (locks, messages)
}

#[test]
fn hand_over_costs_two_commands_and_one_message() {
    const LARGE: [(usize, usize); 3] = [(2, 2), (100, 100), (20, 1_000)];
    for (clients, count) in test_size::choose([(2, 2), (10, 10), (5, 100)], LARGE, LARGE) {
        Rig::run(async |rig| {
            let (locks, messages) = subscribed(&rig, clients).await;
            let holder = hold(&rig.lock).await;
            let hand_overs = async {
                let waiters = queue_up(&rig, &locks, count).await;
                release(holder).await;
                serve(PROMPT, waiters).await;
            };
            assert_eq!((scripts_during(&rig, hand_overs).await, messages.load(Relaxed)), (2 * count, count));
            assert_clean(&rig);
        });
    }
}

#[test]
fn hand_over_within_a_client_needs_no_message() {
    Rig::run(async |rig| {
        let (locks, messages) = subscribed(&rig, 1).await;
        let hand_overs = async { serve(PROMPT, queue_up(&rig, &locks, 3).await).await };
        assert_eq!((scripts_during(&rig, hand_overs).await, messages.load(Relaxed)), (6, 0));
    });
}

#[test]
fn long_hold_after_a_hand_over_costs_a_third_command() {
    for confirms in [false, true] {
        Rig::run(async |rig| {
            let lock = if confirms { rig.lock.clone().confirm_first() } else { rig.lock.clone() };
            let holder = rig.holder(LEASE).await;
            let waiter = rig.queue(&lock).await;
            release(holder).await;
            let guard = ends_within(PROMPT, waiter).await.unwrap();
            assert_eq!(guard.remaining() > CLAIM_TIME, confirms);
            assert_eq!(rig.sent_within(SECOND).await, ["claim 1"]);
            assert!(guard.remaining() > CLAIM_TIME);
        });
    }
}

/// Each reader queues, claims and releases. The writer's release grants 64, and one more script grants the rest.
#[test]
fn hand_over_to_100_readers_has_a_bounded_cost() {
    Rig::run(async |rig| {
        let (locks, messages) = subscribed(&rig, 3).await;
        let hand_over = async {
            let writer = hold(&shared(&locks[0], Share::WRITER)).await;
            let readers = queue_up(&rig, &[1, 2].map(|n| shared(&locks[n], Share::READER)), 100).await;
            release(writer).await;
            for reader in timeout(SHORT, try_join_all(readers)).await.unwrap().unwrap() {
                release(reader.unwrap()).await;
            }
        };
        assert_eq!((scripts_during(&rig, hand_over).await, messages.load(Relaxed)), (2 + 3 * 100 + 1, 4));
    });
}

/// Each client, not each waiter, rechecks when the holder's lease would end.
#[test]
fn idle_waiters_send_only_rechecks() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let (locks, _) = subscribed(&rig, 10).await;
        let _queue = (hold(&rig.lock).await, queue_up(&rig, &locks, 200).await);
        let commands = commands_during(&rig, sleep(LEASE * 3)).await;
        let [rechecks, renewals, pings, counts] = ["EVALSHA", "EVAL", "PING", "INFO"]
            .map(|name| commands.iter().filter(|sent| *sent == name).count());
        // Push connections are pinged every 5 s, and command connections every 30 s.
        assert_eq!((rechecks, pings), (10 * 3, 10 * 18 + 11 * 3));
        // Each client looks for replicas every 4 s.
        assert_eq!(counts, 11 * 22);
        assert_eq!((renewals, commands.len()), (9, rechecks + renewals + pings + counts), "{commands:?}");
    });
}

/// The waiters start on their grants, and release them before they expire.
#[test]
fn waits_for_many_locks_share_one_push_connection() {
    Rig::run(async |rig| {
        let (_, holder) = rig.other().await;
        let (process, waiting) = rig.other().await;
        let names: Vec<_> = (0..test_size::choose(500, 10_000, 10_000)).map(|n| format!("a{n}")).collect();
        let connections = || rig.world.network().connections_of(process.host).len();
        let before = connections();
        assert!(waiting.health().await.is_push_working());
        // This loads the scripts.
        release(hold(&rig.lock).await).await;
        let held = join_all(names.iter().map(async |name| hold(&holder.lock(name).unwrap()).await)).await;
        let waiters = names.iter().map(|name| rig.spawn(&waiting.lock(name).unwrap())).collect();
        sleep(SHORT).await;
        assert_eq!(rig.deployment.leftovers(&names).len(), 3 * names.len(), "every lock has a queue");
        assert_eq!(connections(), before + 1);
        drop(held);
        serve_in_any_order(SECOND, waiters).await;
        assert_eq!((connections(), rig.deployment.leftovers(&names).len()), (before + 1, 0));
    });
}

//! One shard of a cluster fails, or its slot moves. The primary of shard `n` is machine `2 * n`.

use leasehold_testkit::slot_of;

use super::*;
use crate::simulation::world::Host;

/// The primary of `a`. That of `b` is machine 0.
const SOURCE: usize = 4;

/// Starts to move the slot of `a`, and moves only `keys`. `reshard` completes the migration.
fn begin_migration(f: &Fixture, keys: &[&str]) {
    f.deployment.change_view(0, |view| view.importing.push(slot_of("a")));
    f.deployment
        .change_view(SOURCE, |view| drop(view.migrating.insert(slot_of("a"), "redis-0a:6379".into())));
    for key in keys {
        let entry = f.server(SOURCE, |server| server.put(key.as_bytes(), None)).unwrap();
        f.server(0, |server| server.put(key.as_bytes(), Some(entry)));
    }
}

#[test]
fn a_frozen_primary_blocks_no_other_shard_and_its_holds_survive() {
    Fixture::run(Cluster, async |mut f| {
        let client = f.connect(f.builder().command_timeout(LEASE * 2)).await;
        let guard = hold(&f.lock(LEASE / 2).await).await;
        f.freeze(SOURCE..SOURCE + 1, true);
        let stuck = f.queue(&client.lock("{a}stuck").unwrap()).await;
        release(within(MOMENT, hold(&client.lock("b").unwrap())).await).await;
        assert!(stuck.is_empty());
        f.deployment.fail_over(2, Failover::Isolation).await;
        release(ends_within(LEASE, stuck).await.unwrap()).await;
        sleep(LEASE).await;
        release(guard).await;
    });
}

#[test]
fn releases_for_a_failed_shard_do_not_hold_up_the_others() {
    for is_killed in [false, true] {
        Fixture::run(Cluster, async |f| {
            let client = f.connect(f.builder().lease(LONG)).await;
            let locks: Vec<_> = (0..1_100).map(|n| client.lock(&format!("{{a}}{n}")).unwrap()).collect();
            let guards = (join_all(locks.iter().map(hold)).await, hold(&client.lock("b").unwrap()).await);
            assert!(f.has(0, "b"));
            if is_killed {
                f.kill(SOURCE);
            } else {
                begin_migration(&f, &[]);
            }
            drop(guards);
            within(SECOND * 10, async {
                while f.has(0, "b") {
                    sleep(ms(5)).await;
                }
            })
            .await;
        });
    }
}

#[test]
fn a_waiter_cancelled_during_a_migration_leaves_nothing() {
    Fixture::run(Cluster, async |mut f| {
        let guard = hold(&f.rival().await).await;
        let lock = f.lock(LONG).await;
        let mut queued = Box::pin(lock.acquire());
        assert_pending(MOMENT, &mut queued).await;
        begin_migration(&f, &[]);
        assert_pending(MOMENT * 3, async { join!(queued, lock.acquire()) }).await;
        f.deployment.reshard("a", 0).await;
        sleep(SECOND * 2).await;
        assert_eq!(f.deployment.leftovers(&["a"]), ["a"]);
        release(guard).await;
        f.assert_clean_after(MOMENT).await;
    });
}

#[test]
fn holds_of_one_tag_are_renewed_on_both_sides_of_a_migration() {
    Fixture::run(Cluster, async |mut f| {
        // The tap would send each script's source, but the target must reply `NOSCRIPT`.
        f.process.tap = None;
        let both = f.connect(f.builder()).await.all(["{a}1", "{a}2"]).unwrap().acquire().await.unwrap();
        begin_migration(&f, &["{a}1"]);
        sleep(LEASE * 2).await;
        both.confirm().await.unwrap();
        f.deployment.reshard("a", 0).await;
        assert_eq!(both.release().await.unwrap(), Outcome::Released);
    });
}

#[test]
fn health_checks_every_primary() {
    Fixture::run(Cluster, async |f| {
        let client = f.builder().connect_lazy_in(f.process.environment(true)).unwrap();
        for primary in f.deployment.primaries() {
            sleep(SECOND).await;
            assert!(client.health().await.is_ready());
            f.world.network().partitions.push((Host::Server(primary), None));
            assert!(!client.health().await.is_reachable());
            f.world.network().partitions.clear();
        }
    });
}

#[test]
fn holds_on_all_shards_are_renewed_and_their_deletion_is_reported() {
    Fixture::run(Cluster, async |f| {
        let client = f.connect(f.builder()).await;
        let locks: Vec<_> = (0..12).map(|n| client.lock(&n.to_string()).unwrap()).collect();
        let guards = join_all(locks.iter().map(hold)).await;
        sleep(LEASE * 2).await;
        for guard in guards {
            assert!(guard.is_held());
            f.world.network().admin(f.deployment.shard_of(guard.lock()) * 2, &["DEL", guard.lock()]);
            assert_eq!(within(SECOND, guard.lost()).await, LostReason::Gone);
        }
    });
}

#[test]
fn a_hold_and_its_waiter_follow_an_address_that_has_moved_to_a_new_primary() {
    for ack in [None, Some(Ack::replicas(1))] {
        Fixture::run(Cluster, async |mut f| {
            let builder = ack.into_iter().fold(f.builder(), crate::ClientBuilder::acknowledge);
            let guard = hold(&f.connect(builder.clone()).await.lock("a").unwrap()).await;
            let waiter = f.queue(&f.connect(builder).await.lock("a").unwrap()).await;
            f.deployment.replace_primary(2).await;
            sleep(LEASE * 2).await;
            release(guard).await;
            release(ends_within(MOMENT, waiter).await.unwrap()).await;
        });
    }
}

#[test]
fn a_node_that_always_redirects_to_itself_causes_few_connections() {
    Fixture::run(Cluster, async |f| {
        let lock = f.lock(LEASE).await.no_wait();
        release(hold(&lock).await).await;
        f.deployment.change_view(SOURCE, |view| view.myself = "another:6379".to_owned());
        f.take_attempts();
        let started = Instant::now();
        while started.elapsed() < SECOND * 60 {
            for result in join_all((0..5).map(|_| lock.acquire())).await {
                assert_fails(result, Unavailable, "to its own address");
            }
        }
        let attempts = f.take_attempts();
        assert!((2..=60).contains(&attempts), "{attempts} connections in a minute");
    });
}

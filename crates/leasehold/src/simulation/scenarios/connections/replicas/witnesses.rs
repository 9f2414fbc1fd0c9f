//! The confirmation that a lower count needs.

use super::*;

const TWO_SENTINELS: &str = "redis-sentinel://sentinel-0:6379,sentinel-1:6379?sentinelServiceName=main";

/// Checks that the client keeps waiting for the replica, and that its errors name `reason`.
async fn assert_refused(client: &Client, lock: &Lock, reason: &str) {
    for _ in 0..3 {
        assert_fails(lock.no_wait().acquire().await, Unavailable, reason);
    }
    assert!(!client.health().await.is_ready());
    assert_eq!((count(lock), logged(FALL)), (1, 0));
}

#[test]
fn the_count_does_not_fall_in_a_minority() {
    for (layout, side, reason) in
        [(Sentinel, &[0, 2][..], "only 1 of 3 Sentinels"), (Cluster, &[0], "only 1 of 3 primaries")]
    {
        Fixture::run(layout, async |f| {
            let (client, lock) = used_client(&f, f.builder()).await;
            cut_off_with(&f, side);
            assert_refused(&client, &lock, reason).await;
        });
    }
}

/// The Sentinels still name the primary, and will not mark it as down for a long time.
#[test]
fn sentinels_that_no_longer_reach_the_primary_do_not_confirm_it() {
    Fixture::run(Sentinel, async |mut f| {
        f.deployment.set_detection(LONG);
        let (client, lock) = used_client(&f, f.builder()).await;
        f.world.network().partitions.extend((1..5).map(|other| (Host::Server(0), Some(Host::Server(other)))));
        assert_refused(&client, &lock, "only 0 of 3 Sentinels").await;
    });
}

#[test]
fn one_sentinel_that_reports_a_failover_overrules_the_others() {
    Fixture::run(Sentinel, async |f| {
        let (client, lock) = used_client(&f, f.builder()).await;
        f.deployment.start_leading(4);
        f.world.network().set_primary(1, None);
        assert_refused(&client, &lock, "a Sentinel reports a failover").await;
    });
}

#[test]
fn primaries_that_name_the_promoted_replica_do_not_confirm_the_old_primary() {
    Fixture::run(Cluster, async |f| {
        let lock = used_lock(&f).await;
        f.world.network().set_primary(1, None);
        let gossip = async {
            sleep(ms(1_900)).await;
            for other in 1..6 {
                f.deployment.change_view(other, |view| view.ranges[0].nodes.reverse());
            }
        };
        let (result, ()) = join!(async { lock.no_wait().acquire().await }, gossip);
        assert!(result.is_err() || f.has(1, NAME), "only the old primary has the hold");
        assert_eq!(logged(FALL), 0);
    });
}

#[test]
fn two_witnesses_of_three_suffice() {
    for layout in [Sentinel, Cluster] {
        Fixture::run(layout, async |f| {
            let lock = used_lock(&f).await;
            f.kill(1);
            f.kill(4);
            assert_takes(&lock, PAUSE).await;
        });
    }
}

#[test]
fn with_two_sentinels_the_time_decides() {
    Fixture::run(Sentinel, async |f| {
        let lock = used_client(&f, Client::builder(TWO_SENTINELS)).await.1;
        cut_off_with(&f, &[0]);
        let elapsed = time_acquisition(&lock).await;
        assert!((PAUSE..PAUSE + WITNESS_LIMIT + MOMENT).contains(&elapsed), "{elapsed:?}");
    });
}

#[test]
fn with_two_sentinels_one_objection_suffices() {
    Fixture::run(Sentinel, async |f| {
        let (client, lock) = used_client(&f, Client::builder(TWO_SENTINELS)).await;
        f.world.network().partitions.extend([1, 3].map(|other| (Host::Server(0), Some(Host::Server(other)))));
        assert_refused(&client, &lock, "only 1 of 2 Sentinels").await;
    });
}

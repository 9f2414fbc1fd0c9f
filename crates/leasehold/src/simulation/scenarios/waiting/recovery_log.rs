//! What a client logs when an outage has ended.

use super::*;
use crate::Ack;
use crate::simulation::world::Trace;

/// Returns the numbers of outages and recoveries in the log.
fn logged() -> [usize; 2] {
    ["the server is unavailable; retrying", "the server is available again"]
        .map(|text| Trace::current().count(text))
}

#[test]
fn the_first_reply_after_an_outage_logs_one_line() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        rig.world.network().machines[0].is_frozen = true;
        let waiters = (0..3).map(|_| rig.spawn(&rig.lock)).collect();
        sleep(SECOND * 5).await;
        assert_eq!(logged(), [1, 0]);
        rig.world.network().machines[0].is_frozen = false;
        sleep(SECOND * 5).await;
        assert_eq!(logged(), [1, 1]);
        release(holder).await;
        serve_in_any_order(SECOND, waiters).await;
        assert_eq!(logged(), [1, 1]);
    });
}

#[test]
fn the_reply_of_another_shard_is_no_recovery() {
    Rig::run_with(Layout::Cluster, identity, async |rig| {
        let primary = rig.deployment.primaries()[rig.deployment.shard_of("a")];
        rig.world.network().machines[primary].is_frozen = true;
        let waiter = rig.spawn(&rig.lock);
        sleep(SECOND * 10).await;
        release(rig.hold("b", LEASE).await).await;
        assert_eq!(logged(), [1, 0]);
        rig.world.network().machines[primary].is_frozen = false;
        serve(SECOND * 10, [waiter]).await;
        assert_eq!(logged(), [1, 1]);
    });
}

#[test]
fn a_reply_is_no_recovery_while_the_replicas_are_missing() {
    Rig::run_with(
        Layout::Sentinel,
        |builder| builder.acknowledge(Ack::replicas(1)),
        async |rig| {
            let _holder = rig.holder(LEASE).await;
            rig.world.network().machines[1].is_frozen = true;
            let free = rig.spawn(&rig.client.lock("b").unwrap());
            sleep(SECOND * 5).await;
            let _queued = rig.spawn(&rig.lock);
            sleep(SECOND * 5).await;
            assert_eq!(logged(), [1, 0]);
            rig.world.network().machines[1].is_frozen = false;
            serve(SECOND * 10, [free]).await;
            assert_eq!(logged(), [1, 1]);
        },
    );
}

#[test]
fn a_second_outage_is_logged_once_the_rate_limit_allows_it() {
    Rig::run(async |rig| {
        for (count, outage) in [(1, SECOND * 5), (2, SECOND * 80)] {
            rig.world.network().machines[0].is_frozen = true;
            let waiter = rig.spawn(&rig.lock);
            sleep(outage).await;
            assert_eq!(logged(), [count, count - 1]);
            rig.world.network().machines[0].is_frozen = false;
            serve(SECOND * 15, [waiter]).await;
            assert_eq!(logged(), [count, count]);
        }
    });
}

//! Behind one address, a client pauses after a failover only if the new primary may lack holds.

use super::*;

/// The pause in which holders learn of their loss.
const RESTART_PAUSE: Duration = ms(3_000);

const REPLACED: &str = "has restarted or was replaced; pausing";

#[test]
fn a_holder_learns_of_its_loss_first_after_a_failover_to_a_replica_that_was_not_counted() {
    Fixture::run(OneAddress, async |mut f| {
        delay_replica(&f, LONG);
        show_replicas(&f, Some(NEW_REPLICA));
        let slow = Process::start(&f.world, "holder", 1.0);
        let holder = f.builder().lease(LONG).connect_in(slow.environment(false)).await.unwrap();
        let rival = used_lock(&f).await;
        let guard = hold(&holder.lock(NAME).unwrap()).await;
        assert_eq!(count(&rival), 0);

        f.world.network().delay_handshakes(slow.host, SECOND);
        f.deployment.crash_and_promote(0);
        let next = within(RESTART_PAUSE + SECOND, rival.acquire()).await.unwrap();
        assert_eq!(guard.state(), HoldState::Lost(LostReason::Gone));
        release(next).await;
    });
}

#[test]
fn a_failover_to_a_counted_replica_causes_no_pause() {
    for failover in [Failover::Planned, Failover::Crash] {
        Fixture::run(OneAddress, async |mut f| {
            let lock = used_lock(&f).await;
            f.deployment.fail_over(0, failover).await;
            release(lock.acquire().await.unwrap()).await;
            assert_eq!(logged(REPLACED), 0, "{failover:?}");
        });
    }
}

#[test]
fn a_planned_failover_causes_no_pause_although_the_replica_is_not_counted_yet() {
    Fixture::run(OneAddress, async |mut f| {
        show_replicas(&f, Some("role:master\r\nconnected_slaves:0\r\n"));
        let lock = used_lock(&f).await;
        assert_eq!(count(&lock), 0);
        show_replicas(&f, None);
        f.deployment.fail_over(0, Failover::Planned).await;
        release(lock.acquire().await.unwrap()).await;
        assert_eq!(logged(REPLACED), 0);
    });
}

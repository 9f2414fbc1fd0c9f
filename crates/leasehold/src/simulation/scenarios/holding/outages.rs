//! The server is unreachable for part of a lease or for all of it.

use super::*;
use crate::ClientBuilder;

#[test]
fn hold_survives_an_outage_shorter_than_its_lease() {
    for restarts in [true, false] {
        Rig::run(async |mut rig| {
            let guard = rig.hold("a", LEASE).await;
            let token = guard.token();
            if restarts {
                rig.deployment.restart(0, LEASE * 2 / 3, true).await;
            } else {
                rig.world.network().machines[0].is_frozen = true;
                sleep(LEASE * 2 / 3).await;
                rig.world.network().machines[0].is_frozen = false;
            }
            assert!(guard.state().is_at_risk() && guard.is_held());
            sleep(LEASE).await;
            assert_eq!((guard.state(), guard.token()), (HoldState::Safe, token));
            release(guard).await;
        });
    }
}

#[test]
fn unreachable_server_is_reported_as_at_risk_then_lost() {
    const REASON: LostReason = LostReason::Unreachable;
    Rig::run(async |rig| {
        let guard = rig.hold("a", LEASE).await;
        let mut states = guard.states();
        let cancellation = guard.cancellation_token();
        cut_link(&rig);
        assert!(states.changed().await.unwrap().is_at_risk());
        assert_eq!(states.changed().await, Some(HoldState::Lost(REASON)));
        assert!(rig.exists("a"), "the loss is reported before the key expires");
        assert!(cancellation.is_cancelled() && !guard.is_held() && guard.remaining().is_zero());

        restore_link(&rig);
        sleep(SECOND * 2).await;
        assert!(!rig.exists("a"), "the lost hold is released before it expires");
        for result in [guard.confirm().await, guard.extend_to(LEASE).await] {
            assert_eq!(result.unwrap_err().lost_reason(), Some(REASON));
        }
        assert_eq!((states.changed().await, guard.lost().await), (None, REASON));
        assert_eq!(guard.release().await.unwrap(), Outcome::Lost(REASON));
        assert_eq!(["at risk", "lock lost"].map(|text| Trace::current().count(text)), [1, 1]);
    });
}

/// The command timeout is longer than the lease, so it cannot save the hold.
#[test]
fn renewal_survives_silently_dropped_connections() {
    Rig::run(async |rig| {
        let guard = rig.hold("a", SECOND).await;
        let connections = rig.world.network().connections_of(rig.process.host);
        for connection in connections {
            rig.world.network().make_half_open(connection);
        }
        sleep(SECOND * 3).await;
        release(guard).await;
    });
}

#[test]
fn a_hold_is_renewed_over_the_remaining_connection_after_the_password_expired() {
    for lost in 0..2 {
        Rig::run(async |rig| {
            let process = Process::start(&rig.world, "holder", 1.0);
            let client = rig.deployment.builder().connect_in(process.environment(true)).await.unwrap();
            let guard = hold(&client.lock("a").unwrap()).await;
            let connections = rig.world.network().connections_of(process.host);
            rig.world.network().machines[0].refuses_logins = true;
            rig.world.network().reset(connections[lost]);
            sleep(LEASE * 2).await;
            release(guard).await;
        });
    }
}

#[test]
fn a_hold_that_was_handed_over_gets_its_full_lease_early_and_survives_a_pause() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let waiter = rig.queue(&rig.lock).await;
        release(holder).await;
        let guard = ends_within(SOON, waiter).await.unwrap();
        sleep(ms(100)).await;
        rig.world.network().machines[0].is_frozen = true;
        sleep(LEASE * 2 / 3).await;
        rig.world.network().machines[0].is_frozen = false;
        release(guard).await;
    });
}

#[test]
fn unreliable_link_never_hides_a_loss() {
    Rig::run(async |rig| {
        let guards = hold_many(&rig.client, 20, SECOND).await;
        let mut rng = rig.world.rng();
        rig.world.network().on_request(rig.process.host, move |_| match rng.u64(..30) {
            0..3 => Some(RequestFault::Lost),
            3..6 => Some(RequestFault::ReplyLost),
            delay => Some(RequestFault::Delayed(ms(delay))),
        });
        while guards.iter().any(|guard| guard.is_held()) {
            assert!(guards.iter().all(|guard| !guard.is_held() || rig.exists(guard.lock())));
            sleep(ms(10)).await;
        }
    });
}

#[test]
fn acquire_cancelled_while_disconnected_is_never_renewed() {
    Rig::run(async |rig| {
        rig.plan("acquire", [Fault::DelayReply(SECOND)]);
        timeout(SOON, rig.lock.acquire()).await.unwrap_err();
        cut_link(&rig);
        assert!(rig.exists("a"));
        sleep(LEASE).await;
        assert!(!rig.exists("a"));
        restore_link(&rig);
        sleep(SECOND * 5).await;
        release(hold(&rig.lock).await).await;
        assert_eq!(rig.count("renew"), 0);
    });
}

#[test]
fn run_reports_the_output_and_the_release_separately() {
    Rig::run_with(Layout::Standalone, ClientBuilder::without_push, async |rig| {
        let run = async |fault: &dyn Fn()| {
            let work = async |_| {
                fault();
                Err::<(), _>("the work's error")
            };
            let done = rig.lock.run(work).await.unwrap();
            assert_eq!(done.output, Err("the work's error"));
            done.release.map_err(|error| error.kind())
        };
        assert_eq!(run(&|| ()).await, Ok(Outcome::Released));
        assert_eq!(run(&|| rig.admin(&["DEL", "a"])).await, Ok(Outcome::Lost(LostReason::Gone)));
        assert_eq!(run(&|| cut_link(&rig)).await, Ok(Outcome::Unknown));
        restore_link(&rig);
        sleep(SECOND * 2).await;
        assert!(!rig.exists("a"), "the release is retried in the background");
        assert_eq!(run(&|| rig.plan("release", [DENIED])).await, Err(ErrorKind::Denied));
    });
}

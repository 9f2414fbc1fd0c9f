//! The default lease, which grows so that a hold survives a failover.

use super::*;
use crate::{ClientBuilder, Remaining, SeenHold};

const GROWN: Duration = ms(60_000);

/// The default of `down-after-milliseconds`.
const DOWN_AFTER: Duration = ms(30_000);

const WARNING: &str = "a failover takes too long";

async fn seen(client: &Client, name: &str) -> SeenHold {
    client.inspect(name).await.unwrap().holds()[0].clone()
}

/// Checks the lease that other clients see, and that the server has at least two thirds of it left.
async fn assert_lease(client: &Client, name: &str, lease: Duration) {
    let hold = seen(client, name).await;
    let Remaining::For(left) = hold.remaining() else { panic!("{hold:?}") };
    assert_eq!(hold.holder().lease(), Some(lease), "{name}");
    assert!((lease / 3 * 2..=lease).contains(&left), "{name} has {left:?} left");
}

#[test]
fn a_hold_of_15_s_survives_a_failover_with_default_timeouts() {
    for (layout, outage) in [(Sentinel, DOWN_AFTER), (Cluster, ms(24_500)), (OneAddress, ms(35_000))] {
        for age in [15, 19, 20] {
            Fixture::run(layout, async |mut f| {
                f.deployment.set_detection(outage);
                let guard = hold(&unused_lock(&f).await).await;
                // This request restarts the renewal period just before the lease would grow.
                sleep(SECOND * 8).await;
                f.reset(&f.connections());
                sleep((SECOND * (age - 8)).saturating_sub(MOMENT)).await;
                f.deployment.fail_over(0, Failover::Crash).await;
                sleep(GROWN).await;
                release(guard).await;
                assert_eq!(logged(WARNING), 0);
            });
        }
    }
}

#[test]
fn other_clients_see_the_grown_lease_and_its_renewals() {
    Fixture::run(OneAddress, async |f| {
        let client = f.connect(f.builder()).await;
        let _guards = (
            hold(&client.lock("lock").unwrap()).await,
            client.rw_lock("reader").unwrap().read().await.unwrap(),
            client.numbered_permits("permit", 2).unwrap().acquire().await.unwrap(),
        );
        let names = ["lock", "reader", "permit"];
        sleep(SECOND * 9).await;
        for name in names {
            assert_lease(&client, name, LEASE).await;
        }
        sleep(ms(15_500)).await;
        for name in names {
            assert_lease(&client, name, GROWN).await;
            assert_eq!(seen(&client, name).await.renewed_ago().unwrap().as_secs(), 4, "{name}");
        }
    });
}

#[test]
fn the_lease_grows_only_if_the_deployment_needs_it() {
    type Options = fn(ClientBuilder) -> ClientBuilder;
    let cases: [(Layout, Duration, Options, Duration); 7] = [
        (Standalone, DOWN_AFTER, |builder| builder, LEASE),
        (Sentinel, SECOND * 5, |builder| builder, LEASE),
        (Sentinel, DOWN_AFTER, |builder| builder.lease(LEASE), LEASE),
        (Sentinel, DOWN_AFTER, ClientBuilder::redisson, LEASE),
        (Sentinel, DOWN_AFTER, |builder| builder.acknowledge(Ack::none()), GROWN),
        (Cluster, DOWN_AFTER, |builder| builder.acknowledge(Ack::none()), GROWN),
        (Sentinel, SECOND * 5, |builder| builder.acknowledge(Ack::replicas(1)), GROWN),
    ];
    for (layout, detection, options, lease) in cases {
        Fixture::run(layout, async |mut f| {
            f.deployment.set_detection(detection);
            let client = f.connect(options(f.builder())).await;
            let _guard = hold(&client.lock(NAME).unwrap()).await;
            sleep(SECOND * 25).await;
            assert_lease(&client, NAME, lease).await;
        });
    }
}

#[test]
fn the_options_of_a_handle_limit_the_growth() {
    Fixture::run(OneAddress, async |f| {
        let client = f.connect(f.builder()).await;
        let _guards = (
            hold(&client.lock("chosen").unwrap().renewed(LEASE).unwrap()).await,
            hold(&client.lock("limited").unwrap().max_hold(SECOND * 40).unwrap()).await,
            client.election("leader").unwrap().campaign("me").await.unwrap(),
        );
        sleep(SECOND * 25).await;
        for (name, lease) in [("chosen", LEASE), ("limited", SECOND * 46), ("leader", LEASE)] {
            assert_lease(&client, name, lease).await;
        }
    });
}

#[test]
fn an_adoption_shortens_a_grown_lease_only_to_the_cap_of_max_hold() {
    Fixture::run(OneAddress, async |f| {
        let client = f.connect(f.builder()).await;
        let lock = client.lock(NAME).unwrap();
        let mut guard = hold(&lock).await;
        sleep(SECOND * 11).await;
        for (adopter, left) in [
            (lock.clone().renewed(SECOND * 5).unwrap(), 58),
            (lock.clone().max_hold(SECOND * 100).unwrap(), 58),
            (lock.clone().max_hold(SECOND * 40).unwrap(), 45),
            (lock.max_hold(SECOND * 4).unwrap(), 9),
        ] {
            guard = adopter.adopt(&guard.hand_off().unwrap()).await.unwrap();
            sleep(ms(100)).await;
            let Remaining::For(remaining) = seen(&client, NAME).await.remaining() else {
                panic!("no expiry")
            };
            assert_eq!(remaining.as_secs(), left);
        }
    });
}

#[test]
fn a_grown_lease_stays_on_a_new_primary_without_replicas() {
    Fixture::run(OneAddress, async |mut f| {
        let client = f.connect(f.builder()).await;
        let _guard = hold(&client.lock(NAME).unwrap()).await;
        sleep(SECOND * 15).await;
        f.deployment.crash_and_promote(0);
        sleep(GROWN).await;
        assert_lease(&client, NAME, GROWN).await;
    });
}

#[test]
fn the_client_warns_if_even_the_grown_lease_is_too_short() {
    Fixture::run(Sentinel, async |mut f| {
        f.deployment.set_detection(SECOND * 45);
        let _guard = hold(&unused_lock(&f).await).await;
        sleep(SECOND).await;
        assert_eq!((logged(WARNING), logged("a lease of at least 94 s")), (1, 1));
        assert_eq!(logged_for(NAME, GROWN), 1);
    });
}

#[test]
fn the_default_lease_of_an_election_causes_no_warning() {
    Fixture::run(Sentinel, async |mut f| {
        f.deployment.set_detection(SECOND * 45);
        let client = f.connect(f.builder()).await;
        let _leadership = client.election("leader").unwrap().campaign("me").await.unwrap();
        sleep(LEASE).await;
        assert_eq!(logged(WARNING), 0);

        let _guard = hold(&client.lock(NAME).unwrap().renewed(LEASE).unwrap()).await;
        sleep(SECOND).await;
        assert_eq!((logged(WARNING), logged_for(NAME, LEASE)), (1, 1));
    });
}

#[test]
fn the_client_warns_of_a_lease_that_was_chosen_for_an_election() {
    for is_set_on_client in [false, true] {
        Fixture::run(Sentinel, async |mut f| {
            f.deployment.set_detection(DOWN_AFTER);
            let election = if is_set_on_client {
                f.connect(f.builder().lease(LEASE)).await.election("leader").unwrap()
            } else {
                f.connect(f.builder()).await.election("leader").unwrap().renewed(LEASE).unwrap()
            };
            let _leadership = election.campaign("me").await.unwrap();
            sleep(SECOND).await;
            assert_eq!((logged(WARNING), logged_for("leader", LEASE)), (1, 1));
        });
    }
}

#[test]
fn the_warning_names_the_lock_whose_lease_is_too_short() {
    Fixture::run(Sentinel, async |mut f| {
        f.deployment.set_detection(DOWN_AFTER);
        let client = f.connect(f.builder()).await;
        let _guards = (
            hold(&client.lock("default").unwrap()).await,
            hold(&client.lock("long").unwrap().renewed(LEASE * 4).unwrap()).await,
            hold(&client.lock("short").unwrap().renewed(LEASE).unwrap()).await,
        );
        sleep(SECOND).await;
        assert_eq!((logged(WARNING), logged_for("short", LEASE)), (1, 1));
    });
}

//! Waits that end before their turn: overload costs waiting time, not throughput, and causes no errors.

use std::time::Duration;

use leasehold_testkit::checkers::Rule;
use tokio::time::{Instant, sleep};

use super::scene::Scene;
use crate::base::test_size;
use crate::simulation::contenders::{Contenders, GiveUp, Instance, NAME, Primitive};
use crate::simulation::ms;
use crate::simulation::world::Layout;
use crate::{Ack, ClientBuilder, ErrorKind};

const THOUSAND: Contenders = Contenders {
    primitive: Primitive::Lock,
    callers: 1_000,
    limit: ms(1_000),
    give_up: GiveUp::MaxWait,
    duration: ms(1_000),
};

const SMALL: Contenders = Contenders { callers: 64, limit: ms(100), duration: ms(400), ..THOUSAND };

const MEDIUM: Contenders = Contenders { callers: 200, limit: ms(250), ..SMALL };

const BOTH: &[GiveUp] = &[GiveUp::MaxWait, GiveUp::DropFuture];

async fn instance(scene: &Scene, name: &str, ack: Option<Ack>) -> Instance {
    if let Layout::Quorum(_) = scene.deployment.layout {
        let peer = scene.quorum_peer(name, scene.deployment.quorum_builder().settle(Duration::ZERO)).await;
        return (peer.process, peer.any, None);
    }
    let peer =
        scene.peer(name, ack.into_iter().fold(scene.deployment.builder(), ClientBuilder::acknowledge)).await;
    (peer.process.clone(), peer.any.clone(), Some(peer.client().clone()))
}

/// Compares the crowd's holds with those of callers that never give up. `latency` is half of the round trip in ms.
fn assert_keeps_throughput(
    layout: Layout,
    ack: Option<Ack>,
    latency: (u64, u64),
    crowd: Contenders,
    ways: &[GiveUp],
) {
    Scene::run(layout, async |scene| {
        scene.world.network().latency = latency.0..=latency.1;
        let mut instances = Vec::new();
        for name in ["a", "b", "c", "d"] {
            instances.push(instance(&scene, name, ack).await);
        }
        let patient = Contenders { give_up: GiveUp::Never, callers: 16, ..crowd };
        let capacity = patient.run(&scene.history, &instances).await.len();
        for &give_up in ways {
            let crowd = Contenders { give_up, ..crowd };
            let holds = crowd.run(&scene.history, &instances).await;
            let case =
                format!("{} of {capacity} holds on {layout:?} at {latency:?} ms with {crowd:?}", holds.len());
            println!("{case}");
            let percent = if give_up == GiveUp::MaxWait { 95 } else { 85 };
            assert!(holds.len() >= capacity * percent / 100, "{case}");
            assert!(
                (0..instances.len()).all(|index| holds.iter().any(|hold| hold.1 == index)),
                "a client starves: {case}"
            );
        }
        sleep(ms(latency.1 * 20)).await;
        scene.history.check(&[Rule::Exclusion, Rule::Tokens]);
        scene.assert_clean(&[NAME]);
    });
}

#[test]
fn limited_waits_keep_a_lock_busy() {
    let crowd = test_size::choose(MEDIUM, THOUSAND, THOUSAND);
    assert_keeps_throughput(Layout::Standalone, None, (1, 2), crowd, &[GiveUp::MaxWait]);
}

#[test]
fn limited_waits_keep_a_lock_in_a_cluster_busy() {
    let crowd = test_size::choose(SMALL, THOUSAND, THOUSAND);
    for (ack, latency) in [(None, (1, 2)), (Some(Ack::none()), (1, 1))] {
        assert_keeps_throughput(Layout::Cluster, ack, latency, crowd, &[GiveUp::MaxWait]);
    }
}

#[test]
fn dropped_waits_keep_a_lock_busy() {
    let crowd = test_size::choose(MEDIUM, THOUSAND, THOUSAND);
    assert_keeps_throughput(Layout::Standalone, None, (1, 2), crowd, &[GiveUp::DropFuture]);
}

#[test]
fn every_primitive_keeps_its_throughput() {
    let ways = test_size::choose(&[GiveUp::MaxWait][..], BOTH, BOTH);
    for primitive in test_size::sample(Primitive::ALL, 2) {
        assert_keeps_throughput(Layout::Standalone, None, (1, 2), Contenders { primitive, ..SMALL }, ways);
    }
}

/// The smaller crowd offers about twice the load that the lock can serve, so calls also end during their claim.
#[test]
fn every_distant_deployment_keeps_its_throughput() {
    let ways = test_size::choose(&[GiveUp::MaxWait][..], BOTH, BOTH);
    for layout in [Layout::Sentinel, Layout::Cluster, Layout::Quorum(3)] {
        for callers in test_size::sample([27, 90], 2) {
            let crowd = Contenders { callers, limit: ms(500), duration: ms(2_500), ..SMALL };
            assert_keeps_throughput(layout, None, (9, 11), crowd, ways);
        }
    }
}

/// The limits end in each step of a new client's first call, which also opens connections.
#[test]
fn any_limit_ends_with_the_hold_or_busy_on_a_healthy_server() {
    let all = &Primitive::ALL[..];
    for (layout, primitives) in
        [(Layout::Standalone, all), (Layout::Cluster, all), (Layout::Quorum(3), &all[..1])]
    {
        Scene::run(layout, async |scene| {
            scene.world.network().latency = 10..=10;
            for primitive in primitives {
                for limit in [Duration::from_nanos(1), ms(15), ms(35), ms(75), ms(135), ms(300)] {
                    let caller = instance(&scene, "caller", None).await;
                    let mut guards = Vec::new();
                    let (error, took) = loop {
                        let started = Instant::now();
                        match Box::pin(primitive.acquire(&caller, limit)).await {
                            Ok(guard) => guards.push(guard),
                            Err(error) => break (error, started.elapsed()),
                        }
                    };
                    let case =
                        format!("{primitive:?} on {layout:?} within {limit:?}: {error:?} after {took:?}");
                    assert!(!guards.is_empty() && error.kind() == ErrorKind::Busy, "{case}");
                    assert!((limit..=limit + ms(4 * 20 + 1)).contains(&took), "{case}");
                    drop(guards);
                    caller.1.close_within(ms(5_000)).await;
                }
            }
        });
    }
}

#[test]
fn any_limit_at_a_latch_or_barrier_is_no_error_on_a_healthy_server() {
    Scene::run(Layout::Standalone, async |scene| {
        scene.world.network().latency = 10..=10;
        let peer = scene.peer("caller", scene.deployment.builder()).await;
        let latch = peer.client().latch("latch").unwrap();
        let barrier = peer.client().barrier("barrier", 2).unwrap();
        assert!(latch.wait_timeout(ms(1)).await.unwrap().is_ok());
        latch.try_close(1).await.unwrap().unwrap();
        for limit in [1, 30, 300, 1] {
            assert!(latch.wait_timeout(ms(limit)).await.unwrap().is_err());
            assert!(barrier.wait_timeout(ms(limit)).await.unwrap().is_err());
        }
    });
}

/// The process runs for a millisecond at a time, as when its runtime is saturated or a task blocks it. In a cluster, the
/// first call also opens a connection, so no earlier reply extends its grace period.
#[test]
fn a_starved_client_does_not_report_a_healthy_server_as_late() {
    for (layout, limit) in [(Layout::Standalone, ms(100)), (Layout::Cluster, Duration::ZERO)] {
        Scene::run(layout, async |scene| {
            scene.world.network().latency = 1..=1;
            let peer = scene.peer("caller", scene.deployment.builder()).await;
            let lock = peer.client().lock(NAME).unwrap().max_wait(limit);
            let caller = peer.process.spawn(async move {
                drop(lock.acquire().await.unwrap());
                let _guard = lock.acquire().await.unwrap();
                assert_eq!(lock.acquire().await.unwrap_err().kind(), ErrorKind::Busy);
            });
            while !caller.is_finished() {
                sleep(ms(1)).await;
                peer.process.pause_for(ms(700)).await;
            }
            caller.await.unwrap();
        });
    }
}

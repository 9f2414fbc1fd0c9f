//! How long closing takes while a server is down.

use std::ops::RangeInclusive;
use std::time::Duration;

use leasehold_fencing::FencedCommand;
use tokio::time::{Instant, sleep};

use super::scene::{Peer, Scene};
use crate::base::test_size;
use crate::simulation::ms;
use crate::simulation::world::{Failover, Host, Layout, OldConnections, Trace};
use crate::{ErrorKind, Held, Schedule, Slot};

const SECOND: Duration = Duration::from_secs(1);
const LIMIT: Duration = Duration::from_secs(20);

const AT_ONCE: RangeInclusive<Duration> = Duration::ZERO..=ms(100);
const ABOUT_TWO_SECONDS: RangeInclusive<Duration> = ms(1_900)..=ms(2_300);
const WHOLE_LIMIT: RangeInclusive<Duration> = LIMIT..=LIMIT.saturating_add(ms(100));

/// The time that an unanswered request takes to reveal a silent server, and that its connection may take to close.
const ONE_TIMEOUT: RangeInclusive<Duration> = Duration::ZERO..=ms(1_600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outage {
    /// The server's process has ended, and its machine refuses connections.
    Killed,
    /// The machine accepts packets, but the server does not run.
    Frozen,
    /// The network drops all packets.
    Silent,
}

impl Outage {
    const ALL: [Self; 3] = [Self::Killed, Self::Frozen, Self::Silent];

    async fn begin(self, scene: &Scene, machines: impl IntoIterator<Item = usize>) {
        for machine in machines {
            let mut network = scene.world.network();
            match self {
                Self::Killed => drop(network.kill(machine)),
                Self::Frozen => network.machines[machine].is_frozen = true,
                Self::Silent => network.drop_packets((Host::Server(machine), None), OldConnections::StayDead),
            }
        }
        sleep(ms(10)).await;
    }
}

/// What the service does when it closes. It uses the name `a`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Activity {
    Standby,
    IdleScheduler,
    Leader,
    /// A `run` whose work returns at a request.
    Run,
    /// The same for `once`.
    Once,
    /// Work waits for a lock that another client holds.
    NestedWait,
    /// Work repeats a fenced write until it sees a request, and then writes a checkpoint.
    FencedWrite,
    /// A scheduled run that returns at a request.
    ScheduledRun,
    /// A `once` whose work succeeds during closing.
    Success,
}

impl Activity {
    /// Starts a service, and waits until it is in this activity.
    async fn start(self, scene: &Scene) -> Peer {
        let peer = connect(scene, "service").await;
        if matches!(self, Self::Standby | Self::NestedWait) {
            let other = connect(scene, "other").await;
            let name = if self == Self::Standby { "a" } else { "{a}nested" };
            let guard = other.any.lock(name).unwrap().acquire().await.unwrap();
            other.process.spawn(async move {
                guard.lost().await;
            });
        }
        peer.process.spawn(self.run(peer.clone()));
        sleep(SECOND * 7).await;
        peer
    }

    async fn run(self, peer: Peer) {
        let lock = peer.any.lock("a").unwrap();
        let until_asked = async |held: Held| {
            held.stop_requested().await;
            Ok::<_, String>(())
        };
        let slot = Slot::named("slot", LIMIT * 100).unwrap();
        match self {
            Self::Standby if peer.is_quorum() => {
                assert_eq!(lock.acquire().await.unwrap_err().kind(), ErrorKind::Closed);
            }
            Self::Standby | Self::Leader => {
                peer.client().election("a").unwrap().run("me", until_asked).await.unwrap();
            }
            Self::IdleScheduler | Self::ScheduledRun => {
                let expression = if self == Self::ScheduledRun { "5 0 0 * * *" } else { "0 2 * * *" };
                let scheduler = lock.scheduler(Slot::cron(Schedule::new(expression, "UTC").unwrap()));
                scheduler.unwrap().run(|held, _| until_asked(held)).await.unwrap();
            }
            Self::Run => assert!(lock.run(until_asked).await.unwrap().is_stopped()),
            Self::Once => {
                let result = lock.once(&slot, until_asked).await.unwrap();
                assert!(matches!(result, crate::Once::Ran(ran) if ran.record.is_err()));
            }
            Self::NestedWait => {
                let nested = peer.any.lock("{a}nested").unwrap();
                let done = lock.run(async |_| nested.acquire().await).await.unwrap();
                assert_eq!(done.output.unwrap_err().kind(), ErrorKind::Closed);
            }
            Self::FencedWrite => {
                let fence = peer.client().redis_fence("a").unwrap();
                let work = async |held: Held| {
                    let claim = fence.claim(&held.token(), "mark").await.unwrap();
                    let write = || claim.call(FencedCommand::new("INCR").key("count"));
                    while !held.is_stop_requested() {
                        let _ = write().await;
                        sleep(ms(5)).await;
                    }
                    write().await
                };
                lock.run(work).await.unwrap().output.unwrap_err();
            }
            Self::Success => {
                let work = async |_| {
                    sleep(SECOND * 8).await;
                    Ok::<_, String>(())
                };
                drop(lock.once(&slot, work).await.unwrap());
            }
        }
    }
}

async fn connect(scene: &Scene, name: &str) -> Peer {
    if let Layout::Quorum(_) = scene.deployment.layout {
        let builder = scene.deployment.quorum_builder().wait_for_server(Duration::MAX);
        let peer = scene.quorum_peer(name, builder).await;
        // This waits until the new servers may vote.
        drop(peer.any.lock("settled").unwrap().acquire().await.unwrap());
        peer
    } else {
        scene.peer(name, scene.deployment.builder()).await
    }
}

/// Closes the client, and checks how long that takes, and that none of its tasks is left.
async fn assert_closes_in(scene: &Scene, peer: &Peer, expected: RangeInclusive<Duration>, case: &str) {
    let started = scene.world.now();
    peer.any.close_within(LIMIT).await;
    let elapsed = scene.world.now().saturating_sub(started);
    assert!(expected.contains(&elapsed), "{case}: closing took {elapsed:?}");
    sleep(SECOND).await;
    assert_eq!(peer.process.task_count(), 0, "{case}");
}

/// Closes a service during an outage of its only server.
fn close_during(outage: Outage, activity: Activity, expected: RangeInclusive<Duration>) {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = activity.start(&scene).await;
        outage.begin(&scene, [0]).await;
        assert_closes_in(&scene, &peer, expected.clone(), &format!("{activity:?} {outage:?}")).await;
    });
}

fn close_during_outages(activity: Activity, expected: fn(Outage) -> RangeInclusive<Duration>) {
    for outage in Outage::ALL {
        close_during(outage, activity, expected(outage));
    }
}

fn time_of_standby(outage: Outage) -> RangeInclusive<Duration> {
    if outage == Outage::Killed { AT_ONCE } else { ONE_TIMEOUT }
}

/// Only a closed connection shows that a server is down.
fn time_with_release(outage: Outage) -> RangeInclusive<Duration> {
    if outage == Outage::Killed { ABOUT_TWO_SECONDS } else { WHOLE_LIMIT }
}

#[test]
fn a_standby_does_not_wait_for_a_dead_server() {
    close_during_outages(Activity::Standby, time_of_standby);
    close_during_outages(Activity::IdleScheduler, |_| Duration::ZERO..=ms(600));
}

#[test]
fn work_that_stops_waits_two_seconds_for_a_dead_server() {
    for activity in [Activity::Leader, Activity::Run, Activity::Once] {
        close_during_outages(activity, time_with_release);
    }
}

#[test]
fn a_nested_wait_ends_after_two_seconds_without_a_server() {
    close_during(Outage::Killed, Activity::NestedWait, ABOUT_TWO_SECONDS);
}

#[test]
fn a_fenced_write_in_work_waits_two_seconds_for_a_dead_server() {
    close_during(Outage::Killed, Activity::FencedWrite, ABOUT_TWO_SECONDS);
}

#[test]
fn the_record_of_a_hand_over_waits_for_a_dead_server_until_four_fifths_of_the_limit() {
    close_during(Outage::Killed, Activity::ScheduledRun, SECOND * 16..=SECOND * 17);
}

#[test]
fn the_record_of_a_success_waits_for_a_dead_server_until_four_fifths_of_the_limit() {
    close_during(Outage::Killed, Activity::Success, SECOND * 16..=SECOND * 17);
    Scene::run(Layout::Standalone, async |mut scene| {
        let peer = Activity::Success.start(&scene).await;
        let restart = scene.deployment.restart(0, SECOND * 14, true);
        tokio::join!(biased; restart, peer.any.close_within(LIMIT));
        let reader = connect(&scene, "reader").await;
        assert!(reader.client().lock("a").unwrap().last_success().await.unwrap().is_some());
        scene.assert_clean(&["a"]);
    });
}

#[test]
fn a_server_that_returns_within_two_seconds_gets_the_releases() {
    // The outage begins with the closing, or so long before it that the client rarely tries to connect.
    for earlier in [0, 5_000, 5_300, 5_600].map(ms) {
        Scene::run(Layout::Standalone, async |mut scene| {
            let peer = Activity::Run.start(&scene).await;
            let closing = async {
                sleep(earlier).await;
                peer.any.close_within(LIMIT).await;
            };
            tokio::join!(biased; scene.deployment.restart(0, earlier + ms(1_750), true), closing);
            scene.assert_clean(&["a"]);
        });
    }
}

#[test]
fn a_stalled_server_gets_the_releases() {
    for stall in [SECOND * 3, SECOND * 12] {
        Scene::run(Layout::Standalone, async |scene| {
            let peer = Activity::Once.start(&scene).await;
            Outage::Frozen.begin(&scene, [0]).await;
            let thaw = async {
                sleep(stall).await;
                scene.world.network().machines[0].is_frozen = false;
            };
            tokio::join!(biased; thaw, peer.any.close_within(LIMIT));
            scene.assert_clean(&["a"]);
        });
    }
}

/// The server runs the request when it continues, and so gives the lock to a call that has ended.
#[test]
fn a_stalled_server_gets_the_release_for_a_request_that_has_timed_out() {
    for stall in [SECOND * 3, SECOND * 12] {
        Scene::run(Layout::Standalone, async |scene| {
            let peer = connect(&scene, "service").await;
            let lock = peer.client().lock("a").unwrap().max_wait(SECOND);
            lock.acquire().await.unwrap().release().await.unwrap().into_result().unwrap();
            Outage::Frozen.begin(&scene, [0]).await;
            let thaw = async {
                sleep(stall).await;
                scene.world.network().machines[0].is_frozen = false;
            };
            let close = async {
                assert_eq!(lock.acquire().await.unwrap_err().kind(), ErrorKind::TimedOut);
                peer.any.close_within(LIMIT).await;
            };
            tokio::join!(biased; thaw, close);
            sleep(SECOND).await;
            scene.assert_clean(&["a"]);
        });
    }
}

#[test]
fn a_slow_handshake_is_a_sign_of_life() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let peer = Activity::Run.start(&scene).await;
        scene.deployment.restart(0, ms(10), true).await;
        scene.world.network().distances.push((peer.process.host, ms(600)));
        assert_closes_in(&scene, &peer, SECOND * 2..=LIMIT / 2, "reconnecting").await;
        scene.assert_clean(&["a"]);
    });
}

#[test]
fn a_host_that_vanishes_after_its_server_has_ended_delays_closing_by_two_seconds() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = Activity::Run.start(&scene).await;
        Outage::Killed.begin(&scene, [0]).await;
        Outage::Silent.begin(&scene, [0]).await;
        assert_closes_in(&scene, &peer, ABOUT_TWO_SECONDS, "vanished").await;
    });
}

#[test]
fn work_that_has_not_been_asked_to_stop_outlasts_an_outage() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let peer = connect(&scene, "service").await;
        let outer = peer.client().lock("a").unwrap();
        let nested = peer.client().lock("b").unwrap();
        let work = async move |_| {
            sleep(SECOND).await;
            nested.run(async |_| ()).await?.into_output()
        };
        let outage = async {
            sleep(ms(500)).await;
            tokio::join!(biased; scene.deployment.restart(0, SECOND * 4, true), peer.any.close_within(LIMIT));
        };
        let (done, ()) = tokio::join!(biased; Box::pin(outer.run_spawned(work)), Box::pin(outage));
        done.unwrap().into_result().unwrap();
        scene.assert_clean(&["a", "b"]);
    });
}

#[test]
fn a_short_outage_late_in_closing_does_not_prevent_a_hand_over() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let peer = Activity::ScheduledRun.start(&scene).await;
        let restart = async {
            sleep((LIMIT / 2).saturating_sub(ms(100))).await;
            scene.deployment.restart(0, ms(1_500), true).await;
        };
        tokio::join!(biased; restart, peer.any.close_within(LIMIT));
        assert_eq!(Trace::current().count("is handed over"), 1);
        scene.assert_clean(&["a"]);
    });
}

#[test]
fn a_saturated_server_gets_the_releases() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = connect(&scene, "service").await;
        let names: Vec<_> = (0..200).map(|n| format!("a{n}")).collect();
        for name in &names {
            let guard = peer.any.lock(name).unwrap().acquire().await.unwrap();
            peer.process.spawn(async move {
                guard.lost().await;
            });
        }
        scene.world.network().machines[0].request_cost = ms(15);
        assert_closes_in(&scene, &peer, SECOND * 3..=SECOND * 15, "saturated").await;
        scene.assert_clean(&names);
    });
}

#[test]
fn a_server_that_replies_late_gets_the_releases() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = Activity::Once.start(&scene).await;
        scene.world.network().machines[0].request_delay = ms(1_500);
        assert_closes_in(&scene, &peer, SECOND * 3..=LIMIT / 2, "late replies").await;
        scene.assert_clean(&["a"]);
    });
}

#[test]
fn a_distant_server_gets_the_releases() {
    Scene::run(Layout::Standalone, async |scene| {
        let peer = Activity::Once.start(&scene).await;
        scene.world.network().distances.push((peer.process.host, ms(600)));
        sleep(SECOND * 70).await;
        assert_closes_in(&scene, &peer, SECOND * 2..=LIMIT / 2, "distant").await;
        scene.assert_clean(&["a"]);
    });
}

#[test]
fn with_a_replica_a_release_waits_for_the_failover() {
    for layout in [Layout::Sentinel, Layout::Cluster] {
        Scene::run(layout, async |mut scene| {
            let peer = Activity::Run.start(&scene).await;
            scene.deployment.set_detection(SECOND * 8);
            let shard = scene.deployment.shard_of("a");
            let closing = async {
                sleep(ms(500)).await;
                let started = Instant::now();
                peer.any.close_within(LIMIT).await;
                started.elapsed()
            };
            let ((), elapsed) =
                tokio::join!(biased; scene.deployment.fail_over(shard, Failover::Crash), closing);
            assert!((SECOND * 7..SECOND * 10).contains(&elapsed), "{layout:?}: closing took {elapsed:?}");
            assert_eq!(["given up", "timed out"].map(|text| Trace::current().count(text)), [0, 0]);
            scene.assert_clean(&["a"]);
        });
    }
}

#[test]
fn with_a_replica_a_release_keeps_the_limit_but_a_standby_does_not_wait() {
    for layout in [Layout::Sentinel, Layout::Cluster] {
        for outage in Outage::ALL {
            for (activity, expected) in
                [(Activity::Leader, WHOLE_LIMIT), (Activity::Standby, time_of_standby(outage))]
            {
                Scene::run(layout, async |scene| {
                    let peer = activity.start(&scene).await;
                    let primary = scene.deployment.primaries()[scene.deployment.shard_of("a")];
                    outage.begin(&scene, [primary]).await;
                    let case = format!("{layout:?} {activity:?} {outage:?}");
                    assert_closes_in(&scene, &peer, expected.clone(), &case).await;
                });
            }
        }
    }
}

#[test]
fn dead_servers_of_a_quorum_delay_closing_by_about_two_seconds() {
    // The first server keeps the queue.
    for dead in test_size::sample([0..1, 2..3, 0..2, 1..3, 0..3], 3) {
        for outage in Outage::ALL {
            for activity in [Activity::Standby, Activity::Run] {
                Scene::run(Layout::Quorum(3), async |scene| {
                    let peer = activity.start(&scene).await;
                    outage.begin(&scene, dead.clone()).await;
                    let case = format!("quorum {dead:?} {activity:?} {outage:?}");
                    let waits_for_majority =
                        dead.len() > 1 && activity == Activity::Run && outage != Outage::Killed;
                    let expected = if waits_for_majority { WHOLE_LIMIT } else { Duration::ZERO..=ms(2_700) };
                    assert_closes_in(&scene, &peer, expected, &case).await;
                    let is_held_by = |machine| {
                        let has_key =
                            |server: &mut leasehold_model::Server| server.entries().contains_key(&b"a"[..]);
                        scene.world.network().with_server(machine, has_key).unwrap()
                    };
                    let mut alive = scene.deployment.machines().filter(|machine| !dead.contains(machine));
                    assert!(activity == Activity::Standby || !alive.any(is_held_by), "{case}");
                });
            }
        }
    }
}

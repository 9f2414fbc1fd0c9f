//! One server fault of `docs/internals/faults.md` in each test, while locks are in every phase.
//!
//! The faults that depend on fred, or on an error reply of Redis, are tested on real servers.

use std::time::Duration;

use leasehold_testkit::Event;
use leasehold_testkit::checkers::Rule;
use tokio::time::sleep;

use super::handle::Kind;
use super::load::{Load, PROGRESS_LIMIT};
use super::scene::Scene;
use crate::simulation::ms;
use crate::simulation::world::{Failover, Layout, Network};
use crate::{Ack, ClientBuilder, ErrorKind};

const KINDS: [&[Kind]; 3] =
    [&[Kind::Lock], &[Kind::Reader, Kind::Writer], &[Kind::OnePermit, Kind::AllPermits]];

/// The lease of the locks that are held throughout. The others have 1 s.
const LONG_LEASE: Duration = Duration::from_secs(2);

/// Longer than most leases.
const OUTAGE: Duration = ms(1_500);

/// The most severe effect that a fault is allowed to have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// Holds with the long lease survive.
    ShortHoldsLost,
    HoldsLost,
    /// As `HoldsLost`, and some calls must fail with this kind of error.
    Refused(ErrorKind),
    /// As `HoldsLost`, with clients that require the replica's acknowledgement.
    AcknowledgedHoldsLost,
    /// Fencing must still protect the store.
    TwoHolders,
    /// As `TwoHolders`, and calls may find foreign data.
    ForeignData,
    /// As `TwoHolders`. A waiter whose queue has vanished can leave its entry until the waiters hash expires.
    Evictions,
}

fn check(layout: Layout, effect: Effect, fault: impl AsyncFn(&mut Scene)) {
    Scene::run(layout, async move |mut scene| {
        scene.world.network().latency = 2..=8;
        let builder = scene.deployment.builder().command_timeout(ms(300)).retry(ms(10), ms(100), ms(10));
        let ack = match effect {
            Effect::AcknowledgedHoldsLost => Some(Ack::replicas(1).timeout(ms(100))),
            // Otherwise a failover would leave nothing for the fence to refuse.
            Effect::TwoHolders | Effect::Evictions => Some(Ack::none()),
            _ => None,
        };
        let builder = ack.into_iter().fold(builder, ClientBuilder::acknowledge);
        let peers = [scene.peer("a", builder.clone()).await, scene.peer("b", builder.clone()).await];
        let idle = scene.peer("idle", builder).await;
        let mut load =
            Load::start(&peers, &KINDS, |phase| if phase == "holding" { LONG_LEASE } else { ms(1_000) });
        load.add_election(&peers);
        load.wait_for_progress().await;

        let mut rules = vec![Rule::Tokens, Rule::Fence, Rule::Replay, Rule::Progress(PROGRESS_LIMIT)];
        if matches!(effect, Effect::TwoHolders | Effect::ForeignData | Effect::Evictions) {
            scene.history.note_data_loss();
        } else {
            rules.push(Rule::Exclusion);
        }
        fault(&mut scene).await;
        scene.history.note(Event::FaultsEnded);
        load.wait_for_progress().await;
        load.stop().await;
        let mut errors = load.take_errors();
        errors.retain(|error| !matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut));
        errors.retain(|error| (effect, error.kind()) != (Effect::ForeignData, ErrorKind::Foreign));
        assert!(errors.iter().all(|error| effect == Effect::Refused(error.kind())), "{errors:?}");
        assert_eq!(errors.is_empty(), !matches!(effect, Effect::Refused(_)));
        idle.handle("after", Kind::Lock, LONG_LEASE).acquire().await.unwrap().release().await.unwrap();
        sleep(PROGRESS_LIMIT).await;
        let mut leftovers = scene.deployment.leftovers(&load.names);
        leftovers.retain(|key| effect != Effect::Evictions || !key.ends_with(":waiters"));
        scene.history.check_leftovers(leftovers);
        let history = scene.history.check(&rules);
        let long_holds = history.holds().into_iter().filter(|hold| hold.lock.starts_with("holding"));
        assert!(effect != Effect::ShortHoldsLost || long_holds.count() == 3, "a long hold was lost");
    });
}

#[test]
fn fault_f2_restart_loses_recent_writes() {
    check(Layout::Standalone, Effect::TwoHolders, async |scene| {
        let synced = scene.world.network().with_server(0, |server| server.snapshot());
        sleep(ms(300)).await;
        scene.world.network().kill(0);
        scene.deployment.start_again(0, synced);
    });
}

#[test]
fn fault_f3_outage_outlasts_the_leases() {
    check(Layout::Standalone, Effect::HoldsLost, async |scene| {
        scene.deployment.restart(0, OUTAGE, true).await;
    });
}

#[test]
fn fault_f5_failover_loses_recent_writes() {
    check(Layout::Sentinel, Effect::TwoHolders, async |scene| {
        scene.deployment.fail_over(0, Failover::Isolation).await;
    });
}

#[test]
fn fault_f6_failover_to_a_replica_whose_clock_is_ahead() {
    check(Layout::Sentinel, Effect::TwoHolders, async |scene| {
        scene.deployment.fail_over(0, Failover::Isolation).await;
        scene.world.network().machines[1].clock_offset = 5_000;
    });
}

#[test]
fn fault_f14_script_cache_is_flushed_repeatedly() {
    check(Layout::Standalone, Effect::ShortHoldsLost, async |scene| {
        for _ in 0..10 {
            scene.world.network().admin(0, &["SCRIPT", "FLUSH"]);
            sleep(ms(40)).await;
        }
    });
}

#[test]
fn fault_f16_fault_f17_suspension_outlasts_the_leases() {
    check(Layout::Standalone, Effect::HoldsLost, async |scene| {
        scene.world.network().machines[0].is_frozen = true;
        sleep(OUTAGE).await;
        scene.world.network().machines[0].is_frozen = false;
    });
}

async fn step_clock(scene: &Scene, offsets: &[i64]) {
    for offset in offsets {
        scene.world.network().machines[0].clock_offset = *offset;
        sleep(ms(300)).await;
    }
}

#[test]
fn fault_f29_clock_steps_forward() {
    check(Layout::Standalone, Effect::TwoHolders, async |scene| {
        step_clock(scene, &[1_000, 2_000, 60_000]).await;
    });
}

/// Leases last longer, and tokens continue from the counter.
#[test]
fn fault_f29_clock_steps_back() {
    check(Layout::Standalone, Effect::ShortHoldsLost, async |scene| {
        step_clock(scene, &[-1_000, -5_000]).await;
    });
}

/// Every reply takes longer than the command timeout, so only late replies renew the holds.
#[test]
fn fault_f42_the_link_is_slower_than_the_timeout() {
    check(Layout::Standalone, Effect::ShortHoldsLost, async |scene| {
        scene.world.network().latency = 170..=170;
        sleep(LONG_LEASE * 4).await;
        scene.world.network().latency = 2..=8;
    });
}

#[test]
fn fault_f5_failover_with_acknowledgement_gives_no_second_holder() {
    check(Layout::Sentinel, Effect::AcknowledgedHoldsLost, async |scene| {
        scene.world.network().machines[1].clock_offset = -100;
        scene.deployment.fail_over(0, Failover::Isolation).await;
    });
}

/// Switches a refusal on for longer than most leases.
fn check_refusal(effect: Effect, switch: fn(&mut Network, bool)) {
    check(Layout::Standalone, effect, async |scene| {
        switch(&mut scene.world.network(), true);
        sleep(OUTAGE).await;
        switch(&mut scene.world.network(), false);
    });
}

#[test]
fn fault_f4_loading_outlasts_the_leases() {
    check_refusal(Effect::HoldsLost, |network, is_on| {
        network.with_server(0, |server| server.set_loading(is_on));
    });
}

#[test]
fn fault_f7_fault_f30_server_is_read_only() {
    check_refusal(Effect::HoldsLost, |network, is_on| {
        network.with_server(0, |server| server.set_replica(is_on));
    });
}

#[test]
fn fault_f11_server_is_out_of_memory() {
    check_refusal(Effect::Refused(ErrorKind::ServerFull), |network, is_on| {
        network.with_server(0, |server| server.set_full(is_on));
    });
}

/// This is what happens when a password is changed on the server before the clients.
#[test]
fn fault_f35_login_is_temporarily_refused() {
    check_refusal(Effect::Refused(ErrorKind::Denied), |network, is_on| {
        network.machines[0].refuses_logins = is_on;
        network.close_connections(0);
    });
}

#[test]
fn fault_f32_fence_counters_are_corrupt() {
    check(Layout::Standalone, Effect::Refused(ErrorKind::WrongKind), async |scene| {
        let keys = keys(scene);
        for change in [&["HSET", "a", "b"][..], &["SET", "9223372036854775807"], &["DEL"]] {
            for counter in keys.iter().filter(|key| key.ends_with(":fence")) {
                scene.world.network().admin(0, &["DEL", counter]);
                scene.world.network().admin(0, &[&[change[0], counter], &change[1..]].concat());
            }
            sleep(OUTAGE).await;
        }
    });
}

#[test]
fn elections_keep_one_leader_and_rising_terms_across_a_cluster_failover() {
    check(Layout::Cluster, Effect::HoldsLost, async |scene| {
        scene.deployment.fail_over(scene.deployment.shard_of("election"), Failover::Planned).await;
    });
}

fn keys(scene: &Scene) -> Vec<String> {
    let entries = scene.world.network().with_server(0, |server| server.entries().clone()).unwrap();
    entries.into_keys().map(|key| String::from_utf8(key).unwrap()).collect()
}

#[test]
fn fault_f1_restart_without_data() {
    check(Layout::Standalone, Effect::TwoHolders, async |scene| {
        scene.deployment.restart(0, ms(50), false).await;
    });
}

#[test]
fn fault_f12_keys_are_evicted() {
    check(Layout::Standalone, Effect::Evictions, async |scene| {
        for step in 1..=5 {
            keys(scene).iter().step_by(step).for_each(|key| scene.world.network().admin(0, &["DEL", key]));
            sleep(ms(300)).await;
        }
    });
}

#[test]
fn fault_f19_fault_f20_connections_are_closed_repeatedly() {
    check(Layout::Standalone, Effect::HoldsLost, async |scene| {
        for _ in 0..30 {
            scene.world.network().close_connections(0);
            sleep(ms(80)).await;
        }
    });
}

#[test]
fn fault_f31_other_programs_modify_lock_keys() {
    const PERSIST: &str = "local fields = redis.call('HGETALL', KEYS[1]) redis.call('DEL', KEYS[1]) \
                           redis.call('HSET', KEYS[1], unpack(fields))";
    check(Layout::Standalone, Effect::ForeignData, async |scene| {
        let keys = keys(scene);
        for step in 0..5 {
            for lock in keys.iter().filter(|key| !key.starts_with('{') && *key != "election") {
                let changes: [&[&str]; 5] = [
                    &["EVAL", PERSIST, "1", lock],
                    &["PEXPIRE", lock, "0"],
                    &["SET", lock, "data"],
                    &["DEL", lock],
                    &["FLUSHALL"],
                ];
                scene.world.network().admin(0, changes[step]);
            }
            sleep(ms(300)).await;
        }
    });
}

//! One server fault of `docs/failures.md` in each test, while locks are in every phase.
//!
//! The faults that depend on fred, or on an error reply of Redis, are tested on real servers.

use std::time::Duration;

use leasehold_testkit::Event;
use leasehold_testkit::checkers::Rule;
use tokio::time::sleep;

use super::handle::Kind;
use super::load::{Load, PROGRESS_LIMIT};
use super::scene::{Scene, transient};
use crate::simulation::ms;
use crate::simulation::world::{Failover, Layout};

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
    /// Fencing must still protect the store.
    TwoHolders,
}

fn check(layout: Layout, effect: Effect, fault: impl AsyncFn(&mut Scene)) {
    Scene::run(layout, async move |mut scene| {
        scene.world.network().latency = 2..=8;
        let builder = scene.deployment.builder().command_timeout(ms(300)).retry(ms(10), ms(100), ms(10));
        let peers = [scene.peer("a", builder.clone()).await, scene.peer("b", builder.clone()).await];
        let idle = scene.peer("idle", builder).await;
        let mut load =
            Load::start(&peers, &KINDS, |phase| if phase == "holding" { LONG_LEASE } else { ms(1_000) });
        load.add_election(&peers);
        load.wait_for_progress().await;

        let mut rules = vec![Rule::Tokens, Rule::Fence, Rule::Replay, Rule::Progress(PROGRESS_LIMIT)];
        if effect == Effect::TwoHolders {
            scene.history.note_data_loss();
        } else {
            rules.push(Rule::Exclusion);
        }
        fault(&mut scene).await;
        scene.history.note(Event::FaultsEnded);
        load.wait_for_progress().await;
        load.stop().await;
        load.take_errors().into_iter().for_each(|error| _ = transient::<()>(Err(error)));
        idle.handle("after", Kind::Lock, LONG_LEASE).acquire().await.unwrap().release().await.unwrap();
        sleep(PROGRESS_LIMIT).await;
        scene.assert_clean(&load.names);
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
fn fault_f17_suspension_outlasts_the_leases() {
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

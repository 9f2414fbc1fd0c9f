//! Prints the figures of docs/reference/redisson.md.

use std::cell::OnceCell;
use std::time::{Duration, Instant};

use leasehold_testkit::redisson::JavaKind;
use tokio::sync::Mutex;

use super::fleet::{Fleet, Setup};
use super::turns::{Turns, contend};
use super::wake_ups::{wake_java, wake_rust};

const WAKE_UPS: usize = 21;
const CONTENTION: Duration = Duration::from_secs(15);

/// Returns the longest time between `start` and `end` without one of `turns`.
fn longest_gap(start: Instant, turns: &[Instant], end: Instant) -> Duration {
    let times = [&[start], turns, &[end]].concat();
    times.windows(2).map(|pair| pair[1].saturating_duration_since(pair[0])).max().unwrap()
}

async fn measure(fleet: &Fleet, topology: &str) {
    let label = format!("Redisson {}, {topology}", fleet.jar.version());
    let clients = (&fleet.rust().await, &fleet.java().await);
    let mut rust = Vec::new();
    let mut java = Vec::new();
    for round in 0..=WAKE_UPS {
        rust.push(wake_rust(fleet, clients, JavaKind::Plain, &format!("r{round}:")).await);
        java.push(wake_java(fleet, clients, JavaKind::Plain, &format!("j{round}:")).await);
    }
    for (waiter, mut delays) in [("leasehold", rust), ("Redisson", java)] {
        // The first round loads Java's classes.
        delays.remove(0);
        delays.sort_unstable();
        let median = delays[WAKE_UPS / 2];
        let max = delays[WAKE_UPS - 1];
        println!("{label}: a {waiter} waiter wakes after {median:.1?} (median), {max:.1?} (maximum)");
    }
    for contenders in [(1, 3), (3, 1)] {
        let start = OnceCell::new();
        let is_done = |_: &Turns| start.get_or_init(Instant::now).elapsed() >= CONTENTION;
        let Turns { rust, java } = contend(fleet, contenders, JavaKind::Plain, is_done).await;
        let start = *start.get().unwrap();
        let end = Instant::now();
        for (library, count, turns) in [("leasehold", contenders.0, rust), ("Redisson", contenders.1, java)] {
            let gap = longest_gap(start, &turns, end);
            println!("{label}: {count} of 4 in {library}: {} turns, at most {gap:.1?} apart", turns.len());
        }
    }
}

#[tokio::test]
#[ignore = "a measurement that takes three minutes"]
async fn wake_up_times_and_turns() {
    // The jars take turns, so that they do not compete for the CPU.
    let turn = Mutex::new(());
    let run = async |fleet: Fleet, topology| {
        let _turn = turn.lock().await;
        measure(&fleet, topology).await;
    };
    Fleet::standalone(Setup::Default, async |fleet| run(fleet, "standalone").await).await;
    Fleet::cluster(Setup::Default, async |fleet| run(fleet, "cluster").await).await;
}

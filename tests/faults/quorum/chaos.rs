//! Random faults in a minority of the servers, and random clock steps in any of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Event, Recorder, Server, scale_timeout};
use leasehold_tests::kinds::{Handle, Kind};
use leasehold_tests::recording::RecordingLock;
use leasehold_tests::rng::Rng;
use leasehold_tests::store::Store;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::servers::{Member, OUTAGES, Outage, Servers};
use crate::TIMEOUT;
use crate::random::{for_each_seed, inject_message_faults};
use crate::summary::report;
use crate::worker::{LEASE, use_lock_randomly};

const CLIENTS: usize = 3;

/// The number of tasks per client.
const TASKS: usize = 6;

const LOCKS: usize = 6;

/// Disrupts a random minority for up to three leases. Returns the number of affected servers.
async fn disrupt_minority(servers: &Servers, rng: &mut Rng, recorder: &Recorder) -> usize {
    let count = servers.0.len();
    let first = rng.index(count);
    let affected_count = 1 + rng.index(count / 2);
    let mut affected = Vec::new();
    for n in (first..first + affected_count).map(|n| n % count) {
        // One time in three, the server gets only message faults.
        let outage = (!rng.once_in(3)).then(|| *rng.one_of(&OUTAGES));
        recorder.record("", Event::Note { text: format!("server {n}: {outage:?}") });
        inject_message_faults(&servers.0[n].proxy, rng, 20, 5);
        if let Some(outage) = outage {
            servers.0[n].inject(outage).await;
        }
        affected.push((n, outage));
    }
    sleep(LEASE * u32::try_from(rng.below(30)).unwrap() / 10).await;
    for (n, outage) in &affected {
        if let Some(outage) = outage {
            servers.0[*n].heal(*outage).await;
        }
        servers.0[*n].proxy.on_request(|_| None);
        servers.0[*n].proxy.on_push(|_| None);
    }
    if affected.iter().any(|(_, outage)| outage.is_some_and(Outage::loses_data)) {
        // Mutual exclusion assumes that no majority loses its data within one lease.
        sleep(LEASE * 5 / 4).await;
    }
    affected.len()
}

/// Sets random clocks up to five leases ahead or behind. Returns the number of clocks changed.
async fn step_clocks(servers: &Servers, rng: &mut Rng, recorder: &Recorder) -> usize {
    let mut steps = 0;
    for (n, Member { server, clock, .. }) in servers.0.iter().enumerate() {
        let Some(clock) = clock.as_ref().filter(|_| rng.once_in(2)) else { continue };
        let offset = LEASE * u32::try_from(rng.below(50)).unwrap() / 10;
        let ahead = rng.once_in(2);
        recorder.record("", Event::Note { text: format!("clock {n}: {offset:?}, ahead: {ahead}") });
        if ahead {
            clock.set_ahead(server, offset).await;
        } else {
            clock.set_behind(server, offset).await;
        }
        steps += 1;
    }
    sleep(LEASE * u32::try_from(rng.below(10)).unwrap() / 10).await;
    steps
}

async fn run(seed: u64, count: usize, adjust_clocks: bool, target_holds: usize) {
    let start = Instant::now();
    let Some(servers) = Servers::start(count, adjust_clocks).await else { return };
    let (store_server, recorder, mut rng) = (Server::dedicated().await, Recorder::new("q"), Rng::new(seed));
    let store = Store::on(&store_server).await;
    let stopping = Arc::new(AtomicBool::new(false));
    let mut tasks = JoinSet::new();
    let names: Vec<String> = (0..LOCKS).map(|lock| format!("q{lock}")).collect();
    for _ in 0..CLIENTS {
        let client = servers.client(LEASE).await;
        let locks = names.iter().map(|name| {
            let lock = Handle::Lock(client.lock(name).unwrap());
            RecordingLock::new(lock, Kind::Lock, &recorder, &store)
        });
        let locks: Vec<RecordingLock> = locks.collect();
        for _ in 0..TASKS {
            let (locks, stopping, mut rng) = (locks.clone(), stopping.clone(), rng.split());
            tasks.spawn(async move {
                while !stopping.load(Ordering::Relaxed) {
                    let lock = rng.one_of(&locks);
                    use_lock_randomly(lock, &mut rng).await;
                }
            });
        }
    }
    let (mut faults, mut holds, mut last_progress) = (0, 0, Instant::now());
    while holds < target_holds {
        assert!(tasks.try_join_next().is_none(), "a task panicked; see its output above");
        let injected = if adjust_clocks {
            step_clocks(&servers, &mut rng, &recorder).await
        } else {
            disrupt_minority(&servers, &mut rng, &recorder).await
        };
        faults += injected;
        let current = recorder.history().holds().len();
        if current > holds {
            (holds, last_progress) = (current, Instant::now());
        }
        assert!(last_progress.elapsed() < scale_timeout(TIMEOUT), "no progress after {holds} holds");
    }
    recorder.record("", Event::FaultsEnded);
    stopping.store(true, Ordering::Relaxed);
    while let Some(result) = tasks.join_next().await {
        result.unwrap();
    }
    servers.wait_until_clean(&names).await;
    let keys: Vec<String> =
        names.iter().map(|name| format!("{}{name}", servers.0[0].server.prefix())).collect();
    store.record_contents(&keys, &recorder).await;
    let mut rules = vec![Rule::Tokens, Rule::Fence, Rule::Replay, Rule::Progress(scale_timeout(TIMEOUT))];
    if !adjust_clocks {
        rules.push(Rule::Exclusion);
    }
    let history = recorder.history();
    assert_rules(&history, &rules);
    let message_faults: usize = servers.0.iter().map(|member| member.proxy.counts().faults).sum();
    let label = if adjust_clocks { "clock steps" } else { "minority faults" };
    report(
        &format!("{label} on {count} servers for {:?}", start.elapsed()),
        faults + message_faults,
        history.holds().len(),
        1,
    );
}

/// Odd seeds use three servers, and even seeds five.
const fn server_count(seed: u64) -> usize {
    if seed % 2 == 1 { 3 } else { 5 }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_minority_faults_preserve_mutual_exclusion() {
    for_each_seed("quorum", 2, async |seed| run(seed, server_count(seed), false, 400).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fencing_holds_under_random_clock_steps() {
    for_each_seed("quorum clocks", 2, async |seed| run(seed, server_count(seed), true, 400).await).await;
}

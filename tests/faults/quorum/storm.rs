//! Everything at once and at random, at a minority of the servers; and clocks that are stepped, at any of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use leasehold_testkit::checkers::{Rule, must_hold};
use leasehold_testkit::{Event, Recorder, Server, patience};
use leasehold_tests::kinds::{Handle, Kind};
use leasehold_tests::recording::Told;
use leasehold_tests::rng::Rng;
use leasehold_tests::store::Store;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{Member, STRIKES, Servers, Strike};
use crate::LONG;
use crate::seed::{rounds, tally};
use crate::storm::{fault, push_fault};
use crate::worker::{LEASE, once};

const CLIENTS: usize = 3;

/// Of each client.
const TASKS: usize = 6;

const LOCKS: usize = 6;

/// Single requests and pushes of it are struck as well.
fn arm(member: &Member, rng: &mut Rng) {
    let (mut requests, mut pushes) = (rng.split(), rng.split());
    member.proxy.on_request(move |_| requests.once_in(20).then(|| fault(&mut requests)));
    member.proxy.on_push(move |_| pushes.once_in(5).then(|| push_fault(&mut pushes)));
}

/// One or more of a minority are struck, for up to three leases.
async fn strike(servers: &Servers, rng: &mut Rng, told: &Recorder) -> usize {
    let count = servers.0.len();
    let first = usize::try_from(rng.below(count as u64)).unwrap();
    let many = 1 + usize::try_from(rng.below(count as u64 / 2)).unwrap();
    let mut struck = Vec::new();
    for n in (first..first + many).map(|n| n % count) {
        // Every third has single faults only.
        let strike = (!rng.once_in(3)).then(|| *rng.one_of(&STRIKES));
        told.note("", Event::Note { text: format!("server {n}: {strike:?}") });
        arm(&servers.0[n], rng);
        if let Some(strike) = strike {
            servers.0[n].strike(strike).await;
        }
        struck.push((n, strike));
    }
    sleep(LEASE * u32::try_from(rng.below(30)).unwrap() / 10).await;
    for (n, strike) in &struck {
        if let Some(strike) = strike {
            servers.0[*n].heal(*strike).await;
        }
        servers.0[*n].proxy.on_request(|_| None);
        servers.0[*n].proxy.on_push(|_| None);
    }
    if struck.iter().any(|(_, strike)| strike.is_some_and(Strike::forgets)) {
        // No majority forgets within a lease: that is the assumption.
        sleep(LEASE * 5 / 4).await;
    }
    struck.len()
}

/// The clocks of any of them are set, up to five leases ahead or behind.
async fn step(servers: &Servers, rng: &mut Rng, told: &Recorder) -> usize {
    let mut steps = 0;
    for (n, Member { server, clock, .. }) in servers.0.iter().enumerate() {
        let Some(clock) = clock.as_ref().filter(|_| rng.once_in(2)) else { continue };
        let span = LEASE * u32::try_from(rng.below(50)).unwrap() / 10;
        let ahead = rng.once_in(2);
        told.note("", Event::Note { text: format!("clock {n}: {span:?}, ahead: {ahead}") });
        if ahead {
            clock.ahead(server, span).await;
        } else {
            clock.behind(server, span).await;
        }
        steps += 1;
    }
    sleep(LEASE * u32::try_from(rng.below(10)).unwrap() / 10).await;
    steps
}

async fn storm(seed: u64, count: usize, clocks: bool, wanted: usize) {
    let begun = Instant::now();
    let Some(servers) = Servers::start(count, clocks).await else { return };
    let (shelf, told, mut rng) = (Server::own().await, Recorder::new("q"), Rng::new(seed));
    let store = Store::on(&shelf).await;
    let over = Arc::new(AtomicBool::new(false));
    let mut tasks = JoinSet::new();
    let names: Vec<String> = (0..LOCKS).map(|lock| format!("q{lock}")).collect();
    for _ in 0..CLIENTS {
        let client = servers.client(LEASE).await;
        let locks = names.iter().map(|name| {
            let lock = Handle::Lock(client.lock(name).unwrap());
            Told::new(lock, Kind::Lock, &told, &store)
        });
        let locks: Vec<Told> = locks.collect();
        for _ in 0..TASKS {
            let (locks, over, mut rng) = (locks.clone(), over.clone(), rng.split());
            tasks.spawn(async move {
                while !over.load(Ordering::Relaxed) {
                    let lock = rng.one_of(&locks);
                    once(lock, &mut rng).await;
                }
            });
        }
    }
    let (mut faults, mut holds, mut last) = (0, 0, Instant::now());
    while holds < wanted {
        assert!(tasks.try_join_next().is_none(), "a task has ended; its words are above");
        let strikes = if clocks {
            step(&servers, &mut rng, &told).await
        } else {
            strike(&servers, &mut rng, &told).await
        };
        faults += strikes;
        let now = told.history().holds().len();
        if now > holds {
            (holds, last) = (now, Instant::now());
        }
        assert!(last.elapsed() < patience(LONG), "{holds} holds, and nobody comes to hold any more");
    }
    told.note("", Event::Calm);
    over.store(true, Ordering::Relaxed);
    while let Some(ended) = tasks.join_next().await {
        ended.unwrap();
    }
    servers.nothing_left(&names).await;
    let keys: Vec<String> =
        names.iter().map(|name| format!("{}{name}", servers.0[0].server.prefix())).collect();
    store.tell(&keys, &told).await;
    let mut rules = vec![Rule::Tokens, Rule::Fence, Rule::Replay, Rule::Progress(patience(LONG))];
    if !clocks {
        rules.push(Rule::Exclusion);
    }
    let history = told.history();
    must_hold(&history, &rules);
    let struck: usize = servers.0.iter().map(|member| member.proxy.seen().struck).sum();
    let what = if clocks { "stepped clocks" } else { "a minority struck" };
    tally(
        &format!("{what} of {count} servers for {:?}", begun.elapsed()),
        faults + struck,
        history.holds().len(),
        1,
    );
}

/// Odd seeds have three servers, even ones five.
const fn servers(seed: u64) -> usize {
    if seed % 2 == 1 { 3 } else { 5 }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quorum_must_2_a_minority_is_struck_at_random() {
    rounds("quorum", 2, async |seed| storm(seed, servers(seed), false, 400).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quorum_must_2_clocks_are_stepped() {
    rounds("quorum clocks", 2, async |seed| storm(seed, servers(seed), true, 400).await).await;
}

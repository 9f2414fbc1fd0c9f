//! Faults in individual requests and push messages: each one at every position of every scenario, and random
//! combinations.

mod case;
mod context;
mod scenario;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use leasehold_testkit::{Fault, PushFault, Recorder};
use leasehold_tests::rng::Rng;
use tokio::task::JoinSet;

use self::case::{COMMAND_TIMEOUT, Case, CaseStats, Fixture, Injection};
use self::scenario::{SCENARIOS, Scenario};
use crate::random::for_each_seed;
use crate::summary::report;

/// How many cases run at the same time. They spend most of their time waiting.
const CONCURRENCY: usize = 32;

/// Every fault that the proxy can inject into a request.
fn request_faults() -> Vec<Fault> {
    vec![
        Fault::Lost,
        Fault::ReplyLost,
        Fault::Delayed(COMMAND_TIMEOUT / 2),
        Fault::Delayed(COMMAND_TIMEOUT * 3 / 2),
        Fault::Delayed(COMMAND_TIMEOUT * 3),
        Fault::Duplicated,
        Fault::Replayed(Duration::ZERO),
        // Arrives after most holds in these scenarios have ended.
        Fault::Replayed(COMMAND_TIMEOUT * 3),
        Fault::PrecededBy(vec!["SCRIPT".to_owned(), "FLUSH".to_owned()]),
    ]
}

const PUSH_FAULTS: [PushFault; 5] = [
    PushFault::Lost,
    PushFault::Duplicated,
    PushFault::Delayed(Duration::from_millis(300)),
    // Arrives after the claim time, when the grant has expired.
    PushFault::Delayed(Duration::from_millis(1_200)),
    PushFault::Swapped(Duration::from_millis(300)),
];

/// Runs the cases concurrently, and panics with a list of those that failed.
async fn run(fixture: &Arc<Fixture>, cases: Vec<Case>) -> CaseStats {
    let filter = std::env::var("LEASEHOLD_TEST_PLAY").unwrap_or_default();
    let cases: Vec<Case> = cases.into_iter().filter(|case| format!("{case:?}").contains(&filter)).collect();
    let (mut running, mut names) = (JoinSet::new(), HashMap::new());
    let (mut total, mut failed) = (CaseStats::default(), Vec::new());
    let mut pending = cases.iter().enumerate();
    loop {
        while running.len() < CONCURRENCY
            && let Some((n, case)) = pending.next()
        {
            let (fixture, owned_case) = (fixture.clone(), case.clone());
            // Unique across all calls of this function.
            let name = format!("p{}-{n}", Recorder::now());
            let task = running.spawn(async move { owned_case.run(&fixture, &name).await });
            names.insert(task.id(), case);
        }
        match running.join_next().await {
            Some(Ok(stats)) => {
                total.faults += stats.faults;
                total.holds += stats.holds;
            }
            // The task has already printed its panic message.
            Some(Err(error)) => failed.push(format!("{:?}", names[&error.id()])),
            None => break,
        }
    }
    assert!(failed.is_empty(), "{} of {} cases failed:\n{}", failed.len(), cases.len(), failed.join("\n"));
    total
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fault_f15_each_fault_at_each_position() {
    let start = Instant::now();
    let fixture = Arc::new(Fixture::start().await);
    let mut cases = Vec::new();
    for scenario in SCENARIOS {
        let baseline = Case { scenario, injections: Vec::new() };
        // The first run loads the scripts. The second counts the requests and push messages.
        baseline.run(&fixture, &format!("{scenario:?}-first")).await;
        let CaseStats { traffic, .. } = baseline.run(&fixture, &format!("{scenario:?}")).await;
        let mut add_case =
            |peer, injection| cases.push(Case { scenario, injections: vec![(peer, injection)] });
        for (peer, (scripts, pushes)) in traffic.into_iter().enumerate() {
            for nth in 0..scripts {
                for fault in request_faults() {
                    add_case(peer, Injection::Script(nth, fault));
                }
            }
            for nth in 0..pushes {
                for fault in PUSH_FAULTS {
                    add_case(peer, Injection::Push(nth, fault));
                }
            }
        }
        if scenario == Scenario::Contended {
            for nth in 0..6 {
                for fault in [Fault::Lost, Fault::ReplyLost, Fault::Delayed(COMMAND_TIMEOUT * 3)] {
                    add_case(0, Injection::Plain(nth, fault));
                }
            }
        }
    }
    let count = cases.len();
    let total = run(&fixture, cases).await;
    report(&format!("{count} cases in {:?}", start.elapsed()), total.faults, total.holds, 0);
}

/// Injects two or three faults per case. A fault can change the later traffic, so some positions are never
/// reached.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fault_f15_random_fault_combinations() {
    let fixture = Arc::new(Fixture::start().await);
    for_each_seed("several faults", 1, async |seed| {
        let mut rng = Rng::new(seed);
        let cases = (0..200).map(|_| {
            let scenario = *rng.one_of(&SCENARIOS);
            let injections = (0..2 + rng.below(2)).map(|_| {
                let nth = rng.index(8);
                let injection = match rng.below(8) {
                    0 => Injection::Push(nth / 4, *rng.one_of(&PUSH_FAULTS)),
                    1 => Injection::Plain(nth, rng.one_of(&request_faults()).clone()),
                    _ => Injection::Script(nth, rng.one_of(&request_faults()).clone()),
                };
                (rng.index(2), injection)
            });
            Case { scenario, injections: injections.collect() }
        });
        let cases: Vec<_> = cases.collect();
        let (count, total) = (cases.len(), run(&fixture, cases).await);
        report(&format!("{count} cases"), total.faults, total.holds, 1);
    })
    .await;
}

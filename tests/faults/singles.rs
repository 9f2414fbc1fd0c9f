//! Every single fault at every place of every scene, and pairs of them at random.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use leasehold_testkit::{Fault, PushFault, Recorder};
use leasehold_tests::rng::Rng;
use tokio::task::JoinSet;

use crate::play::{Count, House, Play, REPLY, Strike};
use crate::scene::{SCENES, Scene};
use crate::seed::{rounds, tally};

/// Plays at one time: most of their time is waiting.
const AT_ONCE: usize = 32;

/// Everything that can happen to a request, by itself or by somebody else.
fn faults() -> Vec<Fault> {
    vec![
        Fault::Lost,
        Fault::Unanswered,
        Fault::Late(REPLY / 2),
        Fault::Late(REPLY * 3 / 2),
        Fault::Late(REPLY * 3),
        Fault::Twice,
        Fault::Again(Duration::ZERO),
        // Later than most owners live here.
        Fault::Again(REPLY * 3),
        Fault::Overtaken(vec!["SCRIPT".to_owned(), "FLUSH".to_owned()]),
    ]
}

const PUSH_FAULTS: [PushFault; 5] = [
    PushFault::Lost,
    PushFault::Twice,
    PushFault::Late(Duration::from_millis(300)),
    // Later than a claim time: its grant is over.
    PushFault::Late(Duration::from_millis(1_200)),
    PushFault::Swapped(Duration::from_millis(300)),
];

/// Plays them all, many at a time, and says which of them failed.
async fn run(house: &Arc<House>, plays: Vec<Play>) -> Count {
    let only = std::env::var("LEASEHOLD_TEST_PLAY").unwrap_or_default();
    let plays: Vec<Play> = plays.into_iter().filter(|play| format!("{play:?}").contains(&only)).collect();
    let (mut running, mut names) = (JoinSet::new(), HashMap::new());
    let (mut total, mut failed) = (Count::default(), Vec::new());
    let mut waiting = plays.iter().enumerate();
    loop {
        while running.len() < AT_ONCE
            && let Some((n, play)) = waiting.next()
        {
            let (house, play_of_task) = (house.clone(), play.clone());
            // A name of its own for each, in this run and in later ones.
            let name = format!("p{}-{n}", Recorder::now());
            let task = running.spawn(async move { play_of_task.run(&house, &name).await });
            names.insert(task.id(), play);
        }
        match running.join_next().await {
            Some(Ok(count)) => {
                total.struck += count.struck;
                total.holds += count.holds;
            }
            // Its panic is on the screen.
            Some(Err(error)) => failed.push(format!("{:?}", names[&error.id()])),
            None => break,
        }
    }
    assert!(failed.is_empty(), "{} of {} plays failed:\n{}", failed.len(), plays.len(), failed.join("\n"));
    total
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fault_f15_every_single_fault_of_every_request_and_push_of_ten_scenes() {
    let begun = Instant::now();
    let house = Arc::new(House::open().await);
    let mut plays = Vec::new();
    for scene in SCENES {
        let calm = Play { scene, strikes: Vec::new() };
        // Once for the server to learn the scripts, and once to count what passes.
        calm.run(&house, &format!("{scene:?}-first")).await;
        let Count { passed, .. } = calm.run(&house, &format!("{scene:?}")).await;
        let mut strike = |side, strike| plays.push(Play { scene, strikes: vec![(side, strike)] });
        for (side, (scripts, pushes)) in passed.into_iter().enumerate() {
            for nth in 0..scripts {
                for fault in faults() {
                    strike(side, Strike::Script(nth, fault));
                }
            }
            for nth in 0..pushes {
                for fault in PUSH_FAULTS {
                    strike(side, Strike::Push(nth, fault));
                }
            }
        }
        if scene == Scene::Contended {
            for nth in 0..6 {
                for fault in [Fault::Lost, Fault::Unanswered, Fault::Late(REPLY * 3)] {
                    strike(0, Strike::Other(nth, fault));
                }
            }
        }
    }
    let count = plays.len();
    let total = run(&house, plays).await;
    tally(&format!("{count} plays in {:?}", begun.elapsed()), total.struck, total.holds, 0);
}

/// Two or three faults in one play. The first may change what the others meet, so their places are guesses.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fault_f15_several_faults_at_random_places() {
    let house = Arc::new(House::open().await);
    rounds("several faults", 1, async |seed| {
        let mut rng = Rng::new(seed);
        let plays = (0..200).map(|_| {
            let scene = *rng.one_of(&SCENES);
            let strikes = (0..2 + rng.below(2)).map(|_| {
                let nth = usize::try_from(rng.below(8)).unwrap();
                let strike = match rng.below(8) {
                    0 => Strike::Push(nth / 4, *rng.one_of(&PUSH_FAULTS)),
                    1 => Strike::Other(nth, rng.one_of(&faults()).clone()),
                    _ => Strike::Script(nth, rng.one_of(&faults()).clone()),
                };
                (usize::try_from(rng.below(2)).unwrap(), strike)
            });
            Play { scene, strikes: strikes.collect() }
        });
        let plays: Vec<_> = plays.collect();
        let (count, total) = (plays.len(), run(&house, plays).await);
        tally(&format!("{count} plays"), total.struck, total.holds, 1);
    })
    .await;
}

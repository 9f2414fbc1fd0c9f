//! Neither library starves the other.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use leasehold_testkit::redisson::JavaKind;
use leasehold_testkit::{eventually, skip_optional};
use leasehold_tests::{is_full_run, ms};
use tokio::time::sleep;

use super::fleet::{Fleet, Setup};
use crate::support::TIMEOUT;

const HOLD: Duration = ms(20);

/// When each library has acquired the lock.
#[derive(Default)]
struct Turns {
    rust: Vec<Instant>,
    java: Vec<Instant>,
}

impl Turns {
    /// Returns how often a turn of leasehold's was followed by one of Redisson's.
    fn alternations(&self) -> usize {
        let has_java_turn =
            |pair: &&[Instant]| self.java.iter().any(|turn| (pair[0]..pair[1]).contains(turn));
        self.rust.windows(2).filter(has_java_turn).count()
    }
}

/// Lets contenders, each with its own client, acquire one lock without a pause until `is_done`. Panics if that
/// takes longer than [`TIMEOUT`].
async fn contend(
    fleet: &Fleet,
    (rust_count, java_count): (usize, usize),
    kind: JavaKind,
    is_done: impl Fn(&Turns) -> bool,
) {
    let name = format!("{kind:?}-{rust_count}-{java_count}");
    let rust = join_all((0..rust_count).map(|_| fleet.rust())).await;
    let java = join_all((0..java_count).map(|_| fleet.java())).await;
    let turns = RefCell::new(Turns::default());
    let rust = rust.iter().map(async |client| {
        let lock = client.lock(&name).unwrap();
        loop {
            let guard = lock.acquire().await.unwrap();
            turns.borrow_mut().rust.push(Instant::now());
            sleep(HOLD).await;
            let _outcome = guard.release().await.unwrap();
        }
    });
    let java = java.iter().map(async |client| {
        let lock = fleet.java_lock(client, kind, &name);
        lock.lock().await;
        loop {
            turns.borrow_mut().java.push(Instant::now());
            sleep(HOLD).await;
            lock.relock().await;
        }
    });
    let condition = format!("{:?}: both libraries get turns at {name}", fleet.jar);
    tokio::select! {
        _ = join_all(rust) => {}
        _ = join_all(java) => {}
        () = eventually(&condition, TIMEOUT, async || is_done(&turns.borrow())) => {}
    }
}

async fn assert_alternation(setup: Setup, contenders: (usize, usize), kind: JavaKind) {
    Fleet::standalone(setup, async |fleet| {
        contend(&fleet, contenders, kind, |turns| turns.alternations() >= 8).await;
    })
    .await;
}

#[tokio::test]
async fn redisson_gets_turns_against_three_leasehold_clients() {
    assert_alternation(Setup::Default, (3, 1), JavaKind::Plain).await;
}

/// The waiter has to win races against the JVM, which can take minutes on an overloaded machine. The simulation tests
/// the same retries in virtual time.
#[tokio::test]
async fn leasehold_gets_turns_against_three_redisson_clients() {
    if !is_full_run() {
        return skip_optional("races against Redisson, which run with CI_FULL=1");
    }
    assert_alternation(Setup::Default, (1, 3), JavaKind::Plain).await;
}

#[tokio::test]
async fn a_fair_redisson_lock_takes_turns_with_the_option() {
    assert_alternation(Setup::WithOption, (2, 2), JavaKind::Fair).await;
}

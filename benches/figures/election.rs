//! Measures how soon an election has a new leader, after a resignation and after a crash.

use std::env;
use std::process::Stdio;
use std::time::{Duration, Instant};

use leasehold::{Client, Election};
use leasehold_testkit::Server;
use tokio::process::Command;
use tokio::time::sleep;

use crate::measure::{Failure, Results, Target, median, start_server};

const ROUNDS: usize = 15;
const HAND_OVERS: usize = 20;
const CRASHES: usize = 5;
const LEASE: Duration = Duration::from_secs(1);
/// Long enough for the next candidate to join the queue.
pub(super) const HOLD: Duration = Duration::from_millis(5);

const VALUE_CAUSE: &str = "The leader stores its value before it starts, which is one more round trip.";

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let url = server.admin_url();
    let clients = [Client::connect(&url).await?, Client::connect(&url).await?];
    let locks = [clients[0].lock("lock")?, clients[1].lock("lock")?];
    let elections = [clients[0].election("election")?, clients[1].election("election")?];
    let mut hand_overs = Vec::new();
    let mut resignations = Vec::new();
    for _ in 0..results.rounds(ROUNDS) {
        let lock = gap(async |side| locks[side].acquire().await, async |guard| guard.release().await);
        hand_overs.push(lock.await?);
        let campaign = async |side: usize| elections[side].campaign("10.0.0.7:8080").await;
        resignations.push(gap(campaign, async |leadership| leadership.resign().await).await?);
    }
    let hand_over = median(&hand_overs);
    let resignation = median(&resignations);
    let label = format!("New leader after `resign` ({:.2} ms), vs a lock's hand-over", resignation * 1e3);
    results.target(&label, resignation / hand_over, "×", Target::AtMost(1.5), VALUE_CAUSE);

    let mut delays = Vec::new();
    for _ in 0..results.rounds(CRASHES) {
        delays.push(delay_after_crash(&server, &elections[0]).await?.as_secs_f64() * 1e3);
    }
    let label = "New leader after `kill -9`, past the end of the lease";
    results.target(label, median(&delays), " ms", Target::AtMost(20.0), "");
    Ok(())
}

/// Returns the median time in seconds from the start of `leave` until the other side's `enter` returns.
pub(super) async fn gap<G, O>(
    enter: impl AsyncFn(usize) -> Result<G, leasehold::Error>,
    leave: impl AsyncFn(G) -> Result<O, leasehold::Error>,
) -> Result<f64, Failure> {
    let mut current = enter(0).await?;
    let mut gaps = Vec::new();
    for turn in 1..=HAND_OVERS {
        let entering = async { enter(turn % 2).await.map(|next| (next, Instant::now())) };
        let leaving = async {
            sleep(HOLD).await;
            let started = Instant::now();
            leave(current).await.map(|_| started)
        };
        let ((next, entered), left) = tokio::try_join!(entering, leaving)?;
        gaps.push((entered - left).as_secs_f64());
        current = next;
    }
    leave(current).await?;
    Ok(median(&gaps))
}

async fn delay_after_crash(server: &Server, election: &Election) -> Result<Duration, Failure> {
    let mut leader = Command::new(env::current_exe()?);
    let mut leader =
        leader.args(["lead", &server.admin_url()]).stdin(Stdio::null()).kill_on_drop(true).spawn()?;
    while election.leader().await?.is_none() {
        sleep(HOLD).await;
    }
    let mut admin = server.admin().await;
    let crash = async {
        sleep(LEASE / 2).await;
        leader.kill().await?;
        let asked = Instant::now();
        let remaining = u64::try_from(admin.call(&["PTTL", election.name()]).await.int())?;
        Ok::<_, Failure>(asked + Duration::from_millis(remaining))
    };
    let campaign = async { Ok((election.campaign("successor").await?, Instant::now())) };
    let (expiry, (leadership, elected)) = tokio::try_join!(crash, campaign)?;
    let _ = leadership.resign().await?;
    Ok(elected.saturating_duration_since(expiry))
}

/// Leads until the process is killed.
pub(crate) async fn lead(url: &str) -> Result<(), Failure> {
    let election = Client::connect(url).await?.election("election")?.renewed(LEASE)?;
    Err(election.campaign("first").await?.lost().await.into())
}

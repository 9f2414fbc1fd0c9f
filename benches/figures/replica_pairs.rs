//! Measures what the wait for a replica adds to a pair, on a Sentinel deployment with one replica.
//!
//! Each client runs in its own driver process, and the clients take turns in every round. Each task has its own lock
//! and calls again at once.

use std::time::Duration;

use leasehold_testkit::{Admin, Sentinel};

use super::drivers::sentinel_url;
use crate::measure::Better::Lower;
use crate::measure::{Failure, NO_BINARY, Results, Table, format_number, info, median, until_idle};
use crate::peers::{Driver, LEASEHOLD, Peer, peers};

pub(super) const PEERS: [&str; 1] = ["redisson"];

const WITHOUT_WAIT: &str = "leasehold with `?replicas=0`";
/// The title of each load, and its number of tasks.
const LOADS: [(&str, u32); 3] = [("1 task", 1), ("64 tasks", 64), ("1,024 tasks", 1_024)];
const ROUNDS: usize = 7;
const ROUND: Duration = Duration::from_millis(500);
/// With fewer pairs for each task, the start and the end of a round would dominate its time.
const MIN_PAIRS: u32 = 8;
/// Sentinel's default. With the testkit's, a busy machine could cause a failover.
const DOWN_AFTER: Duration = Duration::from_secs(30);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let group = Sentinel::builder().down_after(DOWN_AFTER).start().await.ok_or(NO_BINARY)?;
    let primary = group.primary().await;
    primary.version().clone_into(&mut results.server);
    let mut admin = primary.admin().await;
    let url = sentinel_url(&group)?;
    let mut clients = vec![
        Client::start(LEASEHOLD.name, LEASEHOLD, &url).await?,
        Client::start(WITHOUT_WAIT, LEASEHOLD, &format!("{url}&replicas=0")).await?,
    ];
    if !results.quick {
        for peer in peers().filter(|peer| PEERS.contains(&peer.name)) {
            match Client::start(peer.name, peer, &url).await {
                Ok(client) => clients.push(client),
                Err(reason) => results.missing(peer.name, reason),
            }
        }
    }
    // The heaviest load is first, so that it also warms up the JVM for the others.
    for load in (0..LOADS.len()).rev() {
        // The first round is a warm-up.
        for _ in 0..=results.rounds(ROUNDS) {
            for client in &mut clients {
                client.round(load, &mut admin).await.map_err(|error| format!("{}: {error}", client.name))?;
            }
        }
    }

    let times = table(&clients, "ms", |round| round.pair_time * 1e3);
    for (column, (load, _)) in LOADS.iter().enumerate() {
        let factor = times.number(LEASEHOLD.name, column) / times.number(WITHOUT_WAIT, column);
        results.phrase(&format!("wait factor, {load}"), format_number(factor));
    }
    results.table("replica, pair", times);
    results.table("replica, server CPU", table(&clients, "µs", |round| round.server_cpu * 1e6));
    Ok(())
}

/// The means of one round, in seconds.
struct Round {
    /// The time in which one task completes a pair.
    pair_time: f64,
    /// The primary's CPU time for a pair.
    server_cpu: f64,
}

struct Client {
    name: &'static str,
    driver: Driver,
    /// The rounds at each of [`LOADS`].
    rounds: [Vec<Round>; LOADS.len()],
}

impl Client {
    async fn start(name: &'static str, peer: Peer, url: &str) -> Result<Self, Failure> {
        peer.prepare().await?;
        Ok(Self { name, driver: peer.start(url).await?, rounds: Default::default() })
    }

    async fn round(&mut self, load: usize, primary: &mut Admin) -> Result<(), Failure> {
        let (_, tasks) = LOADS[load];
        let expected = self.rounds[load].last().map_or(0.0, |last| ROUND.as_secs_f64() / last.pair_time);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small positive count")]
        let pairs_each = (expected as u32).max(MIN_PAIRS);
        let pairs = tasks * pairs_each;

        until_idle().await;
        let before = info(primary).await;
        let elapsed = self.driver.pairs("free", tasks, pairs).await?;
        let after = info(primary).await;
        // Both libraries continue without the wait if they count no replica, which would look like a gain.
        if self.name != WITHOUT_WAIT && after.waits <= before.waits {
            return Err("the client did not wait for the replica".into());
        }
        self.rounds[load].push(Round {
            pair_time: elapsed.as_secs_f64() / f64::from(pairs_each),
            server_cpu: (after.cpu_time - before.cpu_time) / f64::from(pairs),
        });
        Ok(())
    }
}

/// Returns each client's median of `figure` at each load, without the warm-up.
fn table(clients: &[Client], unit: &str, figure: fn(&Round) -> f64) -> Table {
    let mut table = Table::new("Client", &LOADS.map(|(title, _)| (title, unit, Lower)));
    let cell = |rounds: &Vec<Round>| median(&rounds.iter().skip(1).map(figure).collect::<Vec<_>>());
    for client in clients {
        table.push(client.name, client.rounds.iter().map(cell));
    }
    table
}

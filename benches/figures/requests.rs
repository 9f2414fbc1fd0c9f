//! Measures the time that a request spends on a lock of its own, with the release awaited and in the background.
//!
//! For a release in the background, leasehold drops the guard, Redisson calls `unlockAsync`, and the other libraries
//! unlock in a new task. A figure is the duration of a round, up to its last release, divided by its requests.
//!
//! Dropping the guard saves a round trip only if the next request is for another lock. It also takes more CPU time,
//! because the background thread's releases cannot share a script call with the next acquisitions.

use std::time::Duration;

use crate::measure::Better::Lower;
use crate::measure::{DelayedLink, Failure, Results, Table, Target, median, start_server, until_idle};
use crate::peers::{Driver, LEASEHOLD, Peer, Release, now, peers};

/// The other libraries whose drivers have the `requests` command.
pub(super) const PEERS: [&str; 7] =
    ["rslock", "rlock", "distkit", "async-redis-lock", "redisson", "redsync", "rueidislock"];

const ROUNDS: usize = 15;
const ROUND: Duration = Duration::from_millis(300);
/// The requests of each task in the first round, and the minimum in later ones.
const MIN_REQUESTS: u32 = 20;

const DROP_CAUSE: &str =
    "The release passes to another thread and connection, so batches are smaller and more frequent.";

/// A link and a number of tasks, which make two columns of the table.
struct Scenario {
    title: &'static str,
    /// `None` for loopback.
    round_trip: Option<Duration>,
    tasks: u32,
    unit: &'static str,
    units_per_second: f64,
}

const NEAR: Scenario = Scenario {
    title: "0.5 ms",
    round_trip: Some(Duration::from_micros(500)),
    tasks: 1,
    unit: "ms",
    units_per_second: 1e3,
};
const FAR: Scenario = Scenario { title: "3 ms", round_trip: Some(Duration::from_millis(3)), ..NEAR };
const BUSY: Scenario =
    Scenario { title: "64 tasks", round_trip: None, tasks: 64, unit: "µs", units_per_second: 1e6 };

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut selected = vec![LEASEHOLD];
    if !results.quick {
        selected.extend(peers().filter(|peer| PEERS.contains(&peer.name)));
    }
    let scenarios: &[Scenario] = if results.quick { &[NEAR, BUSY] } else { &[NEAR, FAR, BUSY] };

    let mut rows = vec![Vec::new(); selected.len()];
    for scenario in scenarios {
        let link = match scenario.round_trip {
            Some(round_trip) => Some(DelayedLink::to(&server, round_trip)?),
            None => None,
        };
        let url = link.as_ref().map_or_else(|| server.admin_url(), |link| link.url.clone());
        let libraries = compare(&selected, &url, scenario.tasks, results).await?;
        for (peer, row) in selected.iter().zip(&mut rows) {
            let library = libraries.iter().find(|library| library.name == peer.name);
            let times = library.map_or([f64::NAN; 2], Library::medians);
            row.extend(times.map(|seconds| seconds * scenario.units_per_second));
        }
    }

    // The first row is that of leasehold, and its last two cells are those of `BUSY`.
    if let [.., awaited, dropped] = rows[0][..] {
        let label = "Request with a dropped guard vs an awaited release (64 tasks, loopback)";
        results.target(label, dropped / awaited, "×", Target::AtMost(1.0), DROP_CAUSE);
    }
    let mut table = empty_table(scenarios);
    for (peer, row) in selected.iter().zip(rows) {
        table.push(peer.name, row);
    }
    results.table("requests", table);
    Ok(())
}

fn empty_table(scenarios: &[Scenario]) -> Table {
    let mut titles = Vec::new();
    for scenario in scenarios {
        titles.push((format!("{}, awaited", scenario.title), scenario.unit));
        titles.push((format!("{}, background", scenario.title), scenario.unit));
    }
    let columns: Vec<_> = titles.iter().map(|(title, unit)| (title.as_str(), *unit, Lower)).collect();
    Table::new("Library", &columns)
}

/// Runs all rounds, in which the libraries take turns. Another library that fails is reported and left out.
async fn compare(
    peers: &[Peer],
    url: &str,
    tasks: u32,
    results: &mut Results,
) -> Result<Vec<Library>, Failure> {
    let mut libraries = Vec::new();
    for peer in peers {
        match Library::start(peer, url, tasks).await {
            Ok(library) => libraries.push(library),
            Err(reason) => skip(peer.name, reason, results)?,
        }
    }
    for _ in 0..results.rounds(ROUNDS) {
        for mut library in std::mem::take(&mut libraries) {
            match library.round().await {
                Ok(()) => libraries.push(library),
                Err(reason) => skip(library.name, reason, results)?,
            }
        }
    }
    Ok(libraries)
}

/// Records another library's failure. A failure of leasehold fails the benchmark.
fn skip(name: &str, reason: Failure, results: &mut Results) -> Result<(), Failure> {
    if name == LEASEHOLD.name {
        return Err(reason);
    }
    results.missing(name, reason);
    Ok(())
}

/// One library's process and samples.
struct Library {
    name: &'static str,
    driver: Driver,
    tasks: u32,
    /// The number of requests that take about one [`ROUND`].
    count: u32,
    /// The seconds per request of each round.
    awaited: Vec<f64>,
    background: Vec<f64>,
}

impl Library {
    async fn start(peer: &Peer, url: &str, tasks: u32) -> Result<Self, Failure> {
        peer.prepare().await?;
        let mut library = Self {
            name: peer.name,
            driver: peer.start(url).await?,
            tasks,
            count: tasks * MIN_REQUESTS,
            awaited: Vec::new(),
            background: Vec::new(),
        };
        // These rounds are a further warm-up.
        let seconds = library.time(Release::Awaited).await?;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small positive count")]
        let count = (ROUND.as_secs_f64() / seconds) as u32;
        library.count = library.count.max(count);
        library.time(library.background_release()).await?;
        Ok(library)
    }

    fn background_release(&self) -> Release {
        if self.name == LEASEHOLD.name { Release::Dropped } else { Release::Spawned }
    }

    async fn round(&mut self) -> Result<(), Failure> {
        let awaited = self.time(Release::Awaited).await?;
        self.awaited.push(awaited);
        let background = self.time(self.background_release()).await?;
        self.background.push(background);
        Ok(())
    }

    /// Returns the duration of a run in seconds, divided by its number of requests.
    async fn time(&mut self, release: Release) -> Result<f64, Failure> {
        until_idle().await;
        let lock = format!("request-{}", now());
        let elapsed = self.driver.requests(&lock, self.tasks, self.count, release).await?;
        Ok(elapsed.as_secs_f64() / f64::from(self.count))
    }

    fn medians(&self) -> [f64; 2] {
        [median(&self.awaited), median(&self.background)]
    }
}

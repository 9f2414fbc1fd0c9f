//! The workloads on which libraries are compared. Each library runs in its own driver processes, and the libraries
//! take turns in every round, so that a change in the machine's speed affects all of them.

use std::time::Duration;

use futures_util::future::try_join_all;

use crate::measure::{
    Better, Cell, Contention, Failure, Results, Table, float, median, percentile, until_idle,
};
use crate::peers::{Driver, Peer, now};

/// The processes that contend for one lock.
const PROCESSES: u32 = 4;
/// The tasks that measure the throughput, each with its own lock.
const TASKS: u32 = 64;
const CONTENDERS: [u32; 2] = [8, 100];
/// The mean hold time on the contended lock.
const HOLD: Duration = Duration::from_millis(1);
const CONTENDED_ROUND: Duration = Duration::from_secs(2);
const THROUGHPUT_ROUND: Duration = Duration::from_millis(300);
const LATENCY_ROUND: Duration = Duration::from_millis(600);

#[derive(Clone, Copy)]
enum Workload {
    Latency,
    Throughput,
    /// An index into [`CONTENDERS`].
    Contended(usize),
}

/// Each workload and its number of rounds.
const WORKLOADS: [(Workload, usize); 4] = [
    (Workload::Throughput, 5),
    (Workload::Latency, 5),
    (Workload::Contended(0), 2),
    (Workload::Contended(1), 2),
];

/// One library's processes and samples.
pub(super) struct Library {
    pub(super) name: &'static str,
    pub(super) version: String,
    drivers: Vec<Driver>,
    /// The time of each uncontended acquire and release, in seconds.
    pairs: Vec<f64>,
    /// The pairs per second of each round.
    pub(super) throughput: Vec<f64>,
    pub(super) contended: [Contention; 2],
    /// The pairs per second in the last round, from which the size of the next one is estimated.
    pace: f64,
}

/// Runs all workloads. A library that fails is reported, and keeps the samples that it has.
pub(super) async fn run(peers: &[Peer], url: &str, results: &mut Results) -> Vec<Library> {
    let mut libraries = Vec::new();
    for peer in peers {
        match Library::start(peer, url).await {
            Ok(library) => libraries.push(library),
            Err(reason) => results.missing(peer.name, reason),
        }
    }
    for (workload, rounds) in WORKLOADS {
        for _ in 0..results.rounds(rounds) {
            for library in libraries.iter_mut().filter(|library| !library.drivers.is_empty()) {
                if let Err(reason) = library.round(workload).await {
                    results.missing(library.name, reason);
                    library.drivers.clear();
                }
            }
        }
    }
    for library in &mut libraries {
        library.drivers.clear();
    }
    libraries
}

impl Library {
    async fn start(peer: &Peer, url: &str) -> Result<Self, Failure> {
        let mut drivers = Vec::new();
        for _ in 0..PROCESSES {
            drivers.push(peer.start(url).await?);
        }
        let name = peer.name;
        let version = drivers[0].version().to_owned();
        let (throughput, contended) = Default::default();
        let mut library =
            Self { name, version, drivers, pairs: Vec::new(), throughput, contended, pace: 0.0 };
        // These rounds are a further warm-up.
        library.contend(CONTENDERS[0], CONTENDED_ROUND / 2, &mut Contention::default()).await?;
        library.pace = library.rate().await?;
        Ok(library)
    }

    async fn round(&mut self, workload: Workload) -> Result<(), Failure> {
        until_idle().await;
        match workload {
            Workload::Latency => {
                let until = now() + u64::try_from(LATENCY_ROUND.as_nanos())?;
                let turns =
                    self.drivers[0].turns(&format!("{}-alone", self.name), 1, Duration::ZERO, until).await?;
                let pairs = turns
                    .windows(2)
                    .map(|turns| Duration::from_nanos(turns[1].requested - turns[0].requested));
                self.pairs.extend(pairs.map(|pair| pair.as_secs_f64()));
            }
            Workload::Throughput => {
                self.pace = self.rate().await?;
                self.throughput.push(self.pace);
            }
            Workload::Contended(index) => {
                let mut samples = std::mem::take(&mut self.contended[index]);
                self.contend(CONTENDERS[index], CONTENDED_ROUND, &mut samples).await?;
                self.contended[index] = samples;
            }
        }
        Ok(())
    }

    /// Returns the pairs per second of [`TASKS`] tasks.
    async fn rate(&mut self) -> Result<f64, Failure> {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small positive count")]
        let count = ((self.pace * THROUGHPUT_ROUND.as_secs_f64()) as u32).max(TASKS * 8);
        let elapsed = self.drivers[0].pairs(&format!("{}-many", self.name), TASKS, count).await?;
        Ok(f64::from(count) / elapsed.as_secs_f64())
    }

    async fn contend(
        &mut self,
        contenders: u32,
        duration: Duration,
        samples: &mut Contention,
    ) -> Result<(), Failure> {
        let lock = format!("{}-contended", self.name);
        let start = now();
        let end = start + u64::try_from(duration.as_nanos())?;
        let turns =
            self.drivers.iter_mut().map(|driver| driver.turns(&lock, contenders / PROCESSES, HOLD, end));
        samples.add(try_join_all(turns).await?.concat(), start, end);
        Ok(())
    }
}

/// Returns one row per library.
pub(super) fn table(libraries: &[Library]) -> Table {
    let mut table = Table::new(
        "Library",
        &[
            ("Pair, p50", "ms", Better::Lower),
            ("Pair, p99", "ms", Better::Lower),
            ("Pairs, 64 tasks", "/s", Better::Higher),
            ("Holds, 100", "/s", Better::Higher),
            ("Longest wait, 100", "ms", Better::Lower),
            ("Gap, p50", "ms", Better::Lower),
        ],
    );
    for Library { name, pairs, throughput, contended, .. } in libraries {
        let millis = |samples: &[f64], percent| Cell::from(percentile(samples, percent) * 1e3);
        // The length of a round limits the waits and the gaps of a starving contender.
        let unless_starving = |contention: &Contention, cell| {
            if contention.starves { Cell::Text("starves".into()) } else { cell }
        };
        let [few, many] = contended;
        let cells = [
            millis(pairs, 50),
            millis(pairs, 99),
            median(throughput).into(),
            (many.rates.iter().sum::<f64>() / float(many.rates.len())).into(),
            unless_starving(many, millis(&many.waits, 100)),
            unless_starving(few, millis(&few.gaps, 50)),
        ];
        table.push(name, cells);
    }
    table
}

//! Measures the server's CPU time and commands for pairs and for refused waits on each primitive.
//!
//! The commands include those that scripts run.
//!
//! - For a *pair*, each task has its own name. A lock's pair runs ten commands, or about five if it shares a script call.
//! - For a *shared pair*, the tasks use one name, which another client also holds. No task waits.
//! - A *refused wait* is for a name that another client holds, and ends as busy. *Hot lock* is the same with more tasks.
//!   A round includes the calls before the name becomes hot. The exclusive lock has the most such calls, because it is
//!   measured first.
//!
//! Redisson's primitives are `RLock`, `RPermitExpirableSemaphore` and `RReadWriteLock`.
//!
//! To see how a change affects the server's cost, copy `target/release/benches` before you make the change. Then set
//! `LEASEHOLD_BASELINE` to the path of the copy, and run this benchmark. Both builds take part in the same rounds. The
//! rows of the copy are printed as *baseline*, and are not saved.

use std::time::Duration;

use futures_util::future::try_join_all;
use leasehold_testkit::Admin;

use crate::measure::Better::Lower;
use crate::measure::{Cell, Failure, Results, Table, info, median, start_server, until_idle};
use crate::peers::{Driver, LEASEHOLD, Peer, Rush, Tally, baseline, now, peers};

pub(super) const PEERS: [&str; 1] = ["redisson"];

const ROUNDS: usize = 3;
const PAIR_TASKS: u32 = 64;
const PAIRS: u32 = 4_096;
const WAITERS: u32 = 100;
const CROWD: u32 = 500;
const LIMIT: Duration = Duration::from_millis(150);
const WAIT_ROUND: Duration = Duration::from_millis(750);
/// Outlasts the benchmark, because Redisson does not renew a permit.
const HOLDER_LEASE: Duration = Duration::from_mins(10);

#[derive(Clone, Copy)]
struct Primitive {
    name: &'static str,
    /// The prefix of a lock's name with which the drivers select the primitive.
    prefix: &'static str,
    /// The prefix for the hold that keeps the waiters out.
    holder_prefix: &'static str,
    /// The options with which one name admits all tasks and another holder. `None` if holds are exclusive.
    shared_options: Option<&'static str>,
}

const LOCK: Primitive = Primitive { name: "Lock", prefix: "", holder_prefix: "", shared_options: None };
const SEMAPHORE: Primitive = Primitive {
    name: "Semaphore",
    prefix: "semaphore:",
    holder_prefix: "semaphore:",
    shared_options: Some("?permits=100"),
};
const READER: Primitive =
    Primitive { name: "Reader", prefix: "reader:", holder_prefix: "writer:", shared_options: Some("") };
const WRITER: Primitive =
    Primitive { name: "Writer", prefix: "writer:", holder_prefix: "writer:", shared_options: None };
const PRIMITIVES: [Primitive; 4] = [LOCK, SEMAPHORE, READER, WRITER];

impl Primitive {
    fn row(self, library: &str) -> String {
        format!("{}, {library}", self.name)
    }
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let mut selected = vec![LEASEHOLD];
    selected.extend(baseline());
    if !results.quick {
        selected.extend(peers().filter(|peer| PEERS.contains(&peer.name)));
    }

    let mut libraries = Vec::new();
    for peer in selected {
        match Library::start(peer, &server.admin_url(), &mut admin).await {
            Ok(library) => libraries.push(library),
            Err(reason) => skip(peer.name, reason, results)?,
        }
    }
    for _ in 0..results.rounds(ROUNDS) {
        for mut library in std::mem::take(&mut libraries) {
            until_idle().await;
            match library.round(&mut admin).await {
                Ok(()) => libraries.push(library),
                Err(reason) => skip(library.name, reason, results)?,
            }
        }
    }

    if let Some(baseline) = baseline() {
        println!("\nWith the baseline:\n\n{}", table(&libraries).markdown());
        libraries.retain(|library| library.name != baseline.name);
    }
    results.table("server cost", table(&libraries));
    Ok(())
}

/// Records that another library failed. The failure of a build of leasehold ends the benchmark.
fn skip(library: &str, reason: Failure, results: &mut Results) -> Result<(), Failure> {
    if !PEERS.contains(&library) {
        return Err(reason);
    }
    results.missing(library, reason);
    Ok(())
}

fn table(libraries: &[Library]) -> Table {
    let columns = [
        ("Pair, CPU", "µs", Lower),
        ("Pair, commands", "", Lower),
        ("Shared pair, CPU", "µs", Lower),
        ("Shared pair, commands", "", Lower),
        ("Refused wait, CPU", "µs", Lower),
        ("Refused wait, commands", "", Lower),
        ("Hot lock, CPU", "µs", Lower),
        ("Hot lock, commands", "", Lower),
    ];
    let mut table = Table::new("Primitive", &columns);
    for (index, primitive) in PRIMITIVES.into_iter().enumerate() {
        for library in libraries {
            let Costs { pairs, shared_pairs, waits, crowd } = &library.cases[index].costs;
            let cells = [pairs, shared_pairs, waits, crowd].into_iter().flat_map(Samples::medians);
            table.push(&primitive.row(library.name), cells);
        }
    }
    table
}

/// One library's processes and samples.
struct Library {
    name: &'static str,
    driver: Driver,
    /// In the order of [`PRIMITIVES`].
    cases: Vec<Case>,
}

impl Library {
    async fn start(peer: Peer, url: &str, admin: &mut Admin) -> Result<Self, Failure> {
        peer.prepare().await?;
        let cases = try_join_all(PRIMITIVES.map(|primitive| Case::start(peer, primitive, url))).await?;
        let mut library = Self { name: peer.name, driver: peer.start(url).await?, cases };
        // This round loads the scripts, creates Redisson's semaphores and warms up the code that waits.
        library.round(admin).await?;
        for case in &mut library.cases {
            case.costs = Costs::default();
        }
        Ok(library)
    }

    async fn round(&mut self, admin: &mut Admin) -> Result<(), Failure> {
        for case in &mut self.cases {
            case.costs.waits.add(admin, refused_waits(&mut self.driver, &case.lock, WAITERS)).await?;
            case.costs.crowd.add(admin, refused_waits(&mut self.driver, &case.lock, CROWD)).await?;
        }
        for case in &mut self.cases {
            case.costs.pairs.add(admin, free_pairs(&mut self.driver, &case.lock)).await?;
            if let Some((lock, _)) = &case.shared {
                case.costs.shared_pairs.add(admin, shared_pairs(&mut self.driver, lock)).await?;
            }
        }
        Ok(())
    }
}

/// One primitive of one library.
struct Case {
    /// The name that the waiters ask for. The pairs append a number to it, so their locks are free.
    lock: String,
    /// Holds the lock in all rounds.
    _holder: Driver,
    /// The name that the shared pairs use, and another holder of it.
    shared: Option<(String, Driver)>,
    costs: Costs,
}

#[derive(Default)]
struct Costs {
    pairs: Samples,
    shared_pairs: Samples,
    waits: Samples,
    crowd: Samples,
}

impl Case {
    async fn start(peer: Peer, primitive: Primitive, url: &str) -> Result<Self, Failure> {
        // A server from `--server` can still have the holds of an earlier run.
        let name = format!("cost-{:08x}", fastrand::u32(..));
        let mut holder = peer.connect(url).await?;
        holder.hold(&format!("{}{name}", primitive.holder_prefix), HOLDER_LEASE).await?;
        let lock = format!("{}{name}", primitive.prefix);
        let mut shared = None;
        if let Some(options) = primitive.shared_options {
            let lock = format!("{lock}-shared{options}");
            let mut holder = peer.connect(url).await?;
            holder.hold(&lock, HOLDER_LEASE).await?;
            shared = Some((lock, holder));
        }
        Ok(Self { lock, _holder: holder, shared, costs: Costs::default() })
    }
}

/// Runs one round of pairs, and returns their number.
async fn free_pairs(driver: &mut Driver, lock: &str) -> Result<u32, Failure> {
    driver.pairs(lock, PAIR_TASKS, PAIRS).await?;
    Ok(PAIRS)
}

/// Runs one round of pairs on one name, and returns their number.
async fn shared_pairs(driver: &mut Driver, lock: &str) -> Result<u32, Failure> {
    driver.shared_pairs(lock, PAIR_TASKS, PAIRS).await?;
    Ok(PAIRS)
}

/// Runs one round of waits for a held lock, and returns their number.
async fn refused_waits(driver: &mut Driver, lock: &str, tasks: u32) -> Result<u32, Failure> {
    let from = now();
    let until = from + u64::try_from(WAIT_ROUND.as_nanos())?;
    let rush = Rush { tasks, hold: LIMIT, limit: LIMIT, from, until };
    let Tally { holds, busy, errors } = driver.rush(lock, rush).await?;
    if holds > 0 || errors > 0 {
        return Err(
            format!("the waits for the held {lock} ended in {holds} holds and {errors} errors").into()
        );
    }
    // The last wait of each task ends after `until`, so the driver does not count it.
    Ok(busy + tasks)
}

/// The server's cost of one operation, in each round.
#[derive(Default)]
struct Samples {
    /// In microseconds.
    cpu_times: Vec<f64>,
    commands: Vec<f64>,
}

impl Samples {
    /// Measures `round`, which returns its number of operations.
    async fn add(
        &mut self,
        admin: &mut Admin,
        round: impl Future<Output = Result<u32, Failure>>,
    ) -> Result<(), Failure> {
        let before = info(admin).await;
        let count = f64::from(round.await?);
        let after = info(admin).await;
        self.cpu_times.push((after.cpu_time - before.cpu_time) / count * 1e6);
        self.commands.push((after.commands - before.commands) / count);
        Ok(())
    }

    fn medians(&self) -> [Cell; 2] {
        let cell = |samples: &[f64]| {
            if samples.is_empty() { Cell::Text("–".into()) } else { median(samples).into() }
        };
        [cell(&self.cpu_times), cell(&self.commands)]
    }
}

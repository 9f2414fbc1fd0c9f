//! Measures a semaphore and a read-write lock that have more callers than they can serve within their time limit.
//!
//! Each caller calls again as soon as it is done. No other library is compared, so the clients run in this process.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use leasehold::{Client, Error, ErrorKind, Guard};
use leasehold_testkit::{Admin, Server};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::measure::Better::{self, Higher, Lower};
use crate::measure::{Cell, Failure, Results, Table, Target, format_number, info, start_server, until_idle};
use crate::peers::Tally;

const CLIENTS: usize = 4;
const CALLERS: usize = 2_000;
/// Enough callers that their refused waits can saturate the server.
const RUSH_CALLERS: usize = 4_000;
const PERMITS: u32 = 250;
/// One in this many callers of the read-write lock is a writer. Odd, so that every client has writers.
const CALLERS_PER_WRITER: usize = 25;
const HOLD: Duration = Duration::from_millis(100);
const LIMIT: Duration = Duration::from_secs(1);
/// With holds this long, a turn takes four limits to come, so most calls give up.
const LONG_HOLD: Duration = Duration::from_millis(500);
/// tokio's timer rounds this up, to about 2 ms.
const SHORT_HOLD: Duration = Duration::from_millis(1);
const ROUND: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq)]
enum Request {
    /// One permit of a semaphore of this size.
    Permit(u32),
    Read,
    Write,
}

/// The callers of one primitive.
#[derive(Clone, Copy)]
struct Workload {
    name: &'static str,
    hold: Duration,
    /// Returns the request of the caller with this index.
    request: fn(usize) -> Request,
}

const WORKLOADS: [Workload; 3] = [
    Workload { name: "Semaphore, holds of 100 ms", hold: HOLD, request: |_| Request::Permit(PERMITS) },
    Workload { name: "Semaphore, holds of 500 ms", hold: LONG_HOLD, request: |_| Request::Permit(PERMITS) },
    Workload {
        name: "Read-write lock, holds of 100 ms",
        hold: HOLD,
        request: |caller| if caller % CALLERS_PER_WRITER == 0 { Request::Write } else { Request::Read },
    },
];

const RUSHES: [Workload; 2] = [
    Workload { name: "One permit, holds of 1 ms", hold: SHORT_HOLD, request: |_| Request::Permit(1) },
    Workload { name: "250 permits, holds of 100 ms", hold: HOLD, request: |_| Request::Permit(PERMITS) },
];

const COLUMNS: [(&str, &str, Better); 5] = [
    ("Holds", "/s", Higher),
    ("Writers' holds", "/s", Higher),
    ("Calls that gave up", "/s", Lower),
    ("Errors", "", Lower),
    ("Server CPU", "%", Lower),
];
const WRITERS_COLUMN: usize = 1;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut table = Table::new("Callers", &COLUMNS);
    let mut errors = 0;
    for workload in WORKLOADS {
        let [unlimited, limited] = add_rows(&mut table, &server, workload, CALLERS, results).await?;
        errors += unlimited.all.errors + limited.all.errors;
        check_target(workload, &unlimited, &limited, results);
    }
    results.target("Overload, errors (shared primitives)", errors.into(), "", Target::AtMost(0.0), "");
    results.table("overload, shared", table);
    Ok(())
}

/// Measures semaphores with so many callers that the server may become the limit.
pub(crate) async fn measure_rushes(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut table = Table::new("Semaphore", &COLUMNS);
    for workload in RUSHES {
        let [unlimited, limited] = add_rows(&mut table, &server, workload, RUSH_CALLERS, results).await?;
        let ratio = f64::from(limited.all.holds) / f64::from(unlimited.all.holds);
        let label = format!("Rush, throughput with a limit vs no limit ({})", workload.name);
        results.target(&label, ratio, "×", Target::AtLeast(0.5), "");
    }
    table.remove_column(WRITERS_COLUMN);
    results.table("rush, shared", table);
    Ok(())
}

/// Runs a round without a limit and a round with one. Adds a row for each, and returns their outcomes in that order.
async fn add_rows(
    table: &mut Table,
    server: &Server,
    workload: Workload,
    callers: usize,
    results: &Results,
) -> Result<[Outcome; 2], Failure> {
    let mut admin = server.admin().await;
    let callers = if results.quick { callers / 5 } else { callers };
    let duration = if results.quick { ROUND / 10 } else { ROUND };
    let mut add_row = async |label: &str, limit: Option<Duration>| {
        // With new clients, a round does not inherit the previous round's pending withdrawals.
        let connect = async |_| Client::builder(&server.admin_url()).connect().await;
        let clients = try_join_all((0..CLIENTS).map(connect)).await?;
        until_idle().await;
        let outcome = Round::new(workload, limit, duration).run(&clients, callers, &mut admin).await;
        join_all(clients.iter().map(|client| client.close_within(ROUND))).await;
        let row = format!("{}, {label}", workload.name);
        println!(
            "{row}: longest call {:.2?}, mean script call {} µs",
            outcome.longest_call,
            format_number(outcome.script_time * 1e6)
        );
        table.push(&row, outcome.cells(duration));
        Ok::<_, Failure>(outcome)
    };
    Ok([add_row("no limit", None).await?, add_row("a limit of 1 s", Some(LIMIT)).await?])
}

/// Compares the holds with and without a limit. A read-write lock's total rises if its writers starve, so only the
/// writers' holds count.
fn check_target(workload: Workload, unlimited: &Outcome, limited: &Outcome, results: &mut Results) {
    let ratio = |unlimited: Tally, limited: Tally| f64::from(limited.holds) / f64::from(unlimited.holds);
    if let Some((unlimited, limited)) = unlimited.writers.zip(limited.writers) {
        let label = "Overload, writers' holds with a limit vs no limit";
        let cause = "A writer reaches the head of the queue with no time left for the readers to leave.";
        results.target(label, ratio(unlimited, limited), "×", Target::AtLeast(0.5), cause);
    } else {
        let label = format!("Overload, throughput with a limit vs no limit ({})", workload.name);
        results.target(&label, ratio(unlimited.all, limited.all), "×", Target::AtLeast(0.95), "");
    }
}

/// One workload with one way to wait. Calls are counted between `from` and `until`.
#[derive(Clone, Copy)]
struct Round {
    workload: Workload,
    limit: Option<Duration>,
    from: Instant,
    until: Instant,
}

/// What one caller did in a round.
struct Caller {
    request: Request,
    tally: Tally,
    longest_call: Duration,
}

struct Outcome {
    all: Tally,
    /// `None` for a semaphore.
    writers: Option<Tally>,
    /// In seconds.
    server_cpu_time: f64,
    /// The mean time of a script call, in seconds.
    script_time: f64,
    /// The longest acquisition. One that is still waiting at the end of the round counts up to that time.
    longest_call: Duration,
}

impl Round {
    fn new(workload: Workload, limit: Option<Duration>, duration: Duration) -> Self {
        // The callers start during one limit, and their first calls end during the next.
        let from = Instant::now() + LIMIT * 2;
        Self { workload, limit, from, until: from + duration }
    }

    async fn run(self, clients: &[Client], callers: usize, admin: &mut Admin) -> Outcome {
        let name = format!("overload-{}", fastrand::u64(..));
        let mut tasks = JoinSet::new();
        for (caller, client) in clients.iter().cycle().take(callers).enumerate() {
            let request = (self.workload.request)(caller);
            let client = client.clone();
            let name = name.clone();
            tasks.spawn(async move { self.keep_calling(&client, &name, request).await });
        }
        sleep_until(self.from).await;
        let before = info(admin).await;
        sleep_until(self.until).await;
        let after = info(admin).await;

        let callers = tasks.join_all().await;
        let writers = callers.iter().filter(|caller| caller.request == Request::Write);
        let writers: Vec<_> = writers.map(|caller| caller.tally).collect();
        Outcome {
            all: callers.iter().map(|caller| caller.tally).sum(),
            writers: (!writers.is_empty()).then(|| writers.into_iter().sum()),
            server_cpu_time: after.cpu_time - before.cpu_time,
            script_time: (after.script_time - before.script_time) / (after.scripts - before.scripts),
            longest_call: callers.iter().map(|caller| caller.longest_call).max().unwrap_or_default(),
        }
    }

    async fn keep_calling(self, client: &Client, name: &str, request: Request) -> Caller {
        let mut tally = Tally::default();
        let mut longest_call = Duration::ZERO;
        // Callers that start together would also give up together.
        sleep(LIMIT.mul_f64(fastrand::f64())).await;
        while Instant::now() < self.until {
            let called = Instant::now();
            let acquired = timeout_at(self.until, self.acquire(client, name, request)).await;
            longest_call = longest_call.max(called.elapsed());
            let Ok(acquired) = acquired else { break };
            let counted = u32::from((self.from..self.until).contains(&Instant::now()));
            match acquired {
                Ok(guard) => {
                    tally.holds += counted;
                    sleep(self.workload.hold).await;
                    tally.errors += u32::from(guard.release().await.is_err());
                }
                Err(error) if error.kind() == ErrorKind::Busy => tally.busy += counted,
                Err(_) => tally.errors += 1,
            }
        }
        Caller { request, tally, longest_call }
    }

    async fn acquire(self, client: &Client, name: &str, request: Request) -> Result<Guard, Error> {
        if let Request::Permit(size) = request {
            let semaphore = client.semaphore(name, size)?;
            let limited = self.limit.map(|limit| semaphore.max_wait(limit));
            return limited.unwrap_or(semaphore).acquire().await;
        }
        let lock = client.rw_lock(name)?;
        let lock = self.limit.map(|limit| lock.max_wait(limit)).unwrap_or(lock);
        if request == Request::Write { lock.write().await } else { lock.read().await }
    }
}

impl Outcome {
    fn cells(&self, duration: Duration) -> [Cell; 5] {
        let rate = |count: u32| Cell::from(f64::from(count) / duration.as_secs_f64());
        [
            rate(self.all.holds),
            self.writers.map_or(Cell::Text("–".into()), |writers| rate(writers.holds)),
            rate(self.all.busy),
            f64::from(self.all.errors).into(),
            (100.0 * self.server_cpu_time / duration.as_secs_f64()).into(),
        ]
    }
}

//! Measures a semaphore and a read-write lock that have more callers than they can serve within their time limit.
//!
//! Each caller calls again as soon as it is done. No other library is compared, so the clients run in this process.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use leasehold::{Client, Error, ErrorKind, Guard};
use leasehold_testkit::Admin;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::measure::Better::{Higher, Lower};
use crate::measure::{Cell, Failure, Results, Table, Target, info, start_server, until_idle};
use crate::peers::Tally;

const CLIENTS: usize = 4;
const CALLERS: usize = 2_000;
const PERMITS: u32 = 250;
/// One in this many callers of the read-write lock is a writer. Odd, so that every client has writers.
const CALLERS_PER_WRITER: usize = 25;
const HOLD: Duration = Duration::from_millis(100);
const LIMIT: Duration = Duration::from_secs(1);
/// With holds this long, a turn takes four limits to come, so most calls give up.
const LONG_HOLD: Duration = Duration::from_millis(500);
const ROUND: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq)]
enum Request {
    Permit,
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
    Workload { name: "Semaphore, holds of 100 ms", hold: HOLD, request: |_| Request::Permit },
    Workload { name: "Semaphore, holds of 500 ms", hold: LONG_HOLD, request: |_| Request::Permit },
    Workload {
        name: "Read-write lock, holds of 100 ms",
        hold: HOLD,
        request: |caller| if caller % CALLERS_PER_WRITER == 0 { Request::Write } else { Request::Read },
    },
];

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let mut admin = server.admin().await;
    let columns = [
        ("Holds", "/s", Higher),
        ("Writers' holds", "/s", Higher),
        ("Calls that gave up", "/s", Lower),
        ("Errors", "", Lower),
        ("Server CPU", "%", Lower),
    ];
    let mut table = Table::new("Callers", &columns);
    let callers = if results.quick { CALLERS / 5 } else { CALLERS };
    let duration = if results.quick { ROUND / 10 } else { ROUND };
    let mut errors = 0;
    for workload in WORKLOADS {
        let mut outcomes = Vec::new();
        for (label, limit) in [("no limit", None), ("a limit of 1 s", Some(LIMIT))] {
            // With new clients, a round does not inherit the previous round's pending withdrawals.
            let connect = async |_| Client::builder(&server.admin_url()).connect().await;
            let clients = try_join_all((0..CLIENTS).map(connect)).await?;
            until_idle().await;
            let outcome = Round::new(workload, limit, duration).run(&clients, callers, &mut admin).await;
            join_all(clients.iter().map(|client| client.close_within(ROUND))).await;
            table.push(&format!("{}, {label}", workload.name), outcome.cells(duration));
            errors += outcome.all.errors;
            outcomes.push(outcome);
        }
        check_target(workload, &outcomes[0], &outcomes[1], results);
    }
    results.target("Overload, errors (shared primitives)", errors.into(), "", Target::AtMost(0.0), "");
    results.table("overload, shared", table);
    Ok(())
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

struct Outcome {
    all: Tally,
    /// `None` for a semaphore.
    writers: Option<Tally>,
    /// In seconds.
    server_cpu_time: f64,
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
            tasks.spawn(async move { (request, self.keep_calling(&client, &name, request).await) });
        }
        sleep_until(self.from).await;
        let before = info(admin).await;
        sleep_until(self.until).await;
        let server_cpu_time = info(admin).await.cpu_time - before.cpu_time;

        let tallies = tasks.join_all().await;
        let writers = tallies.iter().filter(|(request, _)| *request == Request::Write);
        let writers: Vec<_> = writers.map(|(_, tally)| *tally).collect();
        Outcome {
            all: tallies.iter().map(|(_, tally)| *tally).sum(),
            writers: (!writers.is_empty()).then(|| writers.into_iter().sum()),
            server_cpu_time,
        }
    }

    async fn keep_calling(self, client: &Client, name: &str, request: Request) -> Tally {
        let mut tally = Tally::default();
        // Callers that start together would also give up together.
        sleep(LIMIT.mul_f64(fastrand::f64())).await;
        while Instant::now() < self.until {
            let Ok(acquired) = timeout_at(self.until, self.acquire(client, name, request)).await else {
                break;
            };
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
        tally
    }

    async fn acquire(self, client: &Client, name: &str, request: Request) -> Result<Guard, Error> {
        if request == Request::Permit {
            let semaphore = client.semaphore(name, PERMITS)?;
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

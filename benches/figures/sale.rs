//! Measures one sale, in which calls for one name arrive at a fixed rate.
//!
//! Each sale has its own server and its own driver process, so a library that collapses does not affect the next one.

use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use leasehold::Client;
use leasehold_testkit::{Cluster, Server};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at, sleep, sleep_until, timeout};

use crate::measure::Better::{Higher, Lower};
use crate::measure::{
    Cell, Failure, NO_BINARY, Table, format_number, info, peak_resident_bytes, percentile, until_idle,
};
use crate::peers::{LEASEHOLD, Peer, Sale, Sales, Wait, now, peers};

/// The hash tag of every name, which puts all locks on the shard that the sale loads.
const TAG: &str = "{shop}";
const LIMIT: Duration = Duration::from_secs(1);
/// The limit for which rslock's driver makes the default of three attempts. More attempts overload the server sooner.
const RSLOCK_LIMIT: Duration = Duration::from_millis(250);
/// The queue takes one limit to reach its full length.
const WARM_UP: Duration = Duration::from_millis(1_500);
const PERMITS: u32 = 10;
/// Redis's default. With the testkit's, the cluster would consider a stalled shard failed.
const NODE_TIMEOUT: Duration = Duration::from_secs(15);
/// The interval between the other service's pairs, and the time after which it abandons one.
const OTHER_INTERVAL: Duration = Duration::from_millis(10);
const OTHER_LIMIT: Duration = Duration::from_secs(5);
/// A driver that uses more memory is killed.
const MAX_MEGABYTES: f64 = 6_000.0;

/// The name that the calls ask for.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum Subject {
    /// An exclusive lock, with holds of 2 ms
    Lock,
    /// A semaphore of 10 permits, with holds of 20 ms
    Semaphore,
    /// A read-write lock with four writers for each reader, with holds of 2 ms
    RwLock,
    /// An exclusive lock of rslock, with holds of 2 ms
    Rslock,
}

/// The settings of one sale.
#[derive(Clone, Copy, Args)]
pub(crate) struct Settings {
    pub(super) subject: Subject,
    /// Calls per second
    #[arg(value_parser = value_parser!(u32).range(1..=100_000))]
    pub(super) rate: u32,
    /// How long to measure, after a warm-up of 1.5 s
    #[arg(long, default_value_t = 10)]
    pub(super) seconds: u16,
    /// Use a cluster of three shards
    #[arg(long)]
    pub(super) cluster: bool,
    /// Limit the length of the queue
    #[arg(long, value_name = "COUNT")]
    pub(super) max_waiters: Option<u32>,
    /// Limit each wait by dropping its future
    #[arg(long)]
    pub(super) drop_futures: bool,
    /// Suspend the server for this long in the middle of the sale
    #[arg(long, value_name = "SECONDS")]
    pub(super) stall: Option<u16>,
    /// The lease of the unrelated lock that each client holds
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    pub(super) job_lease: u16,
    /// How long to wait for the lock to recover
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    pub(super) patience: u16,
}

/// The figures of one sale.
pub(super) struct Outcome {
    pub(super) settings: Settings,
    pub(super) sales: Sales,
    /// In percent of a core.
    pub(super) server_cpu: f64,
    /// In milliseconds.
    pub(super) other_p99: f64,
    pub(super) peak_megabytes: f64,
    /// The server's product and version.
    pub(super) server: String,
}

/// Runs one sale and prints its figures.
pub(crate) async fn print(settings: Settings) -> Result<(), Failure> {
    let mut table = empty_table();
    table.push(&settings.label(), settings.measure().await?.cells());
    println!("{}", table.markdown());
    Ok(())
}

/// Returns a table with the columns of [`Outcome::cells`].
pub(super) fn empty_table() -> Table {
    let columns = [
        ("Holds", "/s", Higher),
        ("Errors", "", Lower),
        ("Server CPU", "%", Lower),
        ("Other service, p99", "ms", Lower),
        ("Lost jobs", "", Lower),
        ("Longest call", "s", Lower),
        ("Peak memory", "MB", Lower),
        ("Recovery", "s", Lower),
    ];
    Table::new("Calls per second", &columns)
}

impl Subject {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Lock => "Lock",
            Self::Semaphore => "Semaphore",
            Self::RwLock => "Read-write lock",
            Self::Rslock => "rslock",
        }
    }

    pub(super) fn peer(self) -> Peer {
        peers().find(|peer| peer.name == self.name()).unwrap_or(LEASEHOLD)
    }
}

impl Settings {
    pub(super) fn label(self) -> String {
        format!("{}, {}", self.subject.name(), format_number(self.rate.into()))
    }

    /// Starts the server or the cluster, and runs the sale.
    pub(super) async fn measure(self) -> Result<Outcome, Failure> {
        if self.subject == Subject::Rslock && self.max_waiters.is_some() {
            return Err("rslock has no queue, so it cannot limit the waiters".into());
        }
        if self.seconds <= self.stall.unwrap_or(0) {
            return Err("the sale must last at least a second, and longer than its stall".into());
        }
        self.subject.peer().prepare().await?;
        if self.cluster {
            let cluster = Cluster::builder().node_timeout(NODE_TIMEOUT).start().await.ok_or(NO_BINARY)?;
            let shard = cluster.primary_of(TAG).await;
            self.measure_on(shard, &shard.admin_url().replacen("://", "-cluster://", 1)).await
        } else {
            let server = Server::dedicated().await;
            self.measure_on(&server, &server.admin_url()).await
        }
    }

    async fn measure_on(self, server: &Server, url: &str) -> Result<Outcome, Failure> {
        let mut driver = self.subject.peer().connect(url).await?;
        let process = driver.process_id()?;
        let other_service = Client::connect(url).await?;
        until_idle().await;

        let sale = self.sale(now() + u64::try_from(WARM_UP.as_nanos())?);
        let from = Instant::now() + WARM_UP;
        let until = from + seconds(self.seconds);
        let measured = async {
            let watch = async {
                let cpu = server_cpu(server, from, until);
                Ok(tokio::join!(cpu, free_lock_p99(&other_service, from, until), self.stall(server, from)))
            };
            tokio::try_join!(driver.sale(&sale), watch)
        };
        let (sales, (server_cpu, other_p99, ())) = tokio::select! {
            measured = measured => measured?,
            () = until_too_large(process) => return Err(format!("used over {MAX_MEGABYTES} MB").into()),
        };
        let peak_megabytes = peak_resident_bytes(process) / 1e6;
        // The driver's remaining calls would compete with the next sale.
        driver.kill().await?;
        let server = server.version().to_owned();
        Ok(Outcome { settings: self, sales, server_cpu, other_p99, peak_megabytes, server })
    }

    fn sale(self, from: u64) -> Sale {
        let option = self.max_waiters.map(|limit| format!("?max_waiters={limit}")).unwrap_or_default();
        let name = |prefix: &str| format!("{prefix}{TAG}sale{option}");
        let (locks, room, hold) = match self.subject {
            Subject::Lock | Subject::Rslock => (vec![name("")], 1, 2),
            Subject::Semaphore => (vec![format!("{}?permits={PERMITS}", name("semaphore:"))], PERMITS, 20),
            Subject::RwLock => ([vec![name("writer:"); 4], vec![name("reader:")]].concat(), 1, 2),
        };
        Sale {
            locks,
            room,
            job: format!("{TAG}job?lease={}", seconds(self.job_lease).as_millis()),
            rate: self.rate,
            hold: Duration::from_millis(hold),
            wait: if self.drop_futures { Wait::Dropped } else { Wait::Limited },
            limit: if self.subject == Subject::Rslock { RSLOCK_LIMIT } else { LIMIT },
            from,
            until: from + u64::from(self.seconds) * 1_000_000_000,
            patience: seconds(self.patience),
        }
    }

    async fn stall(self, server: &Server, from: Instant) {
        let Some(stall) = self.stall else { return };
        sleep_until(from + seconds(self.seconds - stall) / 2).await;
        server.pause().await;
        sleep(seconds(stall)).await;
        server.resume().await;
    }
}

/// Returns the server's use of a core between two times, in percent. It is NaN if the server does not reply.
async fn server_cpu(server: &Server, from: Instant, until: Instant) -> f64 {
    let mut admin = server.admin().await;
    let mut sample = async |at| {
        sleep_until(at).await;
        let used = timeout(OTHER_LIMIT, info(&mut admin)).await.map_or(f64::NAN, |info| info.cpu_time);
        // A server that is behind replies late.
        (used, Instant::now())
    };
    let (before, started) = sample(from).await;
    let (after, ended) = sample(until).await;
    100.0 * (after - before) / (ended - started).as_secs_f64()
}

/// Starts pairs on free locks at a fixed rate, and returns the p99 of their times in milliseconds. A pair that fails
/// counts with its time until then.
async fn free_lock_p99(client: &Client, from: Instant, until: Instant) -> f64 {
    let mut pairs = JoinSet::new();
    let mut ticks = interval_at(from, OTHER_INTERVAL);
    while ticks.tick().await < until {
        let lock = client.lock(&format!("{TAG}other-{}", pairs.len()));
        pairs.spawn(async move {
            let started = Instant::now();
            let _ = timeout(OTHER_LIMIT, async { lock?.acquire().await?.release().await }).await;
            started.elapsed().as_secs_f64() * 1e3
        });
    }
    percentile(&pairs.join_all().await, 99)
}

async fn until_too_large(process: u32) {
    while peak_resident_bytes(process) / 1e6 < MAX_MEGABYTES {
        sleep(Duration::from_millis(200)).await;
    }
}

fn seconds(count: u16) -> Duration {
    Duration::from_secs(count.into())
}

impl Outcome {
    pub(super) fn holds_per_second(&self) -> f64 {
        f64::from(self.sales.holds) / f64::from(self.settings.seconds)
    }

    pub(super) fn cells(&self) -> [Cell; 8] {
        let Settings { subject, patience, .. } = self.settings;
        let Sales { errors, lost_jobs, longest_call, recovery, .. } = self.sales;
        [
            self.holds_per_second().into(),
            f64::from(errors).into(),
            self.server_cpu.into(),
            self.other_p99.into(),
            // rslock does not report a loss.
            if subject == Subject::Rslock { Cell::Text("–".into()) } else { f64::from(lost_jobs).into() },
            longest_call.as_secs_f64().into(),
            self.peak_megabytes.into(),
            if recovery < seconds(patience) {
                recovery.as_secs_f64().into()
            } else {
                Cell::Text(format!("over {patience}"))
            },
        ]
    }
}

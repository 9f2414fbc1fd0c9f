//! Benchmarks of leasehold beside other lock libraries.
//!
//! `cargo run --release -p benches -- report` runs them all and writes `docs/reference/benchmarks.md`, which explains
//! the method. `cargo bench -p benches` prints the same tables and writes nothing.

mod figures;
mod measure;
mod peers;
mod report;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::{Command, ExitCode, ExitStatus};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use clap::{Parser, Subcommand};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::time::timeout;

use self::figures::{BENCHMARKS, Benchmark, SaleSettings};
use self::measure::{Failure, Results, describe_commit, describe_machine};
use self::report::{Report, save};

/// The interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// Added to every benchmark's timeout, so that short ones can finish on a slow machine.
const BASE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Parser)]
struct Args {
    #[command(subcommand)]
    task: Option<Task>,
    /// Run only the benchmarks whose name contains this, and print the results
    benchmark: Option<String>,
    /// Passed by `cargo bench`
    #[arg(long, hide = true)]
    bench: bool,
}

#[derive(Subcommand)]
enum Task {
    /// Run the benchmarks, then write docs/reference/benchmarks.md, its plots and the README's table
    Report {
        /// Run only these benchmarks, and keep the saved results of the others
        #[arg(long, value_name = "NAME", num_args = 1.., value_delimiter = ',')]
        only: Vec<String>,
        /// Use a running server, as redis://user:password@host:port; the user needs all permissions
        #[arg(long, value_name = "ADDRESS")]
        server: Option<String>,
        /// Smoke test: run a few rounds without other libraries, and write to target/quick-report
        #[arg(long)]
        quick: bool,
    },
    /// Regenerate the report from the saved results, and print them beside the project's targets
    Page,
    /// Send calls at a fixed rate, and print the figures
    Sale(SaleSettings),
    /// Install the other libraries and check that their drivers work
    Peers {
        /// Check only the libraries whose name contains this
        #[arg(default_value = "")]
        name: String,
    },
    /// Act as leasehold's driver
    #[command(hide = true)]
    Driver { name: String, url: String },
    /// Run one benchmark in this process
    #[command(hide = true)]
    Measure {
        benchmark: String,
        /// When the run of all benchmarks began
        #[arg(long)]
        started: String,
        /// The commit that was checked out at that time
        #[arg(long)]
        commit: String,
        #[arg(long)]
        into: Option<PathBuf>,
        #[arg(long)]
        quick: bool,
    },
}

fn main() -> ExitCode {
    if !cfg!(target_os = "linux") {
        eprintln!("the benchmarks need Linux");
        return ExitCode::FAILURE;
    }
    let args = Args::parse();
    let result = match args.task {
        None => run_all(&select(&args.benchmark.into_iter().collect::<Vec<_>>()), None, None, false),
        Some(Task::Report { only, server, quick }) => {
            let report = Report::new(quick);
            let mut benchmarks = select(&only);
            benchmarks.retain(|benchmark| !(quick && only.is_empty() && benchmark.installs));
            let measured = run_all(&benchmarks, Some(&report), server.as_deref(), quick);
            // Write the report even if a benchmark failed.
            write(&report).and(measured)
        }
        Some(Task::Page) => write(&Report::new(false)),
        Some(Task::Sale(settings)) => raise_file_limit().and_then(|()| run(figures::print_sale(settings))),
        Some(Task::Peers { name }) => run(peers::check(&name)),
        Some(Task::Driver { name, url }) => run(peers::serve(&name, &url)),
        Some(Task::Measure { benchmark, started, commit, into, quick }) => {
            let machine = describe_machine();
            measure(Results { benchmark, started, commit, machine, quick, ..Results::default() }, into)
        }
    };
    if let Err(failure) = result {
        eprintln!("{failure}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Returns the benchmarks that match one of `names`, or all if there are none.
fn select(names: &[String]) -> Vec<&'static Benchmark> {
    let is_selected = |benchmark: &&Benchmark| {
        names.is_empty() || names.iter().any(|name| benchmark.name.contains(name.as_str()))
    };
    BENCHMARKS.iter().filter(is_selected).collect()
}

/// Runs each benchmark in a separate process, so that it starts with a fresh heap and a fresh server.
fn run_all(
    benchmarks: &[&Benchmark],
    report: Option<&Report>,
    server: Option<&str>,
    quick: bool,
) -> Result<(), Failure> {
    if benchmarks.is_empty() {
        let names: Vec<_> = BENCHMARKS.iter().map(|benchmark| benchmark.name).collect();
        return Err(format!("no such benchmark; choose from {}", names.join(", ")).into());
    }
    let mut remaining: u32 = benchmarks.iter().map(|benchmark| benchmark.seconds).sum();
    let mut failed = Vec::new();
    let started = String::from_utf8(Command::new("date").args(["-u", "+%F %R"]).output()?.stdout)?;
    // Read once, because the saved results count as local changes.
    let commit = describe_commit();
    for benchmark in benchmarks {
        if !quick {
            eprintln!(
                "{}: about {} s; {} min remaining in total",
                benchmark.name,
                benchmark.seconds,
                remaining.div_ceil(60)
            );
        }
        remaining -= benchmark.seconds;
        let mut child = Command::new(env::current_exe()?);
        child.args(["measure", benchmark.name, "--started", started.trim(), "--commit", &commit]);
        if let Some(report) = report {
            child.arg("--into").arg(report.results_path(benchmark.name));
        }
        if quick {
            child.arg("--quick");
        }
        if let Some(server) = server {
            // The testkit uses this server instead of starting one.
            child.env("LEASEHOLD_TEST_ADDRESS", server);
        }
        if !run_with_progress(&mut child, benchmark, quick)?.success() {
            failed.push(benchmark.name);
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("not measured: {}", failed.join(", ")).into()) }
}

/// Runs the child process and prints progress messages, because some rows take minutes.
fn run_with_progress(child: &mut Command, benchmark: &Benchmark, quick: bool) -> io::Result<ExitStatus> {
    let started = Instant::now();
    thread::scope(|scope| {
        let (_running, finished) = mpsc::channel::<()>();
        if !quick {
            scope.spawn(move || {
                while finished.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    eprintln!(
                        "{}: {} of about {} s",
                        benchmark.name,
                        started.elapsed().as_secs(),
                        benchmark.seconds
                    );
                }
            });
        }
        child.status()
    })
}

fn measure(mut results: Results, into: Option<PathBuf>) -> Result<(), Failure> {
    let benchmark = BENCHMARKS.iter().find(|benchmark| benchmark.name == results.benchmark);
    let benchmark = benchmark.ok_or("no such benchmark")?;
    raise_file_limit()?;
    // Install before the benchmark's timeout starts.
    run(async {
        peers::install(|peer| benchmark.installs || (!results.quick && benchmark.peers.contains(&peer.name)))
            .await;
        Ok(())
    })?;
    let started = Instant::now();
    // The testkit reports errors by panicking.
    let result = catch_unwind(AssertUnwindSafe(|| run(measure_with_timeout(benchmark, &mut results))));
    let result = result.unwrap_or_else(|_| Err("the benchmark panicked".into()));
    results.seconds = (started.elapsed() + Duration::from_millis(500)).as_secs();
    if let Err(reason) = &result {
        results.missing("the remaining cases", reason);
    }
    into.map_or(Ok(()), |file| save(&results, &file)).and(result)
}

/// Allows this process and its drivers as many open files as possible. Some libraries open a connection per task, the
/// delayed link needs two sockets for each, and each hold of a sale has a timer.
fn raise_file_limit() -> Result<(), Failure> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    Ok(setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?)
}

/// Runs a benchmark with a timeout, so that a hang does not block the others.
async fn measure_with_timeout(benchmark: &Benchmark, results: &mut Results) -> Result<(), Failure> {
    let limit = BASE_TIMEOUT + Duration::from_secs(benchmark.seconds.into()) * 3;
    let measured = timeout(limit, (benchmark.measure)(results)).await;
    measured.unwrap_or_else(|_| Err(format!("timed out after {} s", limit.as_secs()).into()))
}

fn run<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Runtime::new()?;
    let result = runtime.block_on(work);
    // Does not wait until a million remaining tasks have been dropped.
    runtime.shutdown_background();
    result
}

fn write(report: &Report) -> Result<(), Failure> {
    println!("\n{}", report.write()?.display());
    Ok(())
}

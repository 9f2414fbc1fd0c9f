//! The driver for Rust libraries. `peers NAME redis://ADDRESS` implements the protocol in `../README.md`.
//!
//! To add a library, implement [`Peer`] in a new file and add it to `main`.

mod async_redis_lock;
mod distkit;
mod leasehold;
mod rlock;
mod rslock;

use std::env;
use std::error::Error;
use std::future::pending;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::io::{AsyncBufReadExt, BufReader, Lines, Stdin, stdin};
use tokio::task::JoinSet;
use tokio::time::sleep;

type Failure = Box<dyn Error + Send + Sync>;

/// One client of the library.
trait Peer: Sized + Send + Sync + 'static {
    /// The handle that a task reuses for each acquisition.
    type Lock: Send + 'static;
    type Guard: Send;

    /// Connects a client whose locks all use `lease`.
    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure>;
    fn lock(&self, name: &str) -> Result<Self::Lock, Failure>;
    /// Acquires the lock, using the library's own way of waiting.
    fn acquire(lock: &Self::Lock) -> impl Future<Output = Result<Self::Guard, Failure>> + Send;
    fn release(guard: Self::Guard) -> impl Future<Output = Result<(), Failure>> + Send;
    /// Completes when the library reports that the lock is lost.
    async fn lost(_: &Self::Guard) {
        pending().await
    }
}

/// Uses one thread, because the process is pinned to one core.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [name, url] = arguments.as_slice() else { return Err("usage: peers NAME redis://ADDRESS".into()) };
    match name.as_str() {
        "async-redis-lock" => serve::<async_redis_lock::Client>(name, url).await,
        "distkit" => serve::<distkit::Client>(name, url).await,
        "leasehold" => serve::<leasehold::Client>(name, url).await,
        "rlock" => serve::<rlock::Client>(name, url).await,
        "rslock" => serve::<rslock::Client>(name, url).await,
        _ => Err(format!("unknown peer {name}").into()),
    }
}

async fn serve<P: Peer>(name: &str, url: &str) -> Result<(), Failure> {
    let client = P::connect(url, Duration::from_secs(30)).await?;
    println!("ready {name} {}", version(name));
    let mut commands = BufReader::new(stdin()).lines();
    while let Some(line) = commands.next_line().await? {
        let arguments: Vec<&str> = line.split_whitespace().collect();
        let result = match arguments.as_slice() {
            ["pairs", lock, tasks, count] => pairs(&client, lock, tasks.parse()?, count.parse()?).await,
            ["turns", lock, tasks, hold, until] => {
                let hold = Duration::from_micros(hold.parse()?);
                turns(&client, lock, tasks.parse()?, hold, until.parse()?).await
            }
            ["hold", lock, lease] => {
                hold::<P>(url, lock, Duration::from_millis(lease.parse()?), &mut commands).await
            }
            ["quit"] => break,
            _ => Err(format!("unknown command {line}").into()),
        };
        if let Err(failure) = result {
            println!("error {}", failure.to_string().replace('\n', " "));
        }
    }
    Ok(())
}

async fn pairs<P: Peer>(client: &P, lock: &str, tasks: u64, count: u64) -> Result<(), Failure> {
    let locks = (0..tasks).map(|task| client.lock(&format!("{lock}-{task}")));
    let locks: Vec<P::Lock> = locks.collect::<Result<_, _>>()?;
    let started = now();
    let mut running = JoinSet::new();
    for (task, lock) in (0..).zip(locks) {
        // These shares add up to `count`.
        let share = (count + task) / tasks;
        running.spawn(async move {
            for _ in 0..share {
                P::release(P::acquire(&lock).await?).await?;
            }
            Ok::<_, Failure>(())
        });
    }
    while let Some(result) = running.join_next().await {
        result??;
    }
    println!("pairs {}", now() - started);
    Ok(())
}

async fn turns<P: Peer>(
    client: &P,
    lock: &str,
    tasks: u64,
    hold: Duration,
    until: u64,
) -> Result<(), Failure> {
    let mut running = JoinSet::new();
    for _ in 0..tasks {
        let lock = client.lock(lock)?;
        running.spawn(async move {
            let mut turns = Vec::new();
            loop {
                let requested = now();
                if requested >= until {
                    return Ok::<_, Failure>(turns);
                }
                let guard = P::acquire(&lock).await?;
                let acquired = now();
                if acquired < until {
                    if !hold.is_zero() {
                        sleep(hold).await;
                    }
                    turns.push((requested, acquired, now()));
                }
                P::release(guard).await?;
            }
        });
    }
    let mut output = String::new();
    while let Some(turns) = running.join_next().await {
        for (requested, acquired, releasing) in turns?? {
            output += &format!("turn {requested} {acquired} {releasing}\n");
        }
    }
    println!("{output}done");
    Ok(())
}

async fn hold<P: Peer>(
    url: &str,
    lock: &str,
    lease: Duration,
    commands: &mut Lines<BufReader<Stdin>>,
) -> Result<(), Failure> {
    let client = P::connect(url, lease).await?;
    let lock = client.lock(lock)?;
    let guard = P::acquire(&lock).await?;
    println!("held {}", now());
    let command = tokio::select! {
        command = commands.next_line() => command,
        () = P::lost(&guard) => {
            println!("lost {}", now());
            commands.next_line().await
        }
    };
    if command?.as_deref() != Some("release") {
        return Err("expected `release` while a lock is held".into());
    }
    P::release(guard).await?;
    println!("released {}", now());
    Ok(())
}

/// Returns `CLOCK_MONOTONIC` in nanoseconds.
fn now() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec.unsigned_abs() * 1_000_000_000 + now.tv_nsec.unsigned_abs()
}

/// Returns the library's resolved version from the lock file.
fn version(name: &str) -> &'static str {
    let package = format!("name = \"{name}\"\nversion = \"");
    let (_, after) = include_str!("../Cargo.lock").split_once(&package).unwrap_or_default();
    after.split('"').next().unwrap_or_default()
}

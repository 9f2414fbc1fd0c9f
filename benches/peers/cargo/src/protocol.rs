//! The driver protocol of `benches/peers/README.md`, for any Rust library.

use std::fmt::Write as _;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, BufReader, Lines, Stdin, stdin};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::clock::now;
use super::peer::{Failure, LEASE, Peer};
use super::rush::{Rush, Tally};
use super::sale::Sale;
use super::shop;
use super::timer::Timer;

/// Runs commands from standard input until it ends.
pub(crate) async fn serve<P: Peer>(name: &str, version: &str, url: &str) -> Result<(), Failure> {
    let client = P::connect(url, LEASE).await?;
    println!("ready {name} {version}");
    let mut commands = BufReader::new(stdin()).lines();
    while let Some(line) = commands.next_line().await? {
        let arguments: Vec<&str> = line.split_whitespace().collect();
        let result = match arguments.as_slice() {
            ["pairs", lock, tasks, count] => {
                pairs(&client, |task| format!("{lock}-{task}"), tasks.parse()?, count.parse()?).await
            }
            ["shared", lock, tasks, count] => {
                pairs(&client, |_| (*lock).to_owned(), tasks.parse()?, count.parse()?).await
            }
            ["turns", lock, tasks, hold, until] => {
                let hold = Duration::from_micros(hold.parse()?);
                turns(&client, lock, tasks.parse()?, hold, until.parse()?).await
            }
            ["rush", lock, tasks, hold, limit, from, until] => {
                let [hold, limit] = [hold.parse()?, limit.parse()?].map(Duration::from_micros);
                let (tasks, from, until) = (tasks.parse()?, from.parse()?, until.parse()?);
                rush(&client, lock, Rush { tasks, hold, limit, from, until }).await
            }
            ["sale", arguments @ ..] => {
                shop::run::<P>(Sale::parse(arguments)?, url).await.map(|sales| println!("sale {sales}"))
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

/// Runs pairs in several tasks. `name` returns the name of a task's lock.
async fn pairs<P: Peer>(
    client: &P,
    name: impl Fn(u64) -> String,
    tasks: u64,
    count: u64,
) -> Result<(), Failure> {
    let locks = (0..tasks).map(|task| client.lock(&name(task)));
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
        let (lock, mut timer) = (client.lock(lock)?, Timer::new()?);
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
                    timer.sleep(hold.mul_f64(0.5 + fastrand::f64())).await?;
                }
                turns.push((requested, acquired, now()));
                P::release(guard).await?;
            }
        });
    }
    let mut output = String::new();
    while let Some(turns) = running.join_next().await {
        for (requested, acquired, releasing) in turns?? {
            writeln!(output, "turn {requested} {acquired} {releasing}")?;
        }
    }
    println!("{output}done");
    Ok(())
}

async fn rush<P: Peer>(client: &P, lock: &str, rush: Rush) -> Result<(), Failure> {
    let mut running = JoinSet::new();
    for _ in 0..rush.tasks {
        running.spawn(keep_calling::<P>(client.lock(lock)?, rush));
    }
    let Tally { holds, busy, errors } = running.join_all().await.into_iter().sum::<Result<_, _>>()?;
    println!("rush {holds} {busy} {errors}");
    Ok(())
}

/// Runs one task of a rush.
async fn keep_calling<P: Peer>(lock: P::Lock, rush: Rush) -> Result<Tally, Failure> {
    let (mut tally, mut timer) = (Tally::default(), Timer::new()?);
    // Callers that start together would also give up together.
    sleep(rush.limit.mul_f64(fastrand::f64())).await;
    while now() <= rush.until {
        let acquired = P::acquire_limited(&lock, rush.limit).await;
        let counted = u32::from((rush.from..rush.until).contains(&now()));
        let result = match acquired {
            Ok(Some(guard)) => {
                tally.holds += counted;
                timer.sleep(rush.hold).await?;
                P::release(guard).await
            }
            Ok(None) => {
                tally.busy += counted;
                Ok(())
            }
            Err(failure) => Err(failure),
        };
        if let Err(failure) = result {
            eprintln!("{failure}");
            tally.errors += 1;
        }
    }
    Ok(tally)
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

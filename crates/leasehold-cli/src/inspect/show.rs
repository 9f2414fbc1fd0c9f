//! `show` and `wait`.

use std::collections::BTreeSet;
use std::time::Duration;

use leasehold::{Client, ErrorKind, Inspection, JobStatus, Kind, Seen, SeenWaiter};
use serde::Serialize;
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::holder::{Holder, millis};
use super::job::{self, Job};
use super::row::{Row, State, plural};
use super::success::Success;
use crate::args::{Show, Wait};
use crate::exit::{self, ExitResult, Failure};
use crate::platform::{BlockedSignals, next_fatal};
use crate::settings::Settings;
use crate::text::{format_duration, json, print_line};
use crate::{acquire, connect, flock, name};

/// The JSON output of `show`.
#[derive(Serialize)]
struct Details<'a> {
    #[serde(flatten)]
    row: &'a Row,
    /// The first 1,000 of leasehold's waiters.
    queue: Vec<Waiter<'a>>,
    /// Set only with `--values`.
    leader_value: Option<&'a str>,
    last_success: Option<Success>,
    job: Option<Job<'a>>,
}

/// The JSON output for one waiter.
#[derive(Serialize)]
struct Waiter<'a> {
    owner: &'a str,
    label: Option<&'a str>,
    host: Option<&'a str>,
    process: Option<u32>,
    waited_ms: u64,
    permits: u64,
    writer: bool,
}

impl<'a> Waiter<'a> {
    fn new(waiter: &'a SeenWaiter) -> Self {
        Self {
            owner: waiter.owner(),
            label: waiter.label(),
            host: waiter.host(),
            process: waiter.process(),
            waited_ms: millis(waiter.waited()),
            permits: waiter.permits(),
            writer: waiter.is_writer(),
        }
    }
}

pub(crate) async fn show(settings: &Settings, show: &Show) -> ExitResult {
    let client = connect::client(settings).await?;
    let name = name::resolve(&client, &settings.prefix, &show.name).await.name;
    let seen = client.inspect(&name).await?;
    let row = Row::new(&seen, show.values.show);
    let leader_value = seen.leader_value().filter(|_| show.values.show);
    let status = job_status(&client, &name).await;
    if show.json {
        let status = status.as_ref().ok().and_then(Option::as_ref);
        let last_success = status.and_then(JobStatus::last_success).map(Success::new);
        let job = status.map(|status| Job::new(&name, Some(status), Duration::ZERO));
        let queue = seen.waiters().iter().map(Waiter::new).collect();
        print_line(&json(&Details { row: &row, queue, leader_value, last_success, job }))?;
    } else {
        print_details(&row)?;
        if seen.leader_value().is_some() {
            print_line(&format!(
                "  leader      {}",
                leader_value.unwrap_or("yes (--values prints its value)")
            ))?;
        }
        print_waiters(&row, seen.waiters())?;
        match status {
            Ok(Some(status)) => job::details(&status).iter().try_for_each(|line| print_line(line))?,
            Ok(None) if row.state == State::Free => print_line("no job is recorded under this name")?,
            _ => {}
        }
    }
    Ok(if row.state == State::Free { exit::NO } else { exit::OK })
}

/// Reads the job's record. A failure is only a warning, because the exit code reports the state of the lock.
async fn job_status(client: &Client, name: &str) -> Result<Option<JobStatus>, leasehold::Error> {
    let read = client.lock(name)?.job_status().await;
    read.inspect_err(|error| warn!("cannot read the record of the job: {error}"))
}

fn print_details(row: &Row) -> Result<(), Failure> {
    let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".to_owned());
    match row.state {
        State::Free => print_line(&format!("{} is free", row.name))?,
        State::Held => {
            print_line(&format!("{} is held by {}", row.name, row.held_by()))?;
            print_line(&format!("  since       {}, for {}", text(&row.since), row.held_for()))?;
            print_line(&format!("  lease left  {}, renewed {}", row.remaining(), row.renewed()))?;
            print_line(&format!("  token       {}", row.token.unwrap_or_default()))?;
            print_line(&format!("  owner       {}", text(&row.owner)))?;
            print_stop_request("  ", row.stop_reason.as_deref())?;
        }
        State::Resting => {
            print_line(&format!(
                "{} is released, but unavailable until its minimum hold time ends",
                row.name
            ))?;
            print_line(&format!("  time left   {}", row.remaining()))?;
        }
        State::RwLock | State::Semaphore | State::Numbered | State::Latch => {
            let kind = row.state.other_primitive().unwrap_or_default();
            print_line(&format!("{} is {kind}: {}", row.name, row.usage()))?;
            for holder in row.holders() {
                print_holder(holder, row.state)?;
            }
            print_line(&format!("  expires in  {}", row.remaining()))?;
        }
        State::Redisson if row.mode.is_some() => {
            print_line(&format!("{} is a read-write lock of Redisson: {}", row.name, row.usage()))?;
            for holder in row.holders() {
                print_line(&format!("  held by     {}", holder.owner))?;
            }
            print_line(&format!("  lease left  {}", row.remaining()))?;
        }
        State::Redisson => {
            print_line(&format!("{} is held by {}", row.name, row.held_by()))?;
            print_line(&format!("  lease left  {}", row.remaining()))?;
        }
        State::Foreign => {
            print_line(&format!("{} holds a value that is not a leasehold or Redisson lock", row.name))?;
            let hint = if row.hidden_value.is_some() { " (--values prints its content)" } else { "" };
            print_line(&format!("  value       {}{hint}", text(&row.owner)))?;
            print_line(&format!("  expires in  {}", row.remaining()))?;
        }
    }
    Ok(())
}

fn print_waiters(row: &Row, waiters: &[SeenWaiter]) -> Result<(), Failure> {
    if row.state != State::Free || row.waiters > 0 {
        let redisson = match row.redisson_waiters {
            0 => String::new(),
            count => format!(" ({count} in Redisson)"),
        };
        print_line(&format!("  waiting     {}{redisson}", row.waiters))?;
    }
    for waiter in waiters {
        let share = match waiter.kind() {
            Kind::RwLock => if waiter.is_writer() { ", to write" } else { ", to read" }.to_owned(),
            Kind::Semaphore => format!(", wants {}", plural(waiter.permits(), "permit")),
            _ => String::new(),
        };
        print_line(&format!("    {waiter}, for {}{share}", format_duration(waiter.waited())))?;
    }
    Ok(())
}

fn print_stop_request(indent: &str, reason: Option<&str>) -> Result<(), Failure> {
    match reason {
        None => Ok(()),
        Some("") => print_line(&format!("{indent}stop        requested")),
        Some(reason) => print_line(&format!("{indent}stop        requested: {reason}")),
    }
}

fn print_holder(holder: &Holder, state: State) -> Result<(), Failure> {
    let time =
        |ms: Option<u64>| ms.map_or_else(|| "-".to_owned(), |ms| format_duration(Duration::from_millis(ms)));
    print_line(&format!("  held by     {}", holder.describe()))?;
    if state == State::Semaphore {
        print_line(&format!("    permits     {}", holder.permits))?;
    } else if let Some(number) = holder.number {
        print_line(&format!("    number      {number}"))?;
    }
    print_line(&format!(
        "    since       {}, for {}",
        holder.since.as_deref().unwrap_or("-"),
        time(holder.held_ms)
    ))?;
    print_line(&format!("    lease left  {}", time(holder.remaining_ms)))?;
    print_line(&format!("    token       {}", holder.token.unwrap_or_default()))?;
    print_line(&format!("    owner       {}", holder.owner))?;
    print_stop_request("    ", holder.stop_reason.as_deref())
}

/// Waits until the current holder and waiters are done.
pub(crate) async fn wait(settings: &Settings, wait: &Wait, blocked: BlockedSignals) -> ExitResult {
    let signals = blocked.listen()?;
    let (client, remaining) = tokio::select! {
        connected = acquire::connect(settings, wait.wait) => connected?,
        signal = next_fatal(&signals) => return signal,
    };
    let name::Reading { name, number } = tokio::select! {
        name = name::resolve(&client, &settings.prefix, &wait.name) => name,
        signal = next_fatal(&signals) => return signal,
    };
    let lock = client.lock(&name)?;
    let started = Instant::now();
    let wait_until_free = async {
        // Without `--wait`, a server that cannot give a lock is an error, like one that is unreachable.
        if wait.wait.is_some() {
            return crate::acquire::limit_wait(&lock, remaining).wait_until_free().await;
        }
        match lock.no_wait().wait_until_free().await {
            Err(error) if error.busy().is_some() => {
                flock::warn_of_timeout(settings);
                lock.wait_until_free().await
            }
            result => result,
        }
    };
    let wait_for_any_kind = async {
        match wait_until_free.await {
            Err(error) if error.kind() == ErrorKind::WrongKind => {
                poll_until_done(
                    settings,
                    &client,
                    &name,
                    number,
                    wait.wait.map(|_| remaining.saturating_sub(started.elapsed())),
                )
                .await
            }
            result => result.map(|()| exit::OK),
        }
    };
    let code = tokio::select! {
        result = wait_for_any_kind => match result {
            Ok(code) => Ok(code),
            Err(error) if error.busy().is_some() => Ok(exit::BUSY),
            Err(error) if wait.wait.is_none() || !error.is_temporary() => Err(error.into()),
            // A server that cannot give a lock may still tell whether it is free.
            Err(_) => match lock.inspect().await {
                Ok(Seen::Free { waiters: 0 }) => Ok(exit::OK),
                Ok(_) => Ok(exit::BUSY),
                Err(error) => Err(error.into()),
            },
        },
        signal = next_fatal(&signals) => signal,
    };
    // Leave the queue.
    acquire::close(&client).await;
    code
}

/// Waits until a latch opens, or the current holders and waiters of another shared kind are done. With `number`, only
/// the holder of that permit counts. Returns the exit code.
async fn poll_until_done(
    settings: &Settings,
    client: &Client,
    name: &str,
    number: Option<u32>,
    limit: Option<Duration>,
) -> Result<u8, leasehold::Error> {
    const INTERVAL: Duration = Duration::from_millis(500);
    let owners = |seen: &Inspection| -> BTreeSet<String> {
        let holders = seen.holds().iter().filter(|hold| number.is_none() || hold.number() == number);
        let waiters = seen.waiters().iter().filter(|_| number.is_none());
        holders
            .map(|hold| hold.holder().owner())
            .chain(waiters.map(SeenWaiter::owner))
            .map(str::to_owned)
            .collect()
    };
    let started = Instant::now();
    let mut seen = client.inspect(name).await?;
    let awaited = owners(&seen);
    while (seen.kind() == Some(Kind::Latch) && !seen.is_free()) || !owners(&seen).is_disjoint(&awaited) {
        let left = limit.map_or(Duration::MAX, |limit| limit.saturating_sub(started.elapsed()));
        if left.is_zero() {
            return Ok(exit::BUSY);
        }
        if limit.is_none() {
            flock::warn_of_timeout(settings);
        }
        sleep(INTERVAL.min(left)).await;
        match client.inspect(name).await {
            Err(error) if error.is_temporary() && left > INTERVAL => {}
            result => seen = result?,
        }
    }
    Ok(exit::OK)
}

//! Three instances run a report every four seconds. One is killed in the middle of a run, the next attempt panics, and
//! the third succeeds. The job is then paused and resumed. Each occurrence outside the pause succeeds once.
//!
//! ```text
//! cargo run -p leasehold-examples --example scheduled_report                        # starts a temporary server
//! cargo run -p leasehold-examples --example scheduled_report -- redis://127.0.0.1   # uses your server
//! ```

use std::error::Error;
use std::time::Duration;

use leasehold::{Client, Held, Schedule, Slot, SlotAttempt};
use leasehold_examples::replica::{self, Replica};
use tokio::io::AsyncReadExt as _;
use tokio::time::{sleep, timeout};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const JOB: &str = "lock:scheduled-report";

/// Every instance runs this until `shutdown` completes.
async fn serve(url: &str, name: &str, shutdown: impl Future) -> Result<()> {
    let client = Client::builder(url).label(name).connect_lazy()?;
    // DEMO ONLY: the schedule, the lease and the delay between attempts are short. A nightly report would use
    // `0 2 * * *`, the default lease and a delay of several minutes.
    let schedule = Schedule::new("*/4 * * * * *", "Europe/Berlin")?;
    let lock = client.lock(JOB)?.renewed(Duration::from_secs(1))?.max_hold(Duration::from_secs(60))?;
    // A crash uses an attempt, so another instance takes over only if there are more.
    let slot = Slot::cron(schedule).attempts(3)?.retry_after(Duration::from_millis(100))?;
    let mut job = tokio::spawn(lock.scheduler(slot)?.run(write_report));
    tokio::select! {
        _ = shutdown => client.close_within(Duration::from_secs(5)).await,
        ended = &mut job => ended??,
    }
    Ok(())
}

async fn write_report(held: Held, attempt: SlotAttempt) -> std::io::Result<()> {
    let slot = attempt.slot();
    let number = attempt.number();
    let token = held.token().sequence();
    replica::log(&format!("starts attempt {number} of the report for {slot} with token {token}"));
    // DEMO ONLY: the loop records the panic and continues.
    assert!(number != 2, "the template is missing");
    sleep(Duration::from_millis(800)).await;
    replica::log(&format!("has written the report for {slot}"));
    // DEMO ONLY: tells the parent process.
    println!("{slot}");
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    if let Some(name) = replica::name() {
        // The scheduler reports a failed run only to the log. Standard output is the pipe to the parent.
        tracing_subscriber::fmt().with_writer(std::io::stderr).init();
        println!("ready");
        // The parent closes standard input to stop an instance. A service would wait for `SIGTERM`.
        return serve(&std::env::var("LEASEHOLD_URL")?, &name, tokio::io::stdin().read_u8()).await;
    }
    let (url, _server) = leasehold_examples::server_from_args().await?;
    timeout(Duration::from_secs(60), demonstrate(&url)).await?
}

/// DEMO ONLY: starts the instances, kills the one that runs the second report, and checks the result.
async fn demonstrate(url: &str) -> Result<()> {
    let lock = Client::connect(url).await?.lock(JOB)?;
    lock.forget_job().await?;
    let mut instances = Replica::start_three(&[("LEASEHOLD_URL", url)]).await?;
    let mut succeeded = Vec::new();
    let mut killed = None;
    let mut has_paused = false;
    while succeeded.len() < 4 {
        sleep(Duration::from_millis(100)).await;
        let Some(job) = lock.job_status().await? else { continue };
        let slot = job.last_success().and_then(leasehold::Success::slot_name);
        succeeded.extend(slot.filter(|slot| !succeeded.contains(slot)));
        if let Some(run) = job.running().filter(|_| succeeded.len() == 1 && killed.is_none()) {
            let victim = instances.iter_mut().find(|instance| Some(instance.name()) == run.holder().label());
            let victim = victim.ok_or("another program runs this job")?;
            victim.kill().await?;
            replica::print(victim.name(), "is killed");
            killed = Some(victim.name());
        }
        if succeeded.len() == 3 && !std::mem::replace(&mut has_paused, true) {
            lock.pause_job("database maintenance", None).await?;
            replica::print("status", "the job is paused");
            sleep(Duration::from_secs(5)).await;
            let paused = lock.job_status().await?.ok_or("the job has no record")?;
            if paused.last_success().and_then(leasehold::Success::slot_name).as_ref() != succeeded.last() {
                return Err("the job ran during its pause".into());
            }
            lock.resume_job().await?;
            replica::print("status", "the job is resumed");
        }
    }

    let mut written = Vec::new();
    for instance in instances {
        written.extend(instance.output().await);
    }
    written.sort();
    let job = lock.job_status().await?.ok_or("the job has no record")?;
    if let Some(failure) = job.last_failure() {
        replica::print("status", &format!("last failure: {failure}"));
    }
    let has_panicked =
        job.last_failure().and_then(|failure| failure.error()).is_some_and(|text| text.contains("panicked"));
    if written != succeeded || job.lost_runs() > 0 || !has_panicked {
        return Err(format!("reports were written for {written:?}, and the job is {job:?}").into());
    }
    replica::print("status", &format!("each of {} occurrences succeeded once", written.len()));
    lock.forget_job().await?;
    Ok(())
}

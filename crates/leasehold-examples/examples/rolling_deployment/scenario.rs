//! The parent process: replaces the instances one by one, as a platform does. Applications need none of this.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant, UNIX_EPOCH};

use leasehold::{Client, Lock, Schedule, Slot};
use leasehold_examples::replica::{self, Replica};
use leasehold_testkit::free_port;
use tokio::time::{sleep, timeout};

use crate::Result;
use crate::outcome::Outcome;
use crate::service::JOB;
use crate::traffic::Traffic;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

struct Instance {
    process: Replica,
    address: SocketAddr,
}

impl Instance {
    async fn start(name: &'static str, url: &str, schedule: &str) -> Result<Self> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let vars = [("LEASEHOLD_URL", url), ("SCHEDULE", schedule), ("HTTP_ADDRESS", &address.to_string())];
        Ok(Self { process: Replica::start_one(name, &vars).await?, address })
    }

    /// Sends `SIGTERM`, and returns the instance's output once it has exited.
    async fn terminate(self) -> Result<Vec<String>> {
        let name = self.process.name();
        replica::print(name, "gets SIGTERM");
        let signalled = Instant::now();
        let output = self.process.terminate().await?;
        replica::print(name, &format!("has exited after {:.1?}", signalled.elapsed()));
        Ok(output)
    }
}

pub(crate) async fn run(url: &str) -> Result<()> {
    timeout(Duration::from_secs(180), deploy(url)).await??.check()
}

async fn deploy(url: &str) -> Result<Outcome> {
    let job = Client::connect(url).await?.lock(JOB)?;
    let schedule = schedule_soon(&job).await?;
    let mut old = Vec::new();
    for name in ["old-1", "old-2", "old-3"] {
        old.push(Instance::start(name, url, &schedule).await?);
    }
    let traffic = Traffic::start(old.iter().map(|instance| instance.address).collect());

    let mut new = Vec::new();
    let mut output = Vec::new();
    for name in ["new-1", "new-2", "new-3"] {
        // The worst order for the job is to replace the instance that is running it, each time.
        let runner = runner_of(&job).await?;
        let index = old.iter().position(|instance| instance.process.name() == runner);
        let leaving = old.remove(index.unwrap_or(0));
        let joining = Instance::start(name, url, &schedule).await?;
        traffic.replace(leaving.address, joining.address).await;
        new.push(joining);
        output.extend(leaving.terminate().await?);
    }
    // This fails if the run has ended before the deployment.
    runner_of(&job).await?;
    while job.last_success().await?.is_none() {
        sleep(POLL_INTERVAL).await;
    }

    let requests = traffic.stop().await;
    for instance in new {
        output.extend(instance.terminate().await?);
    }
    job.forget_job().await?;
    Outcome::new(requests, output)
}

/// Registers the job with a daily schedule that is about to be due, and returns its expression.
async fn schedule_soon(job: &Lock) -> Result<String> {
    let due = UNIX_EPOCH.elapsed()?.as_secs() + 3;
    let expression = format!("{} {} {} * * *", due % 60, due / 60 % 60, due / 3600 % 24);
    job.forget_job().await?;
    job.register_job(&Slot::cron(Schedule::new(&expression, "UTC")?)).await?;
    Ok(expression)
}

/// Waits until the job is running, and returns the name of its instance.
async fn runner_of(job: &Lock) -> Result<String> {
    loop {
        let status = job.job_status().await?.ok_or("the job has no record")?;
        if status.last_success().is_some() || status.is_failed() {
            return Err(format!("the run has ended during the deployment: {status:?}").into());
        }
        if let Some(name) = status.running().and_then(|run| run.holder().label()) {
            return Ok(name.to_owned());
        }
        sleep(POLL_INTERVAL).await;
    }
}

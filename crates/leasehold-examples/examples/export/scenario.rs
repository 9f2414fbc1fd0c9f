//! Kills one holder, pauses the next, and checks the pages. Applications need none of this.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::process::{self, Command, Stdio};
use std::time::{Duration, UNIX_EPOCH};

use leasehold::Client;
use leasehold_examples::replica::{self, Replica};
use leasehold_fencing::FencedCommand;

use crate::service;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Shorter than the default, so that the next holder takes over sooner. It does not outlast a failover.
const LEASE: Duration = Duration::from_secs(6);

const PAGES: u64 = 9;
const KILLED_AT: u64 = 4;
const PAUSED_AT: u64 = 7;

/// Runs the parent process.
pub(crate) async fn run(url: &str) -> Result<()> {
    let [mut killed, mut paused, mut last] = Replica::start_three(&[("LEASEHOLD_URL", url)]).await?;
    let id = format!("example-{}", UNIX_EPOCH.elapsed()?.as_micros());

    println!("\n1. The first holder is killed before it saves page {KILLED_AT}.");
    killed.send(&format!("{id} {KILLED_AT}")).await?;
    killed.wait_for("pause").await?;
    killed.kill().await?;
    replica::print(killed.name(), "is killed (SIGKILL)");

    println!("\n2. The second resumes at the checkpoint, and is paused before it saves page {PAUSED_AT}.");
    paused.send(&format!("{id} {PAUSED_AT}")).await?;
    paused.wait_for("pause").await?;
    replica::print(paused.name(), "is paused (SIGSTOP)");

    println!("\n3. The third finishes the export.");
    last.send(&id).await?;
    last.wait_for("finished").await?;

    println!("\n4. The second wakes up and tries to save its page.");
    paused.signal("CONT").await?;
    paused.wait_for("failed").await?;

    // Each page names its writer, so a second write by another holder would change it.
    let mut expected = BTreeMap::from([("checkpoint".to_owned(), PAGES.to_string())]);
    for page in 1..=PAGES {
        let writer = match page {
            ..KILLED_AT => &killed,
            KILLED_AT..PAUSED_AT => &paused,
            _ => &last,
        };
        expected.insert(format!("page:{page}"), writer.name().to_owned());
    }
    paused.stop().await?;
    last.stop().await?;
    let stored = take_export(url, &id).await?;
    if stored != expected {
        return Err(format!("the export is {stored:?} instead of {expected:?}").into());
    }
    println!("\nEach page was written once: {stored:#?}");
    Ok(())
}

/// Runs an instance. A command is the ID of an export, optionally followed by the page at which to pause.
pub(crate) async fn instance(url: &str, name: &str) -> Result<()> {
    let client = Client::builder(url).lease(LEASE).connect().await?;
    let fence = client.redis_fence("lock:export")?;
    replica::serve(async |command| {
        let (id, pause_at) = match command.split_once(' ') {
            Some((id, page)) => (id, Some(page.parse::<u64>()?)),
            None => (command, None),
        };
        let render = |page| async move {
            replica::log(&format!("renders page {page}"));
            tokio::time::sleep(Duration::from_millis(100)).await;
            if pause_at == Some(page) {
                pause()?;
            }
            Ok(name.to_owned())
        };
        match service::export(&client, &fence, id, PAGES, render).await {
            Ok(()) => println!("finished"),
            Err(error) => {
                replica::log(&format!("stops: {error}"));
                println!("failed");
            }
        }
        Ok(())
    })
    .await?;
    client.close_within(Duration::from_secs(5)).await;
    Ok(())
}

/// Suspends this process. It does not await, so `run` cannot drop the work before the next write starts.
fn pause() -> io::Result<()> {
    println!("pause");
    // The parent may kill this process first, and `kill` would then print an error.
    Command::new("kill").args(["-STOP", &process::id().to_string()]).stderr(Stdio::null()).status().map(drop)
}

/// Returns the fields of the export. Deletes it and lets its mark expire, to leave the server clean.
async fn take_export(url: &str, id: &str) -> Result<BTreeMap<String, String>> {
    let (client, fence) = service::connect(url).await.map_err(|error| error as Box<dyn Error>)?;
    let fence = fence.keep_marks(Duration::from_secs(10));
    let hash = format!("export:{{{id}}}");
    let guard = client.lock(&format!("lock:export:{id}"))?.acquire().await?;
    let claim = fence.claim(&guard.token(), format!("mark:{hash}")).await?;
    let fields = claim.call(FencedCommand::new("HGETALL").key(&hash)).await?;
    claim.call(FencedCommand::new("DEL").key(&hash)).await?;
    guard.release().await?.into_result()?;
    Ok(fields.convert()?)
}

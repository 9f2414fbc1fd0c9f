// A long export that saves fenced checkpoints, and resumes on another instance. It needs `leasehold`,
// `leasehold-fencing` and `tokio`.
//
// `cargo run -p leasehold-examples --example export` runs it through a kill and a pause of its holder.

use std::collections::HashSet;
use std::error::Error;
use std::time::Duration;

use leasehold::Client;
use leasehold::fred::types::Value;
use leasehold_fencing::{FencedCommand, RedisClaim, RedisFence};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// Creates the one client and the one fence of this process.
pub(crate) async fn connect(url: &str) -> Result<(Client, RedisFence)> {
    let client = Client::connect(url).await?;
    let fence = client.redis_fence("lock:export")?;
    Ok((client, fence))
}

/// Waits for the lock of the export `id`, and writes the pages that are still missing.
///
/// Call it on several instances, so that one takes over if the holder dies. It is safe to call again after an error.
/// A request to stop affects only the current holder, so a waiting instance continues the export.
///
/// If a replica is missing, a failover just after the export can still lose pages, although the call succeeds. Another call
/// restores them.
///
/// The next holder renders an interrupted page again. Any output of `render` outside the fence, such as a file or an
/// upload, must therefore be safe to repeat, even by a former holder that wakes up late.
///
/// `render` must not block its thread, or the loss of the lock cannot interrupt it. Use `spawn_blocking` for such work.
pub(crate) async fn export<F: Future<Output = Result<String>>>(
    client: &Client,
    fence: &RedisFence,
    id: &str,
    pages: u64,
    render: impl Fn(u64) -> F,
) -> Result<()> {
    // The braces are a hash tag, which keeps the data and its mark in one hash slot of a cluster.
    let hash = format!("export:{{{id}}}");
    let mark = format!("mark:export:{{{id}}}");
    let lock = client.lock(&format!("lock:export:{id}"))?;

    // If the lock is lost, `run` drops the work at its next await and fails with `Lost`.
    let work = lock.run(|held| async move {
        // After the claim, no earlier holder can move the checkpoint.
        let read = FencedCommand::new("HGET").key(&hash).arg("checkpoint");
        let (claim, checkpoint) = fence.claim_and_call(&held.token(), &mark, read).await?;
        let mut checkpoint = checkpoint.convert::<Option<u64>>()?.unwrap_or(0);

        let mut missing: Vec<u64> = (checkpoint + 1..=pages).collect();
        loop {
            for page in missing {
                if held.is_stop_requested() {
                    // `into_result` then fails with `Stopped`, or with `Closed` at a shutdown.
                    return Ok(());
                }
                let content = render(page).await?;
                checkpoint = checkpoint.max(page);
                // One command stores the page and its checkpoint, so a crash cannot separate them.
                let save = FencedCommand::new("HSET").key(&hash).arg(format!("page:{page}")).arg(content);
                call_idempotent(&claim, save.arg("checkpoint").arg(checkpoint.to_string())).await?;
            }
            // A failover while a replica is missing can lose a page without an error. The next page then moves the
            // checkpoint past it.
            let stored: HashSet<String> =
                call_idempotent(&claim, FencedCommand::new("HKEYS").key(&hash)).await?.convert()?;
            missing = (1..=pages).filter(|page| !stored.contains(&format!("page:{page}"))).collect();
            if missing.is_empty() {
                return Ok(());
            }
        }
    });
    work.await?.into_result()
}

/// Runs a command that is safe to run twice, and repeats it after a temporary error. The loss of the lock ends the attempts.
async fn call_idempotent(claim: &RedisClaim, command: FencedCommand) -> Result<Value> {
    loop {
        match claim.call(command.clone()).await {
            Err(error) if error.is_temporary() => tokio::time::sleep(Duration::from_millis(100)).await,
            result => return Ok(result?),
        }
    }
}

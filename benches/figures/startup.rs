//! Measures the time to connect and acquire a first lock, against connecting and running one script.

use std::time::{Duration, Instant};

use fred::interfaces::{ClientLike, LuaInterface};
use leasehold::Client;
use rslock::LockManager;

use crate::measure::{Failure, Ratio, Results, Target, raw_client, start_server};

const ROUNDS: usize = 25;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let (mut vs_baseline, mut vs_rslock) = (Ratio::default(), Ratio::default());
    for round in 0..=results.rounds(ROUNDS) {
        let started = Instant::now();
        let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
        let guard = client.lock("first")?.try_acquire().await?.acquired().ok_or("the lock is busy")?;
        let elapsed = started.elapsed();
        let _ = guard.release().await?;
        client.close_within(Duration::from_secs(1)).await;

        let started = Instant::now();
        let fred = raw_client(&server).await?;
        let key = format!("{}first", server.prefix());
        let script = "return redis.call('EXISTS', KEYS[1])";
        fred.eval::<i64, _, _, _>(script, vec![key], Vec::<String>::new()).await?;
        let baseline = started.elapsed();
        fred.quit().await?;

        let started = Instant::now();
        let rslock = LockManager::new(vec![server.admin_url()]);
        let lock = rslock.lock("peer:first", Duration::from_secs(30)).await;
        let peer = started.elapsed();
        rslock.unlock(&lock.map_err(|error| format!("rslock: {error:?}"))?).await;
        // Round 0 is a warm-up.
        if round > 0 {
            vs_baseline.record(elapsed, baseline);
            vs_rslock.record(elapsed, peer);
        }
    }
    vs_baseline.report(results, "connect and acquire vs connect and one script", Target::None);
    vs_rslock.report(results, "connect and acquire vs rslock", Target::None);
    Ok(())
}

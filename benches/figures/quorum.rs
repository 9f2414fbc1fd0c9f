//! Measures an uncontended acquire and release on a quorum of servers. Compares it with rslock, and with a
//! replay of the same scripts that waits for the fastest majority.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use fred::clients::Client as FredClient;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use leasehold::{Lock, QuorumClient};
use leasehold_testkit::Server;
use rslock::LockManager;

use crate::measure::{
    Call, Failure, Ratio, Results, Target, raw_client, record_calls, simple_lock, start_pinned,
};

const ROUNDS: usize = 45;
const PAIRS: u32 = 60;
/// How far replayed tokens are ahead of the clock. It is longer than a round.
const TOKEN_LEAD: Duration = Duration::from_millis(500);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    for count in [3, 5] {
        measure_servers(count, results).await?;
    }
    Ok(())
}

async fn measure_servers(count: usize, results: &mut Results) -> Result<(), Failure> {
    let mut servers = Vec::new();
    for _ in 0..count {
        servers.push(start_pinned(Server::dedicated()).await);
    }
    servers[0].version().clone_into(&mut results.server);
    let urls = servers.iter().map(Server::url);
    let client =
        QuorumClient::builder(urls).prefix(servers[0].prefix()).settle(Duration::ZERO).connect().await?;
    let lock = client.lock("bench")?;
    time_library(&lock).await?;
    // Record each server's calls separately: the first server has the queue and gets a different release.
    let (mut replays, mut simple) = (Vec::new(), Vec::new());
    for server in &servers {
        let calls = record_calls(server, async {
            let _ = lock.try_acquire().await?.acquired().ok_or("the lock is busy")?.release().await?;
            // The library does not wait for the slowest server, so give that call time to arrive.
            tokio::time::sleep(Duration::from_millis(20)).await;
            Ok(())
        });
        let [vote, release] = &calls.await?[..] else { return Err("two calls are expected".into()) };
        let fred = raw_client(server).await?;
        simple.push((fred.clone(), simple_lock(server, "plain").await));
        // Replay on a different lock, so that the replayed tokens do not overtake the library's.
        replays.push((fred, [vote, release].map(|call| call.with_name("bench", "floor"))));
    }
    let peer = LockManager::new(servers.iter().map(Server::admin_url).collect::<Vec<_>>());
    time_rslock(&peer).await?;
    let (mut vs_baseline, mut vs_rslock, mut via_fred) =
        (Ratio::default(), Ratio::default(), Ratio::default());
    for _ in 0..results.rounds(ROUNDS) {
        let ours = time_library(&lock).await?;
        vs_baseline.record(ours, time_raw_calls(&replays, true).await?);
        let theirs = time_rslock(&peer).await?;
        vs_rslock.record(ours, theirs);
        via_fred.record(time_raw_calls(&simple, false).await?, theirs);
    }
    vs_baseline.report(results, &format!("time vs replay, {count} servers"), Target::AtMost(1.3, ""));
    vs_rslock.report(results, &format!("time vs rslock, {count} servers"), Target::None);
    via_fred.report(
        results,
        &format!("time of rslock's commands through fred vs rslock, {count} servers"),
        Target::None,
    );
    Ok(())
}

async fn time_library(lock: &Lock) -> Result<Duration, Failure> {
    let started = Instant::now();
    for _ in 0..PAIRS {
        let _ = lock.try_acquire().await?.acquired().ok_or("the lock is busy")?.release().await?;
    }
    Ok(started.elapsed() / PAIRS)
}

/// Times the calls on all servers, waiting for a majority. If `votes` is set, each first call proposes a
/// token ahead of the servers' clocks, as the library does. A lower token would cause extra work on the
/// servers.
async fn time_raw_calls(replays: &[(FredClient, [Call; 2])], votes: bool) -> Result<Duration, Failure> {
    #[expect(clippy::disallowed_methods, reason = "the servers run on this machine and share its clock")]
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_micros();
    let pairs = (0..u128::from(PAIRS)).map(|pair| {
        let min_token = (now + TOKEN_LEAD.as_micros() + pair).to_string();
        let prepare = |[first, last]: &[Call; 2]| {
            [if votes { first.with_last(min_token.clone()) } else { first.clone() }, last.clone()]
        };
        replays.iter().map(|(fred, calls)| (fred, prepare(calls))).collect()
    });
    let pairs: Vec<Vec<(&FredClient, [Call; 2])>> = pairs.collect();
    let started = Instant::now();
    // Keep the calls that are not awaited alive, because a dropped request may never be sent.
    let mut pending = None;
    for pair in &pairs {
        for call in 0..2 {
            let mut replies: FuturesUnordered<_> =
                pair.iter().map(|(fred, calls)| calls[call].send(fred)).collect();
            let mut majority = replays.len() / 2 + 1;
            while let Some(reply) = replies.next().await {
                reply?;
                majority = majority.saturating_sub(1);
                if majority == 0 {
                    break;
                }
            }
            pending = Some(replies);
        }
    }
    drop(pending);
    Ok(started.elapsed() / PAIRS)
}

async fn time_rslock(peer: &LockManager) -> Result<Duration, Failure> {
    let started = Instant::now();
    for _ in 0..PAIRS {
        let lock = peer.lock("peer", Duration::from_secs(30)).await.map_err(|error| format!("{error:?}"))?;
        peer.unlock(&lock).await;
    }
    Ok(started.elapsed() / PAIRS)
}

//! An uncontended acquire and release on many servers, beside the same scripts sent bare to all at once, where the
//! slowest of the fastest majority counts; and beside another client of the same algorithm.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use fred::clients::Client as Fred;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use leasehold::{Lock, QuorumClient};
use leasehold_testkit::Server;
use rslock::LockManager;

use crate::measure::{Bound, Call, Failure, Ratio, Sheet, apart, bare, plainest, recorded};

const ROUNDS: usize = 45;
const PAIRS: u32 = 60;
/// More than a round takes.
const AHEAD: Duration = Duration::from_millis(500);

pub(crate) async fn measure(sheet: &mut Sheet) -> Result<(), Failure> {
    for count in [3, 5] {
        of(count, sheet).await?;
    }
    Ok(())
}

async fn of(count: usize, sheet: &mut Sheet) -> Result<(), Failure> {
    let mut servers = Vec::new();
    for _ in 0..count {
        servers.push(apart(Server::own()).await);
    }
    servers[0].version().clone_into(&mut sheet.server);
    let urls = servers.iter().map(Server::url);
    let client =
        QuorumClient::builder(urls).prefix(servers[0].prefix()).settle(Duration::ZERO).connect().await?;
    let lock = client.lock("bench")?;
    library(&lock).await?;
    // The first server has the queue, and another release than the others.
    let (mut freds, mut plain) = (Vec::new(), Vec::new());
    for server in &servers {
        let calls = recorded(server, async {
            let _ = lock.try_acquire().await?.acquired().ok_or("the lock is free")?.release().await?;
            // The answer of the slowest is not waited for.
            tokio::time::sleep(Duration::from_millis(20)).await;
            Ok(())
        });
        let [vote, release] = &calls.await?[..] else { return Err("two calls are expected".into()) };
        let fred = bare(server).await?;
        plain.push((fred.clone(), plainest(server, "plain").await));
        // Of a lock of its own: its votes have tokens that the library's would be behind.
        freds.push((fred, [vote, release].map(|call| call.with_name("bench", "floor"))));
    }
    let peer = LockManager::new(servers.iter().map(Server::open_url).collect::<Vec<_>>());
    other(&peer).await?;
    let (mut beside_floor, mut beside_peer, mut client) =
        (Ratio::default(), Ratio::default(), Ratio::default());
    for _ in 0..sheet.rounds(ROUNDS) {
        let ours = library(&lock).await?;
        beside_floor.note(ours, floor(&freds, true).await?);
        let theirs = other(&peer).await?;
        beside_peer.note(ours, theirs);
        client.note(floor(&plain, false).await?, theirs);
    }
    beside_floor.say(sheet, &format!("acquire and release on {count} servers"), Bound::Most(1.3, ""));
    beside_peer.say(sheet, &format!("the same, beside rslock on {count}"), Bound::None);
    client.say(
        sheet,
        &format!("rslock's commands through fred, a majority's answers, beside it on {count}"),
        Bound::None,
    );
    Ok(())
}

async fn library(lock: &Lock) -> Result<Duration, Failure> {
    let began = Instant::now();
    for _ in 0..PAIRS {
        let _ = lock.try_acquire().await?.acquired().ok_or("the lock is free")?.release().await?;
    }
    Ok(began.elapsed() / PAIRS)
}

/// `votes`: the first calls ask for tokens that no server's clock has reached, as the library's do. Else they would have
/// the servers do more.
async fn floor(freds: &[(Fred, [Call; 2])], votes: bool) -> Result<Duration, Failure> {
    #[expect(clippy::disallowed_methods, reason = "the servers' clock is the same one")]
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_micros();
    let pairs = (0..u128::from(PAIRS)).map(|pair| {
        let least = (now + AHEAD.as_micros() + pair).to_string();
        let of = |[first, last]: &[Call; 2]| {
            [if votes { first.with_last(least.clone()) } else { first.clone() }, last.clone()]
        };
        freds.iter().map(|(fred, calls)| (fred, of(calls))).collect()
    });
    let pairs: Vec<Vec<(&Fred, [Call; 2])>> = pairs.collect();
    let began = Instant::now();
    // Those that are not waited for: a request that is dropped may never be sent.
    let mut late = None;
    for pair in &pairs {
        for call in 0..2 {
            let mut answers: FuturesUnordered<_> =
                pair.iter().map(|(fred, calls)| calls[call].send(fred)).collect();
            let mut majority = freds.len() / 2 + 1;
            while let Some(answer) = answers.next().await {
                answer?;
                majority = majority.saturating_sub(1);
                if majority == 0 {
                    break;
                }
            }
            late = Some(answers);
        }
    }
    drop(late);
    Ok(began.elapsed() / PAIRS)
}

async fn other(peer: &LockManager) -> Result<Duration, Failure> {
    let began = Instant::now();
    for _ in 0..PAIRS {
        let lock = peer.lock("peer", Duration::from_secs(30)).await.map_err(|error| format!("{error:?}"))?;
        peer.unlock(&lock).await;
    }
    Ok(began.elapsed() / PAIRS)
}

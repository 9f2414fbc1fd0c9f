//! Runs each driver command once, to check a new peer or a new version of one.

use std::time::Duration;

use leasehold_testkit::{Admin, Server};

use super::clock::now;
use super::driver::{Driver, Turn};
use super::libraries::{Peer, peers};
use super::peer::Failure;

const LEASE: Duration = Duration::from_secs(3);

/// Checks each peer whose name contains `filter`, and prints one line for it.
///
/// # Errors
///
/// Fails if an installed peer does not work. Peers that cannot be installed are skipped.
pub(crate) async fn check(filter: &str) -> Result<(), Failure> {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let mut failed = Vec::new();
    for peer in peers().filter(|peer| peer.name.contains(filter)) {
        let status = match peer.prepare().await {
            Err(reason) => format!("skipped: {reason}"),
            Ok(()) => exercise(&peer, &server.admin_url(), &mut admin).await.unwrap_or_else(|failure| {
                failed.push(peer.name);
                format!("FAILED: {failure}")
            }),
        };
        println!("{}: {status}", peer.name);
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", ")).into()) }
}

async fn exercise(peer: &Peer, url: &str, admin: &mut Admin) -> Result<String, Failure> {
    let mut one = peer.start(url).await?;
    let mut other = peer.start(url).await?;
    let pair = one.pairs("check-pairs", 64, 1_000).await? / 1_000;

    let hold = Duration::from_millis(5);
    let until = now() + 2_000_000_000;
    let turns = async |driver: &mut Driver| driver.turns("check-turns", 4, hold, until).await;
    let (mut turns, other_turns) = tokio::try_join!(turns(&mut one), turns(&mut other))?;
    turns.extend(other_turns);
    turns.retain(|turn| turn.acquired < until);
    turns.sort_unstable_by_key(|turn: &Turn| turn.acquired);
    if turns.windows(2).any(|pair| pair[1].acquired < pair[0].releasing) {
        return Err("two tasks held the lock at the same time".into());
    }

    // The second driver has to wait until the killed holder's lease expires.
    one.hold("check-crash", LEASE).await?;
    let killed = one.kill().await?;
    let after = Duration::from_nanos(other.hold("check-crash", LEASE).await?.saturating_sub(killed));
    other.release().await?;

    other.hold("check-loss", LEASE).await?;
    let flushed = now();
    admin.call(&["FLUSHALL"]).await;
    let lost = other.lost(LEASE * 2).await?.map(|lost| Duration::from_nanos(lost.saturating_sub(flushed)));
    // Releasing a lost lock may fail.
    let _ = other.release().await;
    other.pairs("check-after", 1, 10).await?;

    let lost = lost.map_or("never".to_owned(), |lost| format!("{lost:.1?}"));
    Ok(format!(
        "{} {}: {pair:.0?} per pair, {} turns, takeover after {after:.1?}, loss reported: {lost}",
        peer.language.name,
        other.version(),
        turns.len(),
    ))
}

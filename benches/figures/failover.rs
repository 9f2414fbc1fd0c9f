//! Counts the failovers after which a second client acquires a lock whose holder still has most of its lease.
//!
//! One primary, one replica and three Sentinels start for each round, and the link to the replica is delayed. The primary
//! is cut off and killed as soon as a client has its lock. Once the replica is promoted, a second client asks for the lock.
//! The clients have their default options, and the default lease.

use std::time::Duration;

use leasehold_testkit::{Direction, Sentinel, Server};

use super::drivers::{lock, sentinel_url};
use crate::measure::Better::Lower;
use crate::measure::{Cell, Failure, NO_BINARY, Results, Table};
use crate::peers::{LEASEHOLD, Peer, Rush, now, peers};

pub(super) const PEERS: [&str; 3] = ["rslock", "redisson", "redisson-fair"];

const ROUNDS: usize = 3;
const LEASE: Duration = Duration::from_secs(30);
/// The delay of the link to the replica, in each direction.
const DELAY: Duration = Duration::from_millis(50);
/// How long the second client keeps asking, and the limit of each of its calls.
const ASKING: Duration = Duration::from_secs(2);
const LIMIT: Duration = Duration::from_millis(500);

/// How the clients find the primary.
#[derive(Clone, Copy)]
enum Discovery {
    /// They have the address of the current primary, as with a hosted service.
    Address,
    Sentinel,
}

impl Discovery {
    fn url(self, group: &Sentinel, primary: &Server) -> Result<String, Failure> {
        match self {
            Self::Address => Ok(primary.admin_url()),
            Self::Sentinel => sentinel_url(group),
        }
    }
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let mut table = Table::new("Library", &[("One address", "", Lower), ("Sentinel", "", Lower)]);
    let others = peers().filter(|peer| !results.quick && PEERS.contains(&peer.name));
    for peer in [LEASEHOLD].into_iter().chain(others).collect::<Vec<_>>() {
        match row(peer, results).await {
            Ok(cells) => table.push(peer.name, cells),
            Err(reason) => results.missing(peer.name, reason),
        }
    }
    results.table("failover", table);
    Ok(())
}

async fn row(peer: Peer, results: &mut Results) -> Result<[Cell; 2], Failure> {
    peer.prepare().await?;
    let by_address = count_second_holders(peer, Discovery::Address, results).await?;
    if peer.name == "rslock" {
        return Ok([by_address, Cell::Text("not supported".into())]);
    }
    Ok([by_address, count_second_holders(peer, Discovery::Sentinel, results).await?])
}

async fn count_second_holders(
    peer: Peer,
    discovery: Discovery,
    results: &mut Results,
) -> Result<Cell, Failure> {
    let rounds = results.rounds(ROUNDS);
    let mut count = 0;
    for _ in 0..rounds {
        let group = Sentinel::builder().relayed().start().await.ok_or(NO_BINARY)?;
        group.primary().await.version().clone_into(&mut results.server);
        count += usize::from(has_second_holder(peer, discovery, &group).await?);
    }
    Ok(Cell::Text(format!("{count} of {rounds}")))
}

async fn has_second_holder(peer: Peer, discovery: Discovery, group: &Sentinel) -> Result<bool, Failure> {
    let old = group.primary().await;
    let relay = group.relay().ok_or("no relay")?;
    // Only the replica and the Sentinels have connected so far, so the clients are not delayed.
    for connection in relay.conns() {
        connection.delay(Direction::Both, DELAY);
    }
    let lock = lock(peer);
    let mut holder = peer.connect(&discovery.url(group, old)?).await?;
    let acquired = holder.hold(&lock, LEASE).await?;
    relay.refuse();
    relay.cut();
    old.kill().await;

    let new = group.wait_until_replaced(old).await;
    let mut second = peer.connect(&discovery.url(group, new)?).await?;
    let from = now();
    let until = from + u64::try_from(ASKING.as_nanos())?;
    let tally = second.rush(&lock, Rush { tasks: 1, hold: LIMIT, limit: LIMIT, from, until }).await?;
    if Duration::from_nanos(now() - acquired) >= LEASE {
        return Err("the failover has outlasted the lease".into());
    }
    if tally.holds == 0 && tally.busy == 0 {
        return Err("the second client has neither acquired the lock nor found it busy".into());
    }
    Ok(tally.holds > 0)
}

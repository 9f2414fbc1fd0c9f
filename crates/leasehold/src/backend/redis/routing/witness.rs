//! Asks the servers that could replace a primary whether it still is one.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::timeout;

use super::cluster;
use super::map::{Routes, Shard, ShardWitness};
use super::sentinel::status::Sentinels;
use super::vote::Vote;
use crate::backend::api::{BackendError, Result};
use crate::backend::redis::conn::Address;
use crate::backend::redis::node::acknowledge::witness::{TIME_LIMIT, Witness};
use crate::types::Topology;

/// The most primaries that vote, including the one in question. More would cause a storm of connections.
const MAX_PRIMARIES: usize = 5;

/// With fewer voters, no majority remains when one fails, so silence counts as consent.
const MIN_VOTERS: usize = 3;

/// The most round trips that a reply takes, including a new connection with TLS.
const ROUND_TRIPS: u32 = 8;

impl ShardWitness {
    fn upgrade(&self) -> Option<(Arc<Routes>, Arc<Shard>)> {
        self.routes.upgrade().zip(self.shard.upgrade())
    }
}

#[async_trait]
impl Witness for ShardWitness {
    async fn listed_replicas(&self) -> Result<u32> {
        let (routes, shard) = self.upgrade().ok_or_else(BackendError::closed)?;
        if routes.connector.config.topology == Topology::Sentinel {
            return Ok(routes.sentinels.borrow().most_replicas());
        }
        // A lazy client, or one that was redirected, can use a primary before any slot map has listed it.
        let is_unlisted = shard.replicas.lock().is_none();
        if is_unlisted
            && cluster::is_cluster(&routes)
            && let Err(error) = cluster::reload(&routes, true).await
            && error.is_temporary()
        {
            return Err(error);
        }
        Ok(shard.replicas.lock().unwrap_or(0))
    }

    async fn confirm(&self, round_trip: Duration) -> Result<(), String> {
        let (routes, shard) = self.upgrade().ok_or("it is no longer the primary")?;
        let limit = TIME_LIMIT + round_trip * ROUND_TRIPS;
        let (votes, voters, noun) = if routes.connector.config.topology == Topology::Sentinel {
            let (votes, voters) = ask_sentinels(&routes, &shard.address, limit).await;
            (votes, voters, "Sentinels")
        } else {
            let (votes, voters) = ask_primaries(&routes, &shard.address, limit).await;
            (votes, voters, "primaries")
        };
        if is_confirmed(&votes, voters) {
            Ok(())
        } else if votes.contains(&Vote::Veto) {
            Err("a Sentinel reports a failover".to_owned())
        } else {
            Err(format!("only {} of {voters} {noun} confirm that it is still the primary", count_yes(&votes)))
        }
    }
}

fn count_yes(votes: &[Vote]) -> usize {
    votes.iter().filter(|vote| **vote == Vote::Yes).count()
}

/// Half of the voters suffice, because the others are then too few to start a failover.
fn is_confirmed(votes: &[Vote], voters: usize) -> bool {
    if voters < MIN_VOTERS {
        count_yes(votes) == votes.len()
    } else {
        !votes.contains(&Vote::Veto) && count_yes(votes) * 2 >= voters
    }
}

/// Has every listed Sentinel asked again. Returns the votes that arrive within `limit`, and the number of Sentinels.
async fn ask_sentinels(routes: &Routes, primary: &Address, limit: Duration) -> (Vec<Vote>, usize) {
    let started = routes.connector.now();
    let voters = routes.endpoint.route.seeds.len();
    let is_decided = |sentinels: &Sentinels| {
        let votes = sentinels.votes(primary, started);
        // Any Sentinel may have a veto, so only those that are known to be down are not awaited.
        votes.len() == voters
            || (votes.len() + sentinels.failures() == voters && is_confirmed(&votes, voters))
    };
    routes.connector.trouble.notify_one();
    let _ = timeout(limit, routes.sentinels.wait_for(is_decided)).await;
    (routes.sentinels.borrow().votes(primary, started), voters)
}

/// Reads the slot maps of other primaries, if there are any. Returns the votes that arrive within `limit`, and the
/// number of voters. Both include `primary`.
async fn ask_primaries(routes: &Routes, primary: &Address, limit: Duration) -> (Vec<Vote>, usize) {
    let mut others = routes.map.borrow().primaries();
    others.retain(|other| other.address != *primary);
    // Preferring those with an open connection would favour the client's side of a partition.
    routes.connector.rng.shuffle(&mut others);
    others.truncate(MAX_PRIMARIES - 1);
    let voters = others.len() + 1;
    let mut replies: FuturesUnordered<_> =
        others.iter().map(|other| cluster::names_primary(routes, &other.address, primary)).collect();
    let mut votes = vec![Vote::Yes];
    let collect = async {
        while let Some(reply) = replies.next().await {
            votes.extend(reply.ok().map(|names_it| if names_it { Vote::Yes } else { Vote::No }));
            if voters >= MIN_VOTERS && is_confirmed(&votes, voters) {
                break;
            }
        }
    };
    let _ = timeout(limit, collect).await;
    (votes, voters)
}

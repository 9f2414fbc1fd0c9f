//! A fenced call waits for a primary before it is sent, and for the replicas afterwards.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::*;
use crate::simulation::world::Layout::OneAddress;

const COUNT: &str = "count:{a}";

#[test]
fn a_claim_and_a_write_succeed_only_once_the_replica_has_them() {
    for (ack, is_replicated) in [(None, true), (Some(Ack::replicas(1)), true), (Some(Ack::none()), false)] {
        Fixture::run(OneAddress, async |f| {
            f.world.network().machines[1].replication_delay = MOMENT * 2;
            let builder = ack.into_iter().fold(f.builder(), crate::ClientBuilder::acknowledge);
            let claim = claim_of(&f.connect(builder).await).await;
            assert_eq!(f.has(1, MARK), is_replicated);
            increment(&claim).await.unwrap();
            assert_eq!(f.has(1, COUNT), is_replicated);
            assert_eq!(f.server(0, |server| server.entries()[MARK.as_bytes()].expires_at()), None);
        });
    }
}

#[test]
fn a_write_that_frees_memory_is_acknowledged_on_a_full_server() {
    Fixture::run(OneAddress, async |f| {
        let claim = claim_of(&f.connect(f.builder()).await).await;
        increment(&claim).await.unwrap();
        f.world.network().machines[1].replication_delay = MOMENT * 2;
        f.server(0, |server| server.set_full(true));
        call(&claim, FencedCommand::new("DEL").key(COUNT).key(MARK)).await.unwrap();
        assert!(!f.has(1, COUNT) && !f.has(0, MARK));
    });
}

#[test]
fn a_stale_token_is_refused_without_waiting_for_the_replica() {
    Fixture::run(OneAddress, async |f| {
        let fence = f.connect(f.builder()).await.redis_fence("a").unwrap();
        claim(&fence).await;
        f.freeze(1..2, true);
        let stale = Token::new("a", 6, [2; 16]).unwrap();
        assert!(within(MOMENT, fence.claim(&stale, MARK)).await.unwrap_err().is_refused());
        let claimed = fence.timeout(SECOND).claim(&Token::new("a", 8, [3; 16]).unwrap(), MARK).await;
        let error = claimed.unwrap_err().to_string();
        assert!(error.contains("did not acknowledge in time") && error.contains("may or may not"), "{error}");
    });
}

/// The new primary has no replica, so it would acknowledge a later write at once.
#[test]
fn a_write_that_a_failover_has_lost_does_not_succeed() {
    for (layout, shard) in [(OneAddress, 0), (Sentinel, 0), (Cluster, SHARD)] {
        Fixture::run(layout, async |mut f| {
            let claim = claim_of(&f.connect(f.builder()).await).await;
            let write = async {
                sleep(MOMENT * 2).await;
                increment(&claim).await
            };
            let (result, ()) = join!(write, f.deployment.fail_over(shard, Failover::CrashWithLag));
            assert!(result.unwrap_err().details().contains("may or may not"));
            assert_eq!(increment(&claim).await.unwrap(), Some(1));
        });
    }
}

#[test]
fn a_call_waits_for_the_next_primary() {
    for (layout, shard) in [(OneAddress, 0), (Sentinel, 0), (Cluster, SHARD)] {
        Fixture::run(layout, async |mut f| {
            f.deployment.set_detection(SECOND * 30);
            let claim = claim_of(&f.connect(f.builder()).await).await;
            let write = async {
                sleep(SECOND).await;
                within(SECOND * 33, increment(&claim)).await
            };
            let (result, ()) = join!(write, f.deployment.fail_over(shard, Failover::Crash));
            assert_eq!(result.unwrap(), Some(1));
        });
    }
}

#[test]
fn a_call_waits_while_the_server_is_loading_or_is_a_replica() {
    let switches: [fn(&mut leasehold_model::Server, bool); 2] =
        [leasehold_model::Server::set_loading, leasehold_model::Server::set_replica];
    for switch in switches {
        Fixture::run(Standalone, async |f| {
            let claim = claim_of(&f.connect(f.builder()).await).await;
            f.server(0, |server| switch(server, true));
            let mut write = Box::pin(increment(&claim));
            assert_pending(SECOND * 10, &mut write).await;
            f.server(0, |server| switch(server, false));
            assert_eq!(within(SECOND * 2, write).await.unwrap(), Some(1));
        });
    }
}

#[test]
fn ten_thousand_calls_wait_for_a_primary_until_the_client_has_closed() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(f.builder()).await;
        let claim = claim_of(&client).await;
        f.kill(0);
        sleep(MOMENT).await;
        let mut calls: FuturesUnordered<_> = (0..10_001).map(|_| increment(&claim)).collect();
        assert_error(within(SECOND + MOMENT, calls.next()).await.unwrap(), &FredKind::IO, &["has not run"]);
        assert_pending(SECOND, calls.next()).await;
        let (results, ()) = join!(within(SECOND, calls.collect::<Vec<_>>()), client.close_within(SECOND));
        for result in results {
            assert_error(result, &FredKind::Canceled, &["has not run"]);
        }
    });
}

#[test]
fn a_write_in_flight_to_a_demoted_primary_gets_its_refusal_and_is_sent_again() {
    Fixture::run(Sentinel, async |mut f| {
        let claim = claim_of(&f.connect(Client::builder("redis://redis-0a")).await).await;
        sleep(SECOND).await;
        f.deployment.replace_primary(0).await;
        // The refusal of the first write opens a new connection while the second is still on its way.
        let mut faults = [None, Some(RequestFault::Delayed(MOMENT))].into_iter();
        f.world.network().on_request(f.process.host, move |name| {
            if name.starts_with(b"EVAL") { faults.next().flatten() } else { None }
        });
        let (first, second) = join!(increment(&claim), increment(&claim));
        assert_eq!(first.unwrap().max(second.unwrap()), Some(2));
    });
}

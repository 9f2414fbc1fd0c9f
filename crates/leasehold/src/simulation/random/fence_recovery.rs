//! Checks that the fence of each client works again after faults.

use std::time::Duration;

use leasehold_fencing::Token;
use tokio::time::sleep;

use super::fenced::key;
use super::fleet::{Fleet, Member};
use super::workload::LOCKS;
use crate::simulation::ms;
use crate::simulation::world::World;

/// Five round trips open a connection, and one closes its predecessor on the server.
const OPENING_ROUND_TRIPS: u32 = 6;

/// The longest backoff between a close and the first attempt to reconnect.
const FIRST_BACKOFF: Duration = ms(40);

const RETRY_DELAY: Duration = ms(10);

/// The time in which a client opens the connections that it can do without.
const SETTLING_TIME: Duration = Duration::from_secs(25);

/// A write succeeds at the first attempt, in the slot of each lock that the workers have written under.
pub(super) async fn check_recovered(fleet: &Fleet, Member { single, process, .. }: &Member) {
    let Some(client) = single else { return };
    for lock in LOCKS {
        let token = Token::new(key(&process.name, lock), 1, [1; 16]).unwrap();
        let result = fleet.shared.fenced.write(client, &token, 0).await;
        assert!(result.is_ok(), "the fence of {} has not recovered: {result:?}", process.name);
    }
}

/// After all connections have closed, fenced calls work later than lock calls only by the opening of their own connections.
pub(super) async fn check_reconnection(
    world: &World,
    fleet: &Fleet,
    Member { single, process, link, .. }: &Member,
) {
    let Some(client) = single else { return };
    let lock = client.lock(&process.name).unwrap();
    let token = Token::new(lock.name(), 1, [1; 16]).unwrap();
    let round_trip = (ms(fleet.plan.max_latency) + link.distance) * 2;
    for handshake_delay in [ms(3_000), ms(world.rng().u64(..3_000)), link.handshake_delay] {
        fleet.shared.fenced.write(client, &token, 0).await.unwrap();
        world.network().delay_handshakes(process.host, handshake_delay);
        world.network().reset_all(process.host);
        let (of_locks, of_fence) = tokio::join!(
            biased;
            first_success(world, async || lock.inspect().await.is_ok()),
            first_success(world, async || fleet.shared.fenced.write(client, &token, 0).await.is_ok()),
        );
        let opening = FIRST_BACKOFF + handshake_delay + round_trip * OPENING_ROUND_TRIPS;
        // The wait for the replicas has a connection of its own.
        let opening = opening * (1 + u32::from(fleet.plan.acknowledges()));
        assert!(
            of_fence <= of_locks + opening + round_trip + RETRY_DELAY,
            "the locks of {} worked at {of_locks:?} and its fence at {of_fence:?}, but connecting takes {opening:?}",
            process.name
        );
        sleep(SETTLING_TIME).await;
    }
}

async fn first_success(world: &World, attempt: impl AsyncFn() -> bool) -> Duration {
    while !attempt().await {
        sleep(RETRY_DELAY).await;
    }
    world.now()
}

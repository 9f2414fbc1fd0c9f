//! Sentinels that disagree. The servers are machines 0 and 1, and the Sentinels 2 to 4.

use std::ops::Range;

use leasehold_model::{Mode, Monitored};

use super::*;
use crate::Guard;

const SERVERS: [&str; 2] = ["redis-0a:6379", "redis-0b:6379"];

fn report(f: &Fixture, sentinels: Range<usize>, primary: usize, epoch: u64) {
    for sentinel in sentinels {
        let name = "main".to_owned();
        let primary = SERVERS[primary].to_owned();
        let monitored =
            Monitored { name, primary, epoch, down_after: 1_000, replicas: 1, ..Monitored::default() };
        let mode = Mode::Sentinel(Some(monitored));
        f.server(sentinel, |server| server.set_mode(mode));
    }
}

fn promote(f: &Fixture, server: usize) {
    f.world.network().set_primary(server, None);
    f.world.network().set_primary(1 - server, Some(server));
}

async fn assert_uses(client: &Client, server: usize) {
    sleep(SECOND * 12).await;
    assert_eq!(client.primaries().await.unwrap()[0].address(), SERVERS[server]);
}

/// Returns a holder that has followed a failover to server 1, of which only `sentinels` know.
async fn after_a_failover(f: &Fixture, sentinels: Range<usize>) -> (Client, Guard) {
    let client = f.connect(f.builder().lease(LONG)).await;
    let guard = hold(&client.lock("a").unwrap()).await;
    sleep(MOMENT).await;
    promote(f, 1);
    report(f, sentinels, 1, 1);
    assert_uses(&client, 1).await;
    (client, guard)
}

#[test]
fn a_lower_epoch_is_followed_once_the_primary_refuses_writes() {
    Fixture::run(Sentinel, async |f| {
        let (client, guard) = after_a_failover(&f, 2..5).await;
        report(&f, 2..5, 0, 0);
        assert_uses(&client, 1).await;
        assert_eq!(Trace::current().count("still accepts writes"), 3);
        promote(&f, 0);
        assert_uses(&client, 0).await;
        release(guard).await;
    });
}

#[test]
fn a_sentinel_that_missed_a_reset_cannot_lead_the_client_back() {
    Fixture::run(Sentinel, async |f| {
        let (client, guard) = after_a_failover(&f, 2..5).await;
        f.freeze(4..5, true);
        promote(&f, 0);
        report(&f, 2..4, 0, 0);
        assert_uses(&client, 0).await;
        // It has the highest epoch, and its primary accepts writes again.
        f.world.network().set_primary(1, None);
        f.freeze(4..5, false);
        assert_uses(&client, 0).await;
        assert_eq!(Trace::current().count("too few Sentinels"), 1);
        assert_eq!(Trace::current().count("sentinel=sentinel-2:6379"), 1);
        // The others adopt its configuration, which names a replica.
        promote(&f, 0);
        report(&f, 2..4, 1, 1);
        assert_uses(&client, 0).await;
        assert_eq!(Trace::current().count("only the current primary accepts writes"), 2);
        release(guard).await;
    });
}

#[test]
fn a_sentinel_that_missed_a_failover_cannot_lead_the_client_back() {
    Fixture::run(Sentinel, async |f| {
        f.freeze(4..5, true);
        let (client, _guard) = after_a_failover(&f, 2..4).await;
        // What remains is one side of a partition: the old primary, and a Sentinel that still names it.
        f.world.network().set_primary(0, None);
        (1..4).for_each(|machine| f.kill(machine));
        f.freeze(4..5, false);
        assert_uses(&client, 1).await;
        assert_eq!(Trace::current().count("too few Sentinels"), 1);
        let before = Trace::current().count("no Sentinel reports a primary");
        f.kill(4);
        sleep(SECOND * 5).await;
        assert_eq!(Trace::current().count("no Sentinel reports a primary"), before + 1);
    });
}

#[test]
fn a_sentinel_without_the_primary_is_asked_again_on_the_same_connection() {
    Fixture::run(Sentinel, async |f| {
        (2..5).for_each(|sentinel| f.server(sentinel, |server| server.set_mode(Mode::Sentinel(None))));
        let client = f.builder().connect_lazy_in(f.process.environment(true)).unwrap();
        sleep(LEASE).await;
        assert_eq!(f.take_attempts(), 6);
        report(&f, 2..5, 0, 0);
        assert_uses(&client, 0).await;
    });
}

#[test]
fn a_hold_survives_a_killed_primary() {
    Fixture::run(Sentinel, async |mut f| {
        let client = f.builder().connect_lazy_in(f.process.environment(true)).unwrap();
        let guard = hold(&client.lock("a").unwrap()).await;
        f.deployment.fail_over(0, Failover::Crash).await;
        assert_uses(&client, 1).await;
        release(guard).await;
    });
}

/// The new primary has no replica, so its own grants can be used before their claims.
#[test]
fn a_grant_of_the_old_primary_starts_no_hold_after_a_failover() {
    Fixture::run(Sentinel, async |f| {
        let client = f.connect(f.builder().lease(LONG)).await;
        let lock = client.lock("a").unwrap();
        let guard = hold(&lock).await;
        let mut waiter = Box::pin(lock.acquire());
        assert_pending(MOMENT * 3, &mut waiter).await;
        // The reply to the release has the grant, which the replica never receives. The waiter is not polled meanwhile.
        f.world.network().machines[1].replication_delay = LONG;
        release(guard).await;
        f.kill(0);
        f.world.network().set_primary(1, None);
        report(&f, 2..5, 1, 1);
        release(client.lock("b").unwrap().acquire().await.unwrap()).await;
        let guard = waiter.await.unwrap();
        guard.confirm().await.expect("the new primary has the hold");
    });
}

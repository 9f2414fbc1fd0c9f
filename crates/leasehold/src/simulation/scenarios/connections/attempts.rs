//! A server in trouble gets few connection attempts.

use super::*;

#[track_caller]
fn assert_attempts(f: &Fixture, expected: std::ops::RangeInclusive<usize>) {
    let attempts = f.take_attempts();
    assert!(expected.contains(&attempts), "{attempts} attempts");
}

async fn repeat_for(duration: Duration, call: impl AsyncFn()) {
    let started = Instant::now();
    while started.elapsed() < duration {
        join!(call(), sleep(ms(1)));
    }
}

/// The client uses the primary without its Sentinels. Acknowledgement adds a fourth connection.
#[test]
fn an_outage_costs_the_attempts_of_one_connection() {
    for (query, connections) in [("?replicas=0", 3), ("", 4), ("?replicas=1", 4)] {
        Fixture::run(Sentinel, async |f| {
            let client = f.connect(Client::builder(&format!("redis://redis-0a:6379{query}"))).await;
            let guard = hold(&client.lock("a").unwrap()).await;
            sleep(SECOND * 2).await;
            assert_eq!(f.take_attempts(), connections);
            let data = f.world.network().kill(0);
            repeat_for(SECOND * 3, async || drop(guard.confirm().await)).await;
            // Six delays lead up to the cap, which allows two attempts a second. Other connections may try twice.
            assert_attempts(&f, 6..=16);
            f.deployment.start_again(0, data);
            sleep(SECOND * 3).await;
            guard.confirm().await.unwrap();
            assert_eq!(f.connections().len(), connections);
        });
    }
}

#[test]
fn attempts_do_not_pile_up_on_a_server_that_does_not_reply() {
    Fixture::run(Standalone, async |f| {
        f.freeze(0..1, true);
        let client = f.builder().connect_lazy_in(f.process.environment(true)).unwrap();
        sleep(ms(6_500)).await;
        assert_attempts(&f, 2..=3);
        assert!(!client.health().await.is_reachable());
        f.freeze(0..1, false);
        release(hold(&client.lock("a").unwrap()).await).await;
        assert!(client.health().await.is_ready());
    });
}

/// A server that is slow because of new connections must not get a new one at each stall.
#[test]
fn repeated_stalls_do_not_each_open_a_connection() {
    Fixture::run(Standalone, async |f| {
        let lock = f.connect(f.builder().command_timeout(ms(100))).await.lock("a").unwrap();
        f.take_attempts();
        for _ in 0..8 {
            f.freeze(0..1, true);
            join!(lock.inspect(), sleep(ms(500))).0.unwrap_err();
            f.freeze(0..1, false);
            lock.inspect().await.unwrap();
        }
        assert_attempts(&f, 1..=10);
    });
}

/// A demoted server keeps its connections open, but its address may now lead to the new primary.
#[test]
fn fault_f7_reconnects_when_the_server_becomes_a_replica() {
    Fixture::run(Standalone, async |f| {
        let guard = hold(&f.rival().await).await;
        f.take_attempts();
        f.server(0, |server| server.set_replica(true));
        assert!(!assert_fails(guard.confirm().await, Unavailable, "READONLY").may_have_changed_server());
        assert_attempts(&f, 1..=1);
        f.server(0, |server| server.set_replica(false));
        guard.confirm().await.unwrap();
    });
}

#[test]
fn error_replies_do_not_stall_the_connection() {
    Fixture::run(Standalone, async |f| {
        let lock = f.connect(f.builder().command_timeout(ms(100))).await.lock("a").unwrap().no_wait();
        f.server(0, |server| server.set_full(true));
        repeat_for(ms(300), async || drop(lock.acquire().await.unwrap_err())).await;
        assert_attempts(&f, 2..=2);
    });
}

#[test]
fn clusterdown_replies_cause_no_stream_of_connections() {
    Fixture::run(Cluster, async |f| {
        let lock = f.lock(LONG).await.no_wait();
        release(hold(&lock).await).await;
        f.deployment.change_view(f.deployment.shard_of("a") * 2, |view| view.is_down = true);
        f.take_attempts();
        join_all((0..4).map(|_| repeat_for(SECOND * 4, async || drop(lock.acquire().await.unwrap_err()))))
            .await;
        assert_attempts(&f, 1..=44);
    });
}

#[test]
fn watching_for_a_failover_reuses_its_connection() {
    Fixture::run(Cluster, async |f| {
        let lock = f.lock(LONG).await;
        release(hold(&lock).await).await;
        f.deployment.machines().filter(|node| *node != 1).for_each(|node| f.kill(node));
        let mut seen = std::collections::BTreeSet::new();
        for _ in 0..4_000 {
            f.server(1, |server| seen.extend(server.clients()));
            sleep(ms(1)).await;
        }
        // The simulation itself has one connection.
        assert_eq!(seen.len(), 2);
    });
}

//! The connections of `Client::redis_fence`.

mod failovers;
mod migrations;
mod old_marks;
mod timeouts;

use fred::error::{Error, ErrorKind as FredKind};
use futures_util::FutureExt as _;
use leasehold_fencing::{FenceError, FencedCommand, RedisClaim, RedisFence, Token};

use super::*;
use crate::simulation::world::RequestFault;

const MARK: &str = "mark:{a}";

/// The shard of the hash tag `a` in a cluster.
const SHARD: usize = 2;

async fn claim(fence: &RedisFence) -> RedisClaim {
    fence.claim(&Token::new("a", 7, [1; 16]).unwrap(), MARK).await.unwrap()
}

async fn claim_of(client: &Client) -> RedisClaim {
    claim(&client.redis_fence("a").unwrap()).await
}

async fn call(claim: &RedisClaim, command: FencedCommand) -> Result<Option<u64>, Error> {
    match claim.call(command).await {
        Ok(reply) => Ok(reply.as_u64().filter(|_| !reply.is_null())),
        Err(FenceError::Store(error)) => Err(error),
        Err(other) => panic!("{other}"),
    }
}

async fn increment(claim: &RedisClaim) -> Result<Option<u64>, Error> {
    call(claim, FencedCommand::new("INCR").key("count:{a}")).await
}

fn set(value: impl AsRef<[u8]>) -> FencedCommand {
    FencedCommand::new("SET").key("value:{a}").arg(value)
}

async fn write_eventually(claim: &RedisClaim) {
    while increment(claim).await.is_err() {
        sleep(ms(10)).await;
    }
}

#[track_caller]
fn assert_error<T>(result: Result<T, Error>, kind: &FredKind, parts: &[&str]) {
    let error = result.map(drop).unwrap_err();
    assert!(error.kind() == kind && parts.iter().all(|part| error.details().contains(part)), "{error}");
}

/// Applies `fault` to the next script call.
fn inject(f: &Fixture, fault: RequestFault) {
    let mut fault = Some(fault);
    f.world.network().on_request(f.process.host, move |name| fault.take_if(|_| name.starts_with(b"EVAL")));
}

#[test]
fn writes_follow_the_replica_of_a_primary_that_hangs() {
    for (layout, shard) in [(Sentinel, 0), (Cluster, SHARD)] {
        Fixture::run(layout, async |mut f| {
            let claim = claim_of(&f.connect(f.builder()).await).await;
            sleep(SECOND).await;
            let old = f.deployment.primaries()[shard];
            f.freeze(old..old + 1, true);
            join!(
                f.deployment.fail_over(shard, Failover::Isolation),
                within(SECOND * 4, write_eventually(&claim))
            );
            assert!(f.has(f.deployment.primaries()[shard], "count:{a}"));
        });
    }
}

/// The client has no hold, so only the fence can notice that the name has moved.
#[test]
fn writes_follow_a_moved_name_if_the_old_primary_hangs_or_is_demoted() {
    for (layout, shard, url) in [(Sentinel, 0, "redis://redis-0a"), (Cluster, SHARD, "redis://redis-2a")] {
        for hangs in [true, false] {
            Fixture::run(layout, async |mut f| {
                let claim = claim_of(&f.connect(Client::builder(url)).await).await;
                sleep(SECOND).await;
                let old = f.deployment.primaries()[shard];
                f.deployment.replace_primary(shard).await;
                f.freeze(old..old + 1, hangs);
                within(SECOND * 2, write_eventually(&claim)).await;
                assert!(f.has(f.deployment.primaries()[shard], "count:{a}"));
            });
        }
    }
}

#[test]
fn writes_follow_the_locks_while_the_old_server_still_accepts_them() {
    Fixture::run(Sentinel, async |mut f| {
        let claim = claim_of(&f.connect(Client::builder("redis://redis-0a")).await).await;
        sleep(SECOND).await;
        f.deployment.replace_primary(0).await;
        f.world.network().set_primary(0, None);
        f.reset(&f.connections()[..1]);
        sleep(MOMENT * 2).await;
        increment(&claim).await.unwrap();
        assert_eq!([0, 1].map(|server| f.has(server, "count:{a}")), [false, true]);
    });
}

#[test]
fn a_silently_dropped_connection_is_replaced_without_disturbing_the_locks() {
    // A caller with a shorter timeout drops each call before it can time out.
    for own_timeout in [LONG, MOMENT] {
        Fixture::run(Standalone, async |f| {
            let client = f.connect(f.builder().without_push()).await;
            assert_eq!(f.connections().len(), 2, "the fence's connection opens at its first use");
            let claim = claim_of(&client).await;
            let of_locks = f.connections()[..2].to_vec();
            let of_fence = f.connections()[2];
            f.world.network().make_half_open(of_fence);
            let write =
                async { while !matches!(timeout(own_timeout, increment(&claim)).await, Ok(Ok(_))) {} };
            let use_lock = async {
                let lock = client.lock("a").unwrap();
                for _ in 0..15 {
                    release(within(MOMENT, hold(&lock)).await).await;
                    sleep(MOMENT).await;
                }
            };
            join!(within(SECOND * 2, write), use_lock);
            assert_eq!(f.connections()[..2], of_locks);
            assert_eq!(f.connections().len(), 3);
        });
    }
}

#[test]
fn no_write_runs_twice_and_each_error_says_whether_it_may_have_run() {
    Fixture::run(Cluster, async |mut f| {
        let claim = claim(&f.connect(f.builder()).await.redis_fence("a").unwrap().timeout(SECOND)).await;
        let mut rng = f.world.rng();
        f.world.network().on_request(f.process.host, move |name| {
            let faults = [
                RequestFault::Lost,
                RequestFault::ReplyLost,
                RequestFault::Delayed(SECOND * 2),
                RequestFault::ResetAndDelayed(MOMENT),
                RequestFault::ScriptsFlushed,
            ];
            faults.get(rng.usize(..40)).copied().filter(|_| name.starts_with(b"EVAL"))
        });
        let counter = |index| format!("count:{{a}}:{index}");
        let write = async |index| {
            sleep(ms(50) * index).await;
            call(&claim, FencedCommand::new("INCR").key(counter(index))).await
        };
        let migration = async {
            sleep(SECOND * 5).await;
            f.deployment.reshard("a", 20).await;
            // Some calls then get no connection in time.
            f.world.network().delay_handshakes(f.process.host, SECOND * 2);
            f.world.network().reset_all(f.process.host);
            sleep(SECOND).await;
            f.world.network().delay_handshakes(f.process.host, Duration::ZERO);
        };
        let (results, ()) = join!(join_all((0..400).map(write)), migration);
        f.world.network().on_request(f.process.host, |_| None);
        sleep(SECOND * 5).await;
        let mut outcomes = std::collections::BTreeSet::new();
        for (index, result) in (0..).zip(results) {
            let runs =
                call(&claim, FencedCommand::new("GET").key(counter(index))).await.unwrap().unwrap_or(0);
            let outcome = match &result {
                Ok(_) => "ok",
                Err(error) => error.details().rsplit("; ").next().unwrap(),
            };
            outcomes.insert((outcome.to_owned(), runs));
        }
        let expected = [
            ("ok", 1),
            ("the command has not run", 0),
            ("the command may or may not have run", 0),
            ("the command may or may not have run", 1),
        ];
        assert_eq!(outcomes, expected.map(|(outcome, runs)| (outcome.to_owned(), runs)).into());
    });
}

#[test]
fn a_delayed_write_does_not_run_after_one_on_the_next_connection() {
    Fixture::run(Standalone, async |f| {
        let claim = claim_of(&f.connect(f.builder()).await).await;
        inject(&f, RequestFault::Delayed(SECOND * 5));
        call(&claim, set("1")).await.unwrap_err();
        call(&claim, set("2")).await.unwrap();
        sleep(SECOND * 10).await;
        assert_eq!(call(&claim, FencedCommand::new("GET").key("value:{a}")).await.unwrap(), Some(2));
    });
}

#[test]
fn a_slow_write_is_not_cut_off_and_none_overtakes_it() {
    Fixture::run(Standalone, async |f| {
        let fence = f.connect(f.builder()).await.redis_fence("a").unwrap();
        let hasty = claim(&fence).await;
        let patient = claim(&fence.timeout(LEASE)).await;
        inject(&f, RequestFault::Delayed(SECOND * 20));
        let (first, ()) = join!(biased; increment(&patient), write_eventually(&hasty));
        assert_eq!(first.unwrap(), Some(1));
    });
}

#[test]
fn a_hold_survives_a_fenced_write_that_takes_longer_than_its_lease() {
    Fixture::run(Standalone, async |f| {
        let lease = SECOND * 3;
        let builder = f.builder().lease(lease);
        let client = builder.connect_in(f.process.environment(false)).await.unwrap();
        let guard = hold(&client.lock("a").unwrap()).await;
        let claim = claim(&client.redis_fence("a").unwrap().timeout(LEASE)).await;
        // The locks could otherwise replace a connection that the write blocks.
        f.world.network().delay_handshakes(f.process.host, lease);
        inject(&f, RequestFault::Delayed(lease * 3));
        let started = Instant::now();
        let result = increment(&claim).await;
        assert_eq!(guard.state(), HoldState::Safe);
        assert!(result.is_ok() && started.elapsed() >= lease * 3, "{result:?}");
    });
}

/// Twelve writes of 1 MB on a link of 250 kB/s.
#[test]
fn slow_writes_are_not_cut_off_while_the_server_keeps_replying() {
    Fixture::run(Standalone, async |f| {
        let fence = f.connect(f.builder()).await.redis_fence("a").unwrap();
        let claim = claim(&fence.timeout(SECOND * 160)).await;
        let mut busy_until = Instant::now();
        f.world.network().on_request(f.process.host, move |name| {
            name.starts_with(b"EVAL").then(|| {
                busy_until = busy_until.max(Instant::now()) + SECOND * 4;
                RequestFault::Delayed(busy_until - Instant::now())
            })
        });
        // The first `PING` follows all of the smaller writes.
        for size in [1_000_000, 1_000] {
            for result in join_all((0..12).map(|_| call(&claim, set(vec![b'x'; size])))).await {
                result.unwrap();
            }
        }
    });
}

#[test]
fn after_an_outage_only_a_fence_with_a_waiting_call_reconnects_at_once() {
    const OPENING: Duration = ms(3_000);
    Fixture::run(Standalone, async |mut f| {
        let mut claims = Vec::new();
        for _ in 0..10 {
            let client = f.builder().without_push().connect_in(f.process.environment(false)).await.unwrap();
            claims.push(claim_of(&client).await);
        }
        f.deployment.restart(0, MOMENT, true).await;
        f.world.network().delay_handshakes(f.process.host, OPENING);
        within(OPENING * 2 + MOMENT * 3, join_all(claims[..3].iter().map(write_eventually))).await;
        let of_idle_fences = f.connections().len() - claims.len() - 3;
        assert!(of_idle_fences <= 3, "{of_idle_fences} of 7 idle fences have begun to connect");
        sleep(LEASE).await;
        assert_eq!(f.connections().len(), claims.len() * 2);
    });
}

/// A server closes an idle connection, and a load balancer may drop it silently.
#[test]
fn a_write_succeeds_if_the_connection_was_lost_while_its_runtime_was_blocked() {
    for is_silent in [false, true] {
        for own_timeout in [None, Some(SECOND * 5)] {
            Fixture::run(Standalone, async |f| {
                let client = f.connect(f.builder().command_timeout(LEASE)).await;
                let mut fence = client.redis_fence("a").unwrap();
                if let Some(timeout) = own_timeout {
                    fence = fence.timeout(timeout);
                }
                let claim = claim(&fence).await;
                let of_fence = f.connections()[2];
                f.world.network().delay_handshakes(f.process.host, SECOND * 2);
                let job = async {
                    sleep(SECOND * 35).await;
                    if is_silent {
                        f.world.network().make_half_open(of_fence);
                    } else {
                        f.reset(&[of_fence]);
                    }
                    // The job calls the fence before any other task runs again.
                    sleep(ms(4_999)).await;
                    increment(&claim).await
                };
                let ((), result) = join!(biased; f.process.pause_for(SECOND * 40), job);
                assert_eq!(result.unwrap(), Some(1));
            });
        }
    }
}

#[test]
fn a_write_on_an_idle_connection_takes_one_round_trip() {
    Fixture::run(Standalone, async |f| {
        f.world.network().latency = 100..=100;
        let fence = f.connect(f.builder()).await.redis_fence("a").unwrap();
        let claim = claim(&fence).await;
        for idle in [29, 30, 31, 32, 100] {
            sleep(SECOND * idle).await;
            within(ms(201), increment(&claim)).await.unwrap();
        }
    });
}

#[test]
fn a_call_without_a_limit_does_not_keep_a_dead_connection_forever() {
    Fixture::run(Standalone, async |f| {
        let fence = f.connect(f.builder()).await.redis_fence("a").unwrap();
        let claim = claim(&fence.timeout(Duration::MAX)).await;
        let of_fence = f.connections()[2];
        f.world.network().make_half_open(of_fence);
        assert_error(within(SECOND * 62, increment(&claim)).await, &FredKind::IO, &["may or may not"]);
        increment(&claim).await.unwrap();
    });
}

#[test]
fn clusterdown_says_that_the_command_may_have_run() {
    Fixture::run(Cluster, async |f| {
        let claim = claim_of(&f.connect(f.builder()).await).await;
        f.deployment.change_view(f.deployment.primaries()[SHARD], |view| view.is_down = true);
        assert_error(increment(&claim).await, &FredKind::Cluster, &["CLUSTERDOWN", "may or may not"]);
    });
}

#[test]
fn the_bytes_in_flight_are_bounded_and_unpolled_calls_block_no_others() {
    Fixture::run(Standalone, async |f| {
        let claim = claim_of(&f.connect(f.builder()).await).await;
        let megabyte = || set(vec![b'x'; 1 << 20]);
        let (sent, mut received) = tokio::sync::mpsc::unbounded_channel();
        f.world.network().on_request(f.process.host, move |name| {
            name.starts_with(b"EVAL").then(|| sent.send(()));
            None
        });
        f.freeze(0..1, true);
        let mut unpolled: Vec<_> = (0..20).map(|_| Box::pin(call(&claim, megabyte()))).collect();
        for call in &mut unpolled {
            assert!(call.now_or_never().is_none());
        }
        for _ in 0..20 {
            assert_pending(ms(10), call(&claim, megabyte())).await;
        }
        let in_flight = std::iter::from_fn(|| received.try_recv().ok()).count();
        assert!((1..=16).contains(&in_flight), "{in_flight} MiB");
        f.freeze(0..1, false);
        for result in join_all((0..20).map(|_| call(&claim, megabyte()))).await {
            result.unwrap();
        }
    });
}

#[test]
fn during_an_outage_the_fence_names_the_cause_and_leaves_reconnecting_to_the_locks() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(f.builder()).await;
        let attempts_in_outage = async || {
            f.refuse_logins(0, true);
            f.reset(&f.connections());
            f.take_attempts();
            sleep(LEASE).await;
            f.take_attempts()
        };
        let without_fence = attempts_in_outage().await;
        f.refuse_logins(0, false);
        sleep(SECOND * 5).await;
        let claim = claim_of(&client).await;
        let with_fence = attempts_in_outage().await;
        assert!(with_fence < without_fence * 3 / 2, "{with_fence} attempts instead of {without_fence}");
        assert_error(increment(&claim).await, &FredKind::Auth, &["rejected the user name or password"]);
        f.refuse_logins(0, false);
        within(SECOND * 3, write_eventually(&claim)).await;
    });
}

#[test]
fn a_claim_keeps_its_client_alive() {
    Fixture::run(Standalone, async |f| {
        let claim = claim_of(&f.connect(f.builder()).await).await;
        sleep(LEASE).await;
        increment(&claim).await.unwrap();
        drop(claim);
        sleep(SECOND).await;
        assert_eq!((f.connections().len(), f.process.task_count()), (0, 0));
    });
}

#[test]
fn the_fence_works_while_its_client_is_closing_and_then_fails_at_once() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(f.builder()).await;
        let lock = client.lock("a").unwrap();
        f.process.spawn(async move { drop(lock.run_spawned(async |_| sleep(SECOND * 5).await).await) });
        sleep(MOMENT).await;
        let write = async {
            sleep(SECOND).await;
            let claim = claim_of(&client).await;
            increment(&claim).await.unwrap();
            claim
        };
        let (claim, ()) = join!(write, client.close_within(LEASE));
        assert_error(
            increment(&claim).now_or_never().unwrap(),
            &FredKind::Canceled,
            &["the client is closed"],
        );
        sleep(MOMENT).await;
        assert_eq!(f.connections().len(), 0);
    });
}

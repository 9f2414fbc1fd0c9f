//! What a call reports when its time limit passes: a busy lock or an outage.

use super::*;
use crate::simulation::contenders::{Instance, NAME, Primitive};
use crate::{Ack, Error, Holder, Remaining};

async fn other_instance(rig: &Rig) -> Instance {
    let (process, client) = rig.other().await;
    (process, client.clone().into(), Some(client))
}

/// Acquires `primitive` until it is busy, and returns the guards.
async fn occupy(primitive: Primitive, instance: &Instance) -> Vec<Box<dyn Send>> {
    let mut guards = Vec::new();
    while let Ok((_, guard)) = Box::pin(primitive.acquire(instance, Duration::ZERO)).await {
        guards.push(guard);
    }
    guards
}

#[track_caller]
fn assert_outage(error: &Error) {
    assert!(matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::Unavailable), "{error:?}");
}

#[test]
fn a_wait_on_a_silent_network_reports_the_outage() {
    for primitive in Primitive::ALL {
        Rig::run(async |rig| {
            let holder = other_instance(&rig).await;
            let waiter = other_instance(&rig).await;
            let guards = occupy(primitive, &holder).await;
            let go_silent = async {
                sleep(SHORT).await;
                rig.world.network().partitions.push((waiter.0.host, None));
                drop(guards);
            };
            let wait = Box::pin(primitive.acquire(&waiter, SECOND * 10));
            let (result, ()) = join!(biased; wait, go_silent);
            assert_outage(&result.err().unwrap());
        });
    }
}

#[test]
fn a_wait_without_a_hold_reports_the_outage_on_a_silent_network() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        let lock = rig.lock.max_wait(SECOND * 10);
        let latch = rig.client.latch("latch").unwrap();
        latch.try_close(1).await.unwrap().unwrap();
        let go_silent = async {
            sleep(SHORT).await;
            rig.world.network().partitions.push((rig.process.host, None));
        };
        let (until_free, opened, ()) =
            join!(biased; lock.wait_until_free(), latch.wait_timeout(SECOND * 10), go_silent);
        assert_outage(&until_free.unwrap_err());
        assert_outage(&opened.unwrap_err());
    });
}

/// Each caller is granted the lock in turn, and blocks the others until it gives up on the replica.
#[test]
fn contenders_report_a_missing_replica() {
    for ack_timeout in [ms(100), SECOND, SECOND * 5] {
        Rig::run_with(Layout::Sentinel, identity, async |rig| {
            let builder = rig.deployment.builder().acknowledge(Ack::replicas(1).timeout(ack_timeout));
            let mut locks = Vec::new();
            for _ in 0..4 {
                let client = builder.clone().connect_in(rig.process.environment(true)).await.unwrap();
                locks.push(client.lock("a").unwrap().max_wait(SECOND * 2));
            }
            rig.world.network().machines[1].is_frozen = true;
            for result in join_all(locks.iter().map(Lock::acquire)).await {
                assert_outage(&result.unwrap_err());
            }
        });
    }
}

#[test]
fn busy_describes_the_holder_at_the_limit() {
    let kinds: [fn(Lock) -> Lock; 3] =
        [identity, |lock| shared(&lock, Share::WRITER), |lock| permits(&lock, 1, 1)];
    for kind in kinds {
        Rig::run(async |rig| {
            let first = hold(&kind(other_lock(&rig).await)).await;
            let second = rig.queue(&kind(rig.lock.clone().fixed(SECOND * 6).unwrap())).await;
            let limited = rig.queue(&kind(rig.lock.max_wait(SECOND * 6))).await;
            sleep(SECOND).await;
            release(first).await;
            let second = ends_within(PROMPT, second).await.unwrap();
            // A shared record outlives its holds after a hand-over, so the key's expiry is not the lease's.
            let lease_end = rig.world.now() + SECOND * 6;

            let error = ends_within(SECOND * 5, limited).await.unwrap_err();
            let busy = error.busy().unwrap();
            let holder = busy.holder().and_then(Holder::client).unwrap();
            assert_eq!(holder.token(), second.token().sequence());
            assert_eq!((busy.lock(), busy.place()), ("a", Some(1)));
            let expires_in = lease_end.saturating_sub(rig.world.now());
            let is_current = |remaining: Duration| remaining.abs_diff(expires_in) <= PROMPT;
            assert!(matches!(busy.remaining(), Remaining::For(time) if is_current(time)), "{busy:?}");
            assert_eq!(rig.count("withdraw"), 1);
            assert_eq!(rig.count("try") + rig.count("release"), 0, "{:?}", rig.sent());
        });
    }
}

#[test]
fn a_multi_lock_names_the_lock_that_was_busy_at_the_limit() {
    Rig::run(async |rig| {
        let (_, other) = rig.other().await;
        let first = hold(&other.lock("a").unwrap()).await;
        let all = rig.client.all(["a", "b"]).unwrap().max_wait(SECOND);
        let move_on = async {
            sleep(SHORT).await;
            let second = hold(&other.lock("b").unwrap()).await;
            release(first).await;
            second
        };
        let (result, _second) = join!(biased; all.acquire(), move_on);
        let error = result.unwrap_err();
        assert_eq!((error.lock(), error.busy().unwrap().lock()), (Some("b"), "b"));

        let error = all.no_wait().acquire().await.unwrap_err();
        assert_eq!((error.lock(), error.busy().unwrap().lock()), (Some("b"), "b"));
    });
}

#[test]
fn a_late_reply_is_no_outage_while_the_server_answers_other_requests() {
    for (has_other_requests, expected) in [(true, ErrorKind::Busy), (false, ErrorKind::TimedOut)] {
        Rig::run(async |rig| {
            let _holder = rig.holder(LEASE).await;
            rig.plan("withdraw", [DelayReply(ms(1_500))]);
            let waiter = rig.queue(&rig.lock.max_wait(SECOND)).await;
            if has_other_requests {
                let lock = rig.client.lock("b").unwrap();
                rig.process.spawn(async move {
                    while lock.inspect().await.is_ok() {
                        sleep(ms(100)).await;
                    }
                });
            }
            assert_eq!(ends_within(SECOND * 3, waiter).await.unwrap_err().kind(), expected);
        });
    }
}

#[test]
fn every_limit_has_the_same_bound_on_a_frozen_server() {
    for limit in [Duration::ZERO, Duration::from_nanos(1), ms(1), SECOND] {
        Rig::run(async |rig| {
            let instance = other_instance(&rig).await;
            let client = instance.2.as_ref().unwrap();
            rig.world.network().machines[0].is_frozen = true;
            // The server must not count as answering because of the replies to the new client's handshake.
            sleep(SECOND).await;
            for primitive in Primitive::ALL {
                fails_after(limit, primitive.acquire(&instance, limit)).await;
            }
            let lock = client.lock(NAME).unwrap().max_wait(limit);
            fails_after(limit, lock.wait_until_free()).await;
            fails_after(limit, lock.run(async |_| ())).await;
            fails_after(
                limit,
                lock.once(
                    &crate::Slot::named("slot", std::time::Duration::from_hours(7 * 24)).unwrap(),
                    async |_| Ok::<_, Error>(()),
                ),
            )
            .await;
            fails_after(limit, client.latch(NAME).unwrap().wait_timeout(limit)).await;
            fails_after(limit, client.barrier(NAME, 2).unwrap().wait_timeout(limit)).await;
        });
    }
}

/// Asserts that `call` reports an outage by the end of the grace period that follows `limit`.
async fn fails_after<T>(limit: Duration, call: impl Future<Output = Result<T, Error>>) {
    let started = Instant::now();
    let error = Box::pin(call).await.err().unwrap();
    assert_outage(&error);
    let grace = started.elapsed().saturating_sub(limit);
    assert!(grace < ms(520), "{grace:?} after {limit:?}: {error:?}");
}

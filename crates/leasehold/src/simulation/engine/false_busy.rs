//! Replies that show a holder, although no other owner has the lock at the time limit.

use super::*;
use crate::AllLocks;
use crate::simulation::world::PushFault;

/// Lets another client hold the lock, and makes the rig's client subscribe and then miss its grants.
async fn holder_whose_release_is_missed(rig: &Rig, lease: Duration) -> Guard {
    let holder = rig.holder(lease).await;
    assert_eq!(rig.lock.max_wait(ms(30)).acquire().await.unwrap_err().kind(), ErrorKind::Busy);
    rig.world.network().on_push(rig.process.host, || Some(PushFault::Lost));
    holder
}

#[test]
fn old_reply_that_arrives_just_before_the_limit_does_not_show_a_busy_lock() {
    Rig::run(async |rig| {
        let holder = holder_whose_release_is_missed(&rig, LEASE).await;
        rig.plan("wait", [DelayReply(ms(980))]);
        rig.plan("withdraw", [Ignore]);
        let waiter = rig.queue(&rig.lock.max_wait(SECOND)).await;
        release(holder).await;
        assert_eq!(ends_within(LEASE, waiter).await.unwrap_err().kind(), ErrorKind::TimedOut);
    });
}

#[test]
fn slow_recheck_at_the_limit_of_a_wait_until_free_is_no_outage() {
    Rig::run(async |rig| {
        let _holder = holder_whose_release_is_missed(&rig, SECOND).await;
        rig.plan("wait", [Pass, DelayReply(SHORT * 2)]);
        let error = rig.lock.max_wait(SECOND + SHORT).wait_until_free().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Busy);
    });
}

/// The unanswered recheck makes the call continue as a new owner after its withdrawal has failed.
#[test]
fn last_try_is_not_blocked_by_the_grant_of_its_own_call() {
    Rig::run(async |rig| {
        let holder = holder_whose_release_is_missed(&rig, SECOND).await;
        let waiter = rig.queue(&rig.lock.max_wait(SECOND + SHORT)).await;
        rig.plan("wait", [Ignore]);
        rig.plan("withdraw", [RESET]);
        rig.plan("release", [DelayRequest(ms(20))]);
        rig.until("wait").await;
        release(holder).await;
        release(ends_within(SECOND, waiter).await.unwrap()).await;
    });
}

/// The first try finds a foreign holder. The call then gets the lock on the leader, but no server can vote yet, so it
/// continues with a new owner.
#[test]
fn call_on_a_quorum_is_not_blocked_by_its_own_earlier_attempt() {
    for limit in (80..160).step_by(4) {
        Rig::run_with(Layout::Quorum(3), identity, async |rig| {
            rig.world.network().latency = 5..=5;
            let builder = rig.deployment.quorum_builder().settle(LEASE * 4);
            let client = builder.connect_in(rig.process.environment(false)).await.unwrap();
            for server in 0..3 {
                rig.world.network().admin(server, &["SET", "a", "other", "PX", "20"]);
            }
            let lock = client.lock("a").unwrap().max_wait(ms(limit));
            // A try reports `Busy` only if a majority has voted.
            let occupy_other_server = async {
                sleep(ms(70)).await;
                rig.world.network().admin(1, &["SET", "a", "other", "PX", "5000"]);
            };
            let error = join!(biased; lock.acquire(), occupy_other_server).0.unwrap_err();
            let holder = error.busy().and_then(|busy| busy.holder()?.client());
            assert!(holder.is_none(), "{limit} ms: {error}");
        });
    }
}

/// The withdrawal fails, and the last try overtakes the release of the first owner, which has the grant.
#[test]
fn busy_never_names_an_earlier_owner_of_the_call() {
    Rig::run(async |rig| {
        let holder = holder_whose_release_is_missed(&rig, SECOND).await;
        let waiter = rig.queue(&rig.lock.max_wait(SECOND + SHORT)).await;
        rig.plan("wait", [Ignore]);
        rig.plan("withdraw", [RESET]);
        rig.plan("release", [RESET, RESET, DelayRequest(SECOND)]);
        rig.until("wait").await;
        release(holder).await;
        release(ends_within(SECOND, waiter).await.unwrap()).await;
    });
}

/// Returns the multi-lock of `a` and `b`, whose first reply arrives after more than half of its lease.
fn multi_lock_with_a_late_reply(rig: &Rig) -> AllLocks {
    rig.plan("acquire_all", [DelayReply(ms(600))]);
    rig.client.all(["a", "b"]).unwrap().renewed(SECOND).unwrap()
}

/// The second attempt overtakes the release of one lock.
#[test]
fn multi_lock_retries_if_its_own_earlier_attempt_blocks_it() {
    for release in ["release 1", "release 2"] {
        Rig::run(async |rig| {
            let all = multi_lock_with_a_late_reply(&rig);
            rig.plan(release, [DelayRequest(ms(15))]);
            assert!(all.no_wait().acquire().await.unwrap().is_held());
            assert_eq!(rig.count("acquire_all"), 3);
        });
    }
}

#[test]
fn multi_lock_is_unavailable_while_its_own_earlier_attempt_blocks_it() {
    Rig::run(async |rig| {
        let all = multi_lock_with_a_late_reply(&rig);
        rig.plan("release 2", [DelayRequest(SECOND)]);
        let error = all.no_wait().acquire().await.unwrap_err();
        assert_eq!((error.kind(), error.lock()), (ErrorKind::Unavailable, Some("b")), "{error}");
        assert_eq!(rig.count("acquire_all"), 3);
    });
}

/// The call then waits for each lock, as a new owner that has made no earlier attempt. In a cluster, its first try has a
/// request for each lock, and the short lease in a reply makes it change its owner.
#[test]
fn waiting_multi_lock_is_not_busy_because_of_its_first_try() {
    for (layout, request, first) in [
        (Layout::Standalone, "acquire_all", LoseReply),
        (Layout::Cluster, "try", LoseReply),
        (Layout::Cluster, "try", Fault::Reply("held|1|7|10000|0".to_owned())),
    ] {
        Rig::run_with(layout, rig::unacknowledged, async |rig| {
            rig.plan(request, [first.clone(), RESET, RESET]);
            rig.plan("release", repeat(RESET));
            let error = rig.client.all(["a", "b"]).unwrap().max_wait(SECOND).acquire().await.unwrap_err();
            assert_eq!(
                (error.kind(), error.lock()),
                (ErrorKind::Unavailable, Some("a")),
                "{layout:?}: {error}"
            );
            assert!(error.may_have_changed_server() && error.phase().is_some(), "{error:?}");
        });
    }
}

#[test]
fn multi_lock_that_another_owner_blocks_is_busy_after_one_request() {
    Rig::run(async |rig| {
        let (_process, other) = rig.other().await;
        for client in [&other, &rig.client] {
            let holder = hold(&client.lock("b").unwrap()).await;
            rig.sent();
            let error = rig.client.all(["a", "b"]).unwrap().no_wait().acquire().await.unwrap_err();
            let busy = error.busy().unwrap();
            assert_eq!(
                (busy.lock(), busy.holder().unwrap().client().unwrap().owner()),
                ("b", &*holder.owner_id())
            );
            assert_eq!(rig.sent().len(), 1);
            release(holder).await;
        }
    });
}

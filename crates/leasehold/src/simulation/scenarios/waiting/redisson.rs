//! Both libraries get turns at a lock that is shared with Redisson.

use super::*;

/// How long a release leaves the lock free.
const YIELD: Duration = ms(50);

#[test]
fn waits_that_end_during_a_yield_leave_the_lock_free_for_redisson() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let patient = rig.queue(&rig.lock).await;
        let dropped = rig.queue(&rig.lock).await;
        let limited = rig.spawn(&rig.lock.max_wait(SECOND));
        // This is all that a waiting Redisson client leaves on the server.
        rig.admin(&["SUBSCRIBE", "redisson_lock__channel:{a}"]);
        sleep(SECOND.saturating_sub(PROMPT)).await;

        release(holder).await;
        drop(dropped);
        assert_eq!(ends_within(PROMPT * 2, limited).await.unwrap_err().kind(), ErrorKind::Busy);
        sleep(PROMPT).await;
        assert!(!rig.exists("a"));
        ends_within(YIELD, patient).await.map(drop).unwrap();
    });
}

/// A waiter that only reacts to each unlock is always too late, because that takes a whole round trip.
#[test]
fn waiter_gets_a_turn_against_a_holder_that_locks_again_at_once() {
    Rig::run(async |rig| {
        // A round trip takes 4 ms.
        rig.world.network().latency = 2..=2;
        let lock_in_java = || {
            rig.admin(&["HSET", "a", "java:1", "1"]);
            rig.admin(&["PEXPIRE", "a", "30000"]);
        };
        lock_in_java();
        let waiter = rig.spawn(&rig.lock);
        let java = async {
            loop {
                sleep(ms(20)).await;
                rig.admin(&["DEL", "a"]);
                sleep(ms(3)).await;
                if rig.exists("a") {
                    return;
                }
                lock_in_java();
            }
        };
        timeout(SECOND, java).await.expect("the waiter has lost every race");
        ends_within(PROMPT, waiter).await.map(drop).unwrap();
    });
}

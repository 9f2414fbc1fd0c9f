//! A release leaves the lock free for a moment if a Redisson client waits for it.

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

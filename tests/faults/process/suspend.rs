//! The holder's process is suspended with SIGSTOP.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::{client, client_without_push};

use super::controller::{Process, SOON, now};

/// Suspends a process whose holds have leases of 3 s, after their renewals have been answered and before the next is
/// due. A request that has begun before the suspension would be sent after it.
async fn suspend_between_renewals(process: &mut Process) {
    eventually("the process is suspended between two renewals", SOON, async || {
        // A deadline is at most 2.7 s after its request. The next renewal follows that request by at least 0.98 s.
        let next_renewal = process.request_number("deadline", "deadline").await - 1_725_000;
        if now() >= next_renewal {
            return false;
        }
        process.suspend().await;
        let is_in_time = now() < next_renewal;
        if !is_in_time {
            process.resume();
        }
        is_in_time
    })
    .await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn expired_holder_never_reports_held_renews_or_works_after_resuming() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_without_push(&server).await;
    let mut process = Process::holder(&server).await;
    let held = process.request_number("hold a 3000", "held").await;
    let running = process.request_number("run b 3000", "running").await;
    // The program never checks this hold after the suspension, so only the background thread can detect its expiry.
    let kept = process.request_number("keep c 3000", "held").await;
    eventually("the process checks its hold and runs its work", SOON, async || {
        let activity = process.activity().await;
        activity.last_held > 0 && activity.last_poll > 0
    })
    .await;

    suspend_between_renewals(&mut process).await;
    let mut next = Vec::new();
    for (lock, before) in [("a", held), ("b", running), ("c", kept)] {
        // A fixed hold sends nothing for a third of its lease, so it does not affect the counts below.
        let lock = client.lock(lock).unwrap().fixed(Duration::from_secs(600)).unwrap();
        let guard = lock.max_wait(SOON).acquire().await.expect("the lease did not expire");
        assert!(guard.token().sequence() > before, "the token did not increase");
        next.push(guard);
    }
    // A confirmation renews the lease too, so none may begin before the suspension.
    process.send("confirm").await;
    let before = stats(&mut admin).await;
    let resumed = now();
    process.resume();

    assert_eq!(process.expect_reply("ran").await, "Some(Expired)");
    // The process releases its three holds in the background. Any stray renewal would follow within a third
    // of the lease.
    eventually("the process releases its holds", SOON, async || {
        (stats(&mut admin).await - before.clone()).scripts() >= 3
    })
    .await;
    let end = now() + 1_500_000;
    while now() < end {
        let activity = process.activity().await;
        assert!(
            activity.last_held < resumed,
            "reported as held {} us after SIGCONT",
            activity.last_held - resumed
        );
        assert!(
            activity.last_poll < resumed,
            "work was polled {} us after SIGCONT",
            activity.last_poll - resumed
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let sent = stats(&mut admin).await - before;
    assert_eq!(sent.of("pexpire"), 0, "renewed: {sent:?}");
    for guard in next {
        assert!(guard.confirm().await.is_ok(), "a successor's hold was affected");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn hold_survives_a_suspension_shorter_than_its_lease() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let mut process = Process::holder(&server).await;
    let token = process.request_number("hold a 30000", "held").await;
    process.suspend().await;
    let resumed = now();
    process.resume();
    eventually("the lock is reported as held", SOON, async || process.activity().await.last_held > resumed)
        .await;
    let state = client.lock("a").unwrap().inspect().await.unwrap();
    assert_eq!(state.held().unwrap().holder().token(), token);
}

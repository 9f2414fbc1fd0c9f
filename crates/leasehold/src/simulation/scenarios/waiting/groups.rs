//! Barrier parties and latch waiters whose release is lost or late.

use super::*;

#[test]
fn barrier_parties_recover_from_a_lost_reply_or_message() {
    Rig::run(async |rig| {
        let (process, other) = rig.other().await;
        let [waiting, last] = [&rig.client, &other].map(|client| client.barrier("a", 3).unwrap());
        for loses_message in [false, true] {
            let arrive = async {
                sleep(SHORT).await;
                if loses_message {
                    lose_pushes(&rig);
                    last.wait().await.unwrap();
                    rig.reset_push_connection();
                } else {
                    assert!(other.health().await.is_push_working());
                    let mut fault = Some(RequestFault::ReplyLost);
                    rig.world.network().on_request(process.host, move |_| fault.take());
                    last.wait().await.unwrap();
                }
            };
            let parties = timeout(SECOND, try_join_all([waiting.wait(), waiting.wait()]));
            join!(biased; parties, arrive).0.unwrap().unwrap();
            assert!(!rig.exists(&rig.queue_key()));
        }
    });
}

/// Asserts that 100 waiters of a latch send nothing while they are idle, and all leave within `limit` of `open`.
async fn assert_opens(rig: &Rig, limit: Duration, open: impl Future<Output = ()>) {
    let latch = rig.client.latch("a").unwrap();
    latch.try_close(1).await.unwrap().unwrap();
    let mut waiters = Box::pin(try_join_all((0..100).map(|_| latch.wait())));
    timeout(SHORT, &mut waiters).await.unwrap_err();
    rig.sent();
    timeout(LEASE / 2, &mut waiters).await.unwrap_err();
    assert_eq!(rig.sent(), NOTHING);
    Box::pin(open).await;
    timeout(limit, waiters).await.unwrap().unwrap();
}

/// The client sends one recheck for all its waiters, and the reply names only one of them.
#[test]
fn latch_waiters_recover_together_from_a_lost_message() {
    // A reset between the two scripts that release the waiters leaves some queued, which hides the lost message until
    // a second recheck.
    for (reset_after, limit) in [(PROMPT, SHORT), (Duration::ZERO, CLAIM_TIME + SHORT)] {
        Rig::run(async |rig| {
            lose_pushes(&rig);
            let open = async {
                rig.other().await.1.latch("a").unwrap().count_down().await.unwrap();
                sleep(reset_after).await;
                rig.reset_push_connection();
            };
            assert_opens(&rig, limit, open).await;
        });
    }
}

/// Only the reply notifies the waiters of the client that counts down.
#[test]
fn latch_waiters_recover_from_a_late_count_down_reply() {
    Rig::run(async |rig| {
        let open = async {
            rig.plan("change", [DelayReply(LEASE)]);
            assert_eq!(rig.client.latch("a").unwrap().count_down().await.unwrap(), 0);
        };
        assert_opens(&rig, SHORT, open).await;
    });
}

//! Renewing, losing, changing and handing off a hold.

use super::*;
use crate::backend::api::{ChangeReply, Renew, Share};
use crate::base::key::Keys;
use crate::engine::events::loss::lose;
use crate::engine::tasks::renewal::{batches, reply_timeout};

/// Batches holds of these kinds and leases, and returns each batch's timeout and size. Times are in milliseconds.
fn batch_sizes(holds: impl IntoIterator<Item = (Kind, u64)>) -> Vec<(u128, usize)> {
    let (owner, command_timeout) = (OwnerId { client: uuid::Uuid::nil(), count: 1 }, Duration::from_secs(2));
    let request = |(kind, lease)| {
        let keys = Keys::new("", "a").unwrap().of_kind(kind);
        Renew { keys, owner, lease: Duration::from_millis(lease), track: true }
    };
    let batches = batches(holds.into_iter().map(request).collect(), command_timeout, true);
    batches.iter().map(|batch| (reply_timeout(&batch[0], command_timeout).as_millis(), batch.len())).collect()
}

#[test]
fn batches_are_limited_and_time_out_after_a_tenth_of_the_lease() {
    let locks = |count, lease| batch_sizes(std::iter::repeat_n((Kind::Lock, lease), count));
    assert_eq!(locks(256, 3_000), [(300, 256)]);
    assert_eq!(locks(600, 3_000), [(300, 256), (300, 256), (300, 88)]);
    assert_eq!(locks(1, 200), [(50, 1)], "the timeout has a minimum");
    assert_eq!(locks(1, 60_000), [(2_000, 1)], "the command timeout is the maximum");
}

#[test]
fn shortest_lease_is_renewed_first() {
    let permits = [(Kind::Semaphore, 30_000); 3];
    let locks = [(Kind::Lock, 40_000), (Kind::Lock, 200), (Kind::Lock, 30_000)];
    let sizes = batch_sizes(permits.into_iter().chain(locks));
    assert_eq!(sizes, [(50, 1), (2_000, 3), (2_000, 2)], "leases with the same timeout share a batch");
}

#[tokio::test]
async fn denied_renewal_does_not_affect_its_batch() {
    let (harness, lease) = (Harness::new(), Duration::from_millis(600));
    let others = [harness.hold("a", lease).await, harness.hold("b", lease).await];
    let denied = harness.hold("denied", lease).await;
    sleep(lease * 2).await;
    assert_eq!(denied.lost_reason(), Some(LostReason::Unreachable));
    for record in others {
        assert!(record.is_live(), "{:?}", record.lost_reason());
    }
}

/// The client's tasks run on this test's runtime, so no timer fires while its thread sleeps.
#[tokio::test]
async fn expiry_is_detected_without_a_timer() {
    let harness = Harness::new();
    let expiring = harness.hold("a", SHORT * 3).await;
    let spec = Arc::new(Spec { max_hold: Some(SHORT), ..Spec::clone(&spec("b", LEASE)) });
    let mut acquisition = Acquisition::new(harness.context(), &spec).unwrap();
    let Ok(Accepted::Held(limited)) = acquisition.accept(clock::now(), 7, LEASE) else {
        panic!("not accepted")
    };
    std::thread::sleep(SHORT * 3);
    assert_eq!(hold_state(harness.context(), &expiring), HoldState::Lost(LostReason::Expired));
    assert_eq!(hold_state(harness.context(), &limited), HoldState::Lost(LostReason::MaxHold));
}

#[tokio::test]
async fn lost_hold_is_released_at_once_unless_it_lost_its_majority() {
    for (is_quorum, reason, at_once) in
        [(false, LostReason::Gone, true), (true, LostReason::MaxHold, true), (true, LostReason::Gone, false)]
    {
        let harness = Harness::new();
        let record = harness.hold("a", LEASE).await;
        harness.state().is_quorum = is_quorum;
        lose(harness.context(), &record, reason);
        if at_once {
            harness.expect_release_of(record.owner).await;
        } else {
            harness.expect_no_request().await;
        }
    }
}

#[tokio::test]
async fn hand_off_needs_an_exclusive_lock_on_one_server() {
    let harness = Harness::new();
    for (kind, is_quorum, allowed) in
        [(Kind::Lock, false, true), (Kind::Lock, true, false), (Kind::Semaphore, false, false)]
    {
        harness.state().is_quorum = is_quorum;
        let (spec, now) =
            (Spec::new(Keys::new("", "a").unwrap().of_kind(kind), LEASE, String::new()), clock::now());
        let record = Record::new(&spec, harness.context().new_owner(), 7, now, now + LEASE).unwrap();
        assert_eq!(hand_off(harness.context(), &record).is_ok(), allowed, "{kind:?}, quorum: {is_quorum}");
    }
}

#[tokio::test]
async fn unadopted_hand_off_is_released_at_its_deadline() {
    let harness = Harness::new();
    let record = harness.hold("a", Duration::from_secs(1)).await;
    let handed_off = hand_off(harness.context(), &record).unwrap();
    harness.push_grant(record.owner, 7, LEASE);
    harness.expect_no_request().await;
    let responder = harness.expect_release_of(record.owner).await;
    assert!(record.deadline() <= clock::now() && handed_off.remaining() <= Duration::from_secs(1));
    responder.send(released());
    harness.expect_no_request().await;
}

/// A store might accept the token, although its holder no longer has the lock.
#[tokio::test]
async fn token_reissued_after_a_hand_off_is_withheld() {
    let harness = Harness::new();
    let record = harness.hold("a", LEASE).await;
    let (result, ()) = tokio::join!(reissue(harness.context(), &record, 8), async {
        let Request::RaiseToken(owner, responder) = harness.next_request().await else {
            panic!("expected a raise")
        };
        assert_eq!(owner, record.owner);
        drop(hand_off(harness.context(), &record).unwrap());
        responder.send(owned(9, LEASE));
    });
    assert!(result.is_err());
    harness.expect_no_request().await;
}

/// The downgrade may have happened, so code that re-enters the hold must not write.
#[tokio::test]
async fn unanswered_downgrade_leaves_a_reader() {
    let harness = Harness::new();
    let record = harness.hold("a", LEASE).await;
    record.confirm_share(Share::WRITER.count, 0);
    assert_eq!(record.share(), Share::WRITER.count);
    // An unanswered upgrade does not restore the writer either.
    for share in [Share::READER, Share::WRITER] {
        let change = change_share(harness.context(), &record, share);
        let (_, result) = harness.serve(change, |request| request.fail(unavailable())).await;
        assert!(result.unwrap_err().may_have_changed_server());
        assert_eq!(record.share(), Share::READER.count);
    }
}

#[tokio::test]
async fn last_share_change_wins_regardless_of_reply_order() {
    let harness = Harness::new();
    let record = harness.hold("a", LEASE).await;
    let change_to = |share| change_share(harness.context(), &record, share);
    let next_change = async || match harness.next_request().await {
        Request::Change(responder) => responder,
        other => panic!("expected a change, got {other:?}"),
    };
    let server = async {
        let (first, second) = (next_change().await, next_change().await);
        for responder in [second, first] {
            responder.send(reply(ChangeReply::Applied(0)));
            sleep(Duration::from_millis(20)).await;
        }
    };
    let changes = async { tokio::join!(change_to(Share::WRITER), change_to(Share::READER)) };
    let ((upgraded, downgraded), ()) = tokio::join!(changes, server);
    assert!(upgraded.unwrap() && downgraded.unwrap());
    assert_eq!(record.share(), Share::READER.count);

    // The later change also wins if its future is dropped before the reply.
    let mut upgrade = std::pin::pin!(change_to(Share::WRITER));
    assert!(futures_util::poll!(&mut upgrade).is_pending());
    assert!(futures_util::poll!(Box::pin(change_to(Share::READER))).is_pending());
    next_change().await.send(reply(ChangeReply::Applied(0)));
    assert!(upgrade.await.unwrap());
    assert_eq!(record.share(), Share::READER.count);
}

//! Starting, renewing, changing and handing off a hold.

use super::*;
use crate::backend::api::Share;

/// The script may have run as soon as the request was sent.
#[test]
fn lease_counts_from_the_request() {
    Rig::run(async |rig| {
        rig.plan("acquire", [DelayReply(SECOND)]);
        assert!(rig.hold("a", SECOND * 4).await.remaining() < SECOND * 3);
    });
}

#[test]
fn resent_request_is_not_a_reentry() {
    Rig::run(async |rig| {
        rig.plan("acquire", [LoseReply]);
        let guard = hold(&rig.lock).await;
        assert_eq!(rig.sent(), ["try 1"; 2]);
        release(guard).await;
    });
}

#[test]
fn multi_lock_keeps_nothing_after_an_invalid_token() {
    Rig::run(async |rig| {
        rig.plan("acquire_all", [Fault::Reply(format!("held|1|7|30000|{}|30000", i64::MAX))]);
        rig.client.all(["a", "b"]).unwrap().no_wait().acquire().await.unwrap_err();
        sleep(SHORT).await;
        assert!(!rig.exists("a") && !rig.exists("b"));
    });
}

#[test]
fn denied_renewal_does_not_affect_its_batch() {
    Rig::run(async |rig| {
        rig.plan("renew denied", repeat(DENIED));
        let others = [rig.hold("a", SECOND).await, rig.hold("b", SECOND).await];
        let denied = rig.hold("denied", SECOND).await;
        rig.until("renew a b denied").await;
        sleep(ms(5)).await;
        assert!(others.iter().all(|guard| guard.state() == HoldState::Safe));
        sleep(SECOND * 2).await;
        assert_eq!(denied.state(), HoldState::Lost(LostReason::Unreachable));
        assert!(others.iter().all(|guard| guard.is_held()));
    });
}

#[test]
fn expiry_is_detected_without_a_timer() {
    Rig::run(async |rig| {
        let guards = [rig.hold("b", SECOND).await, hold(&rig.lock.clone().max_hold(SHORT).unwrap()).await];
        // The client's tasks stay paused.
        timeout(SECOND, rig.process.pause_for(LEASE)).await.unwrap_err();
        for (guard, reason) in guards.into_iter().zip([LostReason::Expired, LostReason::MaxHold]) {
            assert_eq!((guard.state(), guard.lost().await), (HoldState::Lost(reason), reason));
            assert_eq!(guard.confirm().await.unwrap_err().lost_reason(), Some(reason));
            assert_eq!(guard.release().await.unwrap(), Outcome::Lost(reason));
        }
    });
}

#[test]
fn hand_off_needs_an_exclusive_lock_on_one_server() {
    Rig::run_with(Layout::Quorum(3), identity, async |rig| {
        assert!(rig.hold("b", LEASE).await.hand_off().is_ok());
        let permit = rig.client.semaphore("c", 1).unwrap().acquire().await.unwrap();
        assert!(permit.hand_off().unwrap_err().to_string().contains("single server"));
        assert!(
            hold(&rig.quorum_lock().await)
                .await
                .hand_off()
                .unwrap_err()
                .to_string()
                .contains("single server")
        );
    });
}

#[test]
fn unadopted_hand_off_ignores_grants_and_is_released_at_its_deadline() {
    Rig::run(async |rig| {
        let guard = rig.hold("a", SECOND).await;
        // The first renewal opens the push connection.
        rig.until("subscribe").await;
        sleep(ms(10)).await;
        let remaining = guard.remaining();
        assert_eq!(guard.hand_off().unwrap().remaining(), remaining);
        rig.push("g", "a", 1, LEASE);
        assert_eq!(rig.sent_within(remaining.saturating_sub(ms(1))).await, NOTHING);
        assert_eq!(rig.sent_within(ms(20)).await, ["release 1"]);
        assert_eq!(rig.sent_within(SECOND).await, NOTHING);
    });
}

/// A store might accept the token, although its holder no longer has the lock.
#[test]
fn token_reissued_after_a_hand_off_is_withheld() {
    Rig::run(async |rig| {
        let guard = rig.hold("a", LEASE).await;
        let reissue =
            crate::engine::reissue(&guard.driver.context, &guard.record, guard.token().sequence() + 1);
        assert!(join!(reissue, async { guard.hand_off().unwrap() }).0.is_err());
        assert_eq!(rig.sent_within(SHORT).await, ["raise 1"]);
    });
}

/// The downgrade may have happened, so code that re-enters the hold must not write.
#[test]
fn unanswered_downgrade_leaves_a_reader() {
    Rig::run(async |rig| {
        let guard = hold(&shared(&rig.lock, Share::WRITER)).await;
        assert_eq!(guard.record.share(), Share::WRITER.count);
        rig.plan("change", repeat(RESET));
        assert!(guard.downgrade().await.unwrap_err().may_have_changed_server());
        assert_eq!(guard.record.share(), Share::READER.count);
        assert!(guard.try_upgrade().await.unwrap_err().may_have_changed_server());
        assert_eq!(
            guard.record.share(),
            Share::READER.count,
            "an unanswered upgrade does not restore the writer"
        );
    });
}

/// The later change also wins if its future is dropped before the reply.
#[test]
fn last_share_change_wins_regardless_of_reply_order() {
    Rig::run(async |rig| {
        let guard = hold(&shared(&rig.lock, Share::READER)).await;
        for (second, is_answered) in [(Pass, true), (Ignore, false)] {
            rig.plan("change", [DelayReply(SHORT), second]);
            let (upgraded, downgraded) = join!(guard.try_upgrade(), timeout(ms(10), guard.downgrade()));
            assert_eq!((upgraded.unwrap(), matches!(downgraded, Ok(Ok(())))), (Ok(()), is_answered));
            assert_eq!(guard.record.share(), Share::READER.count);
        }
    });
}

#[test]
fn adoption_with_a_lost_reply_issues_one_token() {
    Rig::run_with(Layout::Standalone, crate::ClientBuilder::plain_tokens, async |rig| {
        let hand_off = rig.hold("a", LEASE).await.hand_off().unwrap();
        rig.plan("adopt", [LoseReply]);
        let adopted = rig.lock.adopt(&hand_off).await.unwrap();
        assert_eq!((rig.count("adopt"), adopted.token().sequence()), (2, 2));
        release(adopted).await;
        assert_eq!(hold(&rig.lock).await.token().sequence(), 3);
    });
}

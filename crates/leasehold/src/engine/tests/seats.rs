//! What an acquisition remembers of its earlier requests and owners.

use super::*;
use crate::backend::api::{Contention, Remaining};
use crate::engine::acquisition::Acquisition;
use crate::engine::pending_acquire::PendingAcquire;

#[tokio::test]
async fn a_closed_client_says_whether_an_earlier_owner_had_sent_something() {
    for sent in [false, true] {
        let play = Play::new(Duration::from_secs(5));
        let context = &play.driver.context;
        let mut acquisition = Acquisition::enter(context, &spec("a", LEASE), false).unwrap();
        if sent {
            context.begin_take(acquisition.owner, false, false).unwrap();
        }
        context.table().closing = true;
        assert_eq!(acquisition.start_over().unwrap_err().may_have_changed_server(), sent);
    }
}

/// Its time may be over before the next answer: it is busy then, and no error.
#[tokio::test]
async fn who_starts_over_still_knows_that_the_lock_was_taken() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let mut acquisition = Acquisition::enter(context, &spec("a", LEASE), false).unwrap();
    let call = context.begin_take(acquisition.owner, false, false).unwrap();
    context.took(
        &call,
        Ok(reply(AcquireReply::Busy(Contention { remaining: Remaining::For(LEASE), holder: None }))),
    );
    acquisition.start_over().unwrap();
    assert!(acquisition.seen().is_some());
}

#[test]
fn a_request_that_went_out_again_before_its_answer_leaves_a_tombstone() {
    for times in [1, 2] {
        let mut asking = PendingAcquire::new(spec("a", LEASE), None);
        for _ in 0..times {
            asking.ask();
        }
        for _ in 0..times {
            asking.answered(None);
        }
        assert_eq!(asking.needs_tombstone(), times == 2);
    }
}

/// The client's tasks run on this test's runtime, so no timer fires while its thread sleeps.
#[tokio::test]
async fn a_hold_is_lost_at_the_first_check_after_its_end_without_a_timer() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let expiring = play.hold("a", SHORT * 3).await;
    let limited = Arc::new(Spec { max_hold: Some(SHORT), ..Spec::clone(&spec("b", LEASE)) });
    let mut acquisition = crate::engine::acquisition::Acquisition::enter(context, &limited, false).unwrap();
    let Ok(crate::engine::acquisition::Won::Held(limited)) = acquisition.hold(clock::now(), 7, LEASE) else {
        panic!("not held")
    };
    std::thread::sleep(SHORT * 3);
    assert_eq!(context.stand(&expiring), crate::HoldState::Lost(LostReason::Expired));
    assert_eq!(context.stand(&limited), crate::HoldState::Lost(LostReason::MaxHold));
}

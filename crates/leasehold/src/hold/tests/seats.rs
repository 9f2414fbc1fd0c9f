//! What an acquisition remembers of its earlier requests and owners.

use super::*;
use crate::hold::asking::Asking;
use crate::hold::seat::Seat;
use crate::server::{Contention, Remaining};

#[tokio::test]
async fn a_closed_client_says_whether_an_earlier_owner_had_sent_something() {
    for sent in [false, true] {
        let play = Play::new(Duration::from_secs(5));
        let shared = &play.core.shared;
        let mut seat = Seat::enter(shared, &spec("a", LEASE), false).unwrap();
        if sent {
            shared.begin_take(seat.owner, false, false).unwrap();
        }
        shared.table().closing = true;
        assert_eq!(seat.start_over().unwrap_err().may_have_changed_server(), sent);
    }
}

/// Its time may be over before the next answer: it is busy then, and no error.
#[tokio::test]
async fn who_starts_over_still_knows_that_the_lock_was_taken() {
    let play = Play::new(Duration::from_secs(5));
    let shared = &play.core.shared;
    let mut seat = Seat::enter(shared, &spec("a", LEASE), false).unwrap();
    let call = shared.begin_take(seat.owner, false, false).unwrap();
    shared.took(&call, Ok(reply(Taken::Busy(Contention { remaining: Remaining::For(LEASE), holder: None }))));
    seat.start_over().unwrap();
    assert!(seat.seen().is_some());
}

#[test]
fn a_request_that_went_out_again_before_its_answer_leaves_a_tombstone() {
    for times in [1, 2] {
        let mut asking = Asking::new(spec("a", LEASE), None);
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
    let shared = &play.core.shared;
    let expiring = play.hold("a", SHORT * 3).await;
    let limited = Arc::new(Spec { max_hold: Some(SHORT), ..Spec::clone(&spec("b", LEASE)) });
    let mut acquisition = crate::hold::seat::Seat::enter(shared, &limited, false).unwrap();
    let Ok(crate::hold::seat::Won::Held(limited)) = acquisition.hold(clock::now(), 7, LEASE) else {
        panic!("not held")
    };
    std::thread::sleep(SHORT * 3);
    assert_eq!(shared.stand(&expiring), crate::HoldState::Lost(LostReason::Expired));
    assert_eq!(shared.stand(&limited), crate::HoldState::Lost(LostReason::MaxHold));
}

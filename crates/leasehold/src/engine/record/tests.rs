//! How a record changes, and what never changes back.

use super::*;

pub(in crate::engine) fn record() -> Record {
    let owner = OwnerId { client: uuid::Uuid::nil(), count: 1 };
    Record::new(Keys::new("", "a").unwrap(), owner, 7, Moment::default(), Moment::from_micros(100)).unwrap()
}

/// With its two counts that is 168 bytes; for one more the allocator takes 16, a hundred thousand times.
#[cfg(all(target_pointer_width = "64", not(feature = "metrics")))]
#[test]
fn a_hold_is_small() {
    assert!(size_of::<Record>() <= 152, "{}", size_of::<Record>());
}

#[test]
fn loss_is_for_ever_and_told_once() {
    let hold = record();
    let states = hold.states(Moment::default());
    assert!(hold.latch(LostReason::Gone));
    assert!(!hold.latch(LostReason::Taken) && !hold.end(), "the first reason stays");
    hold.tell();
    assert!(!hold.renewed(9, Moment::from_micros(1_000)));
    assert_eq!(hold.state(Moment::default()), HoldState::Lost(LostReason::Gone));
    assert_eq!(*states.borrow(), HoldState::Lost(LostReason::Gone));
    assert!(hold.cancellation_token().is_cancelled());
}

#[test]
fn risk_comes_and_goes() {
    let hold = record();
    assert!(hold.at_risk(Kind::Renewed) && !hold.at_risk(Kind::Renewed));
    assert!(hold.state(Moment::from_micros(40)).is_at_risk());
    assert_eq!(hold.expiry(), LostReason::Unreachable);
    assert!(hold.renewed(7, Moment::from_micros(200)));
    assert_eq!(hold.state(Moment::default()), HoldState::Safe);
    assert_eq!(hold.expiry(), LostReason::Expired);
    assert_eq!(hold.deadline(), Moment::from_micros(200));
}

#[test]
fn it_lasts_no_longer_than_its_longest_time() {
    let hold = record();
    assert_eq!(hold.remaining(Moment::from_micros(40)), Duration::from_micros(60));
    let hold = hold.with_terms(Duration::ZERO, Moment::from_micros(70), 1);
    assert_eq!(hold.remaining(Moment::from_micros(40)), Duration::from_micros(30));
}

#[test]
fn the_last_guard_is_the_last() {
    let hold = record();
    assert!(hold.join());
    assert!(!hold.part() && hold.part());
    assert!(!hold.join(), "nobody re-enters a hold without guards");
    assert!(!hold.part(), "there is none");
}

#[test]
fn only_a_single_guard_of_a_live_hold_ends_it_alone() {
    let hold = record();
    assert!(hold.join());
    assert!(!hold.end_alone() && hold.is_open(), "there are two");
    assert!(!hold.part() && hold.end_alone());
    assert!(!hold.is_open() && !hold.join() && !hold.part());
    let lost = record();
    assert!(lost.latch(LostReason::Gone));
    assert!(!lost.end_alone() && lost.part(), "its guard is still there");
}

#[test]
fn an_older_token_changes_nothing() {
    let hold = record();
    assert_eq!(hold.sequence(), 7);
    hold.note_token(9);
    hold.note_token(8);
    assert_eq!((hold.sequence(), hold.token().sequence()), (9, 9));
}

#[test]
fn a_hold_has_only_a_number_that_a_token_may_have() {
    let Record { keys, owner, since, .. } = record();
    for sequence in [0, Token::MAX_SEQUENCE, Token::MAX_SEQUENCE + 1] {
        let held = Record::new(keys.clone(), owner, sequence, since, since).map(|hold| hold.token());
        assert_eq!(held.ok(), Token::new(keys.shared_name(), sequence, owner.holder()).ok());
    }
}

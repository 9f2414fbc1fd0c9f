//! The state transitions of a hold, and what its observers see.

use futures_util::FutureExt as _;
use leasehold_fencing::Token;

use super::*;
use crate::base::metrics::Class;
use crate::base::outcome::{HoldState, States};
use crate::lease::LeaseKind::Renewed;

fn record() -> Record {
    record_with(&spec("a"), 1)
}

/// With the reference counts, this just fits an allocator size class. A client may have 100,000 holds.
#[cfg(target_pointer_width = "64")]
#[test]
fn record_is_small() {
    assert!(size_of::<Record>() - size_of::<Class>() <= 152, "{}", size_of::<Record>());
}

#[test]
fn loss_is_permanent() {
    let record = record();
    let states = record.states(at(0));
    assert!(record.mark_lost(LostReason::Gone));
    assert!(!record.mark_lost(LostReason::Taken) && !record.mark_released(), "the first reason is kept");
    record.publish_end();
    assert!(!record.renewed(9, at(5_000)));
    assert_eq!(record.state(at(0)), HoldState::Lost(LostReason::Gone));
    assert_eq!(*states.borrow(), HoldState::Lost(LostReason::Gone));
    assert!(record.cancellation_token().is_cancelled());
}

#[test]
fn renewal_ends_the_risk() {
    let record = record();
    assert!(record.renewal_failed(Renewed) && !record.renewal_failed(Renewed));
    assert!(record.state(at(40)).is_at_risk());
    assert_eq!(record.expiry_reason(), LostReason::Unreachable);
    assert!(record.renewed(7, at(5_000)));
    assert_eq!(record.state(at(0)), HoldState::Safe);
    assert_eq!(record.expiry_reason(), LostReason::Expired);
    assert_eq!(record.deadline(), at(5_000));
}

#[test]
fn max_hold_limits_the_remaining_time() {
    assert_eq!(record().remaining(at(40)), Duration::from_millis(2_560));
    let limited = record_with(&Spec { max_hold: Some(Duration::from_millis(70)), ..spec("a") }, 1);
    assert_eq!(limited.remaining(at(40)), Duration::from_millis(30));
}

#[test]
fn no_guard_can_be_added_after_the_last() {
    let record = record();
    assert!(record.add_guard());
    assert!(!record.remove_guard() && record.remove_guard());
    assert!(!record.add_guard() && !record.remove_guard());
}

#[test]
fn hand_off_needs_a_live_hold_with_one_guard() {
    let held = record();
    let lost = record();
    assert!(held.add_guard());
    assert!(!held.mark_handed_off() && held.is_live(), "there are two guards");
    assert!(!held.remove_guard() && held.mark_handed_off());
    assert!(!held.is_live() && !held.add_guard() && !held.remove_guard());
    assert!(lost.mark_lost(LostReason::Gone));
    assert!(!lost.mark_handed_off() && lost.remove_guard(), "the guard still exists");
}

#[test]
fn older_and_invalid_tokens_are_ignored() {
    let record = record();
    assert_eq!(record.sequence(), 7);
    for sequence in [9, 8, u64::MAX] {
        record.update_token(sequence);
        assert_eq!((record.sequence(), record.token().sequence()), (9, 9));
    }
}

#[test]
fn accepts_the_same_sequences_as_a_token() {
    let spec = spec("a");
    let owner = record().owner;
    for sequence in [0, Token::MAX_SEQUENCE, Token::MAX_SEQUENCE + 1] {
        let token = Record::new(&spec, owner, sequence, at(0), at(0)).map(|record| record.token());
        assert_eq!(token.ok(), Token::new(spec.keys.shared_name(), sequence, owner.holder()).ok());
    }
}

#[test]
fn released_hold_is_never_lost() {
    let record = record();
    assert!(record.mark_released());
    record.publish_end();
    assert_eq!(record.ended().now_or_never(), Some(crate::HoldEnd::Released));
    assert!(!record.cancellation_token().is_cancelled());
}

#[tokio::test]
async fn final_state_outlives_the_record() {
    let record = record();
    let mut states = States::new(record.states(at(0)));
    assert!(record.mark_lost(LostReason::Gone));
    record.publish_end();
    drop(record);
    assert!(states.has_changed());
    assert_eq!(states.changed().await, Some(HoldState::Lost(LostReason::Gone)));
    assert_eq!(states.changed().await, None);
}

#[test]
fn observers_are_notified_only_of_changes() {
    let record = record();
    let mut states = record.states(at(0));
    drop(record.states(at(0)));
    assert!(!states.has_changed().unwrap());
    assert!(record.renewal_failed(Renewed));
    record.publish(at(40));
    assert!(states.borrow_and_update().is_at_risk());
    drop(record.states(at(50)));
    assert!(!states.has_changed().unwrap(), "a shorter remaining time is not a change");
}

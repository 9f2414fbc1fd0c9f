//! What a pending owner may have left on the server.

use super::super::pending::ServerResidue;
use super::*;
use crate::backend::api::{BackendError, BackendErrorKind, Ticket};

fn failure(may_have_run: bool) -> BackendError {
    BackendError { may_have_run, ..BackendError::not_applied(BackendErrorKind::Unavailable, "") }
}

#[test]
fn request_in_flight_needs_a_tombstone() {
    let mut pending = pending("a");
    pending.begin_request(Purpose::Try, at(0));
    assert!(pending.needs_tombstone());
    pending.end_request(None);
    assert!(!pending.needs_tombstone(), "a plain release is enough after the reply");
}

#[test]
fn resent_request_needs_a_tombstone() {
    let mut pending = pending("a");
    for (time, error) in [(0, Some(failure(true))), (1, None)] {
        assert_eq!(pending.begin_request(Purpose::Try, at(time)), at(0));
        pending.end_request(error.as_ref());
    }
    assert!(pending.needs_tombstone());
}

/// Otherwise every attempt during a long outage would queue a release.
#[test]
fn unsent_request_adds_no_residue() {
    let mut pending = pending("a");
    let unsent = failure(false);
    pending.begin_request(Purpose::Try, at(0));
    pending.end_request(Some(&unsent));
    assert_eq!(pending.residue, ServerResidue::None);
    for error in [None, Some(&unsent)] {
        pending.begin_request(Purpose::Try, at(0));
        pending.end_request(error);
        assert_eq!(pending.residue, ServerResidue::Known, "the answered request may have acquired the lock");
    }
}

#[test]
fn rejected_try_leaves_no_residue() {
    let residue = |ticket, error: Option<BackendError>| {
        let mut pending = pending("a");
        pending.ticket = ticket;
        pending.begin_request(Purpose::Try, at(0));
        pending.end_request(error.as_ref());
        pending.wrote_nothing();
        pending.residue
    };
    assert_eq!(residue(None, None), ServerResidue::None);
    assert_eq!(residue(Some(Ticket(5)), None), ServerResidue::Known, "the owner may be in the queue");
    assert_eq!(residue(None, Some(failure(true))), ServerResidue::Unknown);
}

#[test]
fn only_rechecks_in_flight_are_abandoned() {
    let mut waitlist = Waitlist::default();
    waitlist.insert(1, pending("a"), false);
    waitlist.make_waiter(1);
    waitlist.owners.get_mut(&1).unwrap().begin_request(Purpose::Wait, at(0));
    _ = waitlist.abandon_rechecks();
    let pending = waitlist.owners.get_mut(&1).unwrap();
    assert_eq!((pending.in_flight, pending.residue), (Some(Purpose::Wait), ServerResidue::None));
    pending.end_request(None);
    pending.begin_request(Purpose::Recheck, at(0));
    _ = waitlist.abandon_rechecks();
    let pending = waitlist.owners.get_mut(&1).unwrap();
    assert_eq!((pending.in_flight, pending.residue), (None, ServerResidue::Unknown));
}

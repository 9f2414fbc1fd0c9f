//! The map of a client's owners, without clock or server.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::*;
use crate::base::clock::Moment;
use crate::engine::pending_acquire::{PendingAcquire, ServerResidue, Stage};
use crate::engine::table::{Due, State, Table};
use crate::engine::waited::WaitedLocks;
use crate::lease::{Kind as Lives, Schedule};

const CLAIM: Duration = Duration::from_secs(5);

fn at(ms: u64) -> Moment {
    Moment::from_micros(ms * 1_000)
}

fn keys(name: &str) -> Keys {
    Keys::new("", name).unwrap()
}

/// Taken at 0 for 3 s. True if the watchdog is to be told.
fn hold(table: &mut Table, owner: u64) -> bool {
    let id = OwnerId { client: Uuid::nil(), count: owner };
    let record = Record::new(keys("a"), id, 7, at(0), at(2_600)).unwrap();
    let schedule = Schedule::new(Lives::Renewed, Duration::from_secs(3), at(1_000), at(2_600));
    table.hold(owner, Arc::new(record), schedule, None)
}

#[test]
fn a_hold_ends_at_its_longest_time() {
    let mut table = Table::default();
    let id = OwnerId { client: Uuid::nil(), count: 1 };
    let record =
        Record::new(keys("a"), id, 7, at(0), at(2_600)).unwrap().with_terms(Duration::ZERO, at(500), 1);
    let schedule = Schedule::new(Lives::Renewed, Duration::from_secs(3), at(1_000), at(2_600));
    table.hold(1, Arc::new(record), schedule, None);
    assert_eq!(table.next_renewal(at(0)), at(500));
    let over = table.due_renewals(at(500), at(510)).over;
    assert!(matches!(&over[..], [(_, LostReason::MaxHold)]));
}

#[test]
fn the_watchdog_wakes_for_what_is_held_and_for_nothing_else() {
    let mut table = Table::default();
    assert_eq!(table.next_renewal(at(0)), Moment::NEVER);
    assert!(hold(&mut table, 1));
    assert_eq!(table.next_renewal(at(0)), at(1_000));
    assert!(!hold(&mut table, 2), "it wakes then anyway");
    table.reschedule(1, |held| held.schedule.answered(at(1_000), at(3_600)));
    assert_eq!(table.next_renewal(at(0)), at(1_000), "for the other");
    assert!(table.begin_pass(2));
    assert_eq!(table.next_renewal(at(0)), at(1_000), "once for nothing");
    assert!(!hold(&mut table, 3) && table.begin_pass(3), "and not for each that follows");
    assert_eq!(table.next_renewal(at(1_000)), at(2_000));
    table.end_pass(2);
    assert!(table.get(2).is_none());
    table.hand_off(1);
    assert_eq!(table.next_renewal(at(2_000)), at(2_600), "when the time that was given away is over");
    table.remove(1);
    assert_eq!(table.next_renewal(at(2_600)), Moment::NEVER);
}

#[test]
fn what_is_due_soon_is_asked_for_with_the_rest_and_once() {
    let mut table = Table::default();
    hold(&mut table, 1);
    assert!(table.due_renewals(at(985), at(995)).asks.is_empty());
    assert_eq!(table.due_renewals(at(995), at(1_005)).asks.len(), 1);
    assert!(table.due_renewals(at(2_595), at(2_605)).asks.is_empty(), "it is under way");
    let due = table.due_renewals(at(2_600), at(2_610));
    assert!(due.asks.is_empty() && due.over.len() == 1);
}

#[test]
fn whoever_leaves_the_timetable_takes_nobody_along() {
    let mut table = Table::default();
    for owner in 1..=20 {
        hold(&mut table, owner);
    }
    for gone in [7, 20, 1, 19, 8] {
        table.remove(gone);
    }
    table.reschedule(3, |held| held.schedule.ask_by(at(500)));
    let asked = |due: Due| {
        let mut owners: Vec<u64> = due.asks.iter().map(|ask| ask.renew.owner.count).collect();
        owners.sort_unstable();
        owners
    };
    assert_eq!(table.next_renewal(at(0)), at(500));
    assert_eq!(asked(table.due_renewals(at(500), at(510))), [3]);
    let rest = [2, 4, 5, 6, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18];
    assert_eq!(asked(table.due_renewals(at(1_000), at(1_010))), rest);
    // No answer comes: each stays in the timetable, for its end.
    assert_eq!(table.due_renewals(at(2_600), at(2_610)).over.len(), 15);
}

/// A subscriber of events may panic.
#[test]
fn a_hold_whose_answer_panicked_is_asked_about_by_the_next_watchdog() {
    let mut table = Table::default();
    hold(&mut table, 1);
    assert_eq!(table.due_renewals(at(1_000), at(1_010)).asks.len(), 1);
    let answer = AssertUnwindSafe(|| {
        table.reschedule(1, |place| {
            place.schedule.failed(at(1_100), Duration::from_millis(100));
            panic!("on purpose");
        })
    });
    assert!(catch_unwind(answer).is_err());
    table.forget_asking(at(1_100));
    assert_eq!(table.due_renewals(at(1_200), at(1_210)).asks.len(), 1);
}

#[test]
fn a_lock_is_waited_for_while_somebody_waits_and_a_try_is_nobody() {
    let mut table = Table::default();
    table.enter(1, spec("a", LEASE), true, None);
    table.enter(2, spec("a", LEASE), false, None);
    table.remove(2);
    assert_eq!(table.waited.keys(), [keys("a")]);
    table.remove(1);
    assert!(table.waited.keys().is_empty());
}

#[test]
fn only_a_check_under_way_can_be_forgotten() {
    let mut table = Table::default();
    table.enter(1, spec("a", LEASE), true, None);
    table.asking(1).unwrap().checked = true;
    table.forget_checks();
    assert_eq!(table.asking(1).unwrap().trace, ServerResidue::None);
    table.asking(1).unwrap().ask();
    table.forget_checks();
    let asking = table.asking(1).unwrap();
    assert_eq!((asking.in_flight, asking.trace), (0, ServerResidue::Unknown));
}

/// As in a long outage: there would be something to undo for each try.
#[test]
fn a_request_that_has_not_run_leaves_nothing_but_what_was_there() {
    let unsent = BackendError { may_have_run: false, ..fault(BackendErrorKind::Unavailable) };
    let mut asking = PendingAcquire::new(spec("a", LEASE), None);
    asking.ask();
    asking.answered(Some(&unsent));
    assert_eq!(asking.trace, ServerResidue::None);
    for answer in [None, Some(&unsent)] {
        asking.ask();
        asking.answered(answer);
        assert_eq!(asking.trace, ServerResidue::Known, "the first answer may have given it a hold");
    }
}

#[test]
fn who_asked_once_in_vain_has_left_nothing() {
    let left = |ticket, fault: Option<BackendError>| {
        let mut asking = PendingAcquire::new(spec("a", LEASE), ticket);
        asking.ask();
        asking.answered(fault.as_ref());
        asking.left_nothing();
        asking.trace
    };
    assert_eq!(left(None, None), ServerResidue::None);
    assert_eq!(left(Some(Ticket(5)), None), ServerResidue::Known, "it may stand in the queue");
    assert_eq!(left(None, Some(fault(BackendErrorKind::TimedOut))), ServerResidue::Unknown);
}

#[test]
fn waiters_stand_by_ticket_and_then_by_age() {
    let (mut locks, a) = (WaitedLocks::default(), keys("a"));
    let order = |locks: &WaitedLocks| locks.waiters(&a).collect::<Vec<_>>();
    locks.enter(&a, None, 1, CLAIM);
    locks.enter(&a, Some(Ticket(5)), 2, CLAIM);
    locks.enter(&a, None, 3, CLAIM);
    assert_eq!(order(&locks), [2, 1, 3]);
    locks.set_ticket(&a, None, Ticket(4), 3);
    assert_eq!(order(&locks), [3, 2, 1]);
    locks.set_waiting(&a, Some(Ticket(4)), 3, false);
    assert_eq!(order(&locks), [2, 1]);
    locks.set_waiting(&a, Some(Ticket(4)), 3, true);
    assert_eq!(order(&locks), [3, 2, 1]);
    locks.leave(&a, Some(Ticket(5)), 2, CLAIM);
    locks.leave(&a, Some(Ticket(4)), 3, CLAIM);
    assert_eq!(order(&locks), [1]);
    locks.leave(&a, None, 1, CLAIM);
    assert!(locks.keys().is_empty());
}

#[test]
fn only_the_oldest_waiter_puts_its_locks_timer_off() {
    let (mut locks, a, b) = (WaitedLocks::default(), keys("a"), keys("b"));
    locks.enter(&a, Some(Ticket(1)), 1, CLAIM);
    locks.enter(&a, Some(Ticket(2)), 2, CLAIM);
    locks.enter(&b, None, 3, CLAIM);
    assert_eq!(locks.next_due(), Moment::NEVER);
    assert!(locks.arm(&a, at(10)));
    assert!(!locks.arm_by(&a, at(10)), "it is set");
    assert_eq!(locks.next_due(), at(10));
    assert!(!locks.arm(&b, at(10)), "the task wakes then anyway");
    locks.arm(&b, at(50));
    locks.arm_for(&a, 2, at(20));
    assert_eq!(locks.next_due(), at(10));
    locks.arm_for(&a, 1, at(20));
    assert_eq!(locks.next_due(), at(20));
    assert_eq!(locks.pop_due(at(19), at(99)), None);
    assert_eq!(locks.pop_due(at(20), at(99)), Some(a), "and it is set anew");
    assert_eq!(locks.next_due(), at(50));
    locks.leave(&b, None, 3, CLAIM);
    assert_eq!(locks.next_due(), at(99));
}

#[test]
fn a_refill_that_is_broken_off_leaves_its_lock_unsure() {
    let (mut locks, a, b) = (WaitedLocks::default(), keys("a"), keys("b"));
    for owner in 1..=3 {
        locks.enter(&a, Some(Ticket(owner)), owner, CLAIM);
    }
    locks.enter(&b, None, 4, CLAIM);
    assert!(locks.refill(&a, 2));
    assert!(!locks.refill(&a, 2), "one at a time");
    assert_eq!(locks.pop_refill(&a), Some(1));
    locks.forget_refills();
    assert_eq!(locks.pop_refill(&a), None);
    assert!(locks.take_unsure(&a) && !locks.take_unsure(&a), "once");
    assert!(!locks.take_unsure(&b), "none was under way there");
}

#[test]
fn what_was_asked_before_a_pass_or_a_gap_is_out_of_date() {
    let (mut locks, a) = (WaitedLocks::default(), keys("a"));
    locks.enter(&a, None, 1, CLAIM);
    locks.note_pass(&a, || at(10));
    locks.note_missed(&a, at(20));
    for (sent, passed, missed) in [(10, true, true), (11, false, true), (20, false, true), (21, false, false)]
    {
        assert_eq!((locks.passed_since(&a, at(sent)), locks.missed_since(&a, at(sent))), (passed, missed));
    }
}

#[test]
fn whoever_finds_no_room_is_watched_when_another_hold_has_ended() {
    let mut table = Table::default();
    while table.watched.insert("another", table.watched.len() as u64) {}
    hold(&mut table, 1);
    let due = table.due_renewals(at(1_000), at(1_010));
    assert!(!due.asks[0].renew.watch, "there are enough");
    table.reschedule(1, |held| held.schedule.answered(at(1_000), at(3_600)));
    table.watched.remove("another", 0);
    assert!(table.due_renewals(at(2_000), at(2_010)).asks[0].renew.watch);
    table.remove(1);
    assert!(table.watched.has_room(), "its place is free again");
}

#[test]
fn the_newest_hold_is_due_like_any_other() {
    let mut table = Table::default();
    hold(&mut table, 1);
    hold(&mut table, 2);
    table.reschedule(2, |held| held.schedule.ask_by(at(500)));
    assert_eq!(table.next_renewal(at(0)), at(500));
    table.remove(1);
    assert_eq!(table.due_renewals(at(500), at(510)).asks.len(), 1);
    table.remove(2);
    assert_eq!(table.next_renewal(at(510)), Moment::NEVER);
}

#[test]
fn who_tried_first_is_checked_for_once_it_waits_and_has_no_news() {
    let mut table = Table::default();
    for owner in 1..=3 {
        table.enter(owner, spec("a", LEASE), false, None);
    }
    table.turn(2, Stage::Void);
    table.begin_wait(1);
    table.begin_wait(2);
    assert_eq!(table.waited.waiters(&keys("a")).collect::<Vec<_>>(), [1]);
    table.remove(1);
    table.remove(2);
    assert!(table.waited.keys().is_empty());
}

#[test]
fn a_watchdog_that_begins_anew_still_ends_what_was_handed_off() {
    let mut table = Table::default();
    hold(&mut table, 1);
    table.hand_off(1);
    table.forget_asking(at(10));
    assert_eq!(table.due_renewals(at(2_600), at(2_600)).given.len(), 1);
}

#[test]
fn behind_missed_pushes_all_parties_of_a_barrier_ask_again() {
    for (kind, all_ask) in [(Kind::Lock, false), (Kind::Barrier, true)] {
        let (mut waited, keys) = (WaitedLocks::default(), keys("a").of_kind(kind));
        waited.enter(&keys, None, 1, CLAIM);
        waited.note_missed(&keys, at(1));
        assert_eq!(waited.take_unsure(&keys), all_ask);
    }
}

/// A grant that names an owner who is gone is passed once more.
#[test]
fn an_owner_is_known_until_its_pass_is_done() {
    let mut table = Table::default();
    hold(&mut table, 1);
    assert!(table.begin_pass(1));
    assert!(matches!(table.get(1), Some(State::Passing)));
}

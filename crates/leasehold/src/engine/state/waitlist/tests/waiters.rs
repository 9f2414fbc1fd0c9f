//! The order of a lock's waiters, and its recheck timer.

use super::*;
use crate::backend::api::{ShardStatus, Ticket};
use crate::base::Rng;

/// Returns a waitlist with one waiter per entry. Owners are numbered from 1.
fn waitlist_with(waiters: &[(&str, Option<u64>)]) -> Waitlist {
    let mut waitlist = Waitlist::default();
    for (owner, (name, ticket)) in (1..).zip(waiters) {
        let mut pending = pending(name);
        pending.ticket = ticket.map(Ticket);
        waitlist.insert(owner, pending, false);
        waitlist.make_waiter(owner);
    }
    waitlist
}

fn waiting(waitlist: &Waitlist) -> Vec<u64> {
    waitlist.locks.get(&keys("a")).unwrap().waiting().collect()
}

#[test]
fn lock_is_awaited_only_while_it_has_waiters() {
    let mut waitlist = waitlist_with(&[("a", None)]);
    waitlist.insert(2, pending("a"), false);
    waitlist.remove(2);
    assert!(waitlist.locks.locks().eq([&keys("a")]));
    waitlist.remove(1);
    assert_eq!(waitlist.locks.locks().count(), 0);
}

#[test]
fn only_waiters_without_a_result_are_rechecked() {
    let mut waitlist = Waitlist::default();
    (1..=3).for_each(|owner| waitlist.insert(owner, pending("a"), false));
    waitlist.set_stage(2, Stage::Ready(Err(Failure::Tombstoned)));
    waitlist.make_waiter(1);
    waitlist.make_waiter(2);
    assert_eq!(waiting(&waitlist), [1]);
    waitlist.remove(1);
    waitlist.remove(2);
    assert_eq!(waitlist.locks.locks().count(), 0);
}

#[test]
fn waiters_are_ordered_by_ticket_and_then_by_age() {
    let mut waitlist = waitlist_with(&[("a", None), ("a", Some(5)), ("a", None)]);
    assert_eq!(waiting(&waitlist), [2, 1, 3]);
    waitlist.update(3, |pending| pending.ticket = Some(Ticket(4)));
    assert_eq!(waiting(&waitlist), [3, 2, 1]);
    waitlist.set_stage(3, Stage::Ready(Err(Failure::Tombstoned)));
    assert_eq!(waiting(&waitlist), [2, 1]);
    waitlist.set_stage(3, Stage::Waiting);
    assert_eq!(waiting(&waitlist), [3, 2, 1]);
    waitlist.remove(2);
    waitlist.remove(3);
    assert_eq!(waiting(&waitlist), [1]);
    waitlist.remove(1);
    assert_eq!(waitlist.locks.locks().count(), 0);
}

#[test]
fn only_the_first_waiter_postpones_the_timer() {
    let mut waitlist = waitlist_with(&[("a", Some(1)), ("a", Some(2)), ("b", None)]);
    let a = keys("a");
    let b = keys("b");
    let waiters = &mut waitlist.locks;
    assert_eq!(waiters.next_wakeup(), Moment::NEVER);
    assert!(waiters.recheck_at(&a, at(10)));
    assert!(!waiters.recheck_by(&a, at(10)), "the timer is already set");
    assert_eq!(waiters.next_wakeup(), at(10));
    assert!(!waiters.recheck_at(&b, at(10)), "the task wakes then anyway");
    waiters.recheck_at(&b, at(50));
    waiters.recheck_after_reply(&a, 2, waiters.events, at(20));
    assert_eq!(waiters.next_wakeup(), at(10));
    waiters.recheck_after_reply(&a, 1, waiters.events, at(20));
    assert_eq!(waiters.next_wakeup(), at(20));
    assert_eq!(waiters.pop_due(at(19), at(99)), None);
    assert_eq!(waiters.pop_due(at(20), at(99)), Some(a));
    assert_eq!(waiters.next_wakeup(), at(50));
    waitlist.remove(3);
    assert_eq!(waitlist.locks.next_wakeup(), at(99), "the popped timer was reset");
}

#[test]
fn cancelled_requeue_makes_the_queue_uncertain() {
    let mut waitlist = waitlist_with(&[("a", Some(1)), ("a", Some(2)), ("a", Some(3)), ("b", None)]);
    let a = keys("a");
    let lock = waitlist.locks.get_mut(&a).unwrap();
    assert!(lock.start_requeue(2));
    assert!(!lock.start_requeue(2), "one requeue at a time");
    assert_eq!(waitlist.next_requeue(&a), Some(1));
    waitlist.locks.cancel_requeues(|_| true);
    assert_eq!(waitlist.next_requeue(&a), None);
    assert_eq!([a, keys("b")].map(|keys| waitlist.locks.get(&keys).unwrap().queue_uncertain), [true, false]);
}

#[test]
fn request_predates_a_later_release_or_missed_push() {
    let mut waitlist = waitlist_with(&[("a", None)]);
    let a = keys("a");
    waitlist.locks.missed_push(&a, at(20));
    let lock = waitlist.locks.get_mut(&a).unwrap();
    lock.released_at = at(10);
    for (sent, released, missed) in
        [(10, true, true), (11, false, true), (20, false, true), (21, false, false)]
    {
        assert_eq!((lock.released_since(at(sent)), lock.is_stale(at(sent))), (released, missed));
    }
}

#[test]
fn missed_push_requeues_all_parties_of_a_barrier() {
    for (kind, all_requeue) in [(Kind::Lock, false), (Kind::Barrier, true)] {
        let mut waitlist = Waitlist::default();
        let keys = keys("a").of_kind(kind);
        waitlist.locks.insert(&keys, (1, 1), Duration::from_secs(5));
        waitlist.locks.missed_push(&keys, at(1));
        assert_eq!(waitlist.locks.get(&keys).unwrap().queue_uncertain, all_requeue);
    }
}

/// Returns a waitlist whose owner 2 has no ticket, and is listed for a requeue because owner 1 has seen a lost queue.
fn requeueing_waitlist() -> Waitlist {
    let mut waitlist = waitlist_with(&[("a", Some(1)), ("a", None)]);
    assert!(waitlist.locks.get_mut(&keys("a")).unwrap().start_requeue(1));
    waitlist
}

/// Recalls the waiters without a ticket into a crowd, and takes the next step for the caller of owner 2.
fn recall_second_owner(waitlist: &mut Waitlist) {
    let _effects = waitlist.recall(&spec("a"));
    assert!(matches!(waitlist.get(2).unwrap().stage(), Stage::Ready(Ok(WaitEnd::Recalled))));
    waitlist.stop_waiting(2);
}

#[test]
fn requeue_skips_an_owner_that_has_stopped_waiting() {
    let mut waitlist = requeueing_waitlist();
    recall_second_owner(&mut waitlist);
    assert_eq!(waitlist.next_requeue(&keys("a")), None);
}

#[test]
fn recheck_is_not_sent_if_its_owner_stops_waiting_before_the_window_has_room() {
    let mut waitlist = requeueing_waitlist();
    assert_eq!(waitlist.next_requeue(&keys("a")), Some(2));
    recall_second_owner(&mut waitlist);
    let rng = &Rng::new(1);
    let conditions = Conditions { now: at(1), shard: ShardStatus::default(), retry_delay: MIN_INTERVAL, rng };
    assert!(waitlist.begin_request(owner(2), Purpose::Recheck, &conditions).is_none());
    assert!(
        waitlist.begin_request(owner(2), Purpose::Try, &conditions).is_some(),
        "the caller can still try"
    );
}

#[test]
#[should_panic(expected = "a lock orders its waiters")]
fn invariants_of_a_large_table_are_checked_once_in_as_many_transitions_as_it_has_owners() {
    let mut waitlist = waitlist_with(&[("a", None); 100]);
    waitlist.locks.get_mut(&keys("a")).unwrap().waiting.pop_first();
    (0..100).for_each(|_| waitlist.check_invariants());
}

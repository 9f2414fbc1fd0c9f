//! When the table reports a hold as due.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::tracked::MAX_TRACKED;
use super::*;
use crate::lease::Schedule;

/// Inserts a hold whose first renewal is at 1,000 ms. Returns whether the renewal task must be woken.
fn insert_with(table: &mut Table, spec: &Spec, owner: u64) -> bool {
    let schedule = Schedule::new(spec.lease_kind, spec.lease, at(1_000), at(2_600));
    table.insert_hold(Hold {
        holder: super::holders::HolderKey::current(&spec.keys),
        record: Arc::new(record_with(spec, owner)),
        schedule,
        unclaimed: None,
        tracked: false,
        ages: CountedAges::default(),
    })
}

fn insert(table: &mut Table, owner: u64) -> bool {
    insert_with(table, &spec("a"), owner)
}

fn due_at(table: &mut Table, ms: u64) -> Due {
    table.take_due(at(ms), at(ms + 10))
}

#[test]
fn hold_expires_at_max_hold() {
    let mut table = Table::default();
    insert_with(&mut table, &Spec { max_hold: Some(Duration::from_millis(500)), ..spec("a") }, 1);
    assert_eq!(table.next_renewal(at(0)), at(500));
    assert!(matches!(&due_at(&mut table, 500).expired[..], [(_, LostReason::MaxHold)]));
}

#[test]
fn renewal_task_is_woken_only_when_needed() {
    let mut table = Table::default();
    assert_eq!(table.next_renewal(at(0)), Moment::NEVER);
    assert!(insert(&mut table, 1));
    assert_eq!(table.next_renewal(at(0)), at(1_000));
    assert!(!insert(&mut table, 2), "the task wakes then anyway");
    table.update_hold(1, |hold| hold.schedule.succeeded(at(1_000), at(3_600)));
    assert_eq!(table.next_renewal(at(0)), at(1_000), "the second hold is still due");
    table.begin_release(2);
    assert_eq!(table.next_renewal(at(0)), at(1_000), "the planned wake-up is kept");
    assert!(!insert(&mut table, 3), "the next short hold need not wake the task");
    table.begin_release(3);
    assert_eq!(table.next_renewal(at(1_000)), at(2_000));
    table.hand_off(1);
    assert_eq!(table.next_renewal(at(2_000)), at(2_600), "a hand-off is released at its deadline");
    table.remove(1);
    assert_eq!(table.next_renewal(at(2_600)), Moment::NEVER);
}

#[test]
fn owner_stays_in_the_table_during_its_release() {
    let mut table = Table::default();
    insert(&mut table, 1);
    table.begin_release(1);
    assert!(matches!(table.get(1), Some(OwnerState::Releasing)));
    table.end_release(1);
    assert!(table.get(1).is_none());
}

#[test]
fn renewal_within_the_horizon_is_sent_early_and_once() {
    let mut table = Table::default();
    insert(&mut table, 1);
    assert!(due_at(&mut table, 985).renewals.is_empty());
    assert_eq!(due_at(&mut table, 995).renewals.len(), 1);
    assert!(due_at(&mut table, 2_595).renewals.is_empty(), "the renewal is still in flight");
    let due = due_at(&mut table, 2_600);
    assert!(due.renewals.is_empty() && due.expired.len() == 1);
}

#[test]
fn removing_or_rescheduling_a_hold_leaves_the_others_due() {
    let mut table = Table::default();
    for owner in 1..=20 {
        insert(&mut table, owner);
    }
    for owner in [7, 20, 1, 19, 8] {
        table.remove(owner);
    }
    table.update_hold(3, |hold| hold.schedule.renew_by(at(500)));
    let owners = |due: Due| due.renewals.iter().map(|request| request.owner.count).collect::<Vec<_>>();
    assert_eq!(table.next_renewal(at(0)), at(500));
    assert_eq!(owners(due_at(&mut table, 500)), [3]);
    assert_eq!(owners(due_at(&mut table, 1_000)), [2, 4, 5, 6, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18]);
    assert_eq!(due_at(&mut table, 2_600).expired.len(), 15, "unanswered holds still expire");
}

#[test]
fn restart_after_a_panic_renews_the_hold_again() {
    let mut table = Table::default();
    insert(&mut table, 1);
    assert_eq!(due_at(&mut table, 1_000).renewals.len(), 1);
    let update = |hold: &mut Hold| {
        hold.schedule.failed(at(1_100), Duration::from_millis(100));
        panic!("injected panic");
    };
    assert!(catch_unwind(AssertUnwindSafe(|| table.update_hold(1, update))).is_err());
    table.abandon_renewals(at(1_100));
    assert_eq!(due_at(&mut table, 1_200).renewals.len(), 1);
}

#[test]
fn restart_keeps_hand_offs_scheduled() {
    let mut table = Table::default();
    insert(&mut table, 1);
    table.hand_off(1);
    table.abandon_renewals(at(10));
    assert_eq!(due_at(&mut table, 2_600).expired_hand_offs.len(), 1);
}

#[test]
fn hold_is_tracked_once_there_is_room() {
    let mut table = Table::default();
    let other = keys("other");
    assert!((0..MAX_TRACKED as u64).all(|owner| table.tracked.insert(&other, owner)));
    insert(&mut table, 1);
    assert!(!due_at(&mut table, 1_000).renewals[0].track, "the limit is reached");
    table.update_hold(1, |hold| hold.schedule.succeeded(at(1_000), at(3_600)));
    table.tracked.remove(&other, 0);
    assert!(due_at(&mut table, 2_000).renewals[0].track);
    table.remove(1);
    assert!(table.tracked.has_room());
}

#[test]
fn progress_postpones_a_stall_but_does_not_undo_one() {
    let mut table = Table::default();
    insert_with(&mut table, &Spec { stall_after: Some(Duration::from_millis(300)), ..spec("a") }, 1);
    let record = table.hold(1).unwrap().record.clone();
    record.progress(at(200));
    assert!(due_at(&mut table, 300).expired.is_empty());
    assert_eq!(table.next_renewal(at(300)), at(500));
    assert_eq!(record.expired(at(499)), None);

    record.progress(at(500));
    assert_eq!(record.expired(at(500)), Some(LostReason::Stalled));
    assert!(matches!(&due_at(&mut table, 500).expired[..], [(_, LostReason::Stalled)]));
}

//! The smaller indexes and counters.

use futures_util::FutureExt as _;

use super::holders::{HolderKey, Holders};
use super::renewal_queue::{RenewalQueue, bucket_end};
use super::tracked::{MAX_TRACKED, Tracked};
use super::*;
use crate::base::warning_limit::{INTERVAL, LockWarningLimit};

#[test]
fn deadlock_warnings_are_limited_per_name_and_in_total() {
    let names: Vec<_> = (0..20).map(|n| keys(&n.to_string())).collect();
    let mut holders = Holders::default();
    for name in &names {
        holders.insert(HolderKey::current(name));
    }
    let mut warnings = |names: &[Keys], now| {
        names.iter().filter(|name| holders.should_warn(name, Nesting::Elsewhere, now)).count()
    };
    assert_eq!([warnings(&names[..2], at(0)), warnings(&names[..2], at(0))], [2, 0]);
    assert_eq!(warnings(&names, at(0)), LockWarningLimit::MAX_LOCKS - 2);
    assert_eq!(warnings(&names[..2], at(0) + INTERVAL), 2);
}

#[test]
fn lateness_is_forgotten_after_a_minute() {
    let mut lateness = Lateness::default();
    lateness.record(at(100_000), at(101_000));
    assert_eq!(lateness.max(at(120_000)), Duration::from_secs(1));
    assert_eq!(lateness.max(at(140_000)), Duration::from_secs(1));
    assert_eq!(lateness.max(at(201_000)), Duration::ZERO);
}

#[test]
fn tracking_is_limited() {
    let mut tracked = Tracked::default();
    let a = keys("a");
    let b = keys("b");
    assert!((0..MAX_TRACKED as u64).all(|owner| tracked.insert(&a, owner)));
    assert!(!tracked.insert(&b, 0));
    assert_eq!((tracked.exclusive_owners_of("b").count(), tracked.owners().count()), (0, MAX_TRACKED));
    tracked.remove(&a, 7);
    assert!(tracked.insert(&b, 0), "there is room again");
    assert!(tracked.exclusive_owners_of("b").eq([0]));
}

#[test]
fn changes_of_a_name_cause_one_check_of_each_of_its_shared_holds() {
    let mut tracked = Tracked::default();
    let permit = |name| keys(name).of_kind(Kind::Semaphore);
    for (owner, keys) in (0..).zip([permit("a"), permit("a"), permit("a"), permit("b"), keys("a"), keys("c")])
    {
        tracked.insert(&keys, owner);
    }
    assert_eq!(["a", "a", "c"].map(|name| tracked.mark_shares_changed(name)), [true, true, false]);
    tracked.remove(&permit("a"), 1);
    assert_eq!(tracked.take_changed_shares(), [0, 2]);
    assert_eq!(tracked.take_changed_shares(), [0; 0]);
    assert!(tracked.exclusive_owners_of("a").eq([4]));
}

#[test]
fn buckets_are_contiguous() {
    for time in [0, 1, 8_191, 8_192, 1_234_567].map(Moment::from_micros) {
        let end = bucket_end(time);
        assert!(time <= end && bucket_end(end) == end);
        assert_eq!(bucket_end(end + Duration::from_micros(1)), end + Duration::from_micros(8_192));
    }
}

#[test]
fn bucket_shrinks_when_holds_leave() {
    let mut queue = RenewalQueue::default();
    (0..1_000).for_each(|owner| queue.insert(at(1), owner));
    (1..1_000).for_each(|owner| queue.remove(at(1), owner));
    queue.insert(at(0), 1_000);
    queue.reschedule(at(0), at(100), 1_000);
    assert_eq!(queue.take_due(at(1)), [0]);
    queue.remove(at(100), 1_000);
    assert_eq!(queue.next_due(), None, "an empty bucket is removed");
}

#[test]
fn waits_only_for_earlier_releases_of_the_same_name() {
    let releases = Arc::new(PendingReleases::default());
    let a = keys("a");
    let first = releases.register(&a);
    let second = releases.register(&a);
    let _other = releases.register(&keys("b"));
    let attempted = releases.attempted(&a.clone().of_kind(Kind::Semaphore)).unwrap();
    let later = releases.register(&a);
    drop(second);
    assert!(!attempted.is_cancelled());
    drop(first);
    assert!(attempted.is_cancelled());
    drop(later);
    assert!(releases.attempted(&a).is_none());
}

#[test]
fn abandoned_releases_are_not_awaited() {
    let queue = CleanupQueue::new(tokio::sync::mpsc::unbounded_channel().0);
    queue.release_started();
    queue.release_started();
    assert!(queue.idle().now_or_never().is_none());
    queue.abandon();
    assert!(queue.idle().now_or_never().is_some());
    queue.release_finished();
    assert!(queue.idle().now_or_never().is_some());
}

//! A released client and the current client run one job, each in named and in periodic slots.

use std::time::Duration;

use leasehold::{Lock, Once, Outcome, Slot, SlotState, Success};
use leasehold_tests::Limited;

use super::{close, fixture, micros, millis, skip};
use crate::compat::old::{AcquireResult, FixedSlot, OldClient, Resource, SlotReply};
use crate::compat::{Pair, join, spawn_waiter};

/// The longest period, so that a test is unlikely to cross its end.
const PERIOD: Duration = Duration::from_secs(366 * 24 * 3600);

/// One slot of one lock, as each client names it.
struct Job {
    resource: Resource,
    old_slot: FixedSlot,
    lock: Lock,
    slot: Slot,
}

/// Runs `test` for each release that has slots, and for each kind of slot.
async fn for_each_job(test: impl AsyncFn(&mut OldClient, Job)) {
    let snapshots = fixture::all().into_iter().map(|(snapshot, _)| snapshot).collect();
    Pair::each_of(snapshots, async |Pair { mut old, new, .. }| {
        let named = |name| (FixedSlot::named(name), Slot::named(name).unwrap());
        let periodic = (FixedSlot::period(millis(PERIOD), old.time().await), Slot::every(PERIOD).unwrap());
        for (index, (old_slot, slot)) in
            [named("may"), named("02:00 100% é|\n"), periodic].into_iter().enumerate()
        {
            let name = format!("job-{index}");
            let lock = new.lock(&name).unwrap();
            test(&mut old, Job { resource: Resource::lock(&name), old_slot, lock, slot }).await;
        }
    })
    .await;
}

/// Asserts that both clients read the same record.
#[track_caller]
fn assert_same(old: SlotReply, new: &Success) {
    let old = old.success();
    let holder = new.holder();
    let slot = match new.period() {
        Some(period) => FixedSlot::period(millis(PERIOD), micros(period.start)),
        None => FixedSlot::named(&new.slot_name().unwrap()),
    };
    assert_eq!((old.slot, old.token, &*old.owner), (slot.id, new.token(), holder.owner()));
    assert_eq!(
        (old.finished_us, Some(old.since_us)),
        (micros(new.finished_at()), holder.since().map(micros))
    );
    assert_eq!(Some(old.lease_ms), holder.lease().map(millis));
    let process = format!("p{}@{}", holder.process().unwrap(), holder.host().unwrap());
    assert!(old.info.starts_with(&process), "{:?} is not {process:?}", old.info);
}

#[tokio::test]
async fn the_new_client_skips_a_slot_that_the_old_one_closed() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        let (owner, token) = old.acquire(&resource).await;
        assert_eq!(old.recheck(&owner, &old_slot).await, SlotReply::Open);
        let attempt = lock.no_wait().once(&slot, async |_| Ok::<_, ()>(())).await;
        assert!(attempt.is_busy());
        let recorded = old.record_success(&owner, &old_slot).await;
        assert!(old.release(&owner).await);

        let success = skip(&lock, &slot).await;
        assert_eq!((success.token(), success.holder().label()), (token, Some("old-label")));
        assert_same(recorded, &success);
        assert_same(old.last_success(&resource).await, &lock.last_success().await.unwrap().unwrap());
    })
    .await;
}

#[tokio::test]
async fn the_old_client_skips_a_slot_that_the_new_one_closed() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        assert_eq!(old.check_slot(&resource, &old_slot).await, SlotReply::Open);
        let success = close(&lock, &slot).await;
        assert_same(old.check_slot(&resource, &old_slot).await, &success);
        assert_same(old.last_success(&resource).await, &success);
        assert_eq!(old.check_slot(&resource, &FixedSlot::named("other")).await, SlotReply::Open);

        // The first record of a slot stays.
        let (owner, _) = old.acquire(&resource).await;
        assert_same(old.record_success(&owner, &old_slot).await, &success);
    })
    .await;
}

#[tokio::test]
async fn a_new_waiter_finds_the_success_of_the_old_holder() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        let (owner, _) = old.acquire(&resource).await;
        let waiter = spawn_waiter(old, &resource, async move { skip(&lock, &slot).await }).await;
        let recorded = old.record_success(&owner, &old_slot).await;
        assert!(old.release(&owner).await);
        assert_same(recorded, &join(waiter).await);
    })
    .await;
}

#[tokio::test]
#[expect(deprecated, reason = "`recheck` is a released method")]
async fn an_old_waiter_finds_the_success_of_the_new_holder() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        let SlotState::Open(open) = lock.check_slot(&slot).await.unwrap() else {
            panic!("the slot is closed")
        };
        let guard = lock.acquire().await.unwrap();
        assert!(open.recheck(&guard).await.unwrap().is_none());
        assert_eq!(old.check_slot(&resource, &old_slot).await, SlotReply::Open);
        let waiter = old.enqueue(&resource).await;
        assert_eq!(old.record_success(&waiter, &old_slot).await, SlotReply::NotHeld);

        let success = open.record_success(&guard).await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert_eq!(old.message().await.owner, waiter.id);
        assert!(old.claim(&waiter).await.is_some());
        assert_same(old.recheck(&waiter, &old_slot).await, &success);
    })
    .await;
}

#[tokio::test]
async fn the_old_client_runs_a_slot_in_which_the_new_one_failed() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        let failed = lock.once(&slot, async |_| {
            assert_eq!(old.try_acquire(&resource).await, AcquireResult::Busy);
            Err::<(), _>("failed")
        });
        assert!(matches!(failed.await.unwrap(), Once::Failed("failed")));
        assert_eq!(old.last_success(&resource).await, SlotReply::Open);

        let (owner, _) = old.acquire(&resource).await;
        assert_eq!(old.recheck(&owner, &old_slot).await, SlotReply::Open);
        let recorded = old.record_success(&owner, &old_slot).await;
        assert!(old.release(&owner).await);
        assert_same(recorded, &skip(&lock, &slot).await);
        assert_same(old.last_success(&resource).await, &lock.last_success().await.unwrap().unwrap());
    })
    .await;
}

#[tokio::test]
async fn the_new_client_runs_a_slot_in_which_the_old_one_failed() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        let (owner, token) = old.acquire(&resource).await;
        assert_eq!(old.recheck(&owner, &old_slot).await, SlotReply::Open);
        assert!(old.release(&owner).await);

        let success = close(&lock, &slot).await;
        assert!(success.token() > token);
        assert_same(old.check_slot(&resource, &old_slot).await, &success);
    })
    .await;
}

#[tokio::test]
async fn a_failed_period_stays_failed_when_the_old_client_succeeds_in_an_earlier_or_named_slot() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        let failed = lock.once(&slot, async |_| Err::<(), _>("failed")).await.unwrap();
        assert!(matches!(failed, Once::Failed("failed")));
        let is_period = old_slot.id.starts_with("period=");
        let earlier = FixedSlot::period(millis(PERIOD), old.time().await - millis(PERIOD) * 1_000);
        for (slot, stays_failed) in
            [(earlier, is_period), (FixedSlot::named("other"), is_period), (old_slot, false)]
        {
            let (owner, _) = old.acquire(&resource).await;
            old.record_success(&owner, &slot).await.success();
            assert!(old.release(&owner).await);
            assert_eq!(lock.job_status().await.unwrap().unwrap().is_failed(), stays_failed, "{slot:?}");
        }
    })
    .await;
}

#[tokio::test]
async fn a_client_before_0_4_ignores_a_pause_and_keeps_it_and_the_count_of_lost_runs() {
    for_each_job(async |old, Job { resource, old_slot, lock, slot }| {
        if old.is_since_0_4() {
            return;
        }
        let failed = lock.once(&slot.attempts(1).unwrap(), async |_| Err::<(), _>(())).await.unwrap();
        assert!(matches!(failed, Once::Failed(())));
        lock.pause_job("maintenance", None).await.unwrap();
        let (owner, _) = old.acquire(&resource).await;
        assert_eq!(old.recheck(&owner, &old_slot).await, SlotReply::Open);
        old.record_success(&owner, &old_slot).await.success();
        let job = lock.job_status().await.unwrap().unwrap();
        assert_eq!(
            (job.pause().unwrap().reason(), job.lost_runs(), job.is_failed()),
            ("maintenance", 1, false)
        );
    })
    .await;
}

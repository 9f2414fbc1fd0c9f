//! Slots while time passes, requests are lost and the server is unreachable.

use super::*;
use crate::__command::{SlotState, Start};
use crate::{Once, Ran, Slot};

/// Runs `work` in a slot that must be open.
async fn run<T>(lock: &Lock, slot: &Slot, work: impl Future<Output = T>) -> Ran<T> {
    let Once::Ran(ran) = lock.once(slot, async |_| Ok::<_, ()>(work.await)).await.unwrap() else {
        panic!("the work did not run")
    };
    ran
}

#[test]
fn work_that_crosses_a_boundary_closes_the_period_in_which_it_began() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap();
        let slot = Slot::every(SECOND).unwrap();
        let first = run(&lock, &slot, sleep(SECOND + SOON)).await.record.unwrap();
        let period = first.period().unwrap();
        assert!(period.start <= first.holder().since().unwrap() && period.end < first.finished_at());
        assert_eq!(run(&lock, &slot, async {}).await.record.unwrap().period().unwrap().start, period.end);
    });
}

#[test]
fn a_caller_that_waits_past_its_period_still_finds_the_record() {
    on_each_backend(async |one, _| {
        let lock = one.lock("a").unwrap();
        let slot = Slot::every(SECOND).unwrap();
        let Ok(SlotState::Open(open)) = lock.check_slot(&slot).await else { panic!("the slot is closed") };
        let success = run(&lock, &slot, async {}).await.record.unwrap();
        sleep(SECOND).await;
        assert!(matches!(lock.check_slot(&slot).await, Ok(SlotState::Open(_))), "the next period has begun");
        let start = open.start(&hold(&lock).await.held()).await.unwrap();
        let Start::AlreadyDone(found) = start else { panic!("the slot is open") };
        assert_eq!((found.token(), found.period()), (success.token(), success.period()));
    });
}

#[test]
fn a_holder_that_is_cut_off_keeps_its_output_and_leaves_the_slot_open() {
    Rig::run(async |rig| {
        let slot = Slot::named("x", std::time::Duration::from_hours(7 * 24)).unwrap();
        let ran = run(&rig.lock, &slot, async { cut_link(&rig) }).await;
        assert_eq!(ran.record.unwrap_err().kind(), ErrorKind::Lost);
        run(&rig.other().await.1.lock("a").unwrap(), &slot, async {}).await.record.unwrap();
    });
}

#[test]
fn once_outlasts_an_outage_that_fails_it_with_no_wait() {
    Rig::run(async |rig| {
        let slot = Slot::named("x", std::time::Duration::from_hours(7 * 24)).unwrap();
        cut_link(&rig);
        assert!(rig.lock.no_wait().once(&slot, async |_| Ok::<_, ()>(())).await.unwrap_err().is_temporary());
        let outage = async {
            sleep(LEASE).await;
            restore_link(&rig);
        };
        join!(biased; run(&rig.lock, &slot, async {}), outage).0.record.unwrap();
    });
}

//! The warning about a call that waits for a permit inside the work of that semaphore's hold.

use super::*;
use crate::simulation::world::Trace;

fn warnings() -> usize {
    Trace::current().count("deadlock")
}

#[test]
fn a_nested_call_is_warned_about_after_ten_seconds() {
    for is_spawned in [false, true] {
        Rig::run(async |rig| {
            let semaphore = rig.client.semaphore("a", 3).unwrap();
            for _ in 0..3 {
                let (outer, inner) = (semaphore.clone(), semaphore.clone());
                let job = async move |_| {
                    sleep(SHORT).await;
                    drop(inner.acquire().await);
                };
                rig.process.spawn(async move {
                    drop(if is_spawned { outer.run_spawned(job).await } else { outer.run(job).await });
                });
            }
            sleep(SECOND * 9).await;
            assert_eq!(warnings(), 0);
            sleep(SECOND * 2).await;
            assert_eq!(warnings(), 1);
        });
    }
}

#[test]
fn calls_that_are_not_nested_stay_silent_however_long_they_wait() {
    Rig::run(async |rig| {
        let uploads = rig.client.semaphore("a", 5).unwrap();
        let siblings =
            async |_| try_join_all((0..20).map(|_| uploads.run(async |_| sleep(SECOND * 15).await))).await;
        // The work of another semaphore does not count.
        let jobs = rig.client.semaphore("jobs", 5).unwrap();
        jobs.run(siblings).await.unwrap().output.unwrap();

        for _ in 0..11 {
            let permit = uploads.acquire().await.unwrap();
            rig.process.spawn(async move { drop(permit.run(async |_| sleep(SECOND * 15).await).await) });
        }
        assert_eq!(warnings(), 0);
    });
}

//! Jobs: slots, attempts, retries and pauses.

use std::time::Duration;

use super::{HOUR, enqueue, first, second, with_clients};

/// Returns the same named slot for both versions, with a limit of attempts and a delay between them.
fn slots(attempts: u32, delay: Duration) -> (first::jobs::Slot, second::jobs::Slot) {
    let a = first::jobs::Slot::named("2031-05", 24 * HOUR).unwrap().attempts(attempts).unwrap();
    let b = second::jobs::Slot::named("2031-05", 24 * HOUR).unwrap().attempts(attempts).unwrap();
    (a.retry_after(delay).unwrap(), b.retry_after(delay).unwrap())
}

async fn succeed<H>(_: H) -> Result<(), &'static str> {
    Ok(())
}

async fn fail(held: first::Held) -> Result<(), ()> {
    held.describe_failure("disk | plein é");
    Err(())
}

#[tokio::test]
async fn a_success_closes_each_kind_of_slot() {
    macro_rules! each_kind {
        ($library:ident, $time:expr) => {{
            use $library::jobs::{Schedule, Slot};
            let nightly = Schedule::new("30 2 * * *", "Europe/Berlin").unwrap();
            let named = Slot::named("2031-05", 24 * HOUR).unwrap();
            let slots = [named, Slot::every(HOUR).unwrap(), Slot::cron(nightly)];
            slots.map(|slot| slot.at($time))
        }};
    }
    with_clients(async |a, b| {
        // Both versions must select the same period, even if the hour ends during the test.
        let hourly = first::jobs::Slot::every(HOUR).unwrap();
        let now = a.lock("clock").unwrap().register_job(&hourly).await.unwrap().read_at();
        for (index, (slot_a, slot_b)) in
            each_kind!(first, now).iter().zip(&each_kind!(second, now)).enumerate()
        {
            let name = format!("job-{index}");
            let (job_a, job_b) = (a.lock(&name).unwrap(), b.lock(&name).unwrap());
            assert!(matches!(job_a.once(slot_a, succeed).await, Ok(first::jobs::Once::Ran(_))));
            let written = job_a.last_success().await.unwrap().unwrap();

            let second::jobs::Once::AlreadyDone(read) = job_b.once(slot_b, succeed).await.unwrap() else {
                panic!("{slot_b:?} is still open");
            };
            assert_eq!((read.token(), read.finished_at()), (written.token(), written.finished_at()));
            assert_eq!((read.slot_name(), read.period()), (written.slot_name(), written.period()));
            assert_eq!(read.holder().label(), Some("first"));

            let status_a = job_a.job_status().await.unwrap().unwrap();
            let status_b = job_b.job_status().await.unwrap().unwrap();
            assert_eq!((status_b.schedule(), status_b.zone()), (status_a.schedule(), status_a.zone()));
            assert_eq!(status_b.next_occurrence(), status_a.next_occurrence());
        }
    })
    .await;
}

#[tokio::test]
async fn a_waiter_sees_the_running_attempt_and_then_its_success() {
    with_clients(async |a, b| {
        let (slot_a, slot_b) = slots(2, Duration::ZERO);
        let job_b = b.lock("job").unwrap();
        let mut waiter = None;
        let work = async |_| {
            let status = job_b.job_status().await.unwrap().unwrap();
            assert_eq!(status.running().unwrap().holder().label(), Some("first"));
            waiter = Some(enqueue(a, "job", async move { job_b.once(&slot_b, succeed).await }).await);
            Ok::<_, ()>(())
        };
        assert!(matches!(a.lock("job").unwrap().once(&slot_a, work).await, Ok(first::jobs::Once::Ran(_))));
        assert!(matches!(waiter.unwrap().await.unwrap(), Ok(second::jobs::Once::AlreadyDone(_))));
    })
    .await;
}

#[tokio::test]
async fn a_failure_is_reported_and_delays_the_next_attempt() {
    with_clients(async |a, b| {
        let (slot_a, slot_b) = slots(2, HOUR);
        assert!(matches!(
            a.lock("job").unwrap().once(&slot_a, fail).await,
            Ok(first::jobs::Once::Failed(()))
        ));

        let job = b.lock("job").unwrap();
        let status = job.job_status().await.unwrap().unwrap();
        assert!(status.is_failed());
        assert_eq!(status.last_failure().unwrap().error(), Some("disk | plein é"));
        assert_fails!(job.no_wait().once(&slot_b, succeed).await, second::TooSoon);
    })
    .await;
}

#[tokio::test]
async fn attempts_count_towards_one_limit_and_a_retry_adds_one() {
    with_clients(async |a, b| {
        let (slot_a, slot_b) = slots(2, Duration::ZERO);
        let (job_a, job_b) = (a.lock("job").unwrap(), b.lock("job").unwrap());
        let fail_b = async |held: second::Held| Err::<(), _>(held.slot_attempt().unwrap().number());
        assert!(matches!(job_a.once(&slot_a, fail).await, Ok(first::jobs::Once::Failed(()))));
        assert!(matches!(job_b.once(&slot_b, fail_b).await, Ok(second::jobs::Once::Failed(2))));
        assert_fails!(job_a.once(&slot_a, succeed).await, first::Exhausted);
        assert_eq!(job_a.job_status().await.unwrap().unwrap().lost_runs(), 1);

        assert_eq!(job_a.retry_job(None).await.unwrap().unwrap().attempt().number(), 2);
        assert!(matches!(job_b.once(&slot_b, fail_b).await, Ok(second::jobs::Once::Failed(3))));
        assert_fails!(job_b.once(&slot_b, succeed).await, second::Exhausted);
    })
    .await;
}

#[tokio::test]
async fn a_pause_is_obeyed_and_ended() {
    with_clients(async |a, b| {
        let (slot_a, slot_b) = slots(1, Duration::ZERO);
        let (job_a, job_b) = (a.lock("job").unwrap(), b.lock("job").unwrap());
        job_a.register_job(&first::jobs::Slot::every(HOUR).unwrap()).await.unwrap();
        job_a.pause_job("migration | é", Some(HOUR)).await.unwrap();
        assert_fails!(job_b.once(&slot_b, succeed).await, second::Paused);
        let status = job_b.job_status().await.unwrap().unwrap();
        let pause = status.pause().unwrap();
        assert_eq!((pause.reason(), pause.until()), ("migration | é", Some(pause.since() + HOUR)));

        assert!(job_b.resume_job().await.unwrap());
        assert!(matches!(job_a.once(&slot_a, succeed).await, Ok(first::jobs::Once::Ran(_))));
    })
    .await;
}

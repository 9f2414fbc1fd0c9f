//! Schedulers: one takes over the run of the other, and no occurrence runs twice.

use std::time::{Duration, UNIX_EPOCH};

use leasehold_testkit::{eventually, scale_timeout};
use tokio::sync::mpsc;

use super::{TIMEOUT, first, second, with_clients};

/// Starts a scheduler of `$library` that sends the slot and the number of each attempt. The work then awaits `$work`.
macro_rules! schedule {
    ($library:ident, $client:expr, $expression:expr, $started:expr, |$held:pat_param| $work:expr) => {{
        let slot = $library::Slot::cron($library::Schedule::new($expression, "UTC").unwrap());
        let started = $started.clone();
        tokio::spawn($client.lock("job").unwrap().scheduler(slot).unwrap().run(move |$held, attempt| {
            started.send((attempt.slot(), attempt.number())).unwrap();
            async move {
                $work.await;
                Ok::<_, String>(())
            }
        }))
    }};
}

#[tokio::test]
async fn a_standby_takes_over_a_run_without_using_an_attempt() {
    with_clients(async |a, b| {
        let lock = b.lock("job").unwrap();
        // The job runs once an hour, beginning in a few seconds.
        let due = lock.server_time().await.unwrap() + scale_timeout(Duration::from_secs(3));
        let seconds = due.duration_since(UNIX_EPOCH).unwrap().as_secs();
        let expression = &format!("{} {} * * * *", seconds % 60, seconds / 60 % 60);
        let (started, mut starts) = mpsc::unbounded_channel();

        schedule!(first, a, expression, started, |held| held.stop_requested());
        let run = starts.recv().await.unwrap();
        schedule!(second, b, expression, started, |_| async {});
        eventually("the standby waits", TIMEOUT, async || b.inspect("job").await.unwrap().queue_len() == 1)
            .await;
        a.close_within(scale_timeout(Duration::from_secs(8))).await;

        assert_eq!(starts.recv().await.unwrap(), run);
        eventually("the run succeeds", TIMEOUT, async || lock.last_success().await.unwrap().is_some()).await;
        let status = lock.job_status().await.unwrap().unwrap();
        assert_eq!((status.is_failed(), status.lost_runs()), (false, 0));
    })
    .await;
}

#[tokio::test]
async fn two_schedulers_repeat_no_occurrence() {
    with_clients(async |a, b| {
        let (started, mut starts) = mpsc::unbounded_channel();
        let step = Duration::from_millis(100);
        schedule!(first, a, "* * * * * *", started, |_| tokio::time::sleep(step));
        schedule!(second, b, "* * * * * *", started, |_| tokio::time::sleep(step));
        let mut previous = starts.recv().await.unwrap().0;
        for _ in 0..4 {
            let (slot, _) = starts.recv().await.unwrap();
            assert!(slot > previous, "{slot} has started after {previous}");
            previous = slot;
        }
    })
    .await;
}

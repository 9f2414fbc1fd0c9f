//! The last release takes over a scheduled run that the current library hands over.

use std::future::pending;
use std::time::{Duration, UNIX_EPOCH};

use leasehold_testkit::{Server, scale_timeout};
use tokio::sync::mpsc;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test]
async fn the_last_release_takes_over_a_run_without_using_an_attempt() {
    let server = Server::start().await;
    let new = current::Client::builder(&server.url()).prefix(server.prefix()).connect().await.unwrap();
    let old = released::Client::builder(&server.url()).prefix(server.prefix()).connect().await.unwrap();
    let (new_lock, old_lock) = (new.lock("job").unwrap(), old.lock("job").unwrap());
    // The job runs once an hour, beginning in a few seconds.
    let first = new_lock.server_time().await.unwrap() + scale_timeout(Duration::from_secs(3));
    let seconds = first.duration_since(UNIX_EPOCH).unwrap().as_secs();
    let schedule = format!("{} {} * * * *", seconds % 60, seconds / 60 % 60);

    let test = async {
        let (started, mut has_started) = mpsc::unbounded_channel();
        let slot =
            current::Slot::cron(current::Schedule::new(&schedule, "UTC").unwrap()).attempts(1).unwrap();
        let job = tokio::spawn(new_lock.scheduler(slot).unwrap().run(move |held, attempt| {
            started.send(attempt.slot()).unwrap();
            async move {
                held.stop_requested().await;
                Ok::<_, String>(())
            }
        }));
        let occurrence = has_started.recv().await.unwrap();
        new.close_within(scale_timeout(Duration::from_secs(8))).await;
        job.await.unwrap().unwrap();

        let slot =
            released::Slot::cron(released::Schedule::new(&schedule, "UTC").unwrap()).attempts(1).unwrap();
        let run = old_lock.scheduler(slot).unwrap().next(pending::<()>()).await.unwrap().unwrap();
        assert_eq!((run.attempt.slot(), run.attempt.number()), (occurrence, 1));
        run.slot.record_success(&run.guard).await.unwrap();
        let status = old_lock.job_status().await.unwrap().unwrap();
        assert_eq!((status.is_failed(), status.lost_runs()), (false, 0));
    };
    timeout(scale_timeout(TIMEOUT), Box::pin(test)).await.expect("the test timed out");
    old.close_within(TIMEOUT).await;
}

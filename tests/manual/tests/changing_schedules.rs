//! Tests the recipe of "Changing a schedule at run time". The clock of the in-memory store starts at midnight.

use std::cell::RefCell;
use std::time::Duration;

use leasehold::memory::Store;
use tokio::time::{Instant, sleep, sleep_until};

include!(concat!(env!("OUT_DIR"), "/changing_schedules.rs"));

thread_local! {
    /// The hour and the minute of each run that has reached its end.
    static RUNS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Takes ten minutes, and fails at 02:00.
async fn work(attempt: &SlotAttempt) -> io::Result<()> {
    sleep(Duration::from_mins(10)).await;
    let time = &attempt.slot()[11..16];
    RUNS.with_borrow_mut(|runs| runs.push(time.to_owned()));
    if time == "02:00" { Err(io::Error::other("the disk is full")) } else { Ok(()) }
}

#[tokio::test(start_paused = true)]
async fn two_instances_follow_changes_during_a_run_and_an_outage() {
    let start = Instant::now();
    let at = |hour: u64, minute| sleep_until(start + Duration::from_mins(hour * 60 + minute));
    let schedule = |expression| Some(Schedule::new(expression, "UTC").unwrap());
    let store = Store::new();
    let new_lock = || store.client().lock("export").unwrap();
    let (changes, schedules) = watch::channel(schedule("0 1-9 * * *"));
    let instances = [(); 2].map(|()| tokio::spawn(follow(new_lock(), schedules.clone())));

    at(2, 5).await;
    changes.send(schedule("30 3-9 * * *")).unwrap();
    at(4, 0).await;
    store.disconnect_all();
    changes.send(schedule("45 4-9 * * *")).unwrap();
    at(4, 10).await;
    store.reconnect_all();
    at(5, 50).await;
    changes.send(None).unwrap();

    for instance in instances {
        instance.await.unwrap().unwrap();
    }
    assert_eq!(RUNS.take(), ["01:00", "02:00", "03:30", "04:45", "05:45"]);
    assert!(new_lock().job_status().await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_during_a_change_lets_the_run_finish_and_keeps_the_job() {
    let schedule = |expression| Some(Schedule::new(expression, "UTC").unwrap());
    let store = Store::new();
    let client = store.client();
    let (changes, schedules) = watch::channel(schedule("0 1-9 * * *"));
    let instance = tokio::spawn(follow(client.lock("export").unwrap(), schedules));

    sleep(Duration::from_mins(65)).await;
    changes.send(schedule("30 3-9 * * *")).unwrap();
    sleep(Duration::from_mins(1)).await;
    client.close_within(Duration::from_mins(20)).await;

    let new_loop = instance.await.unwrap();
    assert_eq!(new_loop.unwrap_err().kind(), leasehold::ErrorKind::Closed);
    assert_eq!(RUNS.take(), ["01:00"]);
    let status = store.client().lock("export").unwrap().job_status().await.unwrap().unwrap();
    assert!(status.last_success().is_some());
}

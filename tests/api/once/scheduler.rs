//! The schedule loop. Most tests use the in-memory store in paused time, whose clock starts at 2026-01-01T00:00:00Z.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{CancellationToken, Client, Error, ErrorKind, Scheduler, Slot, SlotAttempt};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::log::Log;
use leasehold_tests::rng::Rng;
use leasehold_tests::{cancelled_after, client, test_size};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::support::{cron, named, status, time};
use crate::support::{TIMEOUT, within};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);

/// The attempts that all replicas have started, with their start times.
#[derive(Clone, Default)]
struct Runs(Arc<Mutex<Vec<(SlotAttempt, Instant)>>>);

impl Runs {
    /// Starts a replica whose work takes `duration` and fails in the first `failures` attempts of each slot.
    fn replica(&self, scheduler: Scheduler, duration: Duration, failures: u32) -> Replica {
        let runs = self.clone();
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(scheduler.until(shutdown.clone()).run(move |_, attempt| {
            runs.0.lock().unwrap().push((attempt.clone(), Instant::now()));
            async move {
                sleep(duration).await;
                if attempt.number() <= failures { Err("no mail") } else { Ok(()) }
            }
        }));
        Replica { shutdown, task }
    }

    fn attempts(&self) -> Vec<SlotAttempt> {
        self.0.lock().unwrap().iter().map(|(attempt, _)| attempt.clone()).collect()
    }

    /// Returns the time of day of each attempt's slot, its number, and the whole minutes from `start` to the attempt.
    fn summary(&self, start: Instant) -> Vec<String> {
        let describe = |(attempt, at): &(SlotAttempt, Instant)| {
            format!("{} #{} at {}", &attempt.slot()[11..16], attempt.number(), (*at - start).as_secs() / 60)
        };
        self.0.lock().unwrap().iter().map(describe).collect()
    }
}

struct Replica {
    shutdown: CancellationToken,
    task: JoinHandle<Result<(), Error>>,
}

impl Replica {
    async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.unwrap().unwrap();
    }
}

fn scheduler(client: &Client, slot: &Slot) -> Scheduler {
    client.lock("report").unwrap().scheduler(slot.clone()).unwrap()
}

fn hourly() -> Slot {
    cron("30 * * * *", "UTC")
}

#[tokio::test]
async fn three_replicas_run_each_occurrence_once() {
    let server = Server::start().await;
    let runs = Runs::default();
    let slot = cron("* * * * * *", "UTC");
    let mut replicas = Vec::new();
    for _ in 0..3 {
        replicas.push(runs.replica(scheduler(&client(&server).await, &slot), Duration::ZERO, 0));
    }
    eventually("three runs have started", TIMEOUT, async || runs.attempts().len() >= 3).await;
    for replica in replicas {
        within("the shutdown", TIMEOUT, replica.stop()).await;
    }
    for pair in runs.attempts().windows(2) {
        assert_eq!(pair[1].last_successful_occurrence(), pair[0].scheduled_at());
        assert!(pair[1].holder().since() >= pair[1].scheduled_at(), "the run started early");
    }
}

#[tokio::test]
async fn the_loop_continues_after_the_servers_clock_is_set_back() {
    leasehold_tests::redis_only!("steps the server's clock");
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let client = client(&server).await;
    let runs = Runs::default();
    let replica = runs.replica(scheduler(&client, &cron("* * * * * *", "UTC")), Duration::ZERO, 0);
    for year in ["2032", "2031"] {
        clock.set(&server, time(&format!("{year}-05-17T02:00:00Z"))).await;
        let has_run = async || runs.attempts().last().is_some_and(|attempt| attempt.slot().starts_with(year));
        eventually("the job runs", TIMEOUT, has_run).await;
    }
    replica.stop().await;
    assert!(
        status(&client.lock("report").unwrap()).await.next_occurrence() < Some(time("2032-01-01T00:00:00Z"))
    );
}

#[tokio::test(start_paused = true)]
async fn no_occurrence_of_a_year_is_lost_or_run_twice() {
    let mut rng = Rng::new(std::env::var("LEASEHOLD_TEST_SEED").map_or(1, |seed| seed.parse().unwrap()));
    // Each zone with an hour in which its clock changes.
    let zones =
        [("Europe/Berlin", 2), ("America/Santiago", 0), ("Australia/Lord_Howe", 1), ("Asia/Tokyo", 3)];
    for (zone, hour) in zones.into_iter().take(test_size(1, zones.len())) {
        let expression = format!("{} {hour} * * *", 1 + rng.below(59));
        let store = Store::new();
        let runs = Runs::default();
        let slot = cron(&expression, zone).attempts(2).unwrap();
        let failures = u32::from(rng.once_in(2));
        let start = |rng: &mut Rng| {
            let duration = Duration::from_secs(rng.below(20));
            runs.replica(scheduler(&store.client(), &slot), duration, failures)
        };
        let end = Instant::now() + DAY * 365;
        let mut replicas = vec![start(&mut rng), start(&mut rng)];
        // Replicas are replaced, and the store is unreachable for less than the lateness limit.
        while Instant::now() + DAY * 4 < end {
            sleep(Duration::from_secs(rng.below(3 * 24 * 3600))).await;
            replicas.swap_remove(rng.index(2)).stop().await;
            replicas.push(start(&mut rng));
            let lock = store.client().lock("report").unwrap();
            let job = status(&lock).await;
            sleep(job.next_occurrence().unwrap().duration_since(job.read_at() + MINUTE).unwrap_or_default())
                .await;
            if rng.once_in(4) && store.names().is_empty() {
                store.disconnect_all();
                sleep(Duration::from_secs(rng.below(600))).await;
                store.reconnect_all();
            }
        }
        tokio::time::sleep_until(end + HOUR).await;
        for replica in replicas {
            replica.stop().await;
        }

        let mut attempts = runs.attempts();
        attempts.retain(|attempt| attempt.scheduled_at() < Some(time("2027-01-01T00:00:00Z")));
        let successes: Vec<_> = attempts.iter().filter(|attempt| attempt.number() > failures).collect();
        assert_eq!((successes.len(), attempts.len()), (365, 365 << failures), "{expression} in {zone}");
        for pair in successes.windows(2) {
            let gap =
                pair[1].scheduled_at().unwrap().duration_since(pair[0].scheduled_at().unwrap()).unwrap();
            assert!((HOUR * 23..=HOUR * 25).contains(&gap), "{expression} in {zone}: {pair:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn after_downtime_only_the_latest_occurrence_runs_within_the_lateness_limit() {
    let log = Log::capture();
    let store = Store::new();
    let runs = Runs::default();
    let start = Instant::now();
    let client = store.client();
    let serve = async |until: u32| {
        let replica =
            runs.replica(scheduler(&client, &hourly()).max_lateness(MINUTE * 20).unwrap(), Duration::ZERO, 0);
        tokio::time::sleep_until(start + MINUTE * until).await;
        replica.stop().await;
    };
    // A job without a record does not catch up, and its record makes a later start catch up.
    sleep(MINUTE * 35).await;
    serve(40).await;
    sleep(MINUTE * 180).await;
    serve(225).await;
    assert_eq!(runs.summary(start), ["03:30 #1 at 220"]);
    assert_eq!(log.containing("missed 2 occurrences from 2026-01-01T01:30:00Z").len(), 1);

    sleep(MINUTE * 70).await;
    serve(300).await;
    assert_eq!(
        log.containing("missed 1 occurrence at 2026-01-01T04:30:00Z; a run may start at most 20m late").len(),
        1
    );
    assert!(status(&client.lock("report").unwrap()).await.is_overdue());
    serve(335).await;
    assert_eq!(runs.summary(start)[1..], ["05:30 #1 at 330"]);
}

#[tokio::test(start_paused = true)]
async fn a_long_run_is_reported_and_never_overlapped() {
    let log = Log::capture();
    let store = Store::new();
    let runs = Runs::default();
    let start = Instant::now();
    let replicas = [(); 2].map(|()| runs.replica(scheduler(&store.client(), &hourly()), MINUTE * 130, 0));
    sleep(MINUTE * 170).await;
    assert_eq!(runs.summary(start), ["00:30 #1 at 30", "02:30 #1 at 160"]);
    assert_eq!(log.containing("missed 1 occurrence at 2026-01-01T01:30:00Z").len(), 1);
    assert_eq!(log.containing("the earlier run for 2026-01-01T00:30:00Z").len(), 2);

    for replica in &replicas {
        replica.shutdown.cancel();
    }
    for replica in replicas {
        replica.stop().await;
    }
    let job = status(&store.client().lock("report").unwrap()).await;
    assert_eq!(
        job.last_success().unwrap().slot_name().unwrap(),
        "2026-01-01T02:30:00Z",
        "the run finished first"
    );
}

#[tokio::test(start_paused = true)]
async fn failures_are_recorded_and_repeated_after_the_delay_until_the_next_occurrence() {
    for (attempts, expected) in [
        (1, &["00:30 #1 at 30", "01:30 #1 at 90"][..]),
        (2, &["00:30 #1 at 30", "00:30 #2 at 55", "01:30 #1 at 90"]),
        (9, &["00:30 #1 at 30", "00:30 #2 at 55", "00:30 #3 at 80", "01:30 #1 at 90"]),
    ] {
        let log = Log::capture();
        let store = Store::new();
        let runs = Runs::default();
        let start = Instant::now();
        let slot = hourly().attempts(attempts).unwrap().retry_after(MINUTE * 24).unwrap();
        let replica =
            |()| runs.replica(scheduler(&store.client(), &slot).max_lateness(MINUTE).unwrap(), MINUTE, 9);
        let replicas = [(); 2].map(replica);
        sleep(MINUTE * 100).await;
        assert_eq!(runs.summary(start), expected);
        assert_eq!(
            status(&store.client().lock("report").unwrap()).await.last_failure().unwrap().error(),
            Some("no mail")
        );
        assert_eq!(
            log.containing("attempt 1 of report for 2026-01-01T01:30:00Z failed: \"no mail\"").len(),
            1
        );
        for replica in replicas {
            replica.stop().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn another_replica_repeats_a_crashed_run_only_if_an_attempt_is_left() {
    for (attempts, expected) in [(1, &["00:30 #1 at 30"][..]), (2, &["00:30 #1 at 30", "00:30 #2 at 40"])] {
        let log = Log::capture();
        let store = Store::new();
        let runs = Runs::default();
        let start = Instant::now();
        let crashing = store.client();
        let slot = hourly().attempts(attempts).unwrap();
        let first = runs.replica(scheduler(&crashing, &slot), HOUR, 0);
        sleep(MINUTE * 31).await;
        // The run outlasts the lateness limit of the replica that takes over.
        let second = runs.replica(scheduler(&store.client(), &slot).max_lateness(MINUTE).unwrap(), MINUTE, 0);
        sleep(MINUTE * 9).await;
        assert!(store.disconnect(&crashing));
        first.task.abort();
        sleep(MINUTE * 9).await;
        second.stop().await;
        assert_eq!(runs.summary(start), expected);
        let job = status(&store.client().lock("report").unwrap()).await;
        assert_eq!((job.is_failed(), job.last_failure().unwrap().error()), (attempts == 1, None));

        let third = runs.replica(scheduler(&store.client(), &slot), MINUTE, 0);
        sleep(HOUR * 2).await;
        third.stop().await;
        assert_eq!(log.containing("ended without a result").len(), 1, "the next run logs the crash");
    }
}

#[tokio::test(start_paused = true)]
async fn the_loop_outlasts_an_outage_and_the_loss_of_its_record() {
    let log = Log::capture();
    let store = Store::new();
    let runs = Runs::default();
    let start = Instant::now();
    let replica = runs.replica(scheduler(&store.client(), &hourly()), Duration::ZERO, 0);
    sleep(MINUTE * 20).await;
    store.disconnect_all();
    sleep(MINUTE * 20).await;
    store.clear();
    store.reconnect_all();
    sleep(MINUTE * 10).await;
    assert_eq!(runs.summary(start), ["00:30 #1 at 40"]);
    assert_eq!(log.containing("the schedule is interrupted").len(), 1);

    replica.stop().await;

    // A lost record is restored before the next occurrence.
    let replica = runs.replica(scheduler(&store.client(), &cron("@daily", "UTC")), Duration::ZERO, 0);
    sleep(MINUTE).await;
    store.clear();
    sleep(HOUR * 12).await;
    let job = status(&store.client().lock("report").unwrap()).await;
    assert_eq!((job.next_occurrence(), runs.attempts().len()), (Some(time("2026-01-02T00:00:00Z")), 1));
    replica.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_loop_sends_nothing_and_starts_on_time() {
    let store = Store::new();
    let runs = Runs::default();
    let start = Instant::now();
    let replica = runs.replica(scheduler(&store.client(), &cron("7 0 10 * * *", "UTC")), Duration::ZERO, 0);
    sleep(HOUR + MINUTE / 2).await;
    let before = store.requests();
    sleep(HOUR).await;
    assert_eq!(store.requests(), before);
    sleep(HOUR * 9).await;
    replica.stop().await;
    assert_eq!(runs.0.lock().unwrap()[0].1 - start, HOUR * 10 + Duration::from_secs(7));
}

#[tokio::test(start_paused = true)]
async fn invalid_loops_are_errors() {
    let client = Store::new().client();
    let lock = client.lock("report").unwrap();
    for result in [
        lock.scheduler(named("x")),
        lock.scheduler(hourly().force()),
        scheduler(&client, &hourly()).max_lateness(Duration::ZERO),
    ] {
        assert_eq!(result.unwrap_err().kind(), ErrorKind::Invalid);
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_reaches_the_work_of_a_spawned_loop_with_any_usual_error_type() {
    macro_rules! check {
        ($run:ident, $error:expr) => {
            let client = Store::new().client();
            let token = cancelled_after(MINUTE * 31);
            let scheduler = scheduler(&client, &hourly()).until(token.clone());
            let task = tokio::spawn(async move {
                let work = move |_, _| {
                    let token = token.clone();
                    async move {
                        token.cancelled().await;
                        Err($error)
                    }
                };
                scheduler.$run(work).await
            });
            within("the shutdown", MINUTE * 32, task).await.unwrap().unwrap();
            let job = status(&client.lock("report").unwrap()).await;
            assert_eq!(job.last_failure().unwrap().error(), Some("shut down"));
        };
    }
    check!(run, "shut down");
    check!(run, anyhow::anyhow!("shut down"));
    check!(run, Box::<dyn std::error::Error + Send + Sync>::from("shut down"));
    check!(run, Box::<dyn std::error::Error>::from("shut down"));
    check!(run_mut, Box::<dyn std::error::Error + Send + Sync>::from("shut down"));
}

#[tokio::test(start_paused = true)]
async fn the_default_delay_is_30_seconds_unless_the_attempts_need_less() {
    let three = |expression| cron(expression, "UTC").attempts(3).unwrap();
    let cases = [
        (three("1 * * * *"), 30),
        (three("* * * * *"), 10),
        (three("1 * * * *").retry_after(Duration::ZERO).unwrap(), 0),
    ];
    for (slot, seconds) in cases {
        let runs = Runs::default();
        let replica = runs.replica(scheduler(&Store::new().client(), &slot), Duration::ZERO, 3);
        sleep(Duration::from_secs(125)).await;
        replica.stop().await;
        let starts: Vec<_> = runs.0.lock().unwrap().iter().map(|(_, at)| *at).collect();
        assert_eq!(
            [starts[1] - starts[0], starts[2] - starts[1]],
            [Duration::from_secs(seconds); 2],
            "{slot:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_default_delay_does_not_apply_after_a_crash() {
    let store = Store::new();
    let runs = Runs::default();
    let slot = hourly().attempts(2).unwrap();
    let crashing = runs.replica(scheduler(&store.client(), &slot), HOUR, 0);
    sleep(MINUTE * 30 + Duration::from_secs(1)).await;
    crashing.task.abort();
    let _standby = runs.replica(scheduler(&store.client(), &slot), HOUR, 0);
    sleep(Duration::from_secs(5)).await;
    assert_eq!(runs.attempts().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn edits_of_a_schedule_raise_no_alarm() {
    let log = Log::capture();
    let client = Store::new().client();
    for expression in ["*/5 * * * *", "*/10 * * * *"].into_iter().cycle().take(5) {
        let replica =
            Runs::default().replica(scheduler(&client, &cron(expression, "UTC")), Duration::ZERO, 0);
        sleep(MINUTE * 31).await;
        assert_eq!(status(&client.lock("report").unwrap()).await.conflicting_schedule(), None);
        replica.stop().await;
    }
    assert_eq!(log.warnings(), [""; 0]);
}

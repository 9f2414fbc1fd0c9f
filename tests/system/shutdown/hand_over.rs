//! Scheduled runs that a shutdown interrupts. The job runs hourly, and has one attempt unless a test allows more.

use std::future::pending;
use std::sync::{Arc, Mutex};

use leasehold::memory::Store;
use leasehold::{Client, ErrorKind, Held, JobStatus, Slot};
use leasehold_tests::log::Log;
use tokio::time::{Instant, sleep, sleep_until};

use super::{HOUR, LIMIT, MINUTE, SECOND, ask, check_later, close_during, hourly, today};

/// What an instance does in a run.
#[derive(Debug, Clone, Copy)]
enum Work {
    /// Checks only before its one step, which takes 70 s.
    Finishes,
    OkAtRequest,
    ErrorAtRequest,
    /// Returns `Ok` after a nested call has seen a request.
    OkAtNestedRequest,
    /// Fails after 70 s without having checked.
    Fails,
    PanicsAtRequest,
    HangsAtRequest,
}

impl Work {
    async fn run(self, client: Client, held: Held) -> Result<(), &'static str> {
        match self {
            Self::Finishes => {
                assert!(!held.is_stop_requested());
                sleep(SECOND * 70).await;
            }
            Self::Fails => sleep(SECOND * 70).await,
            Self::OkAtNestedRequest => {
                drop(client.lock("page").unwrap().run(async |held| held.stop_requested().await).await);
            }
            _ => drop(held.stop_requested().await),
        }
        match self {
            Self::ErrorAtRequest | Self::Fails => Err("unfinished"),
            Self::PanicsAtRequest => panic!("out of paper"),
            Self::HangsAtRequest => pending().await,
            _ => Ok(()),
        }
    }
}

/// The instances of a service.
struct Fleet {
    store: Store,
    slot: Slot,
    log: Log,
    first_occurrence: Instant,
    /// The instance, the attempt's number, and the seconds since the first occurrence.
    runs: Arc<Mutex<Vec<String>>>,
}

impl Fleet {
    /// Starts the instance `old`, and returns when its first run has lasted one second.
    async fn with_run(slot: Slot, work: Work) -> (Self, Client) {
        let fleet = Self {
            log: Log::capture(),
            store: Store::new(),
            slot,
            first_occurrence: Instant::now() + HOUR,
            runs: Arc::default(),
        };
        let old = fleet.start("old", work);
        sleep_until(fleet.first_occurrence + SECOND).await;
        (fleet, old)
    }

    fn start(&self, name: &'static str, work: Work) -> Client {
        let client = self.store.client();
        let scheduler = client.lock("report").unwrap().scheduler(self.slot.clone()).unwrap();
        let (runs, first_occurrence, work_client) =
            (self.runs.clone(), self.first_occurrence, client.clone());
        tokio::spawn(scheduler.run(move |held, attempt| {
            let seconds = first_occurrence.elapsed().as_secs();
            runs.lock().unwrap().push(format!("{name} #{} at {seconds}", attempt.number()));
            work.run(work_client.clone(), held)
        }));
        client
    }

    fn runs(&self) -> Vec<String> {
        self.runs.lock().unwrap().clone()
    }

    async fn status(&self) -> JobStatus {
        self.store.client().lock("report").unwrap().job_status().await.unwrap().unwrap()
    }

    fn alarms(&self) -> Vec<String> {
        [self.log.warnings(), self.log.errors()].concat()
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_stops_for_a_shutdown_is_taken_at_once_with_the_same_number() {
    for work in [Work::OkAtRequest, Work::ErrorAtRequest, Work::OkAtNestedRequest] {
        let (fleet, old) = Fleet::with_run(hourly().retry_after(MINUTE * 10).unwrap(), work).await;
        let _new = fleet.start("new", Work::Finishes);
        old.close_within(LIMIT).await;
        sleep(SECOND * 65).await;
        let job = fleet.status().await;
        assert!(job.running().is_some() && !job.is_failed() && !job.is_handed_over(), "{work:?}: {job:?}");

        sleep(MINUTE * 30).await;
        assert_eq!(fleet.runs(), ["old #1 at 0", "new #1 at 51"], "{work:?}");
        let job = fleet.status().await;
        assert_eq!((job.last_success().unwrap().attempt(), job.is_failed()), (1, false));
        assert_eq!((fleet.log.containing("is handed over").len(), fleet.alarms()), (1, vec![]), "{work:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_has_competed_for_the_run_takes_it() {
    let (fleet, old) = Fleet::with_run(hourly(), Work::Finishes).await;
    old.close_within(LIMIT * 2).await;
    let instances = ["one", "two"].map(|name| (name, fleet.start(name, Work::OkAtRequest)));
    sleep_until(fleet.first_occurrence + HOUR + SECOND).await;
    let [first, second] = instances;
    let (winner, loser) =
        if fleet.runs()[1].starts_with(first.0) { (first, second) } else { (second, first) };
    winner.1.close_within(LIMIT).await;
    sleep(SECOND).await;
    assert_eq!(fleet.runs()[2..], [format!("{} #1 at 3651", loser.0)]);
}

#[tokio::test(start_paused = true)]
async fn a_run_passes_through_a_rolling_deployment() {
    let (fleet, old) = Fleet::with_run(hourly(), Work::OkAtRequest).await;
    let second = fleet.start("second", Work::OkAtRequest);
    sleep(SECOND).await;
    let _third = fleet.start("third", Work::Finishes);
    old.close_within(LIMIT).await;
    sleep(SECOND).await;
    second.close_within(LIMIT).await;
    sleep(MINUTE * 30).await;
    assert_eq!(fleet.runs(), ["old #1 at 0", "second #1 at 52", "third #1 at 103"]);
    assert_eq!((fleet.status().await.lost_runs(), fleet.alarms()), (0, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_run_that_no_instance_takes_fails_after_a_minute_and_can_still_be_taken() {
    let (fleet, old) = Fleet::with_run(hourly(), Work::OkAtRequest).await;
    old.close_within(LIMIT).await;
    for (delay, expected) in [(59, (true, false)), (2, (false, true))] {
        sleep(SECOND * delay).await;
        let job = fleet.status().await;
        assert_eq!((job.is_handed_over(), job.is_failed()), expected);
    }
    let _new = fleet.start("new", Work::Finishes);
    sleep(MINUTE * 2).await;
    assert_eq!(fleet.runs(), ["old #1 at 0", "new #1 at 112"]);
    assert!(!fleet.status().await.is_failed());
}

#[tokio::test(start_paused = true)]
async fn a_hand_over_does_not_clear_an_earlier_failure() {
    let (fleet, failing) = Fleet::with_run(hourly(), Work::Fails).await;
    failing.close_within(LIMIT).await;
    let old = fleet.start("old", Work::OkAtRequest);
    sleep_until(fleet.first_occurrence + HOUR + SECOND).await;
    let assert_alert = async |step: &str| {
        let job = fleet.status().await;
        assert!(job.is_failed() && !job.is_retry_due(), "{step}: {job:?}");
    };
    assert_alert("running").await;
    old.close_within(LIMIT).await;
    assert!(fleet.status().await.is_handed_over());
    assert_alert("handed over").await;
    let _new = fleet.start("new", Work::Finishes);
    sleep(SECOND).await;
    assert_alert("taken").await;
    sleep(SECOND * 70).await;
    assert!(!fleet.status().await.is_failed());
}

#[tokio::test(start_paused = true)]
async fn a_hand_over_does_not_bring_back_a_failure_that_a_success_has_cleared() {
    let (fleet, failing) = Fleet::with_run(hourly(), Work::Fails).await;
    failing.close_within(LIMIT).await;
    for (hours, work) in [(1, Work::Finishes), (2, Work::OkAtRequest)] {
        let instance = fleet.start("next", work);
        sleep_until(fleet.first_occurrence + HOUR * hours + SECOND).await;
        instance.close_within(LIMIT).await;
    }
    let job = fleet.status().await;
    assert_eq!((job.lost_runs(), job.is_handed_over(), job.is_failed()), (1, true, false));
}

#[tokio::test(start_paused = true)]
async fn a_run_that_finishes_without_seeing_the_request_succeeds_and_is_not_repeated() {
    let (fleet, old) = Fleet::with_run(hourly(), Work::Finishes).await;
    let _new = fleet.start("new", Work::Finishes);
    old.close_within(LIMIT).await;
    sleep(MINUTE * 30).await;
    assert_eq!(fleet.runs(), ["old #1 at 0"]);
    assert_eq!((fleet.status().await.last_success().is_some(), fleet.alarms()), (true, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_run_that_has_not_stopped_by_itself_uses_its_attempt() {
    for work in [Work::PanicsAtRequest, Work::HangsAtRequest, Work::Fails] {
        let (fleet, old) = Fleet::with_run(hourly(), work).await;
        let _new = fleet.start("new", Work::Finishes);
        old.close_within(LIMIT).await;
        let job = fleet.status().await;
        assert!(job.is_failed() && !job.is_handed_over(), "{work:?}: {job:?}");
        sleep(MINUTE * 30).await;
        assert_eq!(fleet.runs(), ["old #1 at 0"], "{work:?}");
        assert_eq!(fleet.log.errors_of("leasehold::schedule").len(), 1, "{work:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_closing_has_cut_short_is_retried_without_the_default_delay() {
    let (fleet, old) = Fleet::with_run(hourly().attempts(2).unwrap(), Work::HangsAtRequest).await;
    let _new = fleet.start("new", Work::Finishes);
    old.close_within(LIMIT).await;
    sleep(MINUTE * 30).await;
    assert_eq!(fleet.runs(), ["old #1 at 0", "new #2 at 81"]);
    assert_eq!(fleet.log.errors(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_hand_over_leaves_the_slot_all_of_its_attempts() {
    let (fleet, old) = Fleet::with_run(hourly().attempts(2).unwrap(), Work::OkAtRequest).await;
    let _new = fleet.start("new", Work::Fails);
    old.close_within(LIMIT).await;
    sleep(MINUTE * 30).await;
    assert_eq!(fleet.runs(), ["old #1 at 0", "new #1 at 51", "new #2 at 151"]);
}

#[tokio::test(start_paused = true)]
async fn a_run_that_an_operator_stops_during_closing_is_not_handed_over() {
    let (fleet, old) = Fleet::with_run(hourly().attempts(2).unwrap(), Work::OkAtRequest).await;
    let new = fleet.start("new", Work::Finishes);
    let operator = async {
        sleep(SECOND).await;
        ask(&new, "report").await;
    };
    tokio::join!(old.close_within(LIMIT), operator);
    assert!(fleet.status().await.is_failed());
    sleep(MINUTE * 30).await;
    assert_eq!(fleet.runs(), ["old #1 at 0"]);
}

#[tokio::test(start_paused = true)]
async fn once_uses_its_attempt_at_a_shutdown_and_keeps_the_others() {
    for (attempts, expected) in [(1, Err(ErrorKind::Exhausted)), (2, Ok(Some(2)))] {
        let store = Store::new();
        let old = store.client();
        let slot = today().attempts(attempts).unwrap();
        let lock = old.lock("report").unwrap();
        let stopped = close_during(&old, lock.once(&slot, async |held| anyhow::Ok(check_later(held).await)));
        drop(stopped.await.unwrap());

        let lock = store.client().lock("report").unwrap();
        let next = lock.once(&slot, async |held| anyhow::Ok(held.slot_attempt().unwrap().number())).await;
        assert_eq!(next.map(|once| once.into_result().unwrap()).map_err(|error| error.kind()), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_standby_that_finds_the_queue_full_logs_no_warning() {
    let (fleet, _old) = Fleet::with_run(hourly(), Work::Finishes).await;
    for _ in 0..2 {
        let lock = fleet.store.client().lock("report").unwrap().max_waiters(1).unwrap();
        tokio::spawn(
            lock.scheduler(hourly()).unwrap().run(async |_, _| Err("the run has succeeded already")),
        );
    }
    sleep(MINUTE * 30).await;
    assert_eq!(fleet.alarms(), [""; 0]);
}

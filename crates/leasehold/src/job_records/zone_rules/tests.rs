//! Two hosts start a job from their timers, in paused time. The store's clock starts on Thursday, 2026-01-01.

use std::iter::successors;
use std::ops::Range;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::{Instant, sleep_until};

use crate::base::test_size;
use crate::memory::Store;
use crate::{JobStatus, Lock, Once, Schedule, Slot};

/// Each changes the clocks at 02:00 on January 3.
const SPRING: &str = "PST8PDT,J3,J300";
const AUTUMN: &str = "PST8PDT,J300,J3";

/// From January 1 to January 5 in local time, in hours on the store's clock.
const ALWAYS: Range<u64> = 7..127;

fn hour(hours: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(1_767_225_600 + hours * 3600)
}

/// A host's zone rules, and the hours in which it is up.
type Host = (&'static str, Range<u64>);

/// Returns the number of runs and of lost runs. The seed orders simultaneous starts. If `polls`, the timers fire every
/// 20 minutes after their first occurrence.
async fn count_runs(expression: &str, hosts: &[Host], polls: bool, seed: u64) -> (usize, u64) {
    let mut starts = Vec::new();
    let mut random = fastrand::Rng::with_seed(seed);
    for (rules, up) in hosts {
        let schedule = Schedule::in_vancouver(expression, rules);
        let times = successors(schedule.next_after(hour(up.start)), |&time| {
            if polls { Some(time + Duration::from_mins(20)) } else { schedule.next_after(time) }
        });
        let times = times.take_while(|time| *time <= hour(up.end));
        starts.extend(times.map(|time| (time, random.u8(..), Slot::cron(schedule.clone()))));
    }
    starts.sort_by_key(|(time, order, _)| (*time, *order));
    let origin = Instant::now();
    let lock = Store::new().client().lock("job").unwrap();
    let mut runs = 0;
    for (time, _, slot) in starts {
        sleep_until(origin + time.duration_since(hour(0)).unwrap()).await;
        let result = lock.once(&slot, async |_| Ok::<_, &str>(())).await.unwrap();
        runs += usize::from(matches!(result, Once::Ran(_)));
    }
    (runs, lock.job_status().await.unwrap().unwrap().lost_runs())
}

#[tokio::test(start_paused = true)]
async fn each_local_time_runs_once_whichever_host_starts_first() {
    let pairs = [
        ["MST7", "PST8"],
        ["MST7", "XST7:30"],
        ["MST7", "XST9"],
        ["MST7", SPRING],
        ["MST7", AUTUMN],
        ["PST8", SPRING],
        ["PST8", AUTUMN],
    ];
    let schedules = [
        ("0 2 * * *", 1),
        ("30 2 * * *", 1),
        ("0 4,5 * * *", 2),
        ("0 9-17 * * *", 9),
        ("*/20 9,10,12 * * *", 9),
    ];
    for (expression, daily) in schedules {
        for (seed, pair) in test_size::sample((0..).zip(pairs.repeat(4)), 9) {
            let runs = count_runs(expression, &pair.map(|rules| (rules, ALWAYS)), seed % 4 == 0, seed).await;
            assert_eq!(runs, (5 * daily, 0), "{expression} in {pair:?} with seed {seed}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_run_is_lost_or_repeated_when_the_earlier_host_leaves() {
    for (expression, daily) in
        [("0 9 * * *", 1), ("0 9,10 * * *", 2), ("*/20 9-11 * * *", 9), ("0 * * * *", 24)]
    {
        for leaves in test_size::sample(39..45, 3) {
            let hosts = [("MST7", ALWAYS.start..leaves), ("PST8", ALWAYS), ("PST8", ALWAYS)];
            let runs = count_runs(expression, &hosts, false, leaves).await;
            assert_eq!(runs, (5 * daily, 0), "{expression}, leaving at {leaves}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_occurrence_runs_or_counts_as_lost_when_a_host_updates_its_rules() {
    for (expression, daily) in
        [("0 9 * * *", 1), ("0 9,10 * * *", 2), ("*/20 9-11 * * *", 9), ("0 * * * *", 24)]
    {
        for [old, new] in [["MST7", "PST8"], ["PST8", "MST7"]] {
            let updates = (39..45).flat_map(|stops| [0, 1, 24].map(|downtime| (stops, downtime)));
            for (stops, downtime) in test_size::sample(updates, 7) {
                let hosts = [(old, ALWAYS.start..stops), (new, stops + downtime..ALWAYS.end)];
                let (runs, lost) = count_runs(expression, &hosts, false, 0).await;
                assert_eq!(runs as u64 + lost, 5 * daily, "{expression} on {hosts:?}: {runs} runs");
            }
        }
    }
}

/// A job with a host at UTC-7, where 09:00 is 16:00 on the store's clock, and one at UTC-8.
struct Job {
    lock: Lock,
    origin: Instant,
    earlier: Slot,
    later: Slot,
}

impl Job {
    fn new(expression: &str) -> Self {
        let [earlier, later] =
            ["MST7", "PST8"].map(|rules| Slot::cron(Schedule::in_vancouver(expression, rules)));
        Self { lock: Store::new().client().lock("job").unwrap(), origin: Instant::now(), earlier, later }
    }

    async fn sleep_until(&self, hour: u64, minute: u64) {
        sleep_until(self.origin + Duration::from_secs((hour * 60 + minute) * 60)).await;
    }

    /// Starts the job at this time, and returns `true` if it runs.
    async fn runs(&self, slot: &Slot, hour: u64, minute: u64) -> bool {
        self.sleep_until(hour, minute).await;
        matches!(self.lock.once(slot, async |_| Ok::<_, &str>(())).await.unwrap(), Once::Ran(_))
    }

    async fn fail(&self, slot: &Slot, hour: u64) {
        self.sleep_until(hour, 0).await;
        assert!(matches!(self.lock.once(slot, async |_| Err::<(), _>("no mail")).await, Ok(Once::Failed(_))));
    }

    async fn status(&self) -> JobStatus {
        self.lock.job_status().await.unwrap().unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn a_pause_keeps_the_recorded_offset() {
    let job = Job::new("*/20 9,10 * * *");
    assert!(job.runs(&job.earlier, 17, 0).await);
    job.lock.pause_job("", Some(Duration::from_mins(30))).await.unwrap();
    assert!(job.runs(&job.later, 17, 40).await);
    assert!(!job.runs(&job.later, 18, 0).await);
    assert_eq!(job.status().await.lost_runs(), 0);
}

#[tokio::test(start_paused = true)]
async fn waiters_share_the_slot_that_starts_first() {
    let job = Job::new("0 9 * * *");
    assert!(job.runs(&job.later, 17, 0).await);
    let other = job.lock.run(async |_| job.sleep_until(42, 0).await);
    let (_, first, second) = tokio::join!(other, job.runs(&job.earlier, 40, 0), job.runs(&job.later, 41, 0));
    assert_eq!((first, second), (true, false));
}

#[tokio::test(start_paused = true)]
async fn waiters_count_the_local_times_between_their_slots_as_lost() {
    let job = Job::new("*/20 9-11 * * *");
    assert!(job.runs(&job.earlier, 18, 40).await);
    let other = job.lock.run(async |_| job.sleep_until(41, 2).await);
    let (_, nine, ten) = tokio::join!(other, job.runs(&job.later, 41, 0), job.runs(&job.earlier, 41, 1));
    assert_eq!((nine, ten, job.status().await.lost_runs()), (true, true, 2));
}

#[tokio::test(start_paused = true)]
async fn a_forced_run_repeats_the_latest_slot_of_the_other_host() {
    let job = Job::new("0 9,10 * * *");
    assert!(job.runs(&job.later, 17, 0).await);
    job.fail(&job.later, 18).await;
    assert!(job.runs(&job.earlier.clone().force(), 18, 30).await);
    assert!(!job.status().await.is_failed());
}

#[tokio::test(start_paused = true)]
async fn a_new_loop_retries_the_failure_of_the_other_host() {
    let job = Job::new("0 9 * * *");
    job.fail(&job.earlier.clone().attempts(2).unwrap(), 16).await;
    job.sleep_until(17, 1).await;
    let mut scheduler = job.lock.scheduler(job.later.clone().attempts(2).unwrap()).unwrap();
    let run = scheduler.next(std::future::pending::<()>()).await.unwrap().unwrap();
    assert_eq!((run.attempt.scheduled_at(), run.attempt.number()), (Some(hour(16)), 2));
}

#[test]
fn the_examples_of_a_shared_run_are_correct() {
    const TODAY: u64 = 24;
    let examples = [
        ("0 9 * * *", ("MST7", TODAY + 16), ("PST8", TODAY + 17), Some(TODAY + 16)),
        ("0 9 * * *", ("MST7", 16), ("PST8", TODAY + 17), Some(TODAY + 16)),
        ("0 9 * * *", ("PST8", 17), ("MST7", TODAY + 16), None),
        ("0 9-17 * * *", ("MST7", 18), ("PST8", 19), Some(19)),
    ];
    for (expression, known, own, expected) in examples {
        let run = |(rules, hours)| {
            super::select(&Schedule::in_vancouver(expression, rules), hour(hours).into(), false).unwrap()
        };
        let schedule = Schedule::in_vancouver(expression, own.0);
        let shared = super::shared_run(&schedule, &run(own), &run(known), hour(own.1).into());
        let start_and_offset = shared.map(|run| (SystemTime::from(run.start), run.offsets.unwrap()[0]));
        assert_eq!(start_and_offset, expected.map(|hours| (hour(hours), -7 * 3600)), "{known:?}, {own:?}");
    }
}

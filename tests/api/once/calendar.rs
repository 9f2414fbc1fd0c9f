//! Occurrences of a schedule, on the in-memory store in paused time and on a server whose calendar is moved.

use std::time::Duration;

use leasehold::memory::Store;
use leasehold::{Error, ErrorKind, Held, Lock, Slot};
use leasehold_testkit::{Clock, Server};
use leasehold_tests::log::Log;
use leasehold_tests::{client, redis_only};

use super::support::{already_done, close, cron, expect_open, fail, must_not_run, named, ran, status, time};

const DAY: Duration = Duration::from_hours(24);

/// A lock on a store or server whose clock a test can move forward.
struct Calendar {
    lock: Lock,
    server: Option<(Server, Clock)>,
}

impl Calendar {
    async fn set(&self, text: &str) {
        if let Some((server, clock)) = &self.server {
            return clock.set(server, time(text)).await;
        }
        let now = self.lock.register_job(&cron("0 0 1 1 *", "UTC")).await;
        tokio::time::sleep(time(text).duration_since(now.unwrap().read_at()).unwrap()).await;
    }
}

/// Starts an attempt that never reports a result, and waits until its hold has ended.
async fn cancel(lock: &Lock, slot: &Slot) {
    // A dropped call of `once` leaves the same record, but keeps the lock for another second.
    let open = expect_open(lock, slot).await;
    let started = lock.run(async |held| open.start(&held).await).await.unwrap().into_result().unwrap();
    assert!(matches!(started, leasehold::__command::Start::Attempt(_)), "{started:?}");
}

/// Returns the slot for which the job is reported as failed.
async fn current_failure(lock: &Lock) -> Option<String> {
    let job = status(lock).await;
    job.is_failed().then(|| job.last_failure().unwrap().attempt().slot())
}

/// Defines a test that runs on the in-memory store and on a server.
macro_rules! on_both {
    ($(async fn $name:ident($calendar:ident, $lock:ident) $body:block)*) => {$(
        mod $name {
            use super::*;

            async fn check($calendar: Calendar, $lock: Lock) $body

            #[tokio::test(start_paused = true)]
            async fn in_memory() {
                let client = Store::new().client();
                check(Calendar { lock: client.lock("clock").unwrap(), server: None }, client.lock("report").unwrap()).await;
            }

            #[tokio::test]
            async fn on_a_server() {
                redis_only!("steps the server's clock");
                let Some((server, clock)) = Server::builder().with_clock().await else { return };
                let lock = client(&server).await.lock("report").unwrap();
                check(Calendar { lock: lock.clone(), server: Some((server, clock)) }, lock).await;
            }
        }
    )*};
}

on_both! {
    async fn an_early_start_belongs_to_the_coming_occurrence(calendar, lock) {
        for (expression, now, occurrence) in [
            ("0 2 * * *", "2031-05-17T01:59:15Z", "2031-05-16T02:00:00Z"),
            ("0 2 * * *", "2031-05-17T01:59:30Z", "2031-05-17T02:00:00Z"),
            // A quarter of this interval is 15 s.
            ("* * * * *", "2031-05-18T10:00:31Z", "2031-05-18T10:00:00Z"),
            ("* * * * *", "2031-05-18T10:00:45Z", "2031-05-18T10:01:00Z"),
        ] {
            calendar.set(now).await;
            assert_eq!(close(&lock, &cron(expression, "UTC")).await.slot_name().unwrap(), occurrence, "{now}");
        }
    }

    async fn a_slot_stays_closed_or_used_up_until_the_next_occurrence(calendar, lock) {
        let leap_day = cron("0 0 29 2 *", "UTC");
        let new_year = cron("0 0 1 1 *", "UTC");
        calendar.set("2032-02-29T00:00:05Z").await;
        let success = close(&lock, &leap_day).await;
        // A rerun by name has the retention of a named slot.
        close(&lock, &named(&success.slot_name().unwrap()).force()).await;
        fail(&lock, &new_year, "no mail").await;
        calendar.set("2032-12-31T23:00:00Z").await;
        assert_eq!(lock.once(&new_year, must_not_run).await.unwrap_err().kind(), ErrorKind::Exhausted);
        calendar.set("2036-02-28T23:00:00Z").await;
        let spring = cron("0 0 0 29 FEB ?", "Etc/UTC");
        assert_eq!(already_done(lock.once(&spring, must_not_run).await).attempt(), 2);
        calendar.set("2036-02-29T00:00:00Z").await;
        assert_eq!(close(&lock, &spring).await.attempt(), 1);
    }

    async fn a_job_that_does_not_start_is_overdue_for_thirty_days(calendar, lock) {
        let monthly = cron("0 3 3 * *", "UTC");
        calendar.set("2031-01-03T03:00:00Z").await;
        close(&lock, &monthly).await;
        for (now, is_overdue) in [("2031-02-03T03:00:10Z", false), ("2031-02-03T03:01:00Z", true), ("2031-03-05T03:00:00Z", true)] {
            calendar.set(now).await;
            let job = status(&lock).await;
            assert_eq!((job.is_overdue(), job.next_occurrence()), (is_overdue, Some(time("2031-02-03T03:00:00Z"))));
            assert!(job.last_success().is_some());
        }
        calendar.set("2031-03-06T03:00:00Z").await;
        assert!(lock.job_status().await.unwrap().is_none());
    }

    async fn the_next_run_reports_the_missed_occurrences(calendar, lock) {
        let log = Log::capture();
        let nightly = cron("0 2 * * *", "UTC");
        for day in [10, 11, 15] {
            assert!(lock.job_status().await.unwrap().is_none_or(|job| job.missed().is_none()));
            calendar.set(&format!("2031-05-{day}T02:00:00Z")).await;
            close(&lock, &nightly).await;
        }
        let job = status(&lock).await;
        let missed = job.missed().unwrap();
        assert_eq!((missed.count(), missed.first(), missed.last()), (3, time("2031-05-12T02:00:00Z"), time("2031-05-14T02:00:00Z")));
        assert_eq!((log.containing("missed 3 occurrences").len(), job.is_overdue()), (1, false));

        // A run for an earlier occurrence does not make the job due again.
        close(&lock, &nightly.at(missed.first())).await;
        assert_eq!(status(&lock).await.next_occurrence(), Some(time("2031-05-16T02:00:00Z")));
    }

    async fn only_a_lasting_use_of_another_schedule_or_zone_is_reported_as_a_disagreement(calendar, lock) {
        let log = Log::capture();
        let hosts = [
            (10..13, [("0 2 * * *", "UTC"), ("0 0 2 * * ?", "Etc/UTC")], false),
            // The schedule is changed on all hosts between two runs.
            (13..16, [("0 3 * * *", "UTC"); 2], false),
            (16..19, [("0 3 * * *", "UTC"), ("0 5 * * *", "Europe/Berlin")], true),
        ];
        for (days, schedules, disagree) in hosts {
            for day in days {
                calendar.set(&format!("2031-05-{day}T03:00:00Z")).await;
                for (expression, zone) in schedules {
                    lock.once(&cron(expression, zone), async |_| Ok::<_, Error>(())).await.unwrap().into_result().unwrap();
                }
            }
            assert_eq!(!log.containing("hosts disagree").is_empty(), disagree, "{schedules:?}");
        }
    }

    async fn an_attempt_learns_the_occurrence_of_the_last_success_if_that_is_earlier(calendar, lock) {
        let nightly = cron("0 2 * * *", "UTC");
        let night = |day: u32| time(&format!("2031-05-{day}T02:00:00Z"));
        let succeed = async |slot: &Slot| {
            let work = async |held: Held| Ok::<_, ()>(held.slot_attempt().unwrap().last_successful_occurrence());
            ran(lock.once(slot, work).await).output
        };
        calendar.set("2031-05-10T02:00:00Z").await;
        assert_eq!(succeed(&nightly).await, None);
        calendar.set("2031-05-11T02:00:00Z").await;
        fail(&lock, &nightly, "no mail").await;
        calendar.set("2031-05-13T02:00:00Z").await;
        assert_eq!(succeed(&nightly).await, Some(night(10)));
        assert_eq!(succeed(&nightly.clone().force()).await, None);
        assert_eq!(succeed(&nightly.clone().at(night(11)).force()).await, None);
        calendar.set("2031-05-14T02:00:00Z").await;
        assert_eq!(succeed(&nightly).await, Some(night(11)));
        assert_eq!(succeed(&named("by hand")).await, None);
        calendar.set("2031-05-15T02:00:00Z").await;
        assert_eq!(succeed(&nightly).await, None);
    }

    async fn a_rerun_neither_uses_the_coming_occurrence_nor_hides_a_later_failure(calendar, lock) {
        let nightly = cron("0 2 * * *", "UTC");
        calendar.set("2031-05-10T02:00:00Z").await;
        fail(&lock, &nightly, "no mail").await;
        close(&lock, &named("2031-05-03T02:00:00Z").force()).await;
        assert!(status(&lock).await.is_failed());
        calendar.set("2031-05-11T01:59:31Z").await;
        assert_eq!(close(&lock, &nightly.force()).await.slot_name().unwrap(), "2031-05-10T02:00:00Z");
        assert!(!status(&lock).await.is_failed());
    }

    async fn a_failure_stays_until_its_slot_or_a_later_one_succeeds(calendar, lock) {
        // The scripts convert dates themselves, so this covers each month of a leap year.
        for month in 1..=12 {
            let due = format!("2032-{month:02}-01T00:00:00Z");
            let second_before = jiff::Timestamp::try_from(time(&due) - Duration::from_secs(1)).unwrap().to_string();
            calendar.set(&format!("2032-{month:02}-01T12:00:00Z")).await;
            for slot in [cron("0 0 * * *", "UTC"), Slot::every(DAY).unwrap()] {
                fail(&lock, &slot, "no mail").await;
                let earlier = slot.clone().at(time(&due) - DAY);
                let future = slot.at(time(&due) + DAY);
                for other in [earlier, future, named(&second_before), named(&format!("{due},"))].map(Slot::force) {
                    fail(&lock, &other, "no paper").await;
                    cancel(&lock, &other).await;
                    assert_eq!(current_failure(&lock).await.as_ref(), Some(&due), "{other:?}");
                    close(&lock, &other).await;
                    assert_eq!(current_failure(&lock).await.as_ref(), Some(&due), "{other:?}");
                }
                close(&lock, &named(&due).force()).await;
                assert_eq!(current_failure(&lock).await, None, "{due}");
            }
        }
    }

    async fn any_success_clears_the_failure_of_a_slot_that_was_not_due(calendar, lock) {
        let nightly = cron("0 2 * * *", "UTC");
        calendar.set("2031-05-10T02:00:00Z").await;
        fail(&lock, &named("2301-05-10T02:00:00Z"), "no data").await;
        assert!(status(&lock).await.is_failed());
        close(&lock, &nightly).await;
        assert!(!status(&lock).await.is_failed());

        // This job always prepares the next day.
        fail(&lock, &nightly.clone().at(time("2031-05-11T02:00:00Z")), "no data").await;
        calendar.set("2031-05-11T03:00:00Z").await;
        close(&lock, &nightly.at(time("2031-05-12T02:00:00Z"))).await;
        assert!(!status(&lock).await.is_failed());
    }

    async fn each_slot_without_a_success_is_one_lost_run(calendar, lock) {
        let mut expected = 0;
        for (month, slot) in [(5, cron("0 2 * * *", "UTC")), (6, Slot::every(DAY).unwrap())] {
            let slot = slot.attempts(2).unwrap();
            // The day, its failures, whether it then succeeds, and the runs that are found to be lost.
            for (day, failures, succeeds, lost) in [(10, 1, true, 0), (11, 2, false, 1), (12, 1, false, 0), (13, 0, true, 1), (17, 0, true, 3)] {
                calendar.set(&format!("2031-0{month}-{day}T02:00:00Z")).await;
                for _ in 0..failures {
                    let number = fail(&lock, &slot, "no mail").await;
                    assert_eq!(status(&lock).await.is_retry_due(), number == 1);
                }
                if succeeds {
                    close(&lock, &slot).await;
                }
                expected += lost;
                assert_eq!(status(&lock).await.lost_runs(), expected, "day {day} of {slot:?}");
            }
        }
    }

    async fn only_a_forced_run_starts_during_a_pause_and_nothing_is_missed(calendar, lock) {
        let workdays = cron("0 2 * * MON-FRI", "UTC");
        assert_eq!(lock.pause_job("", None).await.unwrap_err().kind(), ErrorKind::Invalid);
        calendar.set("2031-05-12T02:00:00Z").await;
        let open = expect_open(&lock, &named("waiting")).await;
        close(&lock, &workdays).await;
        lock.pause_job("two\nlines é", Some(DAY * 9 / 2)).await.unwrap();
        let started = lock.run(async |held| open.start(&held).await).await.unwrap();
        assert_eq!(started.output.unwrap_err().kind(), ErrorKind::Paused);
        close(&lock, &named("by hand").force()).await;
        for (day, reason) in [(14, Some("two\nlines é")), (18, None)] {
            calendar.set(&format!("2031-05-{day}T12:00:00Z")).await;
            assert_eq!(lock.once(&workdays, must_not_run).await.unwrap_err().kind(), ErrorKind::Paused);
            let job = status(&lock).await;
            assert_eq!((job.pause().map(leasehold::Pause::reason), job.is_overdue()), (reason, false));
        }
        calendar.set("2031-05-19T02:05:00Z").await;
        let job = status(&lock).await;
        assert!(job.is_overdue() && !job.is_overdue_after(DAY / 24));
        close(&lock, &workdays).await;
        assert_eq!(status(&lock).await.lost_runs(), 0);

        lock.pause_job("", None).await.unwrap();
        calendar.set("2032-05-19T12:00:00Z").await;
        assert_eq!([lock.resume_job().await.unwrap(), lock.resume_job().await.unwrap()], [true, false]);
        assert_eq!(status(&lock).await.next_occurrence(), Some(time("2032-05-20T02:00:00Z")));
    }

    async fn a_second_timer_is_a_conflict_but_a_forced_run_is_not(calendar, lock) {
        for hour in 10..=12 {
            calendar.set(&format!("2031-05-10T{hour}:00:00Z")).await;
            close(&lock, &cron("0 * * * *", "UTC")).await;
            close(&lock, &cron("* * * * *", "UTC").force()).await;
            if hour % 2 == 0 {
                already_done(lock.once(&cron("0 */2 * * *", "UTC"), must_not_run).await);
            }
            let job = status(&lock).await;
            assert_eq!(job.schedule(), Some("0 * * * *"));
            assert_eq!(job.conflicting_schedule(), (hour == 12).then_some(("0 */2 * * *", "UTC")));
        }
    }

    async fn a_stopped_run_that_reports_no_result_is_not_repeated(calendar, lock) {
        let nightly = cron("0 2 * * *", "UTC").attempts(3).unwrap();
        calendar.set("2031-05-10T02:00:00Z").await;
        let guard = lock.acquire().await.unwrap();
        let _started = expect_open(&lock, &nightly).await.start(&guard).await.unwrap();
        let waiting = expect_open(&lock, &nightly).await;
        let seen = lock.inspect().await.unwrap();
        assert_eq!(lock.request_stop(&seen, "").await.unwrap(), leasehold::StopOutcome::Requested);
        drop(guard);
        let next = lock.run(async |held| waiting.start(&held).await).await.unwrap();
        assert_eq!(next.output.unwrap_err().kind(), ErrorKind::Exhausted);
        assert_eq!(status(&lock).await.lost_runs(), 1);
    }

    async fn pauses_neither_hide_nor_reopen_an_earlier_missed_occurrence(calendar, lock) {
        let nightly = cron("0 2 * * *", "UTC");
        calendar.set("2031-05-10T02:00:00Z").await;
        close(&lock, &nightly).await;
        for hour in [10, 11] {
            calendar.set(&format!("2031-05-11T{hour}:00:00Z")).await;
            lock.pause_job("", None).await.unwrap();
            assert!(lock.resume_job().await.unwrap());
            assert_eq!(status(&lock).await.lost_runs(), 1);
            assert_eq!(lock.once(&nightly, must_not_run).await.unwrap_err().kind(), ErrorKind::Paused);
        }
        calendar.set("2031-05-12T10:00:00Z").await;
        lock.pause_job("", None).await.unwrap();
        assert_eq!(status(&lock).await.lost_runs(), 2);
    }

    async fn a_named_slot_that_succeeds_within_its_attempts_is_not_lost(_calendar, lock) {
        let slot = named("a").attempts(3).unwrap();
        fail(&lock, &slot, "no mail").await;
        close(&lock, &named("b")).await;
        fail(&lock, &slot.clone().force(), "no mail").await;
        close(&lock, &slot).await;
        assert_eq!(status(&lock).await.lost_runs(), 0);
    }

    async fn a_longer_period_includes_the_period_that_failed(calendar, lock) {
        calendar.set("2031-05-10T10:30:00Z").await;
        fail(&lock, &Slot::every(DAY / 24).unwrap(), "no mail").await;
        close(&lock, &Slot::every(DAY).unwrap()).await;
        assert!(!status(&lock).await.is_failed());
    }

    async fn a_run_for_a_future_occurrence_does_not_postpone_the_job(calendar, lock) {
        let nightly = cron("0 2 * * *", "UTC");
        calendar.set("2031-05-10T02:00:00Z").await;
        close(&lock, &nightly).await;
        close(&lock, &nightly.at(time("2031-06-10T02:00:00Z"))).await;
        assert_eq!(status(&lock).await.next_occurrence(), Some(time("2031-05-11T02:00:00Z")));
    }

    async fn a_period_is_overdue_when_it_ends_without_an_attempt(calendar, lock) {
        calendar.set("2031-05-10T02:00:00Z").await;
        close(&lock, &Slot::every(DAY).unwrap()).await;
        for (now, is_overdue) in [("2031-05-11T23:00:00Z", false), ("2031-05-12T00:00:00Z", true)] {
            calendar.set(now).await;
            let job = status(&lock).await;
            assert_eq!((job.is_overdue(), job.schedule()), (is_overdue, Some("every 1d")));
        }
    }
}

#[tokio::test]
async fn a_success_clears_a_failure_from_before_the_clock_was_set_back() {
    redis_only!("steps the server's clock");
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let lock = client(&server).await.lock("report").unwrap();
    let nightly = cron("0 2 * * *", "UTC");
    clock.set(&server, time("2032-05-10T02:00:00Z")).await;
    fail(&lock, &nightly, "no mail").await;
    clock.set(&server, time("2031-05-10T02:00:00Z")).await;
    assert_eq!(current_failure(&lock).await.as_deref(), Some("2032-05-10T02:00:00Z"));
    close(&lock, &nightly).await;
    assert_eq!(current_failure(&lock).await, None);
}

#[test]
fn weekday_numbers_that_quartz_reads_differently_are_refused() {
    for days in ["MON-FRI *", "FRI#2", "FRIL", "MON/2", "1-7", "0", "?"] {
        cron(&format!("0 0 9 ? * {days}"), "UTC");
    }
    cron("0 9 * * 2-6", "UTC");
    for (numbers, spring, quartz) in [
        ("2-4 *", "TUE,WED,THU", "MON,TUE,WED"),
        ("6#5", "SAT#5", "FRI#5"),
        ("5l,mon", "MON,FRIL", "MON,THUL"),
        ("*/2", "SUN,MON,WED,FRI", "SUN,TUE,THU,SAT"),
        ("7-2", "SUN,MON,TUE", "SUN,MON,SAT"),
    ] {
        let error = leasehold::Schedule::new(&format!("0 0 9 ? * {numbers}"), "UTC").unwrap_err().to_string();
        assert!(error.contains(&format!("means {spring} in Spring, but {quartz} in Quartz")), "{error}");
        assert_ne!(cron(&format!("0 0 9 ? * {spring}"), "UTC"), cron(&format!("0 0 9 ? * {quartz}"), "UTC"));
    }
}

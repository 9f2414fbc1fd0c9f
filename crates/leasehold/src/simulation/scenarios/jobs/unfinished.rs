//! A run that was handed over or has crashed is finished before any later occurrence, also under a new schedule.

use super::*;
use crate::simulation::world::Trace;

#[test]
fn a_handed_over_run_precedes_the_occurrence_that_has_become_due() {
    for has_standby in [true, false] {
        Fleet::run(async |fleet| {
            let start = |work| Instance::start_with(&fleet, cron("* * * * *", 1), work);
            let old = start(LONG);
            fleet.at(1).await;
            if has_standby {
                start(QUICK);
                fleet.at(2).await;
                old.close().await;
            } else {
                old.close().await;
                fleet.at(2).await;
                start(QUICK);
            }
            assert!(is_quiet(&fleet.at(3).await));
            assert_eq!(fleet.attempts(), "00:01#1 00:01#1 00:02#1 00:03#1");
        });
    }
}

#[test]
fn a_crashed_run_whose_lease_outlasts_the_interval_uses_its_next_attempt_first() {
    Fleet::run_on(Layout::OneAddress, async |fleet| {
        let slot = cron("* * * * *", 2);
        let crashing = fleet.instance(&slot, LONG);
        fleet.at(1).await;
        crashing.kill();
        fleet.instance(&slot, QUICK);
        fleet.instance(&slot, QUICK);
        assert!(is_quiet(&fleet.at(3).await));
        assert_eq!(fleet.attempts(), "00:01#1 00:01#2 00:02#1 00:03#1");
    });
}

#[test]
fn an_unfinished_run_is_lost_and_reported_once_the_following_occurrence_is_too_late() {
    for (minute, attempts, lost) in [(119, "00:01#1 00:01#1 01:01#1", 0), (121, "00:01#1 02:01#1", 2)] {
        Fleet::run(async |fleet| {
            let old = Instance::start_with(&fleet, cron("1 * * * *", 1), LONG);
            fleet.at(1).await;
            old.close().await;
            fleet.at(minute).await;
            fleet.instance(&cron("1 * * * *", 1), QUICK);
            assert_eq!((fleet.at(minute + 1).await.lost_runs(), &*fleet.attempts()), (lost, attempts));
            assert_eq!(Trace::current().count("was handed over, but is lost"), usize::from(lost > 0));
        });
    }
}

#[test]
fn a_standby_that_has_waited_does_not_start_an_unfinished_run_after_a_later_occurrence() {
    Fleet::run(async |fleet| {
        let slot = cron("*/2 * * * *", 1);
        let old = Instance::start_with(&fleet, slot.clone(), LONG);
        fleet.at(2).await;
        old.close().await;
        fleet.at(4).await;
        // The standby has chosen the unfinished run, and is in the queue when the holder runs the later occurrence.
        let guard = fleet.operator.acquire().await.unwrap();
        fleet.instance(&slot, QUICK);
        sleep(SECOND * 5).await;
        let later = guard.scope(fleet.operator.once(&slot, async |_| Ok::<_, Error>(()))).await;
        assert_eq!(later.unwrap().into_result().unwrap(), Some(()));
        drop(guard);
        assert_eq!((fleet.at(6).await.lost_runs(), &*fleet.attempts()), (1, "00:02#1 00:06#1"));
    });
}

#[test]
fn a_new_schedule_finishes_the_run_of_the_previous_one() {
    for (has_standby, expression) in [(true, "30 0 * * *"), (false, "30 0 * * *"), (false, "0,30 0 * * *")] {
        Fleet::run(async |fleet| {
            let old = Instance::start(&fleet, LONG);
            let start = || fleet.instance(&cron(expression, 1), QUICK);
            fleet.at(1).await;
            let standby = has_standby.then(start);
            old.close().await;
            standby.unwrap_or_else(start);
            sleep(SECOND * 2).await;
            assert_eq!(fleet.attempts(), "00:01#1 00:01#1");
            for minute in [5, 31] {
                let job = fleet.at(minute).await;
                assert!(is_quiet(&job) && job.schedule() == Some(expression), "{job:?}");
            }
            assert_eq!(fleet.attempts(), "00:01#1 00:01#1 00:30#1");
            assert_eq!(Trace::current().count("WARN"), 0);
        });
    }
}

#[test]
fn an_occurrence_during_the_change_of_a_schedule_runs_or_is_reported_as_missed() {
    // No instance runs from 00:04:30 until 00:07:30.
    let cases = [
        ("5 0 * * *", "5,30 0 * * *", "00:05#1", 0),
        ("5 0 * * *", "30 0 * * *", "", 1),
        ("5 0 * * *", "6 0 * * *", "", 1),
        ("5-7 0 * * *", "6 0 * * *", "00:06#1", 2),
        ("8 0 * * *", "6 0 * * *", "", 0),
    ];
    for (previous, expression, attempts, lost) in cases {
        Fleet::run(async |fleet| {
            let old = fleet.instance(&cron(previous, 1), QUICK);
            fleet.at(4).await;
            old.kill();
            fleet.at(7).await;
            for _ in 0..2 {
                fleet.instance(&cron(expression, 1), QUICK);
                sleep(ms(3)).await;
            }
            let job = fleet.at(10).await;
            let case = format!("{previous} to {expression}: {job:?}");
            assert_eq!(
                (&*fleet.attempts(), job.lost_runs(), is_alarming(&job)),
                (attempts, lost, false),
                "{case}"
            );
            assert_eq!(job.missed().map_or(0, |missed| missed.count().into()), lost, "{case}");
            assert_eq!(Trace::current().count("of its previous schedule") > 0, lost > 0, "{case}");
        });
    }
}

#[test]
fn a_new_schedule_reports_no_occurrence_that_a_previous_instance_is_about_to_start() {
    Fleet::run(async |fleet| {
        let old = fleet.instance(&nightly(), QUICK);
        sleep(SECOND * 59).await;
        let start_new = async {
            sleep(ms(1_200)).await;
            fleet.instance(&cron("30 0 * * *", 1), QUICK);
        };
        tokio::join!(biased; old.pause_for(SECOND * 2), start_new);
        assert!(is_quiet(&fleet.at(2).await));
        assert_eq!((&*fleet.attempts(), Trace::current().count("WARN")), ("00:01#1", 0));
    });
}

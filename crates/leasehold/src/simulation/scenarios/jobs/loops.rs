//! A loop keeps running, and the job's record follows the loops that are alive.

use super::*;
use crate::ErrorKind;
use crate::base::test_size;
use crate::simulation::world::{Failover, Trace};

#[test]
fn a_panic_is_a_failed_attempt_with_its_message() {
    Fleet::run(async |fleet| {
        for _ in 0..3 {
            fleet.instance(&cron("* * * * *", 3), |attempt| {
                assert!(!attempt.slot().contains("T00:01"), "no printer");
                (SECOND, true)
            });
        }
        let job = fleet.at(2).await;
        assert_eq!(fleet.attempts(), "00:01#1 00:01#2 00:01#3 00:02#1");
        assert_eq!(job.last_failure().unwrap().error(), Some("the work panicked: no printer"));
        assert_eq!(job.lost_runs(), 1);
    });
}

#[test]
fn refused_logins_end_only_a_loop_that_has_never_worked() {
    Fleet::run(async |fleet| {
        let slot = cron("* * * * *", 1);
        fleet.instance(&slot, QUICK);
        sleep(SECOND * 59).await;
        let new_loop = async {
            let peer = fleet.scene.lazy_peer("new", fleet.scene.deployment.builder());
            let mut scheduler = peer.client().lock("job").unwrap().scheduler(slot.clone()).unwrap();
            assert_eq!(scheduler.next(sleep(SECOND * 9)).await.unwrap_err().kind(), ErrorKind::Denied);
        };
        tokio::join!(biased; fleet.refuse_logins(SECOND * 10), new_loop);
        assert!(is_quiet(&fleet.at(2).await));
        assert_eq!(fleet.attempts(), "00:01#1 00:02#1");
        let lines = ["schedule is interrupted", "job has recovered", "in UTC) is 2031-05-17T00:01:00Z"];
        assert_eq!(lines.map(|text| Trace::current().count(text)), [1; 3]);
    });
}

#[test]
fn the_lateness_limit_does_not_apply_to_a_retry() {
    Fleet::run(async |fleet| {
        let slot = cron("1 0 * * *", 2);
        let old = fleet.instance(&slot, |_| (MINUTE * 90, true));
        fleet.at(71).await;
        old.kill();
        fleet.at(72).await;
        fleet.instance(&slot, QUICK);
        assert!(is_quiet(&fleet.at(73).await));
        assert_eq!(fleet.attempts(), "00:01#1 00:01#2");
        assert_eq!(Trace::current().count("ended without a result"), 1);
    });
}

#[test]
fn the_record_follows_a_deployment_and_a_rollback_but_not_a_run_by_hand() {
    Fleet::run(async |fleet| {
        let mut old = fleet.instance(&cron("*/5 * * * *", 1), QUICK);
        for (minute, expression) in [(4, "0 2 * * *"), (19, "*/5 * * * *"), (29, "*/10 * * * *")] {
            assert!(is_quiet(&fleet.at(minute).await));
            let new = fleet.instance(&cron(expression, 1), QUICK);
            // The old instance does one more run.
            fleet.at(minute + 1).await;
            std::mem::replace(&mut old, new).kill();
            assert_eq!(fleet.at(minute + 3).await.schedule(), Some(expression));
            let by_hand =
                fleet.operator.once(&cron("* * * * *", 1), async |_| Ok::<_, crate::Error>(())).await;
            assert_eq!(by_hand.unwrap().into_result().unwrap(), Some(()));
            let job = fleet.at(minute + 3).await;
            assert!(is_quiet(&job) && job.schedule() == Some(expression), "{job:?}");
        }
    });
}

#[test]
fn an_old_instance_does_not_replace_the_schedule_of_a_long_run() {
    Fleet::run(async |fleet| {
        let old = fleet.instance(&cron("10 * * * *", 1), QUICK);
        fleet.instance(&cron("1 * * * *", 1), |_| (MINUTE * 30, true));
        fleet.at(5).await;
        old.kill();
        assert!(is_quiet(&fleet.at(15).await));
    });
}

#[test]
fn two_loops_with_different_schedules_are_reported_while_both_are_alive() {
    Fleet::run(async |fleet| {
        fleet.instance(&cron("*/5 * * * *", 1), QUICK);
        let nightly = fleet.instance(&cron("0 2 * * *", 1), QUICK);
        assert!(is_quiet(&fleet.at(9).await));
        assert_eq!(Trace::current().count("WARN"), 0);
        assert!(fleet.at(12).await.conflicting_schedule().is_some());
        assert_eq!(Trace::current().count("the hosts disagree"), 2);
        nightly.kill();
        assert!(is_quiet(&fleet.at(14).await));
    });
}

#[test]
fn a_stopped_run_is_repeated_neither_by_a_loop_nor_by_a_waiting_caller() {
    Fleet::run(async |fleet| {
        let slot = cron("*/5 * * * *", 3);
        let lock = &fleet.operator;
        for _ in 0..3 {
            fleet.instance(&slot, |_| (MINUTE * 2, true));
        }
        fleet.at(5).await;
        let stop = async {
            sleep(SECOND).await;
            lock.request_stop(&lock.inspect().await.unwrap(), "bad data").await.unwrap()
        };
        let (waited, _) = tokio::join!(biased; lock.once(&slot, async |_| Ok::<_, ()>(())), stop);
        assert_eq!(waited.unwrap_err().kind(), ErrorKind::Exhausted);
        fleet.instance(&slot, QUICK);
        assert_eq!(fleet.at(6).await.lost_runs(), 1);
        fleet.at(10).await;
        assert_eq!(fleet.attempts(), "00:05#1 00:10#1");
    });
}

#[test]
fn a_paused_job_does_not_run_or_catch_up_even_after_a_loss_of_data() {
    Fleet::run(async |mut fleet| {
        let slot = cron("*/2 * * * *", 1);
        fleet.instance(&slot, QUICK);
        fleet.at(2).await;
        fleet.operator.pause_job("maintenance", None).await.unwrap();
        fleet.at(4).await;
        fleet.scene.deployment.restart(0, SECOND, false).await;
        let job = fleet.at(8).await;
        assert!(is_quiet(&job) && job.pause().unwrap().reason() == "maintenance");
        assert!(fleet.operator.resume_job().await.unwrap());
        fleet.instance(&slot, QUICK);
        assert!(is_quiet(&fleet.at(9).await) && is_quiet(&fleet.at(10).await));
        assert_eq!(fleet.attempts(), "00:02#1 00:10#1");
    });
}

#[test]
fn a_minimum_hold_time_does_not_delay_the_next_occurrence() {
    Fleet::run(async |fleet| {
        fleet.instance_with(&cron("* * * * *", 1), QUICK, |lock| lock.min_hold(MINUTE * 5).unwrap());
        fleet.at(3).await;
        assert_eq!(fleet.attempts(), "00:01#1 00:02#1 00:03#1");
    });
}

#[test]
fn hosts_with_different_zone_rules_run_an_occurrence_once() {
    let cases = [
        ("5 17,20 * * *", ["MST7", "PST8"], "00:05#1 03:05#1"),
        ("5 17,20 * * *", ["PST8", "MST7"], "00:05#1 03:05#1"),
        ("5 17-19 * * *", ["MST7", "PST8"], "00:05#1 01:05#1 02:05#1"),
        ("5,35 17,18 * * *", ["PST8", "MST7"], "00:05#1 00:35#1 01:05#1 01:35#1"),
        ("5 1/2 * * *", ["MST7", "PST8"], "00:05#1 02:05#1 04:05#1"),
        ("5 1/2 * * *", ["PST8", "MST7"], "00:05#1 02:05#1 04:05#1"),
    ];
    for (expression, zones, expected) in test_size::sample(cases, cases.len()) {
        Fleet::run(async |fleet| {
            for rules in zones {
                fleet.instance(&Slot::cron(Schedule::in_vancouver(expression, rules)), QUICK);
                sleep(SECOND).await;
            }
            let job = fleet.at(250).await;
            assert!(is_quiet(&job), "{job:?}");
            assert_eq!(fleet.attempts(), expected);
            assert!(Trace::current().count("different rules for America/Vancouver") > 0);
        });
    }
}

#[test]
fn an_idle_loop_sends_one_script_call_a_minute() {
    Fleet::run(async |fleet| {
        let process = fleet.instance(&cron("0 2 * * *", 1), QUICK);
        fleet.at(0).await;
        let calls = Arc::new(Mutex::new(0));
        let counted = calls.clone();
        fleet.scene.world.network().on_request(process.host, move |name| {
            *counted.lock() += u32::from(name.starts_with(b"EVAL"));
            None
        });
        fleet.at(10).await;
        assert_eq!(*calls.lock(), 10);
    });
}

#[test]
fn an_election_loop_outlasts_refused_logins_and_a_panic() {
    Fleet::run(async |fleet| {
        let terms = Arc::new(Mutex::new(Vec::new()));
        for name in ["first", "second"] {
            let peer = fleet.scene.peer(name, fleet.scene.deployment.builder()).await;
            let election = peer.client().election("leader").unwrap();
            let terms = terms.clone();
            let work = move |_| {
                terms.lock().push(name);
                assert!(terms.lock().len() != 2, "no printer");
                std::future::pending::<Result<(), String>>()
            };
            peer.process
                .spawn(async move { panic!("the loop has ended: {:?}", election.run(name, work).await) });
            sleep(SECOND).await;
        }
        fleet.refuse_logins(MINUTE).await;
        sleep(MINUTE).await;
        assert_eq!(terms.lock().len(), 3);
        let trace = Trace::current();
        assert_eq!(
            ["campaign is interrupted", "campaign has recovered"].map(|text| trace.count(text)),
            [2, 2]
        );
        assert!(matches!(&trace.take_errors()[..], [error] if error.contains("no printer")));
    });
}

#[test]
fn a_run_by_hand_that_follows_a_long_run_does_not_replace_the_schedule() {
    Fleet::run(async |fleet| {
        fleet.instance(&cron("* * * * *", 1), |_| (SECOND * 210, true));
        fleet.at(1).await;
        let read = async |_| fleet.operator.job_status().await;
        let during = fleet.operator.once(&cron("@daily", 1), read).await.unwrap().into_result().unwrap();
        assert_eq!(during.flatten().unwrap().schedule(), Some("* * * * *"));
        assert_eq!(fleet.at(5).await.lost_runs(), 2);
    });
}

#[test]
fn one_running_loop_makes_a_granted_attempt_once_the_job_is_resumed() {
    Fleet::run(async |fleet| {
        for _ in 0..3 {
            fleet.instance(&cron("1 0 * * *", 2), |_| (SECOND, false));
        }
        fleet.at(2).await;
        fleet.operator.pause_job("", None).await.unwrap();
        assert!(fleet.operator.retry_job(None).await.unwrap().is_some());
        fleet.at(4).await;
        assert_eq!(fleet.attempts(), "00:01#1 00:01#2");
        fleet.operator.resume_job().await.unwrap();
        let job = fleet.at(8).await;
        assert_eq!(fleet.attempts(), "00:01#1 00:01#2 00:01#3");
        assert_eq!(job.lost_runs(), 1);
    });
}

#[test]
fn a_failover_at_the_start_of_a_run_does_not_end_it() {
    Fleet::run_on(Layout::Sentinel, async |mut fleet| {
        fleet.scene.deployment.set_detection(SECOND * 30);
        fleet.instance(&nightly(), |_| (MINUTE * 2, true));
        sleep(MINUTE + ms(200)).await;
        fleet.scene.deployment.fail_over(0, Failover::Crash).await;
        assert!(is_quiet(&fleet.at(3).await));
        assert_eq!(fleet.succeeded.lock().len(), 1);
    });
}

#[test]
fn the_lease_grows_at_the_start_unless_the_job_is_frequent_or_has_unlimited_named_attempts() {
    Fleet::run_on(Layout::OneAddress, async |fleet| {
        let named = |name| Slot::named(name, MINUTE * 60).unwrap();
        let cases = [
            (cron("*/3 * * * *", 1), 60),
            (cron("* * * * *", 1).force(), 30),
            (named("limited").attempts(3).unwrap(), 60),
            (named("unlimited"), 30),
        ];
        for (slot, seconds) in cases {
            let read = async |_| {
                sleep(ms(100)).await;
                fleet.operator.job_status().await
            };
            let job =
                fleet.operator.once(&slot, read).await.unwrap().into_result().unwrap().flatten().unwrap();
            assert_eq!(job.holder.unwrap().lease(), Some(SECOND * seconds), "{slot:?}");
        }
    });
}

#[test]
fn a_slow_start_does_not_make_a_failure_an_error_if_its_retry_follows() {
    Fleet::run(async |fleet| {
        // The first attempt fails 5 s before it would be too late for a retry.
        let slot = cron("* * * * *", 2).retry_after(SECOND * 10).unwrap();
        fleet.instance(&slot, |attempt| match attempt.number() {
            1 => (SECOND * 35, false),
            _ => (SECOND, true),
        });
        sleep(SECOND * 59).await;
        // The server stalls between the acquisition and the start of the attempt.
        while fleet.scene.world.network().latest_expiry("job") == Some(Duration::ZERO) {
            sleep(ms(1)).await;
        }
        fleet.scene.world.network().machines[0].is_frozen = true;
        sleep(SECOND * 10).await;
        fleet.scene.world.network().machines[0].is_frozen = false;
        assert_eq!(fleet.at(2).await.lost_runs(), 0);
        assert_eq!(fleet.attempts(), "00:01#1 00:01#2 00:02#1");
        assert_eq!(["WARN  attempt 1", "ERROR"].map(|text| Trace::current().count(text)), [1, 0]);
    });
}

//! A run that stops for a shutdown passes to another instance, and no other run repeats.

use super::*;
use crate::simulation::world::{Failover, RequestFault, Trace};

#[test]
fn a_standby_takes_a_run_that_is_handed_over_at_once() {
    Fleet::run(async |fleet| {
        let old = Instance::start(&fleet, LONG);
        fleet.at(1).await;
        Instance::start(&fleet, QUICK);
        old.close().await;
        assert_eq!(fleet.attempts(), "00:01#1 00:01#1");
        assert!(fleet.scene.world.now() < MINUTE * 3 / 2 + LIMIT / 2 + ms(100));
        let job = fleet.at(2).await;
        assert!(is_quiet(&job) && job.last_success().unwrap().attempt() == 1, "{job:?}");
        assert_eq!(["is handed over", "WARN", "ERROR"].map(|text| Trace::current().count(text)), [1, 0, 0]);
    });
}

#[test]
fn a_run_is_handed_over_twice_among_three_instances() {
    Fleet::run(async |fleet| {
        let mut instances: Vec<_> = (0..3).map(|_| Instance::start(&fleet, LONG)).collect();
        fleet.at(1).await;
        for expected in ["00:01#1 00:01#1", "00:01#1 00:01#1 00:01#1"] {
            let owner = fleet.started.lock().last().unwrap().holder().owner().to_owned();
            let is_running = |instance: &Instance| {
                owner.starts_with(&instance.client.lock("job").unwrap().driver.context.client_id.to_string())
            };
            instances.remove(instances.iter().position(is_running).unwrap()).close().await;
            assert_eq!(fleet.attempts(), expected);
            assert!(is_quiet(&fleet.operator.job_status().await.unwrap().unwrap()));
        }
        assert!(is_quiet(&fleet.at(13).await));
        assert_eq!((fleet.started.lock().len(), fleet.succeeded.lock().len()), (3, 1));
    });
}

#[test]
fn a_hand_over_outlasts_a_stall_and_a_failover() {
    for layout in [Layout::Standalone, Layout::Sentinel] {
        Fleet::run_on(layout, async |mut fleet| {
            fleet.scene.deployment.set_detection(SECOND * 5);
            let old = Instance::start(&fleet, LONG);
            fleet.at(1).await;
            Instance::start(&fleet, QUICK);
            let outage = async {
                sleep((LIMIT / 2).saturating_sub(ms(200))).await;
                if layout == Layout::Sentinel {
                    return fleet.scene.deployment.fail_over(0, Failover::Crash).await;
                }
                fleet.scene.world.network().machines[0].is_frozen = true;
                sleep(SECOND * 4).await;
                fleet.scene.world.network().machines[0].is_frozen = false;
            };
            tokio::join!(biased; old.close(), outage);
            sleep(SECOND * 2).await;
            assert_eq!(fleet.attempts(), "00:01#1 00:01#1", "{layout:?}");
            assert!(is_quiet(&fleet.at(2).await));
        });
    }
}

#[test]
fn a_hand_over_counts_once_if_its_record_is_lost_or_repeated() {
    for fault in [RequestFault::Lost, RequestFault::ReplyLost, RequestFault::Repeated(SECOND * 2)] {
        Fleet::run(async |fleet| {
            let old = Instance::start(&fleet, LONG);
            fleet.at(1).await;
            Instance::start(&fleet, |_| (SECOND * 10, false));
            Instance::start(&fleet, |_| (SECOND * 10, false));
            let inject = async {
                sleep((LIMIT / 2).saturating_sub(ms(1))).await;
                // The record is the first script call after the request. Its script is new to the server.
                let mut fault = Some(fault);
                let hook = move |name: &[u8]| fault.take_if(|_| name == b"EVAL");
                fleet.scene.world.network().on_request(old.process.host, hook);
            };
            tokio::join!(biased; old.close(), inject);
            assert_eq!(fleet.attempts(), "00:01#1 00:01#1");
            // The successor fails, and that uses the only attempt.
            assert_eq!(fleet.at(4).await.lost_runs(), 1);
            assert_eq!(fleet.attempts(), "00:01#1 00:01#1");
            assert_eq!(Trace::current().count("is handed over"), 1);
        });
    }
}

#[test]
fn a_standby_does_not_repeat_a_run_whose_records_the_server_has_lost() {
    for restarts in [false, true] {
        Fleet::run(async |mut fleet| {
            Instance::start(&fleet, LONG);
            fleet.at(1).await;
            Instance::start(&fleet, QUICK);
            sleep(SECOND).await;
            if restarts {
                fleet.scene.deployment.restart(0, SECOND, false).await;
            } else {
                fleet.scene.world.network().admin(0, &["FLUSHALL"]);
            }
            assert!(fleet.at(5).await.is_failed());
            assert_eq!(fleet.attempts(), "00:01#1");
        });
    }
}

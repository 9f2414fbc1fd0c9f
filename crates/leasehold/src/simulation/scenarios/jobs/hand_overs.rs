//! A run that stops for a shutdown passes to another instance, and no other run repeats.

use super::*;
use crate::Client;
use crate::simulation::ms;
use crate::simulation::world::{RequestFault, Trace};

/// The limit of closing. A run is asked to stop after half of it.
const LIMIT: Duration = Duration::from_secs(20);

const LONG: Work = |_| (MINUTE * 10, true);

/// Returns a slot with one attempt, at 00:01.
fn nightly() -> Slot {
    cron("1 0 * * *", 1)
}

/// An instance whose loop may end.
struct Instance {
    process: Process,
    client: Client,
}

impl Instance {
    fn start(fleet: &Fleet, work: Work) -> Self {
        Self::start_with(fleet, nightly(), work)
    }

    fn start_with(fleet: &Fleet, slot: Slot, work: Work) -> Self {
        let peer = fleet.scene.lazy_peer("instance", fleet.scene.deployment.builder());
        let running = fleet.run_loop(peer.client().lock("job").unwrap().scheduler(slot).unwrap(), work);
        peer.process.spawn(async move { running.await.unwrap() });
        Self { client: peer.client().clone(), process: peer.process }
    }

    /// Closes the client, and waits for a few round trips.
    async fn close(&self) {
        self.client.close_within(LIMIT).await;
        sleep(ms(50)).await;
    }
}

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
fn a_handed_over_run_that_the_next_occurrence_replaces_is_reported_once() {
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
            assert_eq!(fleet.at(4).await.lost_runs(), 1);
            assert_eq!(fleet.attempts(), "00:01#1 00:02#1 00:03#1 00:04#1");
            assert_eq!(Trace::current().count("was handed over, but is lost"), 1);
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

//! The instances that lose an occurrence do not delay the job, and other holders of its lock do not starve it.

use futures_util::future::join_all;

use super::*;

#[test]
fn frozen_standbys_cost_no_occurrence() {
    Fleet::run(async |fleet| {
        let slot = cron("*/10 * * * * *", 2);
        fleet.instance(&slot, |_| (SECOND * 5, true));
        sleep(SECOND * 11).await;
        let standbys = [(); 4].map(|()| fleet.instance(&slot, QUICK));
        sleep(SECOND * 3).await;
        let frozen = join_all(standbys.iter().map(|standby| standby.pause_for(MINUTE * 2)));
        let (_, job) = tokio::join!(biased; frozen, fleet.at(1));
        assert!(is_quiet(&job), "{job:?}");
    });
}

#[test]
fn many_distant_standbys_take_a_run_within_two_seconds() {
    Fleet::run(async |fleet| {
        let old = Instance::start(&fleet, LONG);
        fleet.at(1).await;
        for _ in 0..20 {
            let standby = fleet.instance(&nightly(), QUICK);
            fleet.scene.world.network().distances.push((standby.host, ms(100)));
        }
        old.close().await;
        sleep(SECOND * 2).await;
        assert_eq!(fleet.attempts(), "00:01#1 00:01#1");
    });
}

#[test]
fn a_job_gets_a_lock_that_other_holders_never_leave_free() {
    for runs_attempts in [false, true] {
        Fleet::run(async |fleet| {
            fleet.instance(&nightly(), QUICK);
            sleep(SECOND * 59).await;
            let use_lock = async |caller| {
                for call in 0..12 {
                    let work = async |_| {
                        sleep(ms(300)).await;
                        Ok::<_, Error>(())
                    };
                    if runs_attempts {
                        let slot = Slot::named(&format!("{caller} {call}"), MINUTE).unwrap();
                        fleet.operator.once(&slot, work).await.unwrap().into_result().unwrap();
                    } else {
                        fleet.operator.run(work).await.unwrap().into_result().unwrap();
                    }
                }
            };
            let check = async {
                sleep(SECOND * 5).await;
                assert_eq!(fleet.attempts(), "00:01#1");
            };
            tokio::join!(biased; join_all((0..3).map(use_lock)), check);
        });
    }
}

#[test]
fn a_distant_loop_starts_its_runs_within_the_shortest_lateness_limit() {
    Fleet::run(async |fleet| {
        let peer = fleet.scene.lazy_peer("instance", fleet.scene.deployment.builder());
        fleet.scene.world.network().distances.push((peer.process.host, ms(150)));
        let scheduler = peer.client().lock("job").unwrap().scheduler(cron("* * * * *", 1)).unwrap();
        let running = fleet.run_loop(scheduler.max_lateness(SECOND).unwrap(), QUICK);
        peer.process.spawn(async move { running.await.unwrap() });
        assert!(is_quiet(&fleet.at(2).await));
        assert_eq!(fleet.attempts(), "00:01#1 00:02#1");
    });
}

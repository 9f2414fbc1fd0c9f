//! An occurrence neither runs twice nor is taken by another job in silence.

use futures_util::FutureExt as _;

use super::*;
use crate::CancellationToken;
use crate::simulation::world::Trace;

#[test]
fn a_loop_restores_a_success_that_a_snapshot_lacks() {
    // The snapshot is from before the run, from during it, and from several runs ago.
    for (expression, saved_at) in [("5 0 * * *", 30), ("5 0 * * *", 305), ("1,3,5 0 * * *", 30)] {
        Fleet::run(async |fleet| {
            let slot = cron(expression, 2);
            let world = &fleet.scene.world;
            fleet.instance(&slot, |_| (SECOND * 10, true));
            sleep(SECOND * saved_at).await;
            let snapshot = world.network().with_server(0, |server| server.snapshot());
            fleet.at(5).await;
            let before = fleet.attempts();
            world.network().kill(0);
            fleet.scene.deployment.start_again(0, snapshot);
            sleep(SECOND * 70).await;
            fleet.instance(&slot, QUICK);
            let job = fleet.at(8).await;
            assert_eq!(fleet.attempts(), before);
            assert!(
                is_quiet(&job) && job.last_success().unwrap().slot_name().unwrap().contains("T00:05"),
                "{job:?}"
            );
        });
    }
}

#[test]
fn a_loop_in_another_host_zone_skips_its_runs_until_the_job_moves_there() {
    Fleet::run(async |fleet| {
        let local = |zone| Slot::cron(Schedule::new("5 0-5 * * *", zone).unwrap().in_host_zone());
        let first = fleet.instance(&local("UTC"), QUICK);
        sleep(SECOND).await;
        fleet.instance(&local("Asia/Kolkata"), QUICK);
        sleep(SECOND).await;
        assert!(is_quiet(&fleet.at(6).await));
        assert_eq!(
            ["ERROR this host skips job", "`--tz UTC`"].map(|text| Trace::current().count(text)),
            [1; 2]
        );
        first.kill();
        assert!(fleet.operator.forget_job().await.unwrap());
        assert_eq!(fleet.at(8).await.zone(), Some("Asia/Kolkata"));

        // A named zone replaces the recorded one, also under a running loop.
        fleet.instance(&cron("5 0-5 * * *", 1), QUICK);
        assert_eq!(fleet.at(66).await.zone(), Some("UTC"));
        assert_eq!(fleet.attempts(), "00:05#1 01:05#1");
    });
}

#[test]
fn two_schedulers_of_one_client_report_a_slot_that_they_share() {
    Fleet::run(async |fleet| {
        let scheduler = fleet.operator.scheduler(cron("* * * * *", 1)).unwrap();
        let run = async |duration| {
            let stop = CancellationToken::new();
            let running = scheduler.clone().until(stop.clone()).run(async |_, _| Ok::<_, String>(()));
            tokio::join!(biased; running, sleep(duration).map(|()| stop.cancel())).0
        };
        // One that replaces another is no mistake.
        run(SECOND * 70).await.unwrap();
        run(SECOND * 60).await.unwrap();
        assert_eq!(Trace::current().count("two schedulers"), 0);
        let (backup, vacuum) = tokio::join!(biased; run(MINUTE), run(MINUTE));
        backup.and(vacuum).unwrap();
        assert_eq!(Trace::current().count("ERROR two schedulers"), 1);
    });
}

//! Every lost run shows in samples that are taken once a minute.

use std::time::SystemTime;

use super::*;
use crate::base::test_size;

#[test]
fn a_crash_shows_after_the_next_success() {
    Fleet::run(async |fleet| {
        let slot = cron("* * * * *", 1);
        let crashing = fleet.instance(&slot, |_| (MINUTE, true));
        assert!(is_quiet(&fleet.at(1).await));
        crashing.kill();
        fleet.instance(&slot, QUICK);
        let job = fleet.at(2).await;
        assert_eq!((job.is_failed(), job.lost_runs()), (false, 1));
    });
}

#[test]
fn a_run_that_is_ended_as_the_next_is_due_shows_after_that_success() {
    Fleet::run(async |fleet| {
        let work: Work =
            |attempt| (if attempt.slot().contains("T00:05") { MINUTE * 9 } else { SECOND }, true);
        for _ in 0..2 {
            fleet.instance_with(&cron("*/5 * * * *", 3), work, |lock| lock.max_hold(MINUTE * 5).unwrap());
        }
        assert!(is_quiet(&fleet.at(9).await));
        let job = fleet.at(10).await;
        assert_eq!((job.is_failed(), job.lost_runs()), (false, 1));
    });
}

#[test]
fn a_failure_is_recorded_when_the_server_returns_without_its_data() {
    Fleet::run(async |mut fleet| {
        let slot = cron("1 0 * * *", 1);
        let worker = fleet.instance(&slot, |_| (MINUTE * 30, true));
        let created = fleet.at(1).await.created_at();
        fleet.instance(&slot, QUICK);
        fleet.at(2).await;
        // The other instance writes a new record first.
        fleet.scene.world.network().partitions.push((worker.host, None));
        fleet.scene.deployment.restart(0, MINUTE, false).await;
        assert_ne!(fleet.at(5).await.created_at(), created);
        fleet.scene.world.network().partitions.clear();
        let job = fleet.at(6).await;
        assert_eq!((job.is_failed(), job.lost_runs(), &*fleet.attempts()), (true, 1, "00:01#1"));
    });
}

#[test]
fn setting_the_clock_back_by_several_intervals_shows() {
    Fleet::run(async |fleet| {
        fleet.instance(&cron("* * * * *", 1), QUICK);
        fleet.at(10).await;
        fleet.scene.world.network().machines[0].clock_offset -= 300_000;
        for minute in 10..18 {
            assert_eq!(fleet.at(minute).await.lost_runs(), 1, "minute {minute}");
        }
    });
}

/// Runs three instances for `MINUTES`, with a fault every few minutes if `faults` is set. Returns the samples.
async fn sample(fleet: &Fleet, slot: &Slot, work: Work, mut faults: Option<fastrand::Rng>) -> Vec<JobStatus> {
    const MINUTES: u32 = 60;
    let world = &fleet.scene.world;
    let deployment = &fleet.scene.deployment;
    let mut instances = [(); 3].map(|()| fleet.instance(slot, work));
    let inject = async {
        while let Some(rng) = faults.as_mut().filter(|_| world.now() < MINUTE * (MINUTES - 20)) {
            sleep(SECOND * rng.u32(240..480)).await;
            let duration = SECOND * rng.u32(1..200);
            let index = rng.usize(..3);
            match rng.u8(..7) {
                0 => std::mem::replace(&mut instances[index], fleet.instance(slot, work)).kill(),
                1 => {
                    instances.iter().for_each(Process::kill);
                    sleep(duration).await;
                    instances = [(); 3].map(|()| fleet.instance(slot, work));
                }
                2 => instances[index].pause_for(duration).await,
                3 => fleet.refuse_logins(duration).await,
                4 => world.network().machines[0].clock_offset += rng.i64(-200_000..200_000),
                fault => {
                    let data = world.network().kill(0);
                    sleep(duration).await;
                    deployment.start_again(0, data.filter(|_| fault == 5));
                }
            }
        }
    };
    let mut samples = Vec::new();
    let scrape = async {
        for minute in 0..MINUTES {
            sleep((MINUTE * minute + SECOND * 7).saturating_sub(world.now())).await;
            samples.extend(fleet.operator.job_status().await.ok().flatten());
        }
    };
    tokio::join!(biased; inject, scrape);
    samples
}

#[test]
fn a_healthy_fleet_shows_nothing_even_if_first_attempts_fail() {
    Fleet::run(async |fleet| {
        let slot = cron("*/5 * * * *", 3).retry_after(SECOND * 100).unwrap();
        let samples = sample(&fleet, &slot, |attempt| (SECOND * 15, attempt.number() == 2), None).await;
        assert!(samples.iter().any(JobStatus::is_failed));
        for job in &samples {
            assert!(is_quiet(job) && job.created_at() == samples[0].created_at(), "{job:?}");
        }
    });
}

#[test]
fn each_occurrence_succeeds_or_shows_in_the_samples_under_random_faults() {
    let lost = Mutex::new(0);
    for seed in 0..test_size::choose(2, 6, 60) {
        Fleet::run(async |fleet| {
            let expression = ["*/30 * * * * *", "* * * * *", "*/3 * * * *"][seed as usize % 3];
            let slot = cron(expression, 1 + seed % 2);
            let rng = fastrand::Rng::with_seed(seed.into());
            let work: Work = |attempt| (SECOND * 20, !attempt.slot().contains(":33:00"));
            let samples = sample(&fleet, &slot, work, Some(rng)).await;
            let next = |time: &SystemTime| slot.schedule().unwrap().next_after(*time);
            let succeeded: Vec<_> =
                fleet.succeeded.lock().iter().filter_map(SlotAttempt::scheduled_at).collect();
            let end = samples[samples.len() - 5].read_at();
            let occurrences =
                std::iter::successors(next(&samples[0].read_at()), next).take_while(|time| *time < end);
            for time in occurrences.filter(|time| !succeeded.contains(time)) {
                *lost.lock() += 1;
                // It must show by the second sample after the next occurrence.
                let first = samples.iter().position(|job| job.read_at() >= time).unwrap();
                let last = samples.iter().rposition(|job| Some(job.read_at()) < next(&time)).unwrap() + 2;
                let shows = samples[first - 1..=last].windows(2).any(|pair| {
                    pair[1].lost_runs() > pair[0].lost_runs()
                        || pair[1].created_at() != pair[0].created_at()
                        || pair[1].is_overdue()
                });
                assert!(shows, "seed {seed}: {time:?} does not show in {:#?}", &samples[first - 1..=last]);
            }
            assert!(!is_alarming(samples.last().unwrap()), "seed {seed}: the fleet has not recovered");
        });
    }
    assert!(*lost.lock() > test_size::choose(6, 20, 20), "the faults cost only {lost:?} runs");
}

//! Ordinary services in which many calls give up.

use super::*;
use crate::base::test_size;

fn service(instances: usize, rate: u32, hold_time: Duration, wait: Wait) -> Service {
    Service {
        kind: Kind::Lock,
        instances: vec![Instance { rate, share: Share::LOCK, hold_time, polls: false }; instances],
        wait,
        max_waiters: None,
        min_hold: Duration::ZERO,
        workers: 0,
        worker_hold_time: Duration::ZERO,
    }
}

/// A delegate would get only one hold for each step of the loop.
#[test]
fn short_requests_beside_a_slow_loop_are_all_served_again_after_a_disturbance() {
    use Disturbance::{Rush, SlowHolder, Stall};
    let requests = service(1, 20, ms(2), Wait::TimeLimit(SECOND * 5));
    for disturbance in test_size::sample([SlowHolder, Stall, Rush(SECOND * 3)], 3) {
        for max_waiters in [None, Some(25)] {
            let service = Service { max_waiters, workers: 1, worker_hold_time: ms(500), ..requests.clone() };
            let results = service.run(Some(disturbance)).remove(0);
            assert!(
                results.served >= 100 && results.unserved == 0,
                "{disturbance:?}, {max_waiters:?}: {results:?}"
            );
        }
    }
}

/// To a crowd, each worker looks like the delegate of a client that has as many calls.
#[test]
fn patient_waiters_do_not_keep_a_crowd_alive_after_another_clients_rush() {
    let requests = service(1, 30, ms(2), Wait::TimeLimit(SECOND * 2));
    let service = Service { workers: 40, worker_hold_time: ms(30), ..requests };
    let results = service.run(Some(Disturbance::RushElsewhere(SECOND * 2))).remove(0);
    assert!(results.served >= 140 && results.unserved == 0, "{results:?}");
}

/// Delegates that all left at the end of their crowd would look like a heavy load to other clients.
#[test]
fn the_delegates_of_an_ending_crowd_leave_with_their_calls() {
    Scene::run(Layout::Standalone, async |mut scene| {
        let service = service(1, 60, ms(400), Wait::TimeLimit(SECOND));
        let peer = scene.peer("shop", scene.deployment.builder()).await;
        service.start_calls(&peer, service.instances[0], 0, Duration::MAX);
        service.disturb(&mut scene, Disturbance::Rush(ms(600)), &peer, &peer).await;
        sleep(SECOND * 2).await;
        let mut waiters = Vec::new();
        for _ in 0..40 {
            let seen = service.lock(&peer, Share::LOCK).inspect().await.unwrap();
            waiters.push(seen.held().unwrap().waiters());
            sleep(ms(200)).await;
        }
        assert_eq!(waiters[0], 1, "the rush has formed a crowd");
        assert!((50..85).contains(waiters.iter().max().unwrap()), "{waiters:?}");
    });
}

#[test]
fn max_waiters_does_not_delay_the_calls_of_an_ending_crowd() {
    let service = Service { max_waiters: Some(25), ..service(2, 70, ms(130), Wait::Unlimited) };
    for results in service.run(Some(Disturbance::Rush(ms(600)))) {
        assert!(results.served > 0 && results.longest_call < SECOND * 4, "{results:?}");
    }
}

#[test]
fn max_waiters_bounds_the_wait_of_every_call() {
    let service = Service { max_waiters: Some(10), ..service(6, 30, ms(400), Wait::Unlimited) };
    for results in service.run(None) {
        assert!(results.longest_call < ms(4_100) && results.unserved > 140, "{results:?}");
    }
}

#[test]
fn clients_that_poll_keep_their_lock_busy() {
    let mut service = service(2, 20, ms(80), Wait::TimeLimit(SECOND * 3));
    service.instances.iter_mut().for_each(|instance| instance.polls = true);
    assert!(holds_per_second(&service) >= 8);
}

#[test]
fn a_lock_with_a_min_hold_stays_busy() {
    let service = Service { min_hold: ms(20), ..service(2, 80, ms(2), Wait::TimeLimit(ms(750))) };
    assert!(holds_per_second(&service) >= 35);
}

fn holds_per_second(service: &Service) -> u64 {
    service.run(None).iter().map(|results| u64::from(results.served)).sum::<u64>() / MEASURED_TIME.as_secs()
}

#[test]
fn the_server_counts_all_waiters_of_a_lock_that_refuses_most_calls() {
    for workers in test_size::sample([500, 0], 2) {
        Scene::run(Layout::Standalone, async |scene| {
            let requests = service(1, 300, ms(50), Wait::TimeLimit(ms(300)));
            let service = Service { workers, worker_hold_time: ms(50), ..requests };
            service.start_workers(&scene.peer("workers", scene.deployment.builder()).await);
            let peer = scene.peer("shop", scene.deployment.builder()).await;
            service.start_calls(&peer, service.instances[0], 0, Duration::MAX);
            sleep(SECOND * 2).await;
            let seen = service.lock(&peer, Share::LOCK).inspect().await.unwrap();
            assert!(seen.held().unwrap().waiters() >= workers as u64 + 65, "{seen:?}");
        });
    }
}

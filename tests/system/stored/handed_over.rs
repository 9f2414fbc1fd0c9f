//! Literal records of a run that a scheduler has handed over. Never edit one to make a test pass.

use leasehold::{Lock, Slot};
use leasehold_testkit::Server;
use leasehold_tests::{WEEK, client};

use super::slots::close;
use super::{time, write};

/// Stores attempt 2 as handed over at `micros`, in the records of the job and of its slot.
async fn store_hand_over(server: &Server, micros: i64) -> Lock {
    let failure = format!(
        "{micros} 2 0ed49001-0b81-4a99-abac-8399aad92eb4:1 3 slot=monday \
         t1600000000000001 s1600000000000000 l30000 g1 h1 p1|p7@web-1/"
    );
    for key in ["{t:report}:fence:job", "{t:report}:fence:attempts-slot=monday"] {
        write(server, &["HSET", key, "leasehold:job", "1", "failing", "1"]).await;
        write(server, &["HSET", key, "failure", &failure, "error", "the work has stopped for a shutdown"])
            .await;
    }
    client(server).await.lock("report").unwrap()
}

#[tokio::test]
async fn a_stored_hand_over_counts_as_a_failure_after_a_minute() {
    let server = Server::dedicated().await;
    for (age, expected) in [(0, (true, false)), (61_000_000, (false, true))] {
        let lock = store_hand_over(&server, time(&server).await - age).await;
        let job = lock.job_status().await.unwrap().unwrap();
        assert_eq!((job.is_handed_over(), job.is_failed()), expected);
        assert_eq!(job.last_failure().unwrap().attempt().number(), 2);
    }
}

#[tokio::test]
async fn a_stored_hand_over_is_repeated_with_its_number_despite_the_limit_and_the_delay() {
    let server = Server::dedicated().await;
    let lock = store_hand_over(&server, time(&server).await).await;
    let slot = Slot::named("monday", WEEK).unwrap().attempts(2).unwrap();
    let slot = slot.retry_after(std::time::Duration::from_hours(1)).unwrap();
    assert_eq!(close(&lock, &slot).await.attempt(), 2);
}

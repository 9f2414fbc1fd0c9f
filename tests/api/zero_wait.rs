//! A timeout of zero makes a single attempt.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::KINDS;
use leasehold_tests::{Limited, client, client_without_push, retry_if_late};

use crate::support::{TIMEOUT, within};

#[tokio::test]
async fn every_kind_is_acquired_if_free_and_busy_without_queueing_otherwise() {
    let server = Server::dedicated().await;
    let one = client(&server).await;
    let two = client_without_push(&server).await;
    let mut inspector = Inspector::on(&server).await;
    for kind in KINDS {
        let name = format!("{kind:?}");
        let handle = kind.handle(&one, &name).max_wait(Duration::ZERO);
        let hold = retry_if_late(async || handle.acquire().await).await.expect("a free lock is busy");
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
        let rival = kind.rival(&two, &name).acquire_free().await;
        let before = inspector.stats().await.of("zadd");
        assert!(retry_if_late(async || handle.acquire().await).await.is_busy(), "{kind:?}");
        assert_eq!(inspector.stats().await.of("zadd"), before, "{kind:?}");
        assert_eq!(rival.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn a_latch_reports_whether_it_is_open() {
    let server = Server::dedicated().await;
    let latch = client(&server).await.latch("a").unwrap();
    assert!(latch.try_close(1).await.unwrap().is_ok());
    assert!(retry_if_late(async || latch.wait_timeout(Duration::ZERO).await).await.unwrap().is_err());
    assert_eq!(latch.count_down().await.unwrap(), 0);
    assert!(retry_if_late(async || latch.wait_timeout(Duration::ZERO).await).await.unwrap().is_ok());
    Inspector::on(&server).await.wait_until_clean(TIMEOUT / 2).await;
}

#[tokio::test]
async fn a_barrier_is_passed_only_by_the_last_party() {
    let server = Server::dedicated().await;
    let clients = [client(&server).await, client(&server).await];
    let mut inspector = Inspector::on(&server).await;
    let mut round = 0;
    let passed = retry_if_late(async || {
        // A party whose reply was late may have passed, so each round needs a new barrier.
        round += 1;
        let name = format!("a{round}");
        let [one, two] = clients.each_ref().map(|client| client.barrier(&name, 2).unwrap());
        assert!(one.wait_timeout(Duration::ZERO).await?.is_err());
        inspector.wait_for_queue_len(&name, 0).await;
        let last = async {
            inspector.wait_for_queue_len(&name, 1).await;
            one.wait_timeout(Duration::ZERO).await
        };
        within("both parties pass", TIMEOUT, async { tokio::try_join!(two.wait(), last) }).await
    });
    assert_eq!(passed.await.unwrap(), ((), Ok(())));
}

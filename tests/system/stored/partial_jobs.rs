//! Literal records of slots that the job's hash does not reflect. Never edit one to make a test pass.

use std::time::{Duration, UNIX_EPOCH};

use leasehold::__command::SlotState;
use leasehold::{Once, Slot};
use leasehold_testkit::Server;
use leasehold_tests::client;

use super::write;

/// Returns the record of a success in `slot`. It finished in the year 2100, which is after every failure in a test.
fn success(slot: &str) -> String {
    format!(
        "leasehold:success {slot} 4102444800000000 0ed49001-0b81-4a99-abac-8399aad92eb4:1 \
         t1600000000000001 s1600000000000000 l30000|p7@web-1/"
    )
}

/// 0.2.0 stored a success without updating the job's hash.
#[tokio::test]
async fn a_stored_last_success_alone_clears_only_the_failure_of_its_own_period() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("report").unwrap();
    let period = Slot::every(Duration::from_secs(1_000)).unwrap();
    let period = period.at(UNIX_EPOCH + Duration::from_secs(1_600_000_000));
    let failed = lock.once(&period, async |_| Err::<(), _>("failed")).await.unwrap();
    assert!(matches!(failed, Once::Failed("failed")));

    for (slot, stays_failed) in [
        ("period=1599999000000+1000000", true),
        ("slot=other", true),
        ("period=1600000000000+1000000", false),
    ] {
        write(&server, &["SET", "{t:report}:fence:last-success", &success(slot)]).await;
        let job = lock.job_status().await.unwrap().unwrap();
        assert_eq!((job.is_failed(), job.last_success().is_some()), (stays_failed, true), "{slot}");
    }
}

/// A nested attempt stores only the records of its slot.
#[tokio::test]
async fn stored_nested_attempts_count_for_their_slots_and_not_for_the_job() {
    const FAILURE: &str = "1600000001000000 1 0ed49001-0b81-8a99-abac-8399aad92eb4:1 3 slot=failed \
                           t1600000000000001 s1600000000000000 l30000 r0|p7@web-1/";
    let server = Server::dedicated().await;
    let attempts = "{t:report}:fence:attempts-slot=failed";
    write(&server, &["SET", "{t:report}:fence:slot=sent", &success("slot=sent")]).await;
    write(&server, &["HSET", attempts, "leasehold:job", "1", "failing", "1"]).await;
    write(&server, &["HSET", attempts, "failure", FAILURE, "error", "no mail"]).await;

    let lock = client(&server).await.lock("report").unwrap();
    assert!(lock.job_status().await.unwrap().is_none());
    let sent = lock.check_slot(&Slot::named("sent", leasehold_tests::WEEK).unwrap()).await.unwrap();
    assert!(matches!(sent, SlotState::Closed(_)), "{sent:?}");
    let retried = lock
        .once(&Slot::named("failed", leasehold_tests::WEEK).unwrap(), async |_| Ok::<_, ()>(()))
        .await
        .unwrap();
    let Once::Ran(ran) = retried else { panic!("the work did not run: {retried:?}") };
    assert_eq!(ran.record.unwrap().attempt(), 2);
}

#[tokio::test]
async fn a_stored_success_has_its_tag() {
    let server = Server::dedicated().await;
    let tagged = success("slot=sent").replace('|', " a2 w18446744073709551615|");
    write(&server, &["SET", "{t:report}:fence:slot=sent", &tagged]).await;
    let lock = client(&server).await.lock("report").unwrap();
    let sent = lock.check_slot(&Slot::named("sent", leasehold_tests::WEEK).unwrap()).await.unwrap();
    let SlotState::Closed(success) = sent else { panic!("the slot is not closed: {sent:?}") };
    assert_eq!((success.attempt(), success.tag()), (2, Some(u64::MAX)));
}

//! Primaries that an operator changes by hand, and Sentinels that refuse a subscription.

use leasehold::Outcome;
use leasehold_testkit::{Relay, eventually};
use leasehold_tests::log::Log;

use crate::support::{LONG, TIMEOUT, builder, patient_sentinels, wait_for_primary};

#[tokio::test]
async fn a_primary_that_was_changed_by_hand_is_followed() {
    let Some(group) = patient_sentinels().await else { return };
    let client = builder(&group.url(), group.prefix()).lease(LONG).connect().await.unwrap();
    let guard = client.lock("job").unwrap().acquire().await.unwrap();
    group.wait_until_settled().await;
    let new = &group.nodes()[1];
    group.promote_by_hand(new).await;
    group.monitor(new.port()).await;
    wait_for_primary(&client, new).await;
    guard.confirm().await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_sentinel_that_refuses_the_subscription_causes_one_warning() {
    let Some(group) = patient_sentinels().await else { return };
    let log = Log::capture();
    let sentinel = &group.sentinels()[0];
    let denied = sentinel.admin().await.call(&["ACL", "SETUSER", sentinel.user(), "resetchannels"]).await;
    assert_eq!(denied.error(), None);
    let relay = Relay::to(sentinel);
    let _client = builder(&group.url_through(&relay.address()), group.prefix()).connect().await.unwrap();
    // One connection asks for the primary, and each of the others is an attempt to subscribe.
    eventually("the client has tried several times", TIMEOUT, async || relay.accepted() > 4).await;
    let warnings = log.containing("cannot subscribe to the Sentinel's events");
    assert!(
        matches!(&warnings[..], [line] if line.contains("NOPERM") && line.contains("&*")),
        "{warnings:?}"
    );
}

//! The warning that a Sentinel's failover takes longer than a hold can wait.

use std::time::Duration;

use leasehold_testkit::Sentinel;

use crate::support::detection::assert_warns_once;

#[tokio::test]
async fn slow_sentinels_cause_one_warning() {
    let Some(group) = Sentinel::builder().down_after(Duration::from_secs(30)).start().await else { return };
    assert_warns_once(&group.url(), group.prefix(), "down-after-milliseconds", 64).await;
}

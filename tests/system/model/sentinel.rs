//! The replies of a Sentinel.

use std::time::Duration;

use leasehold_model::compare::{Pair, is_modeled};
use leasehold_model::{Mode, Monitored};
use leasehold_testkit::Sentinel;

use super::Seen;
use super::Steps as _;
use super::generate::Random;

const QUESTIONS: &[&str] = &[
    "SENTINEL MASTER K",
    "SENTINEL GET-MASTER-ADDR-BY-NAME K",
    "SENTINEL get-master-addr-by-name K",
    "PING",
    "CLIENT ID",
    "CLIENT SETNAME name",
    "INFO server",
    "GET K",
    "EVAL return 0",
    "CLUSTER SLOTS",
];

#[tokio::test]
async fn sentinel_replies_agree() {
    let mut random = Random::new();
    let builder = Sentinel::builder().replicas(0).down_after(Duration::from_secs(60));
    let Some(group) = builder.start().await.filter(|group| is_modeled(&group.nodes()[0])) else { return };
    let sentinel = &group.sentinels()[0];
    let name = sentinel.admin().await.call(&["SENTINEL", "MASTERS"]).await.array()[0].texts()[1].clone();
    let primary = group.nodes()[0].address().into();
    let monitored = Monitored { name: name.clone(), primary, down_after: 60_000, ..Monitored::default() };
    let mut pair = Pair::new(sentinel, None, Mode::Sentinel(Some(monitored))).await;
    let mut seen = Seen::default();
    pair.connect([1]).await;
    for is_removed in [false, true] {
        if is_removed {
            pair.admin.call(&["SENTINEL", "REMOVE", &name]).await;
            pair.model.set_mode(Mode::Sentinel(None));
        }
        for _ in 0..200 {
            seen.add(pair.call(1, &random.line(&[QUESTIONS], &[&name, "unknown"])).await);
        }
    }
    pair.call(1, "SUBSCRIBE +switch-master").await;
    pair.call(1, "PING").await;
    seen.assert_includes(&["config-epoch", "No such master", "(nil)"]);
}

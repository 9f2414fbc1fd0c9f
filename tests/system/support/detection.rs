//! Checks the warning that a failover takes longer than a hold can wait.

use std::time::Duration;

use leasehold_tests::log::Log;

use crate::support::{LONG, connect};

const WARNING: &str = "a failover takes too long for this lease";

pub(crate) async fn assert_warns_once(url: &str, prefix: &str, setting: &str, seconds: u32) {
    let log = Log::capture();
    let client = connect(url, prefix).await;
    let long = client.lock("long").unwrap().renewed(LONG).unwrap().acquire().await.unwrap();
    let fixed =
        client.lock("fixed").unwrap().fixed(Duration::from_secs(20)).unwrap().acquire().await.unwrap();
    let default = client.lock("default").unwrap().acquire().await.unwrap();
    for guard in [&long, &fixed, &default] {
        guard.confirm().await.unwrap();
    }
    assert_eq!(log.containing(WARNING), [""; 0]);

    let short = |name| client.lock(name).unwrap().renewed(Duration::from_secs(30)).unwrap();
    let first = short("first").acquire().await.unwrap();
    log.wait_for_count(WARNING, 1).await;
    let second = short("second").acquire().await.unwrap();
    for guard in [&first, &second] {
        guard.confirm().await.unwrap();
    }
    let [warning] = &log.containing(WARNING)[..] else { panic!("the warning was repeated") };
    assert!(warning.contains(setting) && warning.contains("lease=30s"), "{warning}");
    assert!(warning.contains(&format!("a lease of at least {seconds} s")), "{warning}");
}

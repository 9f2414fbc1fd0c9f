//! The equivalent of Redisson's `getHoldCount`.

use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client};

#[tokio::test]
async fn the_hold_count_follows_reentry_and_release() {
    let server = Server::start().await;
    let outer = acquire_free(&client(&server).await.lock("a").unwrap()).await;
    let held = outer.held();
    assert_eq!(outer.hold_count(), 1);
    let inner = outer.reenter();
    assert_eq!(held.hold_count(), 2);
    drop(outer);
    assert_eq!(held.hold_count(), 1);
    let _outcome = inner.release().await.unwrap();
    assert_eq!(held.hold_count(), 0);
}

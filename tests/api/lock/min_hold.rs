//! A lock that is released before its minimum hold time rests: it stays unavailable until that time has
//! passed.

use std::time::Duration;

use leasehold::{Evicted, Holder, Outcome, Remaining, Seen};
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client, client_builder};

use crate::lock::support::assert_busy;

#[tokio::test]
async fn early_release_leaves_the_lock_resting() {
    let server = Server::start().await;
    let one = client_builder(&server).label("web-1").connect().await.unwrap();
    let two = client(&server).await;
    let lock = one.lock("report").unwrap().min_hold(Duration::from_secs(60)).unwrap();
    let guard = acquire_free(&lock).await;
    let owner = guard.owner_id();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let other = two.lock("report").unwrap();
    let busy = assert_busy(&other).await;
    let Some(Holder::Resting(last)) = busy.holder() else { panic!("{busy:?}") };
    assert_eq!((last.owner(), last.label()), (&*owner, Some("web-1")));
    assert!(
        busy.to_string().contains("reserved for another") && busy.to_string().contains("web-1"),
        "{busy}"
    );
    let Remaining::For(rest) = busy.remaining() else { panic!("{busy:?}") };
    assert!(
        rest > Duration::from_secs(30) && rest <= Duration::from_secs(60),
        "the minimum counts from the acquire"
    );

    let seen = other.inspect().await.unwrap();
    assert!(matches!(&seen, Seen::Resting(hold) if hold.holder().owner() == owner), "{seen:?}");
    assert_eq!(
        other.force_release(&seen).await.unwrap(),
        Evicted::Changed,
        "a resting lock cannot be force-released"
    );
    assert_busy(&lock).await;
}

//! An anonymous hold stores its fencing token but no details of its holder.

use leasehold::{Evicted, Guard, Lock};
use leasehold_testkit::{Admin, Server};
use leasehold_tests::{acquire_free, client_builder, own_process, redis_only};
use tokio::task::JoinSet;

use crate::lock::support::current_hold;
use crate::support::{TIMEOUT, until_queued};

async fn assert_anonymous(admin: &mut Admin, lock: &Lock, guard: &Guard) {
    assert_eq!(admin.call(&["HEXISTS", lock.name(), "who"]).await.int(), 0);
    let hold = current_hold(lock).await;
    let holder = hold.holder();
    assert_eq!((holder.process(), holder.host(), holder.label()), (None, None, None));
    assert_eq!(holder.token(), guard.token().sequence());
    guard.confirm().await.unwrap();
}

#[tokio::test]
async fn anonymous_hold_stores_no_holder_details() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client_builder(&server).label("web-3").connect().await.unwrap();
    let lock = client.lock("a").unwrap().anonymous().confirm_first();
    let first = acquire_free(&lock).await;
    assert_anonymous(&mut admin, &lock, &first).await;
    let (second, _) = tokio::join!(lock.acquire(), async {
        until_queued(&lock, 1).await;
        first.release().await.unwrap()
    });
    let second = second.unwrap();
    assert_anonymous(&mut admin, &lock, &second).await;
    let evicted = lock.force_release(&lock.inspect().await.unwrap()).await.unwrap();
    assert!(matches!(evicted, Evicted::Freed), "{evicted:?}");
    // The lock has had a waiter, so this acquire takes the script's slow path.
    assert_anonymous(&mut admin, &lock, &acquire_free(&lock).await).await;
}

#[tokio::test]
async fn anonymous_adoption_clears_the_previous_details() {
    let server = Server::start().await;
    let lock = client_builder(&server).label("web-3").connect().await.unwrap().lock("a").unwrap();
    let given = acquire_free(&lock).await.hand_off().unwrap();
    let _guard = lock.clone().anonymous().adopt(&given).await.unwrap();
    assert_eq!(current_hold(&lock).await.holder().label(), None);
}

#[tokio::test]
async fn anonymous_and_labelled_acquires_share_a_batch() {
    redis_only!("reads or writes raw keys");
    own_process!();
    let server = Server::start().await;
    let mut admin = server.admin().await;
    // Behind a proxy the calls are not batched, and take longer than the default timeout on a busy machine.
    let client = client_builder(&server).label("web-3").command_timeout(TIMEOUT).connect().await.unwrap();
    let mut tasks = JoinSet::new();
    // Enough locks to fill batches of the maximum size.
    for n in 0..1_100 {
        let lock = client.lock(&format!("own-{n}")).unwrap();
        let labelled = n % 2 == 0;
        let lock = if labelled { lock } else { lock.anonymous() };
        tasks.spawn(async move { (acquire_free(&lock).await, lock, labelled) });
    }
    for (guard, lock, labelled) in tasks.join_all().await {
        if labelled {
            assert_eq!(current_hold(&lock).await.holder().label(), Some("web-3"));
        } else {
            assert_anonymous(&mut admin, &lock, &guard).await;
        }
    }
}

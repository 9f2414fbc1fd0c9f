//! A holder that does not say who it is has a token all the same.

use leasehold::{Evicted, Guard, Lock};
use leasehold_testkit::{Admin, Server};
use leasehold_tests::{options, take};
use tokio::task::JoinSet;

use crate::lock::support::{seen, until_waiting};

async fn tells_only_its_token(admin: &mut Admin, lock: &Lock, guard: &Guard) {
    assert_eq!(admin.call(&["HEXISTS", lock.name(), "who"]).await.int(), 0);
    let hold = seen(lock).await;
    let holder = hold.holder();
    assert_eq!((holder.process(), holder.host(), holder.label()), (None, None, None));
    assert_eq!(holder.token(), guard.token().sequence());
    guard.confirm().await.unwrap();
}

#[tokio::test]
async fn taken_handed_over_and_evicted() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = options(&server).label("web-3").connect().await.unwrap();
    let lock = client.lock("a").unwrap().anonymous().confirm_first();
    let first = take(&lock).await;
    tells_only_its_token(&mut admin, &lock, &first).await;
    let (second, _) = tokio::join!(lock.acquire(), async {
        until_waiting(&lock, 1).await;
        first.release().await.unwrap()
    });
    let second = second.unwrap();
    tells_only_its_token(&mut admin, &lock, &second).await;
    let evicted = lock.force_release(&lock.inspect().await.unwrap()).await.unwrap();
    assert!(matches!(evicted, Evicted::Freed), "{evicted:?}");
    // Somebody has waited: the script's long way.
    tells_only_its_token(&mut admin, &lock, &take(&lock).await).await;
}

#[tokio::test]
async fn whoever_adopts_is_not_taken_for_the_giver() {
    let server = Server::start().await;
    let lock = options(&server).label("web-3").connect().await.unwrap().lock("a").unwrap();
    let given = take(&lock).await.hand_off().unwrap();
    let _guard = lock.clone().anonymous().adopt(&given).await.unwrap();
    assert_eq!(seen(&lock).await.holder().label(), None);
}

#[tokio::test]
async fn gathered_among_others_who_tell() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = options(&server).label("web-3").connect().await.unwrap();
    let mut tasks = JoinSet::new();
    // So many that the calls are as large as they get.
    for n in 0..1_100 {
        let (lock, tells) = (client.lock(&format!("own-{n}")).unwrap(), n % 2 == 0);
        let lock = if tells { lock } else { lock.anonymous() };
        tasks.spawn(async move { (take(&lock).await, lock, tells) });
    }
    for (guard, lock, tells) in tasks.join_all().await {
        if tells {
            assert_eq!(seen(&lock).await.holder().label(), Some("web-3"));
        } else {
            tells_only_its_token(&mut admin, &lock, &guard).await;
        }
    }
}

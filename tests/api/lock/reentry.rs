//! Re-entering a hold through its guard, its owner or its scope.

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::{Server, stats};
use leasehold_tests::{acquire_free, client, client_without_push, ms};

use crate::lock::support::{TIMEOUT, assert_busy};

#[tokio::test]
async fn reentry_sends_no_command_and_a_scope_covers_only_its_hold() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let one = client_without_push(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let token = guard.token();
    let before = stats(&mut admin).await;
    assert_eq!(guard.reenter().release().await.unwrap(), Outcome::StillHeld);
    drop(one.lock("a").unwrap().acquire_as(&guard.owner()).unwrap());
    let nested = async {
        let lock = one.lock("a").unwrap().fixed(ms(300)).unwrap();
        let inner = lock.acquire().await.unwrap();
        assert_eq!(inner.token(), token);
        assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::StillHeld);
        let again = lock.max_wait(TIMEOUT).acquire().await.unwrap();
        drop((inner, again));
        let done = lock.run(async |held| held.token()).await.unwrap();
        assert_eq!((done.output, done.release.unwrap()), (token.clone(), Outcome::StillHeld));
        assert_eq!(lock.wait_until_free().await.unwrap_err().kind(), ErrorKind::Invalid);
        assert_eq!((stats(&mut admin).await - before).scripts(), 0, "re-entry sends no command");

        // The scope does not cover another lock, another client or another task.
        let other = acquire_free(&one.lock("b").unwrap()).await;
        assert_ne!(other.token().resource(), token.resource());
        assert_busy(&two.lock("a").unwrap()).await;
        let spawned = one.lock("a").unwrap();
        tokio::spawn(async move { drop(assert_busy(&spawned).await) }).await.unwrap();
        // A nested scope covers both holds.
        other
            .scope(async {
                drop((
                    acquire_free(&one.lock("a").unwrap()).await,
                    acquire_free(&one.lock("b").unwrap()).await,
                ));
            })
            .await;
    };
    guard.scope(nested).await;
    assert_busy(&one.lock("a").unwrap()).await;
    assert!(guard.is_held() && guard.confirm().await.is_ok(), "a nested handle's lease changes nothing");

    let lost = acquire_free(&one.lock("c").unwrap().fixed(ms(300)).unwrap()).await;
    let scoped = lost.scope(async {
        lost.lost().await;
        one.lock("c").unwrap().acquire().await
    });
    assert_eq!(scoped.await.unwrap_err().kind(), ErrorKind::Lost, "a lost scope does not start a new hold");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reentry_racing_with_the_last_release_is_atomic() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    for _ in 0..200 {
        let guard = tokio::time::timeout(TIMEOUT, lock.acquire()).await.unwrap().unwrap();
        let owner = guard.owner();
        let entering = tokio::spawn({
            let lock = lock.clone();
            async move { lock.acquire_as(&owner) }
        });
        let outcome = guard.release().await.unwrap();
        match entering.await.unwrap() {
            Ok(entered) => {
                assert_eq!(outcome, Outcome::StillHeld);
                assert!(entered.is_held());
                assert_eq!(entered.release().await.unwrap(), Outcome::Released);
            }
            Err(error) => {
                assert_eq!((outcome, error.kind()), (Outcome::Released, ErrorKind::Invalid));
            }
        }
    }
}

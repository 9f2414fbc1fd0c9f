//! Requests to stop, and releases by force.

use second::inspection::{Evicted, StopOutcome};

use super::{first, second, with_clients};

#[tokio::test]
async fn the_holder_of_a_lock_is_asked_to_stop_and_then_evicted() {
    with_clients(async |a, b| {
        let guard = a.lock("job").unwrap().acquire().await.unwrap();
        let lock = b.lock("job").unwrap();
        let seen = lock.inspect().await.unwrap();
        assert_eq!(lock.request_stop(&seen, "new déploy").await.unwrap(), StopOutcome::Requested);
        assert_eq!(guard.stop_requested().await, "new déploy");
        assert_eq!(a.inspect("job").await.unwrap().holds()[0].stop_reason(), Some("new déploy"));
        guard.confirm().await.unwrap();

        assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed);
        let reason = guard.lost().await;
        assert!(matches!(reason, first::errors::LostReason::Taken | first::errors::LostReason::Gone));
    })
    .await;
}

#[tokio::test]
async fn the_holder_of_a_permit_is_asked_to_stop_and_then_evicted() {
    with_clients(async |a, b| {
        let guard = a.semaphore("pool", 2).unwrap().acquire().await.unwrap();
        let pool = b.semaphore("pool", 2).unwrap();
        let seen = pool.inspect().await.unwrap();
        assert_eq!(pool.request_stop(&seen.holds()[0], "deploy").await.unwrap(), StopOutcome::Requested);
        assert_eq!(guard.stop_requested().await, "deploy");

        assert_eq!(pool.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
        assert_fails!(guard.confirm().await, first::Lost);
    })
    .await;
}

//! The waiters of an unreachable client, which a hand-over drops from a long queue at once since 0.8.0.

use leasehold::Outcome;
use leasehold_testkit::{Relay, eventually};
use leasehold_tests::builder_via;
use leasehold_tests::inspector::Inspector;

use crate::compat::old::{Place, Resource};
use crate::compat::snapshot::Snapshot;
use crate::compat::withdrawal::acquire;
use crate::compat::{Pair, TIMEOUT, join, spawn_waiter};

/// The length of the longest queue that keeps such waiters.
const SHORT_QUEUE: usize = 64;

#[tokio::test]
async fn old_waiter_returns_to_its_place_after_the_new_client_has_dropped_it() {
    Pair::each_of(Snapshot::since("0.8.0"), async |Pair { mut old, new, .. }| {
        let resource = Resource::lock("lock");
        let holder = new.lock("lock").unwrap().acquire().await.unwrap();
        let (dropped, ticket) = old.enqueue_unreachable(&resource).await;
        for _ in 0..SHORT_QUEUE {
            old.enqueue(&resource).await;
        }

        assert_eq!(holder.release().await.unwrap(), Outcome::Released);
        assert_eq!(
            old.wait_with_ticket(&dropped, ticket).await,
            Place { ticket, rank: 0, was_dropped: true }
        );
    })
    .await;
}

#[tokio::test]
async fn new_waiter_returns_to_its_place_after_the_old_client_has_dropped_it() {
    Pair::each_of(Snapshot::since("0.8.0"), async |Pair { mut old, server, .. }| {
        let relay = Relay::to(&server);
        let new = builder_via(&relay, &server).command_timeout(TIMEOUT).connect().await.unwrap();
        let mut inspector = Inspector::on(&server).await;
        let resource = Resource::lock("lock");
        let (holder, _) = old.acquire(&resource).await;
        let dropped = spawn_waiter(&mut old, &resource, acquire(new.clone(), resource.clone(), true)).await;
        inspector.wait_until_subscribed("lock").await;
        let next_holder = old.enqueue(&resource).await;
        for _ in 1..SHORT_QUEUE {
            old.enqueue(&resource).await;
        }

        let channels = inspector.channels().await.len();
        relay.refuse();
        relay.cut();
        eventually("the subscription has ended", TIMEOUT, async || {
            inspector.channels().await.len() < channels
        })
        .await;
        assert!(old.release(&holder).await);
        assert_eq!(inspector.queued("lock").await, SHORT_QUEUE - 1);

        relay.accept();
        // The waiter can return before its subscription does, and a hand-over would then skip it.
        eventually("the subscription is back", TIMEOUT, async || {
            inspector.channels().await.len() == channels
        })
        .await;
        inspector.wait_for_queue_len("lock", SHORT_QUEUE).await;
        inspector.wait_until_subscribed("lock").await;
        assert!(old.release(&next_holder).await);
        assert_eq!(join(dropped).await.unwrap().release().await.unwrap(), Outcome::Released);
        new.close_within(TIMEOUT).await;
    })
    .await;
}

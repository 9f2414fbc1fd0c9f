//! A current client that waits for replicas, beside a released client that does not.

use leasehold::{Ack, Outcome};
use leasehold_testkit::Replicated;
use leasehold_tests::Limited;
use leasehold_tests::inspector::Inspector;

use crate::compat::old::{AcquireResult, OldClient, Resource};
use crate::compat::snapshot::Snapshot;
use crate::compat::timeout::TIMEOUT;
use crate::compat::{join, spawn_waiter};

#[tokio::test]
async fn versions_take_turns_in_order_and_by_push() {
    let Some(servers) = Replicated::start(1).await else { return };
    for (index, snapshot) in Snapshot::all().into_iter().enumerate() {
        let server = servers.primary();
        let job = Resource::lock(&format!("job-{index}"));
        let mut old = OldClient::connect(server, snapshot).await;
        let builder = leasehold_tests::client_builder(server).command_timeout(TIMEOUT);
        let lock = builder.acknowledge(Ack::replicas(1)).connect().await.unwrap().lock(&job.name).unwrap();

        let (first, first_token) = old.acquire(&job).await;
        assert!(lock.no_wait().acquire().await.is_busy());
        let second = spawn_waiter(&mut old, &job, async move { lock.acquire().await.unwrap() }).await;
        Inspector::on(server).await.wait_until_subscribed(&job.name).await;
        let third = old.enqueue(&job).await;

        assert!(old.release(&first).await);
        let guard = join(second).await;
        let second_token = guard.token().sequence();
        assert_eq!(old.try_acquire(&job).await, AcquireResult::Busy);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        let message = old.message().await;
        assert_eq!(message.owner, third.id);
        assert_eq!(old.claim(&third).await, Some(message.token));
        assert!(first_token < second_token && second_token < message.token);
    }
}

//! Helpers shared by all modules.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use leasehold::{Client, Held, Lock, LostReason, Outcome, RwLock, SeenHold, Semaphore};
use leasehold_testkit::{Admin, Server, eventually, scale_timeout};
use leasehold_tests::{acquire_free, client_builder};

/// The default time limit, far longer than any operation takes. Modules that must tell a release from the
/// expiry of the default 30 s lease define a shorter one.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// Awaits `future`, and panics with `what` if it takes longer than `limit`.
pub(crate) async fn within<T>(what: &str, limit: Duration, future: impl Future<Output = T>) -> T {
    let result = tokio::time::timeout(scale_timeout(limit), future).await;
    result.unwrap_or_else(|_| panic!("not within {limit:?}: {what}"))
}

/// Connects a client with a long command timeout, for tests that put the machine under load.
pub(crate) async fn patient_client(server: &Server) -> Client {
    client_builder(server).command_timeout(Duration::from_secs(20)).connect().await.unwrap()
}

/// Loads the acquire and release scripts, so that later requests run without a NOSCRIPT round trip.
pub(crate) async fn load_scripts(client: &Client) {
    let guard = acquire_free(&client.lock("warm").unwrap()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Like [`load_scripts`], but uses enough names to reach every node of a cluster.
pub(crate) async fn load_scripts_on_every_node(client: &Client) {
    for n in 0..20 {
        let guard = acquire_free(&client.lock(&format!("warm{n}")).unwrap()).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// Returns the key of the lock `name`.
pub(crate) fn key(server: &Server, name: &str) -> String {
    format!("{}{name}", server.prefix())
}

/// Returns a side key of the lock `name`, such as its `queue`.
pub(crate) fn side_key(server: &Server, name: &str, suffix: &str) -> String {
    format!("{{{}}}:{suffix}", key(server, name))
}

pub(crate) async fn exists(admin: &mut Admin, key: &str) -> bool {
    admin.call(&["EXISTS", key]).await.int() == 1
}

/// Returns the TTL of `key` in milliseconds, -1 if it has no expiry, or -2 if it does not exist.
pub(crate) async fn pttl(admin: &mut Admin, key: &str) -> i64 {
    admin.call(&["PTTL", key]).await.int()
}

/// Returns the number of live tasks on the current runtime.
pub(crate) fn task_count() -> usize {
    tokio::runtime::Handle::current().metrics().num_alive_tasks()
}

/// Waits until the hold is reported lost and returns the reason.
pub(crate) async fn loss_reason(hold: &Held) -> LostReason {
    within("the loss is reported", Duration::from_secs(8), hold.lost()).await
}

/// A primitive whose `inspect` reports the length of its queue.
pub(crate) trait Queue {
    /// Returns the number of waiters, or `None` for a lock that no client holds.
    async fn waiters(&self) -> Option<u64>;
}

impl Queue for Lock {
    async fn waiters(&self) -> Option<u64> {
        self.inspect().await.unwrap().held().map(SeenHold::waiters)
    }
}

impl Queue for RwLock {
    async fn waiters(&self) -> Option<u64> {
        Some(self.inspect().await.unwrap().waiters())
    }
}

impl Queue for Semaphore {
    async fn waiters(&self) -> Option<u64> {
        Some(self.inspect().await.unwrap().waiters())
    }
}

/// Waits until `inspect` reports exactly `count` waiters.
pub(crate) async fn until_queued(queue: &impl Queue, count: u64) {
    let what = format!("{count} waiters are queued");
    eventually(&what, Duration::from_secs(20), async || queue.waiters().await == Some(count)).await;
}

/// Connects a client whose renewals and rechecks are too far apart to affect a count of commands.
pub(crate) async fn idle_client(server: &Server) -> Client {
    client_builder(server).lease(Duration::from_secs(600)).command_timeout(TIMEOUT).connect().await.unwrap()
}

/// Sets its flag when dropped.
pub(crate) struct DropFlag(pub(crate) Arc<AtomicBool>);

impl Drop for DropFlag {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

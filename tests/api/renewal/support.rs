//! What these modules share.

use std::time::{Duration, Instant};

use leasehold::{Client, ClientBuilder, Guard, LostReason};
use leasehold_testkit::{Admin, Relay, Server, patience, stats};
pub(crate) use leasehold_tests::log::Log;

/// The lease of most tests.
pub(crate) const LEASE: Duration = Duration::from_millis(1_500);

/// Far from what anything takes here, and below the default lease of 30 s: what happens within it was
/// done by a command and not by an expiry.
pub(crate) const SOON: Duration = Duration::from_secs(15);

/// Looks again and again while `span` lasts.
pub(crate) async fn throughout(span: Duration, mut look: impl AsyncFnMut()) {
    let began = Instant::now();
    while began.elapsed() < span {
        look().await;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Sees to it that no script runs while `span` lasts: nothing is renewed, retried or polled.
pub(crate) async fn quiet(admin: &mut Admin, span: Duration) {
    let before = stats(admin).await.scripts();
    throughout(span, async || assert_eq!(stats(admin).await.scripts(), before, "a command was sent")).await;
}

/// The reason of the loss that is bound to come.
pub(crate) async fn lost(guard: &Guard) -> LostReason {
    let lost = tokio::time::timeout(patience(SOON * 2), guard.lost()).await;
    lost.unwrap_or_else(|_| panic!("a loss was never told: {guard:?}"))
}

/// A client of `server` through a relay.
pub(crate) fn options_through(server: &Server, relay: &Relay) -> ClientBuilder {
    Client::builder(&relay.url()).prefix(server.prefix())
}

pub(crate) async fn exists(admin: &mut Admin, key: &str) -> bool {
    admin.call(&["EXISTS", key]).await.int() == 1
}

pub(crate) async fn pttl(admin: &mut Admin, key: &str) -> Duration {
    let left = admin.call(&["PTTL", key]).await.int();
    Duration::from_millis(u64::try_from(left).unwrap_or(0))
}

/// Tasks of this runtime.
pub(crate) fn tasks() -> usize {
    tokio::runtime::Handle::current().metrics().num_alive_tasks()
}

/// Gives `work` so many turns of the runtime, then drops it if it is not done.
pub(crate) async fn turns<T>(count: u64, work: impl Future<Output = T>) -> Option<T> {
    let over = async {
        for _ in 0..count {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        done = work => Some(done),
        () = over => None,
    }
}

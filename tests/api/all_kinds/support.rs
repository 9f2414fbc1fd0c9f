//! The fixture that runs a test for every kind of hold.

use std::ops::RangeInclusive;
use std::time::Duration;

use leasehold::{Client, Remaining};
use leasehold_testkit::Server;
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::{Handle, Hold, KINDS, Kind};

use crate::support::TIMEOUT;

/// A server and two clients that use the name `a` as one kind.
pub(crate) struct Fixture {
    pub(crate) kind: Kind,
    pub(crate) server: Server,
    pub(crate) one: Client,
    pub(crate) two: Client,
    pub(crate) inspector: Inspector,
}

impl Fixture {
    pub(crate) async fn on(server: Server, kind: Kind) -> Self {
        let one = client(&server).await;
        let two = client(&server).await;
        Self { kind, inspector: Inspector::on(&server).await, server, one, two }
    }

    /// Returns the first client's handle.
    pub(crate) fn handle(&self) -> Handle {
        self.kind.handle(&self.one, "a")
    }

    /// Returns a handle of the second client that conflicts with the first client's.
    pub(crate) fn rival(&self) -> Handle {
        self.kind.rival(&self.two, "a")
    }

    /// Deletes the hold's record, or the first record of a multi-lock.
    pub(crate) async fn delete_record(&mut self) {
        let key = self.inspector.key("a");
        assert_eq!(self.inspector.admin.call(&["DEL", &key]).await.int(), 1, "{key}");
    }

    /// Asserts that the server reports a remaining lease in `range` for each hold.
    pub(crate) async fn assert_remaining(&self, range: RangeInclusive<Duration>) {
        let seen = self.kind.handle(&self.two, "a").inspect_holds().await;
        assert!(!seen.is_empty(), "the hold has ended");
        for hold in seen {
            assert!(matches!(hold.remaining(), Remaining::For(left) if range.contains(&left)), "{hold:?}");
        }
    }

    /// Waits until one waiter is queued behind the conflicting hold.
    pub(crate) async fn until_queued(&mut self) {
        self.inspector.wait_for_queue_len(&self.kind.queue_name("a"), 1).await;
    }

    /// Waits until the second client can acquire the name exclusively.
    pub(crate) async fn until_free(&self) {
        let exclusive = self.kind.exclusive().handle(&self.two, "a");
        let next = tokio::time::timeout(TIMEOUT, exclusive.acquire()).await.expect("the name is free");
        let _ = next.unwrap().release().await.unwrap();
    }
}

/// Runs the test for all kinds concurrently.
pub(crate) async fn for_each_kind<F: Future<Output = ()> + 'static>(
    test: impl Fn(Fixture) -> F + Copy + 'static,
) {
    let all = async {
        let tasks = KINDS.map(|kind| {
            let test = async move { test(Fixture::on(Server::start().await, kind).await).await };
            (kind, tokio::task::spawn_local(test))
        });
        let mut failed = Vec::new();
        for (kind, task) in tasks {
            if task.await.is_err() {
                failed.push(kind);
            }
        }
        assert!(failed.is_empty(), "failed for {failed:?}; see the panics above");
    };
    tokio::task::LocalSet::new().run_until(all).await;
}

/// Returns the sequence numbers of a hold's fencing tokens.
pub(crate) fn tokens(hold: &Hold) -> Vec<u64> {
    hold.holds().iter().map(|held| held.token().sequence()).collect()
}

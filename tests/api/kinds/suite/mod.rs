//! The promises of the lock, kept by every kind.

mod cut;
mod ends;
mod enter;
mod held;
mod metrics;

use leasehold::Client;
use leasehold_testkit::Server;
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::{Handle, Hold, KINDS, Kind};

/// One kind, and two clients who both want `a`.
struct Set {
    kind: Kind,
    server: Server,
    one: Client,
    two: Client,
    inspector: Inspector,
}

impl Set {
    async fn on(server: Server, kind: Kind) -> Self {
        let (one, two) = (client(&server).await, client(&server).await);
        Self { kind, inspector: Inspector::on(&server).await, server, one, two }
    }

    /// The first client's handle.
    fn handle(&self) -> Handle {
        self.kind.of(&self.one, "a")
    }

    /// The second one's, for what cannot be held beside it.
    fn rival(&self) -> Handle {
        self.kind.rival(&self.two, "a")
    }

    /// Takes the record away; of several locks the first one's.
    async fn rob(&mut self) {
        let key = self.inspector.key("a");
        assert_eq!(self.inspector.admin.call(&["DEL", &key]).await.int(), 1, "{key}");
    }

    /// Returns when somebody waits behind the rival.
    async fn until_waiting(&mut self) {
        self.inspector.queue_is(&self.kind.waits_at("a"), 1).await;
    }

    /// Returns when the other client could have all of it.
    async fn until_free(&self) {
        let whole = self.kind.whole().of(&self.two, "a");
        let next = tokio::time::timeout(crate::kinds::SOON, whole.acquire()).await.expect("it is free");
        let _ = next.unwrap().release().await.unwrap();
    }
}

/// Has every kind keep a promise, all of them at once.
async fn each<F: Future<Output = ()> + 'static>(test: impl Fn(Set) -> F + Copy + 'static) {
    let all = async {
        let tasks = KINDS.map(|kind| {
            let test = async move { test(Set::on(Server::start().await, kind).await).await };
            (kind, tokio::task::spawn_local(test))
        });
        let mut broken = Vec::new();
        for (kind, task) in tasks {
            if task.await.is_err() {
                broken.push(kind);
            }
        }
        assert!(broken.is_empty(), "{broken:?}: their own words are above");
    };
    tokio::task::LocalSet::new().run_until(all).await;
}

/// The numbers of a hold's tokens.
fn tokens(hold: &Hold) -> Vec<u64> {
    hold.holds().iter().map(|held| held.token().sequence()).collect()
}

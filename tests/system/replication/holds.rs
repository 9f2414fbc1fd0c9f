//! Holds that must outlast a fault.

use leasehold::{Client, Held, Outcome};
use leasehold_testkit::eventually;
use leasehold_tests::kinds::{Hold, KINDS};

use crate::support::{TIMEOUT, finish};

/// One hold of each kind, with the client's default lease.
pub(super) struct Holds(Vec<Hold>);

impl Holds {
    /// Acquires locks whose names start with `stem`.
    pub(super) async fn acquire(client: &Client, stem: &str) -> Self {
        let mut holds = Vec::new();
        for kind in KINDS {
            let handle = kind.handle(client, &format!("{stem}{kind:?}"));
            holds.push(finish("the acquisition", handle.acquire()).await.unwrap());
        }
        Self(holds)
    }

    /// Waits until the client has renewed every hold once more, and then releases them.
    pub(super) async fn assert_renewed(self) {
        let holds: Vec<_> = self.0.iter().flat_map(Hold::holds).collect();
        let mut pending: Vec<_> = holds.iter().map(|hold| (hold, hold.remaining())).collect();
        eventually("every hold is renewed", TIMEOUT, async || {
            assert!(holds.iter().all(Held::is_held), "{holds:?}");
            pending.retain_mut(|(hold, previous)| {
                let remaining = hold.remaining();
                remaining <= std::mem::replace(previous, remaining)
            });
            pending.is_empty()
        })
        .await;
        for hold in self.0 {
            assert_eq!(hold.release().await.unwrap(), Outcome::Released);
        }
    }
}

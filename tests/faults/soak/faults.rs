//! The faults of the soak.

use leasehold_testkit::Direction;
use leasehold_tests::ms;
use leasehold_tests::rng::Rng;
use tokio::time::sleep;

use super::{Soak, lock_name};

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    Restart,
    Cut,
    Stall,
    ScriptFlush,
    Refuse,
    Delete,
    LoseReplies,
    Pause,
}

/// The faults are injected in this order, so that each quarter of the run gets the same mix.
pub(super) const FAULTS: [Fault; 8] = {
    use Fault::{Cut, Delete, LoseReplies, Pause, Refuse, Restart, ScriptFlush, Stall};
    [Cut, Restart, Stall, ScriptFlush, Refuse, Delete, LoseReplies, Pause]
};

impl Fault {
    /// Injects the fault, and returns when it has ended.
    pub(super) async fn inject(self, soak: &Soak, rng: &mut Rng) {
        let Soak { server, relay, .. } = soak;
        // Some outages outlast the command timeout, and some the lease.
        let outage = sleep(ms(100 + rng.below(1_700)));
        match self {
            Self::Restart => server.restart().await,
            Self::Cut => relay.cut(),
            Self::Stall => {
                relay.pause(Direction::Both);
                outage.await;
                relay.resume();
            }
            Self::ScriptFlush => {
                assert_eq!(server.admin().await.call(&["SCRIPT", "FLUSH"]).await.text(), "OK");
            }
            Self::Refuse => {
                relay.refuse();
                relay.cut();
                outage.await;
                relay.accept();
            }
            // Deletes only the newest records, so that leaked keys remain.
            Self::Delete => {
                let mut admin = server.admin().await;
                let next = soak.scenarios.get();
                for name in (next.saturating_sub(50)..next).map(lock_name).chain(["held".to_owned()]) {
                    if admin.call(&["DEL", &format!("{}{name}", server.prefix())]).await.int() == 1 {
                        soak.count("deleted records");
                    }
                }
            }
            Self::LoseReplies => {
                relay.pause(Direction::ToClient);
                outage.await;
                relay.cut();
                relay.resume();
            }
            Self::Pause => {
                server.pause().await;
                outage.await;
                server.resume().await;
            }
        }
    }
}

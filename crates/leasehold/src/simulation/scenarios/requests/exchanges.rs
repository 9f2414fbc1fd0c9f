//! Ten short exchanges in which two clients use one name.

use std::cell::Cell;
use std::time::Duration;

use leasehold_testkit::Event;
use tokio::join;
use tokio::time::{sleep, timeout};

use crate::simulation::history::Share;
use crate::simulation::ms;
use crate::simulation::scenarios::handle::{Handle, Kind};
use crate::simulation::scenarios::scene::{Peer, Scene, transient};

pub(super) const LEASE: Duration = Duration::from_secs(30);

/// Each variant describes what happens without faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exchange {
    /// One client acquires a free lock twice in a row.
    Uncontended,
    /// A client finds the lock busy and then waits for it.
    Contended,
    /// Two clients hand the lock back and forth.
    HandedOver,
    /// One task hands the lock over to another task of the same client.
    SameClient,
    /// A waiter cancels and then queues again.
    Cancelled,
    /// The lock's key is deleted, and its holder acquires it again.
    KeyDeleted,
    /// Both clients read, one of them writes, and the other reads again.
    Shared,
    /// A writer downgrades, which admits a waiting reader.
    Downgraded,
    /// While a permit is in use, one client waits for all permits and the other for one more.
    Permits,
    /// One client waits for a latch that the other counts down.
    Latch,
}

impl Exchange {
    pub(super) const ALL: [Self; 10] = {
        use Exchange::*;
        [
            Uncontended,
            Contended,
            HandedOver,
            SameClient,
            Cancelled,
            KeyDeleted,
            Shared,
            Downgraded,
            Permits,
            Latch,
        ]
    };

    /// Returns the kind that can be acquired only if the exchange has left no hold behind.
    pub(super) fn exclusive_kind(self) -> Kind {
        match self {
            Self::Shared | Self::Downgraded => Kind::Writer,
            Self::Permits => Kind::AllPermits,
            _ => Kind::Lock,
        }
    }

    pub(super) async fn run(self, scene: &Scene, peers: &[Peer; 2], name: &str) {
        let handle = |peer: usize, kind| peers[peer].handle(name, kind, LEASE);
        // After `delay`, holds the name once for each duration. All are in milliseconds.
        let hold = |peer, kind, delay, durations: &'static [u64]| {
            Box::pin(async move {
                sleep(ms(delay)).await;
                for duration in durations {
                    handle(peer, kind).hold_for(ms(*duration)).await;
                }
            })
        };
        let try_then_wait = async |delay| {
            sleep(ms(delay)).await;
            if let Some(Some(hold)) = transient(handle(0, Kind::Lock).acquire_within(Duration::ZERO).await) {
                transient(hold.release().await);
            }
            hold(0, Kind::Lock, 0, &[10]).await;
        };
        match self {
            Self::Uncontended => try_then_wait(0).await,
            Self::Contended => _ = join!(biased; hold(1, Kind::Lock, 0, &[90]), try_then_wait(30)),
            Self::HandedOver => {
                join!(biased; hold(0, Kind::Lock, 0, &[60, 10]), hold(1, Kind::Lock, 30, &[60, 10]));
            }
            Self::SameClient => {
                _ = join!(biased; hold(0, Kind::Lock, 0, &[60]), hold(0, Kind::Lock, 30, &[10]));
            }
            Self::Cancelled => {
                let waiter = async {
                    let _ = timeout(ms(90), hold(0, Kind::Lock, 30, &[10])).await;
                    hold(0, Kind::Lock, 30, &[10]).await;
                };
                join!(biased; hold(1, Kind::Lock, 0, &[150]), waiter);
            }
            Self::KeyDeleted => {
                lose_key(scene, &handle(0, Kind::Lock)).await;
                hold(0, Kind::Lock, 0, &[10]).await;
            }
            Self::Shared => {
                let first = async {
                    hold(0, Kind::Reader, 0, &[30]).await;
                    hold(0, Kind::Writer, 0, &[40]).await;
                };
                let second = async {
                    hold(1, Kind::Reader, 10, &[50]).await;
                    join!(biased; hold(1, Kind::Reader, 0, &[20]), hold(1, Kind::Reader, 0, &[20]));
                };
                join!(biased; first, second);
            }
            Self::Downgraded => {
                let writer = handle(0, Kind::Writer);
                join!(biased; downgrade(&writer), hold(1, Kind::Reader, 20, &[30]));
            }
            Self::Permits => {
                let first = hold(1, Kind::OnePermit, 0, &[70]);
                let last = hold(1, Kind::OnePermit, 40, &[10]);
                join!(biased; first, hold(0, Kind::AllPermits, 20, &[20]), last);
            }
            Self::Latch => count_down(peers, name).await,
        }
    }
}

async fn lose_key(scene: &Scene, lock: &Handle) {
    let Some(hold) = transient(lock.acquire().await) else { return };
    scene.history.note_data_loss();
    scene.history.note(Event::Removed { lock: lock.name.clone() });
    scene.world.network().admin(0, &["DEL", &lock.name]);
    // A repeated request may create the key again. The loss is then never reported.
    let _ = timeout(LEASE / 2, hold.guard.lost()).await;
    assert!(!hold.operation.is_held() || scene.deployment.leftovers(&[&lock.name]).contains(&lock.name));
}

async fn downgrade(writer: &Handle) {
    let Some(mut hold) = transient(writer.acquire().await) else { return };
    hold.operation.work_for(ms(50)).await;
    // The hold counts as a reader even if the downgrade fails.
    hold.operation.change_share(Share::READER);
    transient(hold.guard.downgrade().await);
    hold.operation.work_for(ms(50)).await;
    transient(hold.release().await);
}

/// Counts a latch down from two, and checks that its waiter is not woken earlier.
async fn count_down(peers: &[Peer; 2], name: &str) {
    let [counter, waiter] = peers.each_ref().map(|peer| peer.client().latch(name).unwrap());
    while transient(counter.try_close(2).await).is_none() {}
    let counted = Cell::new(0);
    let count = async {
        loop {
            sleep(ms(30)).await;
            counted.set(counted.get() + 1);
            if transient(counter.count_down().await) == Some(0) {
                return;
            }
        }
    };
    let wait = async {
        while transient(waiter.wait().await).is_none() {}
        assert!(counted.get() >= 2, "the latch opened too early");
    };
    join!(biased; count, wait);
}

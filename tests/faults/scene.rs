//! Ten short stories about one lock, told by two clients.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use leasehold::{Error, ErrorKind};
use leasehold_testkit::{Event, patience};
use leasehold_tests::kinds::Kind;
use leasehold_tests::recording::{How, Told};
use tokio::time::{sleep, timeout};

use crate::LONG;
use crate::play::{LEASE, Set};

/// What happens when nothing goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scene {
    /// One client takes a free lock, twice in a row.
    Uncontended,
    /// It finds the lock held, is told so, and waits.
    Contended,
    /// Two clients hand it to and fro.
    HandedOver,
    /// Two tasks of one client do.
    InsideOne,
    /// A waiter gives up, and comes again.
    Cancelled,
    /// A holder loses its record, and takes the lock anew.
    Robbed,
    /// Both read, one writes in between, and they read again.
    Shared,
    /// A writer goes on as a reader, and another reader comes in.
    Downgraded,
    /// Permits are in use when one client wants all of them, and the other wants one more.
    Permits,
    /// One client waits for a latch that the other counts down.
    Latched,
}

pub(crate) const SCENES: [Scene; 10] = [
    Scene::Uncontended,
    Scene::Contended,
    Scene::HandedOver,
    Scene::InsideOne,
    Scene::Cancelled,
    Scene::Robbed,
    Scene::Shared,
    Scene::Downgraded,
    Scene::Permits,
    Scene::Latched,
];

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

impl Scene {
    /// Who has all of it afterwards, if nothing is left.
    pub(crate) fn whole(self) -> Kind {
        match self {
            Self::Shared | Self::Downgraded => Kind::Writer,
            Self::Permits => Kind::Permits,
            _ => Kind::Lock,
        }
    }

    /// Plays it. The pauses only order what the clients begin: nothing is awaited by them.
    pub(crate) async fn play(self, set: &mut Set) {
        let (one, two) = (set.sides[0].told.clone(), set.sides[1].told.clone());
        match self {
            Self::Uncontended => {
                turn(&one, How::Try, ms(0)).await;
                turn(&one, How::Wait, ms(0)).await;
            }
            Self::Contended => {
                let comes = async {
                    sleep(ms(30)).await;
                    turn(&one, How::Try, ms(0)).await;
                    turn(&one, How::Wait, ms(10)).await;
                };
                tokio::join!(turn(&two, How::Wait, ms(90)), comes);
            }
            Self::HandedOver => {
                let begins = async {
                    turn(&one, How::Wait, ms(60)).await;
                    turn(&one, How::Wait, ms(10)).await;
                };
                let follows = async {
                    sleep(ms(30)).await;
                    turn(&two, How::Wait, ms(60)).await;
                    turn(&two, How::Wait, ms(10)).await;
                };
                tokio::join!(begins, follows);
            }
            Self::InsideOne => {
                let follows = async {
                    sleep(ms(30)).await;
                    turn(&one, How::Wait, ms(10)).await;
                };
                tokio::join!(turn(&one, How::Wait, ms(60)), follows);
            }
            Self::Cancelled => {
                let comes = async {
                    sleep(ms(30)).await;
                    let _gave_up = timeout(ms(60), turn(&one, How::Wait, ms(10))).await;
                    sleep(ms(30)).await;
                    turn(&one, How::Wait, ms(10)).await;
                };
                tokio::join!(turn(&two, How::Wait, ms(150)), comes);
            }
            Self::Robbed => {
                if let Ok(Some(hold)) = one.acquire(How::Wait).await {
                    let lock = one.lock.name().to_owned();
                    set.inspector.admin.call(&["DEL", &lock]).await;
                    set.recorder.note("", Event::Removed { lock });
                    // A late copy of its own take may give it back what it lost: then it is never told.
                    let _told = timeout(LEASE * 2, hold.lost()).await;
                }
                turn(&one, How::Wait, ms(10)).await;
            }
            Self::Shared => {
                let (reads, writes) = (set.told(0, Kind::Reader), set.told(0, Kind::Writer));
                let other = set.told(1, Kind::Reader);
                let begins = async {
                    turn(&reads, How::Wait, ms(30)).await;
                    turn(&writes, How::Wait, ms(40)).await;
                };
                let follows = async {
                    sleep(ms(10)).await;
                    turn(&other, How::Wait, ms(50)).await;
                    tokio::join!(turn(&other, How::Wait, ms(20)), turn(&other, How::Wait, ms(20)));
                };
                tokio::join!(begins, follows);
            }
            Self::Downgraded => {
                let (writes, reads) = (set.told(0, Kind::Writer), set.told(1, Kind::Reader));
                let begins = async {
                    if let Ok(Some(mut hold)) = writes.acquire(How::Wait).await {
                        sleep(ms(50)).await;
                        // Whatever has come of it, it reads.
                        let _changed = hold.downgrade().await;
                        sleep(ms(50)).await;
                        hold.look();
                        let _outcome = hold.release().await;
                    }
                };
                let follows = async {
                    sleep(ms(20)).await;
                    turn(&reads, How::Wait, ms(30)).await;
                };
                tokio::join!(begins, follows);
            }
            Self::Permits => {
                let (all, one) = (set.told(0, Kind::Permits), set.told(1, Kind::Permit));
                let wants_all = async {
                    sleep(ms(20)).await;
                    turn(&all, How::Wait, ms(20)).await;
                };
                let wants_one = async {
                    sleep(ms(40)).await;
                    turn(&one, How::Wait, ms(10)).await;
                };
                tokio::join!(turn(&one, How::Wait, ms(70)), wants_all, wants_one);
            }
            Self::Latched => latched(set).await,
        }
    }
}

/// Counts to two, with a wait that must not end before that.
async fn latched(set: &Set) {
    const COUNTS: usize = 2;
    let (counts, waits) = (set.latch(0), set.latch(1));
    // Again after an error: it may be closed already.
    while let Err(error) = counts.close(2).await {
        assert!(excused(&error), "{error}");
    }
    let counted = AtomicUsize::new(0);
    let counting = async {
        sleep(ms(40)).await;
        loop {
            counted.fetch_add(1, Ordering::SeqCst);
            match counts.count_down().await {
                Ok(0) => return,
                Ok(_) => sleep(ms(20)).await,
                Err(error) => assert!(excused(&error), "{error}"),
            }
        }
    };
    let waiting = async {
        while let Err(error) = waits.wait().await {
            assert!(excused(&error), "{error}");
        }
        assert!(counted.load(Ordering::SeqCst) >= COUNTS, "it was let go too early");
    };
    let ended = timeout(patience(LONG), async { tokio::join!(counting, waiting) }).await;
    assert!(ended.is_ok(), "it is not let go");
}

/// One hold, with two writes and a look between them.
pub(crate) async fn turn(lock: &Told, how: How, span: Duration) {
    match lock.acquire(how).await {
        Ok(Some(mut hold)) => {
            hold.write().await;
            sleep(span).await;
            if hold.look() {
                hold.write().await;
            }
            // Any outcome is possible here; whether it is true is for the checkers.
            let _outcome = hold.release().await;
        }
        Ok(None) => {}
        Err(error) => {
            assert!(excused(&error), "no fault here gives this: {error}");
        }
    }
}

fn excused(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut)
}

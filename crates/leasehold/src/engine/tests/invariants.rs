//! Rules that others have broken; and each of these tests has seen its rule broken.

use super::*;
use crate::base::clock::Moment;
use crate::engine::acquisition::{Acquisition, Won};
use crate::engine::pending_acquire::{PendingAcquire, Stage};

/// The script may have run as soon as the request was sent.
#[tokio::test]
async fn a_lease_counts_from_when_it_was_asked_for() {
    let play = Play::new(Duration::from_secs(5));
    let mut acquisition = Acquisition::enter(&play.driver.context, &spec("a", LEASE), true).unwrap();
    let sent = Moment::from_micros(clock::now().as_micros() - 5_000_000);
    let Ok(Won::Held(record)) = acquisition.hold(sent, 7, LEASE) else { panic!("not held") };
    assert!(record.deadline() < sent + LEASE);
}

/// The answer to the first was lost.
#[tokio::test]
async fn a_repeated_request_enters_once() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let mut acquisition = Acquisition::enter(context, &spec("a", LEASE), true).unwrap();
    for answer in [Err(fault(BackendErrorKind::Unavailable)), Ok(held())] {
        acquisition.settle();
        let call = context.begin_take(acquisition.owner, true, false).unwrap();
        context.took(&call, answer);
    }
    let Stage::Won { sent, token, remaining, .. } = acquisition.stage() else { panic!("not won") };
    let Ok(Won::Held(record)) = acquisition.hold(sent, token, remaining) else { panic!("not held") };
    assert!(record.part(), "its one guard is the last");
}

/// It may arrive when the next hold of the same client stands.
#[tokio::test]
async fn a_late_release_names_no_other_hold() {
    let play = Play::new(Duration::from_secs(5));
    let first = play.hold("a", LEASE).await;
    let context = play.driver.context.clone();
    let _releasing = tokio::spawn(async move { release(&context, &first).await });
    let Sent::Release(released, _answer) = play.next().await else { panic!("no pass") };
    let second = play.hold("a", LEASE).await;
    assert_ne!(released, second.owner);
}

/// What was released while the channel was being opened was told to nobody.
#[tokio::test]
async fn the_lock_is_asked_for_behind_the_push_channel() {
    let play = Play::new(Duration::from_secs(5));
    let _task = play.waiter("a", LEASE);
    let Sent::Acquire(_, mode, answer) = play.next().await else { panic!("no take") };
    let taken = reply(AcquireReply::Busy(seen(LEASE)));
    let queued = in_line(5, LEASE, Subscribers::Count(1));
    answer.send(Ok(if mode == Mode::Try { taken } else { queued })).unwrap();
    let Sent::Listen(answer) = play.next().await else { panic!("no listen") };
    answer.send(Ok(())).unwrap();
    play.take().await;
}

/// A holder that died releases nothing, and a server tells of an expiry late or never.
#[tokio::test]
async fn a_waiter_looks_again_when_the_holders_time_is_over() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, _task) = play.queued(5, Duration::ZERO, false).await;
    assert_eq!(play.take().await.0, owner);
}

#[test]
fn who_leaves_with_a_request_under_way_leaves_a_tombstone() {
    let mut asking = PendingAcquire::new(spec("a", LEASE), None);
    asking.ask();
    assert!(asking.needs_tombstone());
    asking.answered(None);
    assert!(!asking.needs_tombstone(), "a pass behind the answer is enough");
}

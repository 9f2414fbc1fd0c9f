//! How often a request goes out that has no good answer.

use std::cell::{Cell, RefCell};

use super::*;
use crate::backend::api::{ChangeOp, Share};
use crate::engine::{TryAllOutcome, adopt, attempt_all, change, reissue, reshare};
use crate::types::error::ErrorKind;

/// Of these tests' locks, when the answer comes.
const LATE: Duration = Duration::from_secs(10);

impl Sent {
    fn fail(self, why: BackendErrorKind) {
        self.fail_with(fault(why));
    }

    fn fail_with(self, fault: BackendError) {
        // Nobody listens any more where the caller has gone on.
        match self {
            Self::Acquire(_, _, answer) => drop(answer.send(Err(fault))),
            Self::Claim(_, answer) | Self::RaiseToken(_, answer) | Self::Adopt(answer) => {
                drop(answer.send(Err(fault)));
            }
            Self::Release(_, answer) => drop(answer.send(Err(fault))),
            Self::AcquireAll(answer) => drop(answer.send(Err(fault))),
            Self::Change(answer) => drop(answer.send(Err(fault))),
            Self::Listen(answer) => drop(answer.send(Err(fault))),
        }
    }
}

/// How often it asks, and what it returns. Passes are answered, and count only for `releasing`.
pub(super) async fn asks<T>(
    play: &Play,
    releasing: Option<OwnerId>,
    call: impl Future<Output = T>,
    answer: impl Fn(Sent),
) -> (u32, T) {
    let mut call = std::pin::pin!(call);
    let mut count = 0;
    loop {
        tokio::select! {
            returned = &mut call => return (count, returned),
            sent = play.next() => match sent {
                Sent::Release(owner, answer) if releasing != Some(owner) => {
                    let released = ReleaseReply::Released { broken: None, rest: Duration::ZERO };
                    let _ = answer.send(Ok(reply(released)));
                }
                sent => {
                    count += 1;
                    assert!(count < 10, "without an end");
                    answer(sent);
                }
            },
        }
    }
}

#[tokio::test]
async fn what_fails_goes_out_three_times_and_what_is_refused_once() {
    for (why, kind, times) in [
        (BackendErrorKind::Unavailable, ErrorKind::Unavailable, 3),
        (BackendErrorKind::Denied, ErrorKind::Denied, 1),
    ] {
        let play = Play::new(Duration::from_secs(5));
        let context = &play.driver.context;
        let given = hand_off(context, &play.hold("c", LEASE).await).unwrap();
        let record = play.hold("d", LEASE).await;
        let (a, b, c) = (spec("a", LEASE), spec("b", LEASE), spec("c", LEASE));
        let fail = |sent: Sent| sent.fail(why);

        let (count, tried) = asks(&play, None, attempt(context, &a), fail).await;
        assert_eq!((count, tried.err().unwrap().kind()), (times, kind), "a lock");
        let all = [a.clone(), b];
        let (count, tried) = asks(&play, None, attempt_all(context, &all), fail).await;
        assert_eq!((count, tried.err().unwrap().kind()), (times, kind), "several");
        let owner = OwnerId { count: 99, ..record.owner };
        let (count, changed) =
            asks(&play, None, change(context, &a.keys, owner, ChangeOp::Down(1)), fail).await;
        assert_eq!((count, changed.unwrap_err().kind()), (times, kind), "a change");
        let (count, adopted) = asks(&play, None, adopt(context, &c, &given), fail).await;
        assert_eq!((count, adopted.err().unwrap().kind()), (times, kind), "an adoption");
        let (count, released) = asks(&play, Some(record.owner), release(context, &record), fail).await;
        assert_eq!(count, times, "a release");
        match released {
            Ok(outcome) => assert_eq!((outcome, why), (Outcome::Unknown, BackendErrorKind::Unavailable)),
            Err(error) => assert_eq!(error.kind(), ErrorKind::Denied),
        }
    }
}

/// Counted down twice, a latch would open too early.
#[tokio::test]
async fn an_error_tells_what_any_of_the_tries_may_have_done() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let given = hand_off(context, &play.hold("c", LEASE).await).unwrap();
    let record = play.hold("d", LEASE).await;
    let (a, b, c) = (spec("a", LEASE), spec("b", LEASE), spec("c", LEASE));
    for first in [true, false] {
        let turn = Cell::new(0);
        let fail = |sent: Sent| {
            let may_have_run = first && turn.replace(turn.get() + 1) % 3 == 0;
            sent.fail_with(BackendError { may_have_run, ..fault(BackendErrorKind::Unavailable) });
        };
        let tried = asks(&play, None, attempt(context, &a), fail).await.1;
        assert_eq!(tried.err().unwrap().may_have_changed_server(), first, "a lock");
        let all = [a.clone(), b.clone()];
        let tried = asks(&play, None, attempt_all(context, &all), fail).await.1;
        assert_eq!(tried.err().unwrap().may_have_changed_server(), first, "several");
        let owner = OwnerId { count: 99, ..record.owner };
        let changed = asks(&play, None, change(context, &a.keys, owner, ChangeOp::Down(1)), fail).await.1;
        assert_eq!(changed.unwrap_err().may_have_changed_server(), first, "a change");
        let adopted = asks(&play, None, adopt(context, &c, &given), fail).await.1;
        assert_eq!(adopted.err().unwrap().may_have_changed_server(), first, "an adoption");
        let reissued = asks(&play, None, reissue(context, &record, 9), fail).await.1;
        assert_eq!(reissued.unwrap_err().may_have_changed_server(), first, "a token");
    }
}

/// With less than half of the lease left a hold is given back, and asked for anew.
#[tokio::test]
async fn what_is_won_too_late_is_tried_three_times_and_nothing_of_it_is_kept() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let given = hand_off(context, &play.hold("c", LEASE).await).unwrap();
    let (a, b, c) = (spec("a", LEASE), spec("b", LEASE), spec("c", LEASE));
    let owners = RefCell::new(Vec::new());
    let won = |sent: Sent| match sent {
        Sent::Acquire(owner, _, answer) => {
            assert!(!owners.borrow().contains(&owner), "it was given back, and can never hold again");
            owners.borrow_mut().push(owner);
            let late = AcquireReply::Held { token: 7, remaining: LATE, unclaimed: false };
            answer.send(Ok(reply(late))).unwrap();
        }
        // The first of them would do.
        Sent::AcquireAll(answer) => {
            answer.send(Ok(reply(AcquireAllReply::Held(vec![(7, LEASE), (8, LATE)])))).unwrap();
        }
        Sent::Adopt(answer) => {
            answer.send(Ok(reply(Ownership::Yes { token: 8, remaining: LATE }))).unwrap();
        }
        other => panic!("{other:?}"),
    };
    let (count, tried) = asks(&play, None, attempt(context, &a), won).await;
    assert_eq!((count, tried.err().unwrap().kind()), (3, ErrorKind::TimedOut));
    let (count, adopted) = asks(&play, None, adopt(context, &c, &given), won).await;
    assert_eq!((count, adopted.err().unwrap().kind()), (3, ErrorKind::TimedOut));
    let (count, tried) = asks(&play, None, attempt_all(context, &[a, b]), won).await;
    assert_eq!((count, tried.err().unwrap().kind()), (3, ErrorKind::TimedOut));
    asks(&play, None, context.janitor.idle(), won).await;
    assert!(context.table().all_held().is_empty());
}

/// The other way round it would find the lock taken, by itself.
#[tokio::test]
async fn what_was_won_too_late_is_passed_before_it_is_asked_for_again() {
    let play = Play::new(Duration::from_secs(5));
    let context = play.driver.context.clone();
    let late = || AcquireReply::Held { token: 7, remaining: LATE, unclaimed: false };
    let one = tokio::spawn({
        let context = context.clone();
        async move { attempt(&context, &spec("a", LEASE)).await.is_ok() }
    });
    let (owner, answer) = play.take().await;
    answer.send(Ok(reply(late()))).unwrap();
    let sent = play.next().await;
    assert!(matches!(sent, Sent::Release(passed, _) if passed == owner), "{sent:?}");
    one.abort();

    let all = tokio::spawn(async move { attempt_all(&context, &[spec("b", LEASE)]).await.is_ok() });
    let sent = loop {
        match play.next().await {
            Sent::AcquireAll(answer) => break answer,
            _of_the_first => {}
        }
    };
    sent.send(Ok(reply(AcquireAllReply::Held(vec![(8, LATE)])))).unwrap();
    let sent = play.next().await;
    assert!(matches!(sent, Sent::Release(..)), "{sent:?}");
    all.abort();
}

/// The lease counts from the request, so a fresh one may do better.
#[tokio::test]
async fn an_answer_that_took_half_of_the_lease_is_asked_for_three_times() {
    let play = Play::new(Duration::from_secs(5));
    let lease = Duration::from_millis(600);
    let (count, tried) = asks(&play, None, attempt(&play.driver.context, &spec("a", lease)), |sent| {
        let Sent::Acquire(_, _, answer) = sent else { panic!("{sent:?}") };
        tokio::spawn(async move {
            tokio::time::sleep(lease / 2).await;
            answer
                .send(Ok(reply(AcquireReply::Held { token: 7, remaining: lease, unclaimed: false })))
                .unwrap();
        });
    })
    .await;
    assert_eq!((count, tried.err().unwrap().kind()), (3, ErrorKind::TimedOut));
}

#[tokio::test]
async fn what_was_late_or_lost_once_is_held_in_the_end() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let turn = Cell::new(0);
    let all = [spec("a", LEASE), spec("b", LEASE)];
    let (count, tried) = asks(&play, None, attempt_all(context, &all), |sent| {
        let Sent::AcquireAll(answer) = sent else { panic!("{sent:?}") };
        let late = if turn.replace(turn.get() + 1) == 0 { LATE } else { LEASE };
        answer.send(Ok(reply(AcquireAllReply::Held(vec![(7, LEASE), (8, late)])))).unwrap();
    })
    .await;
    let Ok(TryAllOutcome::Held(held)) = tried else { panic!("not held") };
    assert_eq!((count, held.len()), (2, 2));
    assert!(held.iter().all(|record| record.is_open()));
}

#[tokio::test]
async fn a_claim_is_sent_again_while_its_grant_lasts() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, task) = play.queued(5, LEASE, false).await;
    play.grant(owner, 6, LEASE);
    let claimed = || Ok(reply(Ownership::Yes { token: 6, remaining: LEASE }));
    for answer in
        [Err(fault(BackendErrorKind::Unavailable)), Err(fault(BackendErrorKind::TimedOut)), claimed()]
    {
        let Sent::Claim(_, claim) = play.next().await else { panic!("no claim") };
        claim.send(answer).unwrap();
    }
    assert!(task.await.unwrap().unwrap().is_open());
}

/// Its `take` meets the error.
#[tokio::test]
async fn a_waiter_looks_again_when_its_locks_counter_is_broken() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, _task) = play.queued(5, LEASE, false).await;
    let broken = |lock: &str| Push::CounterBroken { lock: lock.to_owned(), owner };
    play.pushes.tell(broken("b"));
    play.silence().await;
    play.pushes.tell(broken("a"));
    assert_eq!(play.take().await.0, owner);
}

/// Without a guard the first would be renewed for ever.
#[tokio::test]
async fn of_several_locks_none_is_kept_when_the_answer_about_one_is_garbled() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let all = [spec("a", LEASE), spec("b", LEASE)];
    let no_token = u64::MAX;
    let (_, tried) = asks(&play, None, attempt_all(context, &all), |sent| {
        let Sent::AcquireAll(answer) = sent else { panic!("{sent:?}") };
        answer.send(Ok(reply(AcquireAllReply::Held(vec![(7, LEASE), (no_token, LEASE)])))).unwrap();
    })
    .await;
    assert!(tried.is_err());
    asks(&play, None, context.janitor.idle(), |sent| panic!("{sent:?}")).await;
    assert!(context.table().all_held().is_empty());
}

/// It may have happened, and whoever enters within the hold must not write.
#[tokio::test]
async fn a_downgrade_without_an_answer_leaves_a_reader() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let record = play.hold("a", LEASE).await;
    record.set_share(Share::WRITER.count, 0);
    assert_eq!(record.share(), Share::WRITER.count);
    let fail = |sent: Sent| sent.fail(BackendErrorKind::Unavailable);
    let (_, changed) = asks(&play, None, reshare(context, &record, Share::READER), fail).await;
    assert!(changed.unwrap_err().may_have_changed_server());
    assert_eq!(record.share(), Share::READER.count);
    // The other way round nothing is won by asking.
    let (_, changed) = asks(&play, None, reshare(context, &record, Share::WRITER), fail).await;
    assert!(changed.is_err());
    assert_eq!(record.share(), Share::READER.count);
}

/// The server did the second one last, and nobody may have waited for its answer.
#[tokio::test]
async fn whoever_reads_two_answers_in_the_wrong_order_knows_the_last_share() {
    let play = Play::new(Duration::from_secs(5));
    let context = &play.driver.context;
    let record = play.hold("a", LEASE).await;
    let changes = async {
        tokio::join!(reshare(context, &record, Share::WRITER), reshare(context, &record, Share::READER))
    };
    let answers = async {
        let (Sent::Change(first), Sent::Change(second)) = (play.next().await, play.next().await) else {
            panic!("no changes")
        };
        for answer in [second, first] {
            answer.send(Ok(reply(ChangeReply::Yes(0)))).unwrap();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let ((up, down), ()) = tokio::join!(changes, answers);
    assert!(up.unwrap() && down.unwrap());
    assert_eq!(record.share(), Share::READER.count);

    let mut up = std::pin::pin!(reshare(context, &record, Share::WRITER));
    assert!(futures_util::poll!(&mut up).is_pending());
    assert!(futures_util::poll!(Box::pin(reshare(context, &record, Share::READER))).is_pending());
    let Sent::Change(answer) = play.next().await else { panic!("no change") };
    answer.send(Ok(reply(ChangeReply::Yes(0)))).unwrap();
    assert!(up.await.unwrap());
    assert_eq!(record.share(), Share::READER.count);
}

#[tokio::test]
async fn whoever_is_closed_out_while_it_asks_hears_that_it_may_have_got_in() {
    let play = Play::new(Duration::from_secs(5));
    let context = play.driver.context.clone();
    let one = tokio::spawn(async move { attempt(&context, &spec("a", LEASE)).await.err() });
    let (owner, answer) = play.take().await;
    drop(play.driver.context.table().remove(owner.count));
    answer.send(Ok(reply(AcquireReply::Held { token: 7, remaining: LEASE, unclaimed: false }))).unwrap();
    let error = one.await.unwrap().unwrap();
    assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::Closed, true));
}

#[tokio::test]
async fn a_try_waits_three_times_for_a_server_that_is_away_and_sends_nothing() {
    let play = Play::new(Duration::from_secs(5));
    let (context, all) = (&play.driver.context, [spec("a", LEASE), spec("b", LEASE)]);
    for several in [false, true] {
        play.fake.away.store(4, Ordering::Release);
        let error = if several {
            attempt_all(context, &all).await.err()
        } else {
            attempt(context, &all[0]).await.err()
        };
        let error = error.unwrap();
        assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::Unavailable, false));
        assert_eq!(play.fake.away.load(Ordering::Acquire), 1);
    }
    play.silence().await;
}

//! What follows from an answer.

use futures_util::FutureExt as _;

use super::*;
use crate::base::clock;
use crate::engine::acquisition::Acquisition;
use crate::engine::janitor::Janitor;
use crate::engine::pace::Pace;
use crate::engine::{confirm, until_free};
use crate::types::error::{ErrorKind, Phase};

fn released(rest: Duration) -> Reply<ReleaseReply> {
    reply(ReleaseReply::Released { broken: None, rest })
}

impl Play {
    async fn pass(&self) -> (OwnerId, oneshot::Sender<Result<Reply<ReleaseReply>, BackendError>>) {
        match self.next().await {
            Sent::Release(owner, answer) => (owner, answer),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn a_grant_of_another_lock_is_not_meant() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, _task) = play.queued(5, LEASE, false).await;
    let elsewhere =
        Grant { lock: "b".to_owned(), kind: Kind::Lock, owner, token: 6, remaining: LEASE, stamp: None };
    play.pushes.tell(Push::Grants(vec![elsewhere]));
    play.silence().await;
    play.grant(owner, 6, LEASE);
    assert!(matches!(play.next().await, Sent::Claim(claimed, _) if claimed == owner));
}

/// The reply to a release may be all that the client is told.
#[tokio::test]
async fn a_waiter_looks_when_the_lock_that_its_own_client_released_has_rested() {
    let play = Play::new(Duration::from_secs(5));
    let holds = [play.hold("a", LEASE).await, play.hold("a", LEASE).await];
    let (waiter, _task) = play.queued(5, LEASE, false).await;
    play.driver.context.release_later(&holds[0]);
    play.pass().await.1.send(Ok(released(Duration::ZERO))).unwrap();
    play.silence().await;
    play.driver.context.release_later(&holds[1]);
    play.pass().await.1.send(Ok(released(SHORT))).unwrap();
    assert_eq!(play.take().await.0, waiter);
}

#[tokio::test]
async fn what_one_script_could_not_hand_over_the_next_one_does() {
    let play = Play::new(Duration::from_secs(5));
    let record = play.hold("a", LEASE).await;
    play.driver.context.release_later(&record);
    let (first, answer) = play.pass().await;
    answer.send(Ok(Reply { more: true, ..released(Duration::ZERO) })).unwrap();
    let (next, answer) = play.pass().await;
    assert_ne!(next, first);
    answer.send(Ok(released(Duration::ZERO))).unwrap();
    play.silence().await;
}

#[tokio::test]
async fn a_pass_in_the_background_is_sent_again_unless_it_is_refused() {
    let play = Play::new(Duration::from_secs(5));
    let record = play.hold("a", LEASE).await;
    play.driver.context.release_later(&record);
    for why in [BackendErrorKind::Unavailable, BackendErrorKind::Refusing, BackendErrorKind::Denied] {
        let (passed, answer) = play.pass().await;
        assert_eq!(passed, record.owner);
        answer.send(Err(fault(why))).unwrap();
    }
    play.silence().await;
    assert_eq!(play.fake.tombstones.load(Ordering::Acquire), 2, "of all that repeat a request");
}

#[tokio::test]
async fn a_hold_is_confirmed_within_three_tries() {
    let play = Play::new(Duration::from_secs(5));
    for (name, kind, tries) in [("cut", ErrorKind::Unavailable, 3), ("denied", ErrorKind::Denied, 1)] {
        let record = play.hold(name, LEASE).await;
        let before = play.fake.renewals.load(Ordering::Acquire);
        let error = confirm(&play.driver.context, &record, None).await.unwrap_err();
        assert_eq!((error.kind(), error.phase()), (kind, Some(Phase::Renew)));
        assert_eq!(play.fake.renewals.load(Ordering::Acquire) - before, tries);
    }
}

#[tokio::test]
async fn who_stands_in_the_queue_is_told_that_its_wait_has_failed() {
    let play = Play::new(Duration::from_secs(5));
    let (_, task) = play.queued(5, Duration::ZERO, false).await;
    play.take().await.1.send(Err(fault(BackendErrorKind::Denied))).unwrap();
    let error = task.await.unwrap().unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Denied, Some(Phase::Wait)));
}

#[tokio::test]
async fn nothing_of_a_client_is_at_work_when_it_is_closed() {
    let play = Play::new(Duration::from_secs(5));
    close(&play.driver, Duration::from_secs(60)).await;
    assert_eq!(Arc::strong_count(&play.driver.context), 1);
}

#[test]
fn nobody_waits_for_passes_that_nobody_will_do() {
    let janitor = Janitor::default();
    janitor.expect(2);
    assert!(janitor.idle().now_or_never().is_none());
    janitor.abandon();
    assert!(janitor.idle().now_or_never().is_some());
    janitor.done();
    assert!(janitor.idle().now_or_never().is_some());
}

#[tokio::test]
async fn who_stops_waiting_leaves_the_queue() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, task) = play.queued(5, LEASE, false).await;
    task.abort();
    assert_eq!(play.pass().await.0, owner);
}

/// Its answer may be the hold itself.
#[tokio::test]
async fn a_claim_waits_for_the_request_that_is_under_way() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, _task) = play.queued(5, Duration::ZERO, false).await;
    let (asked, answer) = play.take().await;
    assert_eq!(asked, owner);
    play.grant(owner, 6, LEASE);
    play.silence().await;
    answer.send(Ok(in_line(5, LEASE, Subscribers::Count(1)))).unwrap();
    assert!(matches!(play.next().await, Sent::Claim(claimed, _) if claimed == owner));
}

#[tokio::test]
async fn a_full_server_costs_no_waiter_its_place() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, _task) = play.queued(5, Duration::ZERO, false).await;
    for _ in 0..2 {
        let (asked, answer) = play.take().await;
        assert_eq!(asked, owner);
        answer.send(Err(fault(BackendErrorKind::Full))).unwrap();
    }
    assert_eq!(play.take().await.0, owner);
}

#[tokio::test]
async fn nobody_is_told_that_a_lock_is_held_before_the_server_has_said_so() {
    let play = Play::new(Duration::from_secs(5));
    let error = until_free(&play.driver.context, &spec("a", LEASE), Some(SHORT)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::TimedOut);
}

#[tokio::test]
async fn only_the_hold_of_a_lock_on_one_server_is_handed_off() {
    let play = Play::new(Duration::from_secs(5));
    for (kind, servers, given) in [(Kind::Lock, 1, true), (Kind::Lock, 3, false), (Kind::Semaphore, 1, false)]
    {
        play.fake.servers.store(servers, Ordering::Release);
        let (keys, now) = (Keys::new("", "a").unwrap().of_kind(kind), clock::now());
        let owner = OwnerId { client: Uuid::from_u128(9), count: 99 };
        let record = Record::new(keys, owner, 7, now, now + LEASE).unwrap();
        let handed_off = hand_off(&play.driver.context, &Arc::new(record));
        assert_eq!(handed_off.is_ok(), given, "{kind:?} on {servers}");
    }
}

#[tokio::test]
async fn who_polls_promises_to_look_within_the_shortest_claim_time() {
    let play = Play::new(Duration::from_secs(5));
    let (context, keys) = (&play.driver.context, Keys::new("", "a").unwrap());
    for (owner, claim) in [(1, SHORT * 2), (2, SHORT), (3, SHORT * 3)] {
        context.table().waited.enter(&keys, None, owner, claim);
    }
    let pace = || context.pace(&context.table(), &keys);
    assert_eq!(pace(), Pace::Told);
    play.fake.polls.store(true, Ordering::Release);
    assert_eq!(pace(), Pace::Polls(SHORT));
    assert_eq!(pace().promise(), SHORT);
}

/// A check is sent for the oldest alone, and a free lock has no queue that could tell of the others.
#[tokio::test]
async fn when_a_waiter_finds_its_queue_gone_and_the_lock_free_the_others_ask_at_once() {
    let play = Play::new(Duration::from_secs(5));
    let (context, spec) = (&play.driver.context, spec("a", LEASE));
    let seats: Vec<_> = (0..4).map(|_| Acquisition::enter(context, &spec, true).unwrap()).collect();
    let ask = |acquisition: &Acquisition, answer| {
        let call = context.begin_take(acquisition.owner, true, false).unwrap();
        context.took(&call, Ok(answer));
    };
    for (ticket, acquisition) in (1..).zip(&seats) {
        ask(acquisition, in_line(ticket, LEASE, Subscribers::Count(1)));
    }
    let next = || context.table().next_refill(&spec.keys);
    ask(&seats[0], reply(AcquireReply::Held { token: 7, remaining: LEASE, unclaimed: true }));
    assert_eq!(next(), None, "it was handed over in order");
    let (lock, owner) = ("a".to_owned(), seats[2].owner);
    let named = Grant { lock, kind: Kind::Lock, owner, token: 9, remaining: LEASE, stamp: None };
    ask(&seats[1], Reply { grants: vec![named], ..held() });
    assert_eq!([next(), next()], [Some(seats[3].owner.count), None], "and not who was named");
}

/// "Busy" would name a holder who has left, and hide that the server is silent.
#[tokio::test]
async fn a_wait_that_ends_during_its_claim_is_an_error_and_passes_the_lock_on() {
    let play = Play::new(Duration::from_secs(3_600));
    let (spec, within) = (spec("a", LEASE), Duration::from_secs(1));
    play.fake.subscribed.store(true, Ordering::Release);
    let (waited, (owner, _unanswered)) =
        tokio::join!(wait(&play.driver.context, &spec, Some(within), None), async {
            let (owner, answer) = play.take().await;
            answer.send(Ok(in_line(5, LEASE, Subscribers::Count(1)))).unwrap();
            play.grant(owner, 6, LEASE);
            let Sent::Claim(_, answer) = play.next().await else { panic!("no claim") };
            (owner, answer)
        });
    let Err(error) = waited else { panic!("an answer") };
    assert_eq!((error.kind(), error.phase()), (ErrorKind::TimedOut, Some(Phase::Claim)));
    assert_eq!(play.pass().await.0, owner);
}

#[tokio::test]
async fn who_has_seen_the_holder_is_told_so_though_it_has_not_queued_yet() {
    let play = Play::new(Duration::from_secs(5));
    let spec = spec("a", LEASE);
    let (free, unanswered) = tokio::join!(until_free(&play.driver.context, &spec, Some(SHORT)), async {
        play.no().await;
        play.next().await
    });
    assert!(matches!(unanswered, Sent::Listen(_)), "{unanswered:?}");
    assert!(!free.unwrap());
}

#[tokio::test]
async fn a_waiter_whose_push_connection_may_not_log_in_is_told_so() {
    let play = Play::new(Duration::from_secs(5));
    let task = play.waiter("a", LEASE);
    play.no().await;
    let Sent::Listen(answer) = play.next().await else { panic!("no listen") };
    answer.send(Err(fault(BackendErrorKind::Denied))).unwrap();
    play.silence().await;
    let error = task.await.unwrap().unwrap_err();
    assert_eq!((error.kind(), error.phase()), (ErrorKind::Denied, Some(Phase::Subscribe)));
}

/// What is left of it on a minority keeps others out while its holder may still count on its time.
#[tokio::test]
async fn a_lost_hold_is_passed_at_once_unless_it_has_lost_its_majority() {
    for (servers, reason, at_once) in
        [(1, LostReason::Gone, true), (3, LostReason::MaxHold, true), (3, LostReason::Gone, false)]
    {
        let play = Play::new(Duration::from_secs(5));
        let record = play.hold("a", LEASE).await;
        play.fake.servers.store(servers, Ordering::Release);
        play.driver.context.lose(&record, reason);
        if at_once {
            assert_eq!(play.pass().await.0, record.owner);
        } else {
            play.silence().await;
        }
    }
}

#[tokio::test]
async fn a_number_that_is_no_token_leaves_a_hold_its_own() {
    let record = Play::new(Duration::from_secs(5)).hold("a", LEASE).await;
    record.note_token(u64::MAX);
    assert_eq!(record.sequence(), 7);
}

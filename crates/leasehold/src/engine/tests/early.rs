//! Holds that begin before they are claimed.

use super::*;
use crate::backend::api::Share;
use crate::base::outcome::HoldState;
use crate::engine::grant::may_begin_early;
use crate::lease::{Kind as Lives, Stamp};

/// Its claim time is 1 s, and the claim due after a third of that.
const BRIEF: Duration = Duration::from_secs(3);
const CLAIM: Duration = Duration::from_secs(1);

/// A waiter that was told who holds, by a server that says who it is.
async fn queued(play: &Play, spec: Arc<Spec>) -> (OwnerId, JoinHandle<Result<Arc<Record>, Error>>) {
    play.fake.process.store(1, Ordering::Release);
    let driver = play.driver.clone();
    let task = tokio::spawn(async move {
        match wait(&driver.context, &spec, None, None).await? {
            WaitOutcome::Held(record) => Ok(record),
            WaitOutcome::Busy(busy) => panic!("{busy}"),
        }
    });
    play.no().await;
    let Sent::Listen(answer) = play.next().await else { panic!("no listen") };
    answer.send(Ok(())).unwrap();
    let (owner, answer) = play.take().await;
    answer.send(Ok(in_line(5, LEASE, Subscribers::Count(1)))).unwrap();
    tokio::time::sleep(Duration::from_millis(20)).await;
    (owner, task)
}

/// It is next.
fn push(play: &Play, owner: OwnerId) {
    let stamp = Some(Stamp { process: RunId(1), at: 2 });
    let grant = Grant { lock: "a".to_owned(), kind: Kind::Lock, owner, token: 6, remaining: CLAIM, stamp };
    play.pushes.tell(Push::Grants(vec![grant]));
}

async fn begun(play: &Play) -> Arc<Record> {
    let (owner, task) = queued(play, spec("a", BRIEF)).await;
    push(play, owner);
    let record = tokio::time::timeout(SHORT, task).await.expect("at once").unwrap().unwrap();
    assert_eq!(record.token().sequence(), 6);
    record
}

#[tokio::test]
async fn the_work_begins_with_the_push_and_the_claim_comes_behind() {
    let play = Play::new(Duration::from_secs(5));
    let record = begun(&play).await;
    let first = record.deadline();
    assert!(first < clock::now() + CLAIM, "what the server has written, and no more");
    let Sent::Claim(owner, answer) = play.next().await else { panic!("no claim") };
    assert_eq!(owner, record.owner);
    answer.send(Ok(reply(Ownership::Yes { token: 6, remaining: BRIEF }))).unwrap();
    tokio::time::sleep(CLAIM).await;
    assert!(record.deadline() > first + CLAIM);
    assert!(record.is_open());
    // From here on it is renewed as every other.
    tokio::time::sleep(CLAIM / 2).await;
    assert!(play.fake.renewals.load(Ordering::Acquire) > 0);
}

/// A tenth of the claim time is less.
#[tokio::test]
async fn a_claim_may_take_as_long_as_the_way_to_a_server_far_away() {
    let play = Play::new(Duration::from_secs(5));
    let record = begun(&play).await;
    let Sent::Claim(_, answer) = play.next().await else { panic!("no claim") };
    tokio::time::sleep(CLAIM / 5).await;
    answer.send(Ok(reply(Ownership::Yes { token: 6, remaining: BRIEF }))).unwrap();
    tokio::time::sleep(CLAIM).await;
    assert!(record.is_open(), "{:?}", record.lost_reason());
    play.silence().await;
}

#[tokio::test]
async fn a_release_before_the_claim_is_all_that_is_sent() {
    let play = Play::new(Duration::from_secs(5));
    let record = begun(&play).await;
    let context = play.driver.context.clone();
    let releasing = tokio::spawn(async move { release(&context, &record).await });
    let Sent::Release(_, answer) = play.next().await else { panic!("no pass") };
    answer.send(Ok(reply(ReleaseReply::Released { broken: None, rest: Duration::ZERO }))).unwrap();
    assert_eq!(releasing.await.unwrap().unwrap(), Outcome::Released);
    tokio::time::sleep(CLAIM).await;
    play.silence().await;
}

#[tokio::test]
async fn a_claim_that_is_refused_is_a_loss() {
    let play = Play::new(Duration::from_secs(5));
    let record = begun(&play).await;
    let Sent::Claim(_, answer) = play.next().await else { panic!("no claim") };
    answer.send(Ok(reply(Ownership::No(Found::Other)))).unwrap();
    assert_eq!(tokio::time::timeout(SHORT, record.lost()).await.unwrap(), LostReason::Taken);
}

#[tokio::test]
async fn a_claim_that_fails_is_tried_again_and_the_hold_ends_in_time() {
    let play = Play::new(Duration::from_secs(5));
    let record = begun(&play).await;
    for _ in 0..2 {
        let Sent::Claim(_, answer) = play.next().await else { panic!("no claim") };
        answer.send(Err(fault(BackendErrorKind::Unavailable))).unwrap();
    }
    let Sent::Claim(_, _unanswered) = play.next().await else { panic!("no claim") };
    assert!(matches!(record.state(clock::now()), HoldState::AtRisk { .. }));
    assert_eq!(tokio::time::timeout(CLAIM, record.lost()).await.unwrap(), LostReason::Unreachable);
    assert!(clock::now() < record.deadline() + CLAIM);
}

#[tokio::test]
async fn what_was_known_before_a_reconnect_is_void() {
    let play = Play::new(Duration::from_secs(5));
    let (owner, _task) = queued(&play, spec("a", BRIEF)).await;
    play.pushes.tell(Push::Missed);
    let (_, answer) = play.take().await;
    let seen = Contention { remaining: Remaining::For(LEASE), holder: None };
    let (ticket, subscribers) = (Ticket(5), Subscribers::Count(1));
    answer
        .send(Ok(reply(AcquireReply::Queued { ticket, place: 0, missing: false, subscribers, seen })))
        .unwrap();
    push(&play, owner);
    let Sent::Claim(claimed, _answer) = play.next().await else { panic!("no claim") };
    assert_eq!(claimed, owner);
}

#[tokio::test]
async fn who_wants_the_whole_lease_claims_first() {
    let play = Play::new(Duration::from_secs(5));
    let whole = Spec { confirm_first: true, ..Spec::clone(&spec("a", BRIEF)) };
    let (owner, task) = queued(&play, Arc::new(whole)).await;
    push(&play, owner);
    let Sent::Claim(_, _answer) = play.next().await else { panic!("no claim") };
    assert!(!task.is_finished());
}

#[tokio::test]
async fn only_a_renewed_hold_of_a_lock_on_one_known_server_begins_early() {
    let play = Play::new(Duration::from_secs(5));
    let plain = Spec::clone(&spec("a", LEASE));
    assert!(!may_begin_early(&plain, &*play.fake), "it does not say who it is");
    play.fake.process.store(1, Ordering::Release);
    assert!(may_begin_early(&plain, &*play.fake));
    let fixed = Spec { kind: Lives::Fixed, ..plain.clone() };
    let reader = Spec { keys: plain.keys.clone().of_kind(Kind::RwLock), share: Share::READER, ..plain };
    assert!(!may_begin_early(&fixed, &*play.fake) && !may_begin_early(&reader, &*play.fake));
}

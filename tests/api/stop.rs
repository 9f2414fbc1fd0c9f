//! Requests to stop: their limits, and their effect on leaders and jobs. `all_kinds` tests their delivery.

use std::future::pending;

use leasehold::{Election, ErrorKind, Held, HoldState, Lock, LostReason, Once, Outcome, Slot, StopOutcome};
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client, client_without_push, redis_only};
use tokio::sync::mpsc;

use crate::support::{TIMEOUT, key, until_queued, within};

async fn ask(lock: &Lock, reason: &str) -> StopOutcome {
    lock.request_stop(&lock.inspect().await.unwrap(), reason).await.unwrap()
}

async fn ask_leader(election: &Election) {
    let leader = election.leader().await.unwrap().unwrap();
    assert_eq!(election.request_stop(&leader, "rotate").await.unwrap(), StopOutcome::Requested);
}

#[tokio::test]
async fn long_reason_is_rejected_before_anything_is_written() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    assert_eq!(ask(&lock, "").await, StopOutcome::Changed, "the lock is free");
    let _guard = acquire_free(&lock).await;
    let seen = lock.inspect().await.unwrap();
    let error = lock.request_stop(&seen, &"x".repeat(257)).await.unwrap_err();
    assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains("256"), "{error}");
    assert_eq!(lock.inspect().await.unwrap().held().unwrap().stop_reason(), None);
}

#[tokio::test]
async fn another_library_cannot_be_asked() {
    redis_only!("it writes a foreign value");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let key = key(&server, "a");
    admin.call(&["SET", &key, "theirs"]).await;
    assert_eq!(ask(&client(&server).await.lock("a").unwrap(), "").await, StopOutcome::Unsupported);
    assert_eq!(admin.call(&["GET", &key]).await.text(), "theirs");
}

#[tokio::test]
async fn holder_without_push_learns_from_its_renewal() {
    let server = Server::start().await;
    let lock = client_without_push(&server).await.lock("a").unwrap();
    let guard = acquire_free(&lock.renewed(leasehold_tests::ms(6_000)).unwrap()).await;
    assert_eq!(ask(&client(&server).await.lock("a").unwrap(), "why").await, StopOutcome::Requested);
    assert_eq!(within("the request arrives", TIMEOUT, guard.stop_requested()).await, "why");
}

#[tokio::test]
async fn request_follows_a_hand_off() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let hand_off = guard.hand_off().unwrap();
    assert_eq!(ask(&two.lock("a").unwrap(), "why").await, StopOutcome::Requested);
    let adopted = two.adopt(&hand_off).await.unwrap();
    assert_eq!(within("the request arrives", TIMEOUT, adopted.stop_requested()).await, "why");
}

#[tokio::test]
async fn request_affects_one_reader_and_outlasts_an_upgrade() {
    let server = Server::start().await;
    let lock = client(&server).await.rw_lock("a").unwrap();
    let asked = lock.read().await.unwrap();
    let other = lock.read().await.unwrap();
    let seen = lock.inspect().await.unwrap();
    let hold = seen.holds().iter().find(|hold| hold.holder().owner() == asked.owner_id()).unwrap();
    assert_eq!(lock.request_stop(hold, "why").await.unwrap(), StopOutcome::Requested);
    asked.confirm().await.unwrap();
    other.confirm().await.unwrap();
    assert_eq!((asked.stop_reason(), other.stop_reason()), (Some("why"), None));

    assert_eq!(other.release().await.unwrap(), Outcome::Released);
    asked.try_upgrade().await.unwrap().unwrap();
    assert_eq!(lock.inspect().await.unwrap().holds()[0].stop_reason(), Some("why"));
}

#[tokio::test]
async fn asked_leader_steps_down_and_campaigns_behind_the_others() {
    for cleans_up in [false, true] {
        let server = Server::start().await;
        let one = client(&server).await;
        let two = client(&server).await;
        let election = one.election("a").unwrap();
        let rival = two.election("a").unwrap();
        let (started, mut terms) = mpsc::unbounded_channel();
        let leader = tokio::spawn(async move {
            let lead = async |held: Held| {
                started.send(held.clone()).unwrap();
                if cleans_up {
                    held.stop_requested().await;
                    held.confirm().await.expect("the term has ended before its work");
                } else {
                    pending::<()>().await;
                }
                anyhow::Ok(())
            };
            election.run("one", lead).await
        });
        let first = terms.recv().await.unwrap();
        let candidate = tokio::spawn({
            let rival = rival.clone();
            async move { rival.campaign("two").await.unwrap() }
        });
        let lock = two.lock("a").unwrap();
        until_queued(&lock, 1).await;

        ask_leader(&rival).await;
        let second = within("the other candidate leads", TIMEOUT, candidate).await.unwrap();
        let lost = first.state() == HoldState::Lost(LostReason::SteppedDown);
        assert_eq!(lost, !cleans_up, "{:?}", first.state());
        until_queued(&lock, 1).await;
        assert_eq!(second.resign().await.unwrap(), Outcome::Released);
        let third = within("the first leader leads again", TIMEOUT, terms.recv()).await.unwrap();
        assert!(third.is_held() && !third.is_stop_requested() && !leader.is_finished());
        leader.abort();
    }
}

#[tokio::test]
async fn stopped_work_does_not_close_its_slot() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = Slot::named("monday", leasehold_tests::WEEK).unwrap();
    let stops_early = async |held: Held| {
        assert_eq!(ask(&lock, "maintenance").await, StopOutcome::Requested);
        held.confirm().await.unwrap();
        Ok::<_, ()>(held.is_stop_requested())
    };
    let Once::Ran(ran) = lock.once(&slot, stops_early).await.unwrap() else { panic!("the work did not run") };
    assert!(ran.output);
    assert_eq!(ran.record.unwrap_err().kind(), ErrorKind::Stopped);
    let job = lock.job_status().await.unwrap().unwrap();
    assert!(job.is_failed() && job.last_success().is_none());
    assert!(job.last_failure().unwrap().error().unwrap().contains("maintenance"), "{job:?}");

    assert_eq!(lock.once(&slot, async |_| Ok::<_, ()>(())).await.unwrap_err().kind(), ErrorKind::Exhausted);

    // Work that never looks for a request has run to its end, and must not run again.
    let finishes = async |held: Held| {
        assert_eq!(ask(&lock, "").await, StopOutcome::Requested);
        held.confirm().await.map(drop)
    };
    let Once::Ran(ran) = lock.once(&slot.clone().force(), finishes).await.unwrap() else {
        panic!("the slot is closed")
    };
    assert_eq!(ran.record.unwrap().attempt(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_run_fails_only_if_its_work_has_heeded_the_request() -> anyhow::Result<()> {
    let client = leasehold::memory::Store::new().client();
    let lock = client.lock("b")?;
    let all = client.all(["a", "b"])?;
    for checks_for_stop in [true, false] {
        let work = async |held: Held| {
            assert_eq!(ask(&lock, "why").await, StopOutcome::Requested);
            held.confirm().await?;
            Ok::<_, leasehold::Error>(checks_for_stop && held.is_stop_requested())
        };
        for done in [lock.run(&work).await?, all.run(|all| work(all.holds().last().unwrap().clone())).await?]
        {
            assert_eq!(done.is_stopped(), checks_for_stop);
            assert_eq!(
                done.into_result().err().map(|error| error.kind()),
                checks_for_stop.then_some(ErrorKind::Stopped)
            );
        }
    }
    Ok(())
}

//! Leader election.

use std::time::Duration;

use leasehold::{Election, ErrorKind, Leader, Leadership, LostReason, Outcome, Watch};
use leasehold_testkit::{Server, eventually, keys};
use leasehold_tests::{Limited, acquire_free, client, ms, redis_only, retry_if_late};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::support::{idle_client, until_queued, within};
use crate::watch::{SOON, assert_silent, next};

async fn election(server: &Server) -> Election {
    client(server).await.election("a").unwrap()
}

fn spawn_campaign(election: Election, value: &'static str) -> JoinHandle<Leadership> {
    tokio::spawn(async move { election.campaign(value).await.unwrap() })
}

/// Returns the term and value of the next leader.
async fn next_leader(leaders: &mut Watch<Option<Leader>>) -> (u64, String) {
    loop {
        if let Some(leader) = next(leaders).await {
            return (leader.term(), leader.value().to_owned());
        }
    }
}

#[tokio::test]
async fn candidates_lead_in_order_with_rising_terms() {
    let server = Server::start().await;
    let observer = election(&server).await;
    let lock = client(&server).await.lock("a").unwrap();
    let mut leaders = observer.observe();
    assert!(next(&mut leaders).await.is_none());
    assert!(observer.leader().await.unwrap().is_none());

    let mut leadership = election(&server).await.label("web-1").unwrap().campaign("one").await.unwrap();
    assert_eq!(observer.leader().await.unwrap().unwrap().holder().label(), Some("web-1"));
    assert_eq!(next_leader(&mut leaders).await, (leadership.token().sequence(), "one".to_owned()));
    let mut candidates = Vec::new();
    for (position, value) in (1..).zip(["two", "three"]) {
        candidates.push((value, spawn_campaign(election(&server).await, value)));
        until_queued(&lock, position).await;
    }
    for (value, candidate) in candidates {
        let previous = leadership.term();
        assert_eq!(leadership.resign().await.unwrap(), Outcome::Released);
        leadership = within("the next leader", SOON, candidate).await.unwrap();
        assert!(leadership.term() > previous);
        let leader = observer.leader().await.unwrap().unwrap();
        assert_eq!((leader.term(), leader.value()), (leadership.term(), leadership.value()));
        assert_eq!(next_leader(&mut leaders).await, (leadership.term(), value.to_owned()));
    }
    drop(leadership);
    assert!(next(&mut leaders).await.is_none());
}

#[tokio::test]
async fn a_limited_campaign_reports_the_leader_and_leaves_the_queue() {
    let server = Server::start().await;
    let one = election(&server).await;
    let two = election(&server).await;
    let lock = client(&server).await.lock("a").unwrap();
    let first = one.no_wait().campaign("one").await.unwrap();
    let busy = two.no_wait().campaign("two").await.unwrap_busy();
    assert_eq!(busy.holder().unwrap().client().unwrap().token(), first.term());
    assert!(retry_if_late(async || two.max_wait(ms(1_000)).campaign("two").await).await.is_busy());
    until_queued(&lock, 0).await;
    assert_eq!(two.no_wait().campaign(&"x".repeat(1_025)).await.unwrap_err().kind(), ErrorKind::Invalid);

    let resign = async {
        until_queued(&lock, 1).await;
        drop(first);
    };
    let (second, ()) = tokio::join!(async { two.max_wait(Duration::MAX).campaign("two").await }, resign);
    let second = second.unwrap();
    let leader = one.leader().await.unwrap().unwrap();
    assert_eq!((leader.term(), leader.value()), (second.term(), "two"));
}

#[tokio::test]
async fn observers_see_a_new_value_in_the_same_term() {
    let server = Server::start().await;
    let mut leaders = election(&server).await.observe();
    let mut leadership = election(&server).await.campaign("starting").await.unwrap();
    assert_eq!(next_leader(&mut leaders).await, (leadership.term(), "starting".to_owned()));
    leadership.set_value("ready").await.unwrap();
    assert_eq!(next_leader(&mut leaders).await, (leadership.term(), "ready".to_owned()));
    assert_eq!(leadership.set_value(&"x".repeat(1_025)).await.unwrap_err().kind(), ErrorKind::Invalid);
    assert_eq!(leadership.value(), "ready");
}

#[tokio::test(start_paused = true)]
async fn a_value_that_could_not_be_set_is_published_later() {
    let store = leasehold::memory::Store::new();
    let client = store.client();
    let mut leadership = client.election("a").unwrap().campaign("starting").await.unwrap();
    assert!(store.disconnect(&client));
    assert!(leadership.set_value("ready").await.unwrap_err().is_temporary());
    assert!(store.reconnect(&client));
    tokio::time::sleep(Duration::from_secs(31)).await;
    let leader = store.client().election("a").unwrap().leader().await.unwrap().unwrap();
    assert_eq!((leader.term(), leader.value()), (leadership.term(), "ready"));
    assert!(store.expire("a"));
    assert_eq!(leadership.set_value("late").await.unwrap_err().kind(), ErrorKind::Lost);
}

#[tokio::test(start_paused = true)]
async fn work_keeps_its_captured_state_across_limited_terms() {
    let election = leasehold::memory::Store::new().client().election("a").unwrap();
    let election = election.max_hold(Duration::from_secs(60)).unwrap();
    let (send_terms, mut sent_terms) = mpsc::unbounded_channel();
    // Spawning shows that the future is `Send`.
    let leader = tokio::spawn(async move {
        let mut terms = Vec::new();
        let work = async move |held: leasehold::Held| {
            terms.push(held.token());
            while terms.len() < 3 {
                std::future::pending::<()>().await;
            }
            send_terms.send(std::mem::take(&mut terms))
        };
        election.run_mut("me", work).await.unwrap();
    });
    leader.await.unwrap();
    let terms = sent_terms.recv().await.unwrap();
    assert!(terms.len() == 3 && terms.is_sorted_by(|a, b| a < b), "{terms:?}");
}

#[tokio::test]
async fn a_minimum_hold_delays_the_next_term() {
    let server = Server::start().await;
    let election = election(&server).await.min_hold(Duration::from_secs(3_600)).unwrap();
    assert_eq!(election.campaign("one").await.unwrap().resign().await.unwrap(), Outcome::Released);
    assert!(election.leader().await.unwrap().is_none());
    assert!(election.no_wait().campaign("two").await.is_busy());
}

#[tokio::test]
async fn a_value_is_returned_unchanged_up_to_its_limit() {
    let server = Server::start().await;
    let election = election(&server).await;
    for value in [String::new(), " a b\n\0é ".to_owned(), "x".repeat(1_024)] {
        let leadership = election.campaign(&value).await.unwrap();
        assert_eq!(election.leader().await.unwrap().unwrap().value(), value);
        assert_eq!(leadership.resign().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn an_oversized_value_is_rejected_before_anything_is_written() {
    let server = Server::dedicated().await;
    let error = election(&server).await.campaign(&"x".repeat(1_025)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert!(error.to_string().contains("1025 bytes"), "{error}");
    assert_eq!(keys(&mut server.admin().await).await, [""; 0]);
}

#[tokio::test]
async fn an_election_rejects_a_name_that_another_kind_uses() {
    let server = Server::start().await;
    let client = client(&server).await;
    let _permit = client.semaphore("pool", 2).unwrap().acquire().await.unwrap();
    let barrier = client.barrier("start", 2).unwrap();
    let _party = tokio::spawn(async move { barrier.wait().await });
    let at_barrier = client.election("start").unwrap();
    eventually("the party waits", SOON, async || at_barrier.leader().await.is_err()).await;
    for (name, noun) in [("pool", "semaphore"), ("start", "barrier")] {
        let election = client.election(name).unwrap();
        for error in [
            election.campaign("me").await.unwrap_err(),
            election.leader().await.unwrap_err(),
            election.observe().next().await.unwrap().unwrap_err(),
        ] {
            assert_eq!(error.kind(), ErrorKind::WrongKind);
            assert!(error.to_string().contains(noun), "{error}");
        }
    }
    client.close_within(SOON).await;
}

#[tokio::test]
async fn an_election_rejects_a_value_of_another_program() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let election = election(&server).await;
    let mut admin = server.admin().await;
    admin.call(&["SET", election.name(), "data"]).await;
    assert_eq!(election.leader().await.unwrap_err().kind(), ErrorKind::Foreign);
    assert_eq!(election.campaign("me").await.unwrap_err().kind(), ErrorKind::Foreign);
    // With an expiry, it is another library's lock.
    admin.call(&["PEXPIRE", election.name(), "60000"]).await;
    assert!(election.leader().await.unwrap().is_none());
}

#[tokio::test]
async fn a_value_is_never_attributed_to_another_holder() {
    let server = Server::start().await;
    let client = client(&server).await;
    let election = client.election("a").unwrap();
    let lock = client.lock("a").unwrap();
    let leadership = election.campaign("one").await.unwrap();
    assert_eq!(leadership.scope(election.campaign("two")).await.unwrap_err().kind(), ErrorKind::Invalid);

    // An adoption keeps the record, and changes its owner.
    let guard = leadership.scope(lock.acquire()).await.unwrap();
    assert_eq!(leadership.resign().await.unwrap(), Outcome::StillHeld);
    let adopted = lock.adopt(&guard.hand_off().unwrap()).await.unwrap();
    assert!(election.leader().await.unwrap().is_none());
    assert_eq!(adopted.release().await.unwrap(), Outcome::Released);

    let _plain = acquire_free(&lock).await;
    assert!(election.leader().await.unwrap().is_none());
}

#[tokio::test]
async fn an_observer_never_sees_an_older_term_after_a_newer_one() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let election = election(&server).await;
    let mut admin = server.admin().await;
    let first = election.campaign("old").await.unwrap();
    let copy = format!("{{{}}}:copy", election.name());
    let copy_hash = "redis.call('HSET', KEYS[2], unpack(redis.call('HGETALL', KEYS[1])))";
    admin.call(&["EVAL", copy_hash, "2", election.name(), &copy]).await;
    assert_eq!(first.resign().await.unwrap(), Outcome::Released);
    let second = election.campaign("new").await.unwrap();
    let mut leaders = idle_client(&server).await.election("a").unwrap().observe();
    assert_eq!(next_leader(&mut leaders).await, (second.term(), "new".to_owned()));

    // A failover to a replica that is behind has the same effect.
    admin.call(&["RENAME", &copy, election.name()]).await;
    assert_eq!(election.leader().await.unwrap().unwrap().value(), "old");
    assert!(next(&mut leaders).await.is_none());
    admin.call(&["DEL", election.name()]).await;
    assert_silent(&mut leaders, ms(100)).await;
    let third = election.campaign("newer").await.unwrap();
    assert_eq!(next_leader(&mut leaders).await, (third.term(), "newer".to_owned()));
}

#[tokio::test]
async fn run_campaigns_again_after_each_loss() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let candidate = election(&server).await.renewed(Duration::from_secs(9)).unwrap();
    let (started, mut terms) = mpsc::unbounded_channel();
    let running = tokio::spawn(async move {
        let mut calls = 0;
        let work = |held: leasehold::Held| {
            calls += 1;
            started.send(held.token().sequence()).unwrap();
            async move { if calls < 3 { std::future::pending().await } else { anyhow::Ok(()) } }
        };
        candidate.run("me", work).await.unwrap();
        calls
    });
    let mut previous = 0;
    for _ in 0..2 {
        let term = within("the next term", SOON, terms.recv()).await.unwrap();
        assert!(term > std::mem::replace(&mut previous, term));
        assert_eq!(
            lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(),
            leasehold::Evicted::Freed
        );
    }
    assert_eq!(within("the work", SOON, running).await.unwrap(), 3);
    assert!(lock.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn a_cancelled_campaign_leaves_the_queue() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let leadership = election(&server).await.campaign("one").await.unwrap();
    let candidate = spawn_campaign(election(&server).await, "two");
    until_queued(&lock, 1).await;
    candidate.abort();
    until_queued(&lock, 0).await;
    assert_eq!(leadership.resign().await.unwrap(), Outcome::Released);
    assert!(lock.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn a_leader_without_progress_loses_its_term() {
    let server = Server::start().await;
    let hung = election(&server).await.stall_after(ms(200)).unwrap().campaign("hung").await.unwrap();
    let next = within("the next term", SOON, spawn_campaign(election(&server).await, "next")).await.unwrap();
    assert_eq!(hung.lost().await, LostReason::Stalled);
    assert!(next.term() > hung.term());
}

#[tokio::test]
async fn a_leader_restores_a_value_that_the_server_has_lost() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let election = election(&server).await.renewed(ms(4_500)).unwrap();
    let leadership = election.campaign("one").await.unwrap();
    assert_eq!(server.admin().await.call(&["HDEL", election.name(), "leader"]).await.int(), 1);
    assert_eq!(next_leader(&mut election.observe()).await, (leadership.term(), "one".to_owned()));
}

#[tokio::test]
async fn a_full_server_accepts_the_value_of_a_queued_candidate() {
    redis_only!("configures the server");
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let mut admin = server.admin().await;
    let first = election(&server).await.campaign("one").await.unwrap();
    let second = spawn_campaign(election(&server).await, "two");
    until_queued(&lock, 1).await;
    assert_eq!(admin.call(&["CONFIG", "SET", "maxmemory", "1"]).await.error(), None);
    assert_eq!(first.resign().await.unwrap(), Outcome::Released);
    assert_eq!(within("the next term", SOON, second).await.unwrap().value(), "two");
}

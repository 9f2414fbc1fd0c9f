//! How the loops of elections and schedulers end, and what a leader's error does.

use std::cell::{Cell, RefCell};
use std::future::pending;

use leasehold::memory::Store;
use leasehold::{CancellationToken, ErrorKind, Held};
use leasehold_tests::cancelled_after;
use leasehold_tests::log::Log;
use tokio::time::{Instant, sleep, timeout};

use super::{HOUR, LIMIT, MINUTE, SECOND, ask, close_during, hourly};

type WorkResult = Result<(), &'static str>;

#[tokio::test(start_paused = true)]
async fn waiting_loops_return_ok_at_once_at_closing_and_fail_if_they_start_later() {
    let log = Log::capture();
    let store = Store::new();
    let client = store.client();
    let _leadership = store.client().election("a").unwrap().campaign("other").await.unwrap();
    let election = client.election("a").unwrap();
    let scheduler = client.lock("b").unwrap().scheduler(hourly()).unwrap();
    let run_both = async || {
        let leader = election.run("me", |_| pending::<WorkResult>());
        let job = scheduler.clone().run(|_, _| pending::<WorkResult>());
        let (leader, job) = tokio::join!(Box::pin(leader), Box::pin(job));
        [leader, job].map(|result| result.map_err(|error| error.kind()))
    };
    let start = Instant::now();
    assert_eq!(close_during(&client, run_both()).await, [Ok(()); 2]);
    assert_eq!((start.elapsed().as_secs(), store.waiters("a")), (1, 0));
    assert_eq!(run_both().await, [Err(ErrorKind::Closed); 2]);
    assert_eq!([log.warnings(), log.errors()].concat(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_scheduler_returns_ok_after_the_run_that_closing_has_stopped() {
    let client = Store::new().client();
    let scheduler = client.lock("a").unwrap().scheduler(hourly()).unwrap();
    let job = tokio::spawn(scheduler.run(async |held: Held, _| Err(held.stop_requested().await)));
    sleep(HOUR + SECOND).await;
    client.close_within(LIMIT).await;
    timeout(SECOND, job).await.unwrap().unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn until_ends_one_loop_after_its_run_without_a_request() {
    let client = Store::new().client();
    let lock = client.lock("a").unwrap();
    let work = async |held: Held, _| {
        sleep(MINUTE * 10).await;
        if held.is_stop_requested() { Err("stopped") } else { Ok(()) }
    };
    let start = Instant::now();
    lock.scheduler(hourly()).unwrap().until(cancelled_after(HOUR + MINUTE)).run(work).await.unwrap();
    assert_eq!(start.elapsed().as_secs() / 60, 70);
    assert!(lock.last_success().await.unwrap().is_some());
    drop(lock.no_wait().acquire().await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_returns_at_closing_is_replaced_at_once_without_an_alarm() {
    for result in [Ok(()), Err("interrupted")] {
        let log = Log::capture();
        let store = Store::new();
        let client = store.client();
        let election = client.election("a").unwrap();
        let lead = async |held: Held| {
            held.stop_requested().await;
            sleep(SECOND * 2).await;
            result
        };
        let start = Instant::now();
        let rival = async {
            sleep(SECOND / 2).await;
            let _leadership = store.client().election("a").unwrap().campaign("rival").await.unwrap();
            start.elapsed().as_secs()
        };
        let (ended, replaced) =
            tokio::join!(close_during(&client, election.run("me", lead)), Box::pin(rival));
        ended.unwrap();
        assert_eq!((replaced, [log.warnings(), log.errors()].concat()), (3, vec![]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_leaders_error_is_logged_and_ends_its_term_for_five_seconds() {
    let log = Log::capture();
    let store = Store::new();
    let election = store.client().election("a").unwrap();
    let start = Instant::now();
    let terms: RefCell<Vec<(u64, CancellationToken)>> = RefCell::default();
    let lead = async |held: Held| {
        terms.borrow_mut().push((start.elapsed().as_secs(), held.cancellation_token()));
        if terms.borrow().len() < 3 { Err(anyhow::anyhow!("disk full").context("no report")) } else { Ok(()) }
    };
    let during_pause = async {
        sleep(SECOND).await;
        assert!(store.holds("a").is_empty() && store.waiters("a") == 0);
    };
    tokio::join!(Box::pin(election.run("me", lead)), during_pause).0.unwrap();
    let terms: Vec<_> = terms.take().into_iter().map(|(at, token)| (at, token.is_cancelled())).collect();
    assert_eq!(terms, [(0, true), (5, true), (10, false)]);
    let errors = log.errors();
    assert!(errors.len() == 2 && errors[0].contains("no report: disk full"), "{errors:?}");
}

#[tokio::test(start_paused = true)]
async fn closing_ends_the_pause_after_a_leaders_error() {
    let _log = Log::capture();
    let client = Store::new().client();
    let election = client.election("a").unwrap();
    let start = Instant::now();
    close_during(&client, election.run("me", async |_| Err("disk full"))).await.unwrap();
    assert_eq!(start.elapsed().as_secs(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_steps_down_on_request_logs_no_alarm() {
    let log = Log::capture();
    let store = Store::new();
    let client = store.client();
    let election = client.election("a").unwrap();
    let terms = Cell::new(0);
    let lead = |_| {
        terms.set(terms.get() + 1);
        pending::<WorkResult>()
    };
    let operator = async {
        sleep(SECOND).await;
        ask(&store.client(), "a").await;
        sleep(SECOND * 2).await;
        client.close_within(LIMIT).await;
    };
    tokio::join!(Box::pin(election.run("me", lead)), Box::pin(operator)).0.unwrap();
    assert_eq!((terms.get(), log.containing("the term as the leader has ended").len()), (2, 2));
    assert_eq!([log.warnings(), log.errors()].concat(), [""; 0]);
}

//! Several locks as one.

use std::time::Duration;

use leasehold::{AllAttempt, Client, ErrorKind, Holder, Outcome};
use leasehold_testkit::{Fault, Proxy, Server, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, take};
use tokio::task::JoinSet;

use crate::kinds::SOON;

#[tokio::test]
async fn free_ones_are_taken_by_one_command_or_none_is() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let both = client.all(["b", "a"]).unwrap();
    // The server does not know the script before its first call.
    let _ = both.try_acquire().await.unwrap().acquired().unwrap().release().await.unwrap();
    let before = stats(&mut admin).await.scripts();
    let Some(guard) = both.try_acquire().await.unwrap().acquired() else { panic!("both are free") };
    assert_eq!(stats(&mut admin).await.scripts() - before, 1);
    let tokens: Vec<_> = guard.holds().map(leasehold::Held::token).collect();
    assert_eq!(tokens.len(), 2);
    assert_ne!(tokens[0].resource(), tokens[1].resource());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let one = take(&client.lock("b").unwrap()).await;
    let AllAttempt::Busy(busy) = both.try_acquire().await.unwrap() else { panic!("b is taken") };
    assert!(busy.holder().unwrap().client().is_some());
    assert!(client.lock("a").unwrap().inspect().await.unwrap().is_free(), "none of them is held");
    drop(one);
    for names in [vec![], vec!["a", "a"]] {
        assert_eq!(client.all(names).unwrap_err().kind(), ErrorKind::Invalid);
    }
}

#[tokio::test]
async fn case_m1_no_order_of_names_ends_in_a_deadlock() {
    let server = Server::start().await;
    let mut workers = JoinSet::new();
    for names in [["x", "y"], ["y", "x"]] {
        let client = client(&server).await;
        workers.spawn(async move {
            for _ in 0..200 {
                let guard = client.all(names).unwrap().acquire().await.unwrap();
                assert!(guard.is_held());
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            }
        });
    }
    tokio::time::timeout(4 * SOON, workers.join_all()).await.expect("all rounds end");
}

#[tokio::test]
async fn one_time_to_wait_counts_for_all_and_nothing_stays_behind() {
    let server = Server::start().await;
    let client = client(&server).await;
    let kept = take(&client.lock("c").unwrap()).await;
    let all = client.all(["a", "b", "c"]).unwrap();
    assert!(all.acquire_within(Duration::from_millis(300)).await.unwrap().is_busy());
    for name in ["a", "b"] {
        let lock = client.lock(name).unwrap();
        let _free = tokio::time::timeout(SOON, lock.acquire()).await.expect("it is given back").unwrap();
    }
    drop(kept);
}

#[tokio::test]
async fn what_stands_in_the_way_is_told_as_by_a_single_lock() {
    let server = Server::start().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let all = client.all(["a", "b", "c"]).unwrap();
    let rests = client.lock("b").unwrap().min_hold(SOON).unwrap();
    assert_eq!(take(&rests).await.release().await.unwrap(), Outcome::Released);
    let AllAttempt::Busy(busy) = all.try_acquire().await.unwrap() else { panic!("b rests") };
    assert!(matches!(busy.holder(), Some(Holder::Resting(_))), "{busy}");

    let (b, c) = (inspector.key("b"), inspector.key("c"));
    inspector.admin.call(&["DEL", &b]).await;
    inspector.admin.call(&["SET", &c, "x"]).await;
    let error = all.try_acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::Foreign, Some(&*c)));
    inspector.admin.call(&["DEL", &c]).await;
    let _permit = client.semaphore("b", 1).unwrap().acquire().await.unwrap();
    let error = all.try_acquire().await.unwrap_err();
    assert_eq!((error.kind(), error.lock()), (ErrorKind::WrongKind, Some(&*b)));
}

/// Whether it asks about one hold: EVALSHA, the script, 1 key, and three arguments.
fn asks_about_one(words: &[Vec<u8>]) -> bool {
    words.len() == 7 && words[2] == b"1"
}

/// As a single lock does: three tries in vain are no answer.
#[tokio::test]
async fn an_outage_ends_no_wait_for_several_and_costs_none_that_is_held() {
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let behind = Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
    let both = behind.all(["a", "b"]).unwrap();
    let mut left = 4;
    proxy.on_request(move |request| {
        let strikes = request.script.is_some() && left > 0;
        left -= i32::from(strikes);
        strikes.then_some(Fault::Lost)
    });
    let guard = tokio::time::timeout(SOON, both.acquire()).await.expect("it goes on trying").unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    // All that is asked about a hold is lost.
    let kept = take(&client(&server).await.lock("b").unwrap()).await;
    let waiting = tokio::spawn(async move { both.acquire().await });
    Inspector::on(&server).await.queue_is("b", 1).await;
    proxy.on_request(|request| asks_about_one(request.words).then_some(Fault::Lost));
    drop(kept);
    let guard = tokio::time::timeout(SOON, waiting).await.expect("it is handed over").unwrap().unwrap();
    assert!(guard.is_held());
}

/// One try alone would take three times the time that a command may.
#[tokio::test]
async fn a_silent_server_does_not_lengthen_the_wait_for_several() {
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let behind = Client::builder(&proxy.url()).prefix(server.prefix()).command_timeout(SOON);
    let both = behind.connect().await.unwrap().all(["a", "b"]).unwrap();
    proxy.on_request(|request| request.script.map(|_| Fault::Late(4 * SOON)));
    let tried = tokio::time::timeout(SOON, both.acquire_within(Duration::from_millis(300))).await;
    assert_eq!(tried.expect("it ends").unwrap_err().kind(), ErrorKind::TimedOut);
}

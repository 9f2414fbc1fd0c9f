//! Waiting until so much was counted down, or so many have come.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Fault, Proxy, PushFault, Server, eventually, stats};
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;
use tokio::task::JoinSet;

use crate::kinds::SOON;

#[tokio::test]
async fn case_c1_all_who_wait_are_let_go() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let mut clients = Vec::new();
    for _ in 0..5 {
        clients.push(client(&server).await);
    }
    let ready = clients[0].latch("ready").unwrap();
    assert!(ready.close(2).await.unwrap());
    assert!(!ready.close(5).await.unwrap(), "it is closed already");
    let mut waiting = JoinSet::new();
    for n in 0..100 {
        let ready = clients[n % 5].latch("ready").unwrap();
        waiting.spawn(async move { ready.wait().await.unwrap() });
    }
    let queue = format!("{{{}}}:queue", ready.name());
    eventually("all of them wait", SOON, async || admin.call(&["ZCARD", &queue]).await.int() == 100).await;
    let before = stats(&mut admin).await.scripts();
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(stats(&mut admin).await.scripts(), before, "no command while idle");

    assert_eq!(ready.count_down().await.unwrap(), 1);
    assert!(!ready.wait_within(Duration::from_millis(300)).await.unwrap());
    assert_eq!(ready.count_down().await.unwrap(), 0);
    tokio::time::timeout(SOON, waiting.join_all()).await.expect("all are let go");
    assert_eq!(ready.count_down().await.unwrap(), 0, "an open latch stays open");
    assert_eq!(ready.count().await.unwrap(), 0);
    ready.wait().await.unwrap();
}

/// One check is sent for all of them, and its answer names nobody else. One a second would take 100 s.
#[tokio::test]
async fn a_hundred_of_one_client_go_at_once_when_the_word_or_the_queue_was_lost() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let (proxy, other) = (Proxy::to(&server), client(&server).await);
    let behind = Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
    proxy.on_push(|_| Some(PushFault::Lost));
    let mut inspector = Inspector::on(&server).await;
    for lost in ["the word", "the queue"] {
        let ready = other.latch("ready").unwrap();
        assert!(ready.close(1).await.unwrap());
        let mut waiting = JoinSet::new();
        for _ in 0..100 {
            let ready = behind.latch("ready").unwrap();
            waiting.spawn(async move { ready.wait().await.unwrap() });
        }
        inspector.queue_is("ready", 100).await;
        if lost == "the word" {
            assert_eq!(ready.count_down().await.unwrap(), 0);
        } else {
            admin.call(&["FLUSHDB"]).await;
        }
        assert!(waiting.try_join_next().is_none());
        proxy.cut();
        tokio::time::timeout(SOON, waiting.join_all()).await.expect(lost);
    }
}

/// They wait in the client that counts, so that nothing but the answer tells them; and that one came too late.
#[tokio::test]
async fn who_waits_beside_the_last_count_goes_though_its_answer_was_not_read() {
    let server = Server::own().await;
    let proxy = Proxy::to(&server);
    let client = Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
    let ready = client.latch("ready").unwrap();
    assert!(ready.close(1).await.unwrap());
    let mut waiting = JoinSet::new();
    for _ in 0..3 {
        let ready = ready.clone();
        waiting.spawn(async move { ready.wait().await.unwrap() });
    }
    Inspector::on(&server).await.queue_is("ready", 3).await;
    let mut first = true;
    proxy.on_request(move |request| {
        let strikes = request.script.is_some() && std::mem::take(&mut first);
        strikes.then_some(Fault::Late(Duration::from_millis(1_500)))
    });
    assert_eq!(ready.count_down().await.unwrap(), 0);
    tokio::time::timeout(SOON / 3, waiting.join_all()).await.expect("they look at once");
}

#[tokio::test]
async fn case_c5_as_many_as_it_is_for_leave_together() {
    let server = Server::start().await;
    let (a, b) = (client(&server).await, client(&server).await);
    let (a, b) = (a.barrier("start", 3).unwrap(), b.barrier("start", 3).unwrap());
    for _ in 0..3 {
        assert!(!a.wait_within(Duration::from_millis(300)).await.unwrap(), "whoever left is not counted");
        let mut parties = JoinSet::new();
        for barrier in [a.clone(), b.clone()] {
            parties.spawn(async move { barrier.wait().await.unwrap() });
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(parties.try_join_next().is_none(), "one is missing");
        tokio::time::timeout(SOON, b.wait()).await.expect("all are there").unwrap();
        tokio::time::timeout(SOON, parties.join_all()).await.expect("they leave together");
    }
}

/// Two wait in one client and the last one comes from another: first the answer to that one is lost, then the message to
/// the two.
#[tokio::test]
async fn case_c5_who_was_let_go_learns_it_when_the_word_was_lost() {
    let server = Server::own().await;
    let proxies = [Proxy::to(&server), Proxy::to(&server)];
    let mut barriers = Vec::new();
    for proxy in &proxies {
        let client = Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
        barriers.push(client.barrier("start", 3).unwrap());
    }
    let mut inspector = Inspector::on(&server).await;
    for lost in ["nothing", "the answer", "the message"] {
        let mut parties = JoinSet::new();
        for _ in 0..2 {
            let barrier = barriers[0].clone();
            parties.spawn(async move { barrier.wait().await.unwrap() });
        }
        inspector.queue_is("start", 2).await;
        match lost {
            "the answer" => {
                let mut first = true;
                proxies[1].on_request(move |request| {
                    let strikes = request.script.is_some() && std::mem::take(&mut first);
                    strikes.then_some(Fault::Unanswered)
                });
            }
            "the message" => proxies[0].on_push(|_| Some(PushFault::Lost)),
            _ => {}
        }
        tokio::time::timeout(SOON, barriers[1].wait()).await.expect(lost).unwrap();
        if lost == "the message" {
            assert!(parties.try_join_next().is_none());
            proxies[0].cut();
        }
        tokio::time::timeout(SOON, parties.join_all()).await.expect(lost);
        assert_eq!(inspector.queued("start").await, 0, "{lost}: the next party begins with nobody");
    }
}

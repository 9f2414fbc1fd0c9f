//! The cyclic barrier.

use std::time::Duration;

use leasehold_testkit::{Fault, Proxy, PushFault, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{builder_through, client, client_builder, own_process, redis_only};
use tokio::task::JoinSet;

use crate::support::TIMEOUT;

#[tokio::test]
async fn barrier_releases_when_all_parties_arrive() {
    let server = Server::start().await;
    let (a, b) = (client(&server).await, client(&server).await);
    let (a, b) = (a.barrier("start", 3).unwrap(), b.barrier("start", 3).unwrap());
    for _ in 0..3 {
        assert!(
            a.wait_timeout(Duration::from_millis(300)).await.unwrap().is_err(),
            "a party that timed out is not counted"
        );
        // It leaves the queue in the background, and counts until then.
        Inspector::on(&server).await.wait_for_queue_len("start", 0).await;
        let mut parties = JoinSet::new();
        for barrier in [a.clone(), b.clone()] {
            parties.spawn(async move { barrier.wait().await.unwrap() });
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(parties.try_join_next().is_none(), "one party is missing");
        tokio::time::timeout(TIMEOUT, b.wait()).await.expect("the last party passes").unwrap();
        tokio::time::timeout(TIMEOUT, parties.join_all()).await.expect("all parties pass");
    }
}

/// There are more parties than one script releases.
#[tokio::test]
async fn barrier_releases_150_parties_together() {
    own_process!();
    let server = Server::start().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let mut parties = JoinSet::new();
    let arrive = |n: usize| {
        let barrier = clients[n % 3].barrier("a", 150).unwrap();
        async move { barrier.wait().await.unwrap() }
    };
    for n in 0..149 {
        parties.spawn(arrive(n));
    }
    let mut inspector = Inspector::on(&server).await;
    inspector.wait_for_queue_len("a", 149).await;
    assert!(parties.try_join_next().is_none(), "one party is missing");
    tokio::time::timeout(TIMEOUT, arrive(149)).await.expect("the last party passes");
    tokio::time::timeout(TIMEOUT, parties.join_all()).await.expect("all parties pass");
    eventually("the barrier resets", TIMEOUT, async || inspector.queued("a").await == 0).await;
}

/// Two parties wait in one client and the third arrives from another. The test loses first the reply to the
/// third party, then the message to the other two.
#[tokio::test]
async fn barrier_parties_recover_from_a_lost_reply_or_message() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let proxies = [Proxy::to(&server), Proxy::to(&server)];
    let mut barriers = Vec::new();
    for proxy in &proxies {
        let client = builder_through(proxy.detour(), &server).connect().await.unwrap();
        barriers.push(client.barrier("start", 3).unwrap());
    }
    let mut inspector = Inspector::on(&server).await;
    for lost in ["nothing", "the reply", "the message"] {
        let mut parties = JoinSet::new();
        for _ in 0..2 {
            let barrier = barriers[0].clone();
            parties.spawn(async move { barrier.wait().await.unwrap() });
        }
        inspector.wait_for_queue_len("start", 2).await;
        match lost {
            "the reply" => {
                let mut first = true;
                proxies[1].on_request(move |request| {
                    let inject = request.script.is_some() && std::mem::take(&mut first);
                    inject.then_some(Fault::ReplyLost)
                });
            }
            "the message" => proxies[0].on_push(|_| Some(PushFault::Lost)),
            _ => {}
        }
        tokio::time::timeout(TIMEOUT, barriers[1].wait()).await.expect(lost).unwrap();
        if lost == "the message" {
            assert!(parties.try_join_next().is_none());
            proxies[0].cut();
        }
        tokio::time::timeout(TIMEOUT, parties.join_all()).await.expect(lost);
        assert_eq!(inspector.queued("start").await, 0, "{lost}: the next round starts with an empty queue");
    }
}

#[tokio::test]
async fn polling_parties_pass_a_barrier() {
    let server = Server::start().await;
    let (one, polling) =
        (client(&server).await, client_builder(&server).without_push().connect().await.unwrap());
    for _ in 0..3 {
        let mut parties = JoinSet::new();
        for client in [&polling, &polling, &one] {
            let barrier = client.barrier("start", 3).unwrap();
            parties.spawn(async move { barrier.wait().await.unwrap() });
        }
        tokio::time::timeout(TIMEOUT, parties.join_all()).await.expect("all parties pass");
    }
}

/// The barrier opens before the timeout, but the next regular poll is due only after it.
#[tokio::test]
async fn polling_party_checks_once_more_at_its_timeout() {
    let server = Server::start().await;
    let (one, polling) =
        (client(&server).await, client_builder(&server).without_push().connect().await.unwrap());
    let barrier = polling.barrier("start", 2).unwrap();
    let waiter =
        tokio::spawn(async move { barrier.wait_timeout(Duration::from_secs(1)).await.unwrap().is_ok() });
    Inspector::on(&server).await.wait_for_queue_len("start", 1).await;
    one.barrier("start", 2).unwrap().wait().await.unwrap();
    assert!(waiter.await.unwrap());
}

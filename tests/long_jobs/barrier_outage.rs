//! A barrier party or latch waiter is released, but an outage keeps that from its client.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use leasehold::{Error, ErrorKind};
use leasehold_testkit::{Fault, Proxy, PushFault, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{builder_through, client, ms};

use crate::long_jobs::{SOON, with_timeout};

const SHORT: Duration = Duration::from_secs(20);
const LONG: Duration = Duration::from_secs(3_600);

/// Loses all messages and the replies to all scripts. Returns the number of scripts since.
fn lose_replies(proxy: &Proxy) -> Arc<AtomicUsize> {
    let scripts = Arc::new(AtomicUsize::new(0));
    let counter = scripts.clone();
    proxy.on_push(|_| Some(PushFault::Lost));
    proxy.on_request(move |request| {
        request.script?;
        counter.fetch_add(1, Ordering::SeqCst);
        Some(Fault::ReplyLost)
    });
    scripts
}

/// Returns the results of two parties of one client, whose release is followed by `outage` on the server's clock.
/// Returns none if the clock cannot be stepped.
async fn results_after(outage: Duration, polls: bool) -> Vec<Result<(), Error>> {
    let Some((server, clock)) = Server::builder().with_clock().await else { return Vec::new() };
    let (proxy, mut inspector) = (Proxy::to(&server), Inspector::on(&server).await);
    let builder = builder_through(proxy.detour(), &server).lease(ms(12_000));
    let cut_off = if polls { builder.without_push() } else { builder }.connect().await.unwrap();
    let last = client(&server).await.barrier("start", 3).unwrap();
    let parties = [(); 2].map(|()| {
        let barrier = cut_off.barrier("start", 3).unwrap();
        tokio::spawn(async move { barrier.wait().await })
    });
    inspector.wait_for_queue_len("start", 2).await;
    if !polls {
        inspector.wait_until_subscribed("start").await;
    }
    // Replies arrive in order, so both parties have their tickets after this call.
    cut_off.latch("other").unwrap().count().await.unwrap();

    let scripts = lose_replies(&proxy);
    with_timeout(last.wait()).await.unwrap();
    if polls {
        let before = scripts.load(Ordering::SeqCst);
        eventually("a poll has run", SOON, async || scripts.load(Ordering::SeqCst) >= before + 2).await;
    }
    clock.set_ahead(&server, outage).await;
    proxy.on_request(|_| None);
    proxy.cut();

    let mut results = Vec::new();
    for party in parties {
        results.push(with_timeout(party).await.unwrap());
    }
    assert_eq!(inspector.queued("start").await, 0, "a released party counts towards the next group");
    results
}

#[tokio::test]
async fn released_barrier_parties_leave_after_a_short_outage() {
    let (polling, subscribed) = tokio::join!(results_after(SHORT, true), results_after(SHORT, false));
    for result in polling.into_iter().chain(subscribed) {
        result.unwrap();
    }
}

#[tokio::test]
async fn polling_barrier_parties_fail_after_a_long_outage() {
    for result in results_after(LONG, true).await {
        assert_eq!(result.unwrap_err().kind(), ErrorKind::Lost);
    }
}

#[tokio::test]
async fn subscribed_barrier_parties_fail_after_a_long_outage() {
    for result in results_after(LONG, false).await {
        assert_eq!(result.unwrap_err().kind(), ErrorKind::Lost);
    }
}

/// The waiter never learns its ticket, which would show that it belongs to the earlier latch.
#[tokio::test]
async fn latch_waiter_leaves_if_the_latch_opened_and_closed_during_an_outage() {
    let server = Server::dedicated().await;
    let (proxy, mut inspector) = (Proxy::to(&server), Inspector::on(&server).await);
    let cut_off = builder_through(proxy.detour(), &server).without_push().connect().await.unwrap();
    let (latch, waiting) = (client(&server).await.latch("ready").unwrap(), cut_off.latch("ready").unwrap());
    // This loads the script.
    waiting.wait().await.unwrap();
    assert!(latch.try_close(1).await.unwrap().is_ok());
    lose_replies(&proxy);
    let waiter = tokio::spawn(async move { waiting.wait().await });
    inspector.wait_for_queue_len("ready", 1).await;
    proxy.on_request(|request| request.script.map(|_| Fault::Lost));
    tokio::time::sleep(ms(1_000)).await;

    assert_eq!(latch.count_down().await.unwrap(), 0);
    assert!(latch.try_close(1).await.unwrap().is_ok());
    // The side keys expire in a long outage.
    let (queue, waiters) = (inspector.side_key("ready", "queue"), inspector.side_key("ready", "waiters"));
    inspector.admin.call(&["DEL", &queue, &waiters]).await;
    proxy.on_request(|_| None);
    with_timeout(waiter).await.unwrap().unwrap();
}

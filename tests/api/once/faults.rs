//! Slots while requests are lost and the server is unreachable.

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::{Fault, Proxy, Relay, Server, eventually};
use leasehold_tests::{builder_through, builder_via, client, ms, redis_only};

use super::support::{close, is_open, must_not_run, named, ran};
use crate::support::{TIMEOUT, within};

/// Applies `faults` to the next requests that write to the slot `x`, which have its ID as an argument.
fn inject<const N: usize>(proxy: &Proxy, faults: [Fault; N]) {
    let mut faults = faults.into_iter();
    proxy.on_request(move |request| {
        request.args.contains(&b"slot=x".to_vec()).then(|| faults.next()).flatten()
    });
}

#[tokio::test]
async fn a_repeated_request_counts_one_attempt() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let client =
        builder_through(proxy.detour(), &server).retry(ms(5), ms(20), ms(1)).connect().await.unwrap();
    let lock = client.lock("report").unwrap();
    close(&lock, &named("load the scripts")).await;
    inject(&proxy, [Fault::ReplyLost, Fault::ReplyLost, Fault::Duplicated]);
    assert_eq!(close(&lock, &named("x").attempts(1).unwrap()).await.attempt(), 1);
    assert_eq!(proxy.counts().faults, 3);
    assert!(lock.job_status().await.unwrap().unwrap().last_failure().is_none());
}

#[tokio::test]
async fn the_record_is_retried_while_the_hold_lasts() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let client =
        builder_through(proxy.detour(), &server).retry(ms(5), ms(20), ms(1)).connect().await.unwrap();
    let lock = client.lock("report").unwrap();
    close(&lock, &named("load the scripts")).await;
    // More than the three attempts of other requests.
    let faults = [Fault::Lost, Fault::Lost, Fault::Lost, Fault::ReplyLost, Fault::Duplicated];
    let work = async |held: leasehold::Held| {
        inject(&proxy, faults);
        Ok::<_, ()>(held.token().sequence())
    };

    let done = ran(lock.once(&named("x"), work).await);
    assert_eq!(proxy.counts().faults, 5);
    assert_eq!((done.record.unwrap().token(), done.release.unwrap()), (done.output, Outcome::Released));
}

#[tokio::test]
async fn a_holder_that_is_cut_off_keeps_its_output_and_leaves_the_slot_open() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let cut_off = builder_via(&relay, &server).lease(ms(1_000)).command_timeout(ms(300));
    let lock = cut_off.connect().await.unwrap().lock("report").unwrap();
    let done = ran(lock
        .once(&named("x"), async |_| {
            relay.refuse();
            relay.cut();
            Ok::<_, ()>("pages")
        })
        .await);
    assert_eq!((done.output, done.record.unwrap_err().kind()), ("pages", ErrorKind::Lost));

    let other = client(&server).await.lock("report").unwrap();
    assert!(is_open(&other, &named("x")).await);
    within("the next caller", TIMEOUT, close(&other, &named("x"))).await;
}

#[tokio::test]
async fn once_outlasts_an_outage_that_fails_try_once() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let proxy = Proxy::to(&server);
    let client =
        builder_through(proxy.detour(), &server).retry(ms(5), ms(20), ms(1)).connect().await.unwrap();
    let lock = client.lock("report").unwrap();
    proxy.on_request(|request| request.script.map(|_| Fault::Lost));
    let error = lock.no_wait().once(&named("x"), must_not_run).await.unwrap_err();
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");

    let before = proxy.counts().faults;
    let caller = tokio::spawn(async move { close(&lock, &named("x")).await });
    eventually("five more attempts have failed", TIMEOUT, async || proxy.counts().faults >= before + 5).await;
    proxy.on_request(|_| None);
    within("the caller", TIMEOUT, caller).await.unwrap();
}

//! Slots while requests are lost or repeated.

use leasehold::Outcome;
use leasehold_testkit::{Fault, Proxy, Server};
use leasehold_tests::{COMMAND_TIMEOUT, builder_through, ms, redis_only};

use super::support::{close, named, ran};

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
    let builder = builder_through(proxy.detour(), &server).command_timeout(COMMAND_TIMEOUT);
    let client = builder.retry(ms(5), ms(20), ms(1)).connect().await.unwrap();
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
    let builder = builder_through(proxy.detour(), &server).command_timeout(COMMAND_TIMEOUT);
    let client = builder.retry(ms(5), ms(20), ms(1)).connect().await.unwrap();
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

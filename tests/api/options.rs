//! The options that several primitives share.

use std::time::Duration;

use leasehold::{Error, HoldOptions, Outcome, Seen};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, acquire_free, client, ms, retry_if_late};

use crate::support::until_queued;

const LEASE: Duration = Duration::from_secs(77);
const HOUR: Duration = Duration::from_secs(3_600);

fn configure<P: HoldOptions>(primitive: Result<P, Error>, is_anonymous: bool) -> P {
    let primitive = primitive.unwrap().renewed(LEASE).unwrap().label("batch").unwrap();
    if is_anonymous { primitive.anonymous() } else { primitive }
}

#[tokio::test]
async fn one_function_sets_the_options_of_every_primitive() {
    for is_anonymous in [false, true] {
        let server = Server::start().await;
        let client = client(&server).await;
        let schema = client.rw_lock("d");
        let permits = client.semaphore("e", 2);
        let schema = configure(schema, is_anonymous);
        let permits = configure(permits, is_anonymous);
        let _holds = (
            configure(client.lock("a"), is_anonymous).acquire().await.unwrap(),
            configure(client.all(["b"]), is_anonymous).acquire().await.unwrap(),
            configure(client.election("c"), is_anonymous).campaign("me").await.unwrap(),
            schema.read().await.unwrap(),
            permits.acquire().await.unwrap(),
        );
        let mut holds =
            [schema.inspect().await.unwrap().holds(), permits.inspect().await.unwrap().holds()].concat();
        for name in ["a", "b", "c"] {
            holds.extend(client.lock(name).unwrap().inspect().await.unwrap().held().cloned());
        }
        assert_eq!(holds.len(), 5);
        for holder in holds.iter().map(leasehold::SeenHold::holder) {
            assert_eq!((holder.lease(), holder.label()), (Some(LEASE), (!is_anonymous).then_some("batch")));
            assert_eq!(holder.process().is_none(), is_anonymous);
        }
    }
}

#[tokio::test]
async fn a_multi_lock_reserves_its_locks_only_if_it_got_all_of_them() {
    let server = Server::start().await;
    let client = client(&server).await;
    let a = client.lock("a").unwrap();
    let b = client.lock("b").unwrap();
    let all = client.all(["a", "b"]).unwrap().min_hold(HOUR).unwrap();
    let holder = acquire_free(&b).await;
    assert!(retry_if_late(async || all.max_wait(ms(1_000)).acquire().await).await.is_busy());
    assert_eq!(acquire_free(&a).await.release().await.unwrap(), Outcome::Released);

    let release = async {
        until_queued(&b, 1).await;
        drop(holder);
    };
    let (after_a_wait, ()) = tokio::join!(all.acquire(), release);
    assert_eq!(after_a_wait.unwrap().release().await.unwrap(), Outcome::Released);
    let at_once = client.all(["c", "d"]).unwrap().min_hold(HOUR).unwrap().acquire().await.unwrap();
    assert_eq!(at_once.release().await.unwrap(), Outcome::Released);
    for name in ["a", "b", "c", "d"] {
        assert!(matches!(client.lock(name).unwrap().inspect().await.unwrap(), Seen::Resting(_)), "{name}");
    }
}

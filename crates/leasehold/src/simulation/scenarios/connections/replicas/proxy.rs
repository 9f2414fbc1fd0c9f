//! A declared proxy, which can move a connection to a primary that lacks a write.

use super::*;
use crate::{Ack, Guard, Topology};

/// Awaits `acquisition`, during whose `WAIT` the server behind the connection stops having the hold.
async fn assert_acquires_again(f: &Fixture, acquisition: impl Future<Output = Guard>) {
    let lose_write = async {
        sleep(MOMENT).await;
        assert!(f.has(0, NAME));
        f.admin(0..1, &["DEL", NAME]);
    };
    let (guard, ()) = tokio::join!(acquisition, lose_write);
    assert!(f.has(0, NAME), "the acquisition has succeeded without its hold");
    release(guard).await;
}

async fn lock_behind_proxy(f: &Fixture) -> Lock {
    let lock = used_client(f, f.builder().topology(Topology::Proxy).acknowledge(Ack::replicas(1))).await.1;
    delay_replica(f, MOMENT * 2);
    lock
}

#[test]
fn a_free_lock_is_read_again_after_its_wait() {
    Fixture::run(OneAddress, async |f| {
        let lock = lock_behind_proxy(&f).await;
        assert_acquires_again(&f, async { lock.acquire().await.unwrap() }).await;
    });
}

#[test]
fn a_lock_that_was_recently_refused_is_read_again_after_its_wait() {
    Fixture::run(OneAddress, async |f| {
        let lock = lock_behind_proxy(&f).await;
        let first = hold(&lock).await;
        assert!(lock.no_wait().acquire().await.unwrap_err().busy().is_some());
        release(first).await;
        assert_acquires_again(&f, async { lock.acquire().await.unwrap() }).await;
    });
}

#[test]
fn a_claimed_grant_is_read_again_after_its_wait() {
    Fixture::run(OneAddress, async |f| {
        let lock = lock_behind_proxy(&f).await;
        let first = hold(&lock).await;
        let waiter = f.queue(&lock).await;
        sleep(SECOND * 2).await;
        release(first).await;
        assert_acquires_again(&f, async { waiter.await.unwrap().unwrap() }).await;
    });
}

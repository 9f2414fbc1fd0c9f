//! The rule that a stale holder cannot keep its successor waiting.

use std::future::poll_fn;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;

use futures_util::future::{join, join_all};

use super::harness::{Harness, Violation, expect_stale, violation, yield_now};
use crate::store::FencedStore;

const RULE: &str = "a claim waits only for operations that are already open";

/// The suite cannot hold a write open. With only four writers, short writes leave so many gaps that a claim
/// gets through even in an unfair store.
const WRITERS: usize = 8;

/// The number of accepted writes before the claim begins, so that the writers overlap by then.
const HEAD_START: usize = 2 * WRITERS;

/// The number of accepted writes after the claim begins at which the claim counts as starved. A fair store
/// accepts a few per writer: those that are open, and those that start while the claim is on its way.
const LIMIT: usize = 250;

/// The number of rounds that must agree. A loaded machine can delay one claim in a fair store, and one claim
/// in an unfair store can find a gap between the writes.
const MAJORITY: usize = 3;

/// A stale holder that runs overlapping writes does not starve the next claim.
pub(super) async fn starvation<S: FencedStore>(run: &Harness<'_, S>) -> Result<(), Violation> {
    let mut served = 0;
    let mut starved = 0;
    while served < MAJORITY {
        if is_starved(run, &format!("starvation/{}", served + starved)).await? {
            starved += 1;
        } else {
            served += 1;
        }
        if starved == MAJORITY {
            let detail = format!("accepted {LIMIT} writes of the previous holder while a newer claim waited");
            return Err(violation(RULE, &detail));
        }
    }
    Ok(())
}

/// Runs one round. The writers stop at the limit, which lets a starved claim finish.
async fn is_starved<S: FencedStore>(run: &Harness<'_, S>, resource: &str) -> Result<bool, Violation> {
    let old = run.claim(RULE, &run.token(resource, 1, 1)?).await?;
    let successor = run.token(resource, 2, 2)?;
    run.write(RULE, &old, b"old").await?;
    // Let a pool open a connection for each writer and for the claim. In a smaller pool, the claim gets one
    // when a write ends.
    for read in join_all((0..=WRITERS).map(|_| run.read(RULE, &old))).await {
        read?;
    }

    let accepted = &AtomicUsize::new(0);
    let writing = &AtomicUsize::new(WRITERS);
    let old = &old;
    let stop_at = &AtomicUsize::new(usize::MAX);
    let writer = |index: usize| async move {
        // Writers that run in step would leave gaps in which no write is open.
        for _ in 0..index {
            yield_now().await;
        }
        // Any error ends a writer, because a store may also reject concurrent writes as conflicts.
        while accepted.load(Relaxed) < stop_at.load(Relaxed) && run.store.write(old, b"old").await.is_ok() {
            accepted.fetch_add(1, Relaxed);
            // Let the claim run even if the store's calls never wait.
            yield_now().await;
        }
        writing.fetch_sub(1, Relaxed);
    };
    let claim = async {
        // This needs no waker, because `join` polls it whenever it has polled the writers.
        let may_begin = || accepted.load(Relaxed) >= HEAD_START || writing.load(Relaxed) == 0;
        poll_fn(|_| if may_begin() { Poll::Ready(()) } else { Poll::Pending }).await;
        let limit = accepted.load(Relaxed) + LIMIT;
        stop_at.store(limit, Relaxed);
        let claimed = run.claim(RULE, &successor).await;
        stop_at.store(0, Relaxed);
        claimed.map(|_| accepted.load(Relaxed) >= limit)
    };
    let (_, starved) = join(join_all((0..WRITERS).map(writer)), claim).await;
    let starved = starved?;
    expect_stale(RULE, run.store.write(old, b"late").await, 2)?;
    Ok(starved)
}

//! Raises a mark in a transaction of its own.
//!
//! A claim may have to wait for the previous holder's transactions. It does so in several short *attempts*, because a
//! statement that has been sent keeps its connection even if the caller is cancelled. Between two attempts, the claim
//! returns the connection to the pool and passes its [turn](super::turns) on.

use std::time::{Duration, Instant};

use sqlx::Error;
use sqlx::pool::PoolConnection;

use super::blocked::name_blockers;
use super::context::FenceContext;
use super::dialect::{Dialect, Request};
use super::finish_on_drop::FinishOnDrop;
use crate::error::FenceError;

/// How often a claim or a mark check is repeated after a conflict with another claim.
pub(super) const MAX_CONFLICTS: u32 = 16;

enum Attempt<DB: Dialect> {
    Claimed(PoolConnection<DB>),
    /// Other transactions kept the mark locked.
    Blocked {
        error: Error,
        /// How long the whole claim may wait.
        limit: Duration,
    },
}

/// Claims the request's token. Returns the connection that it used, or `None` if the fence has claimed it before.
pub(super) async fn raise_mark<DB: Dialect>(
    context: &FenceContext,
    request: &Request<DB>,
) -> Result<Option<PoolConnection<DB>>, FenceError<Error>> {
    let started = Instant::now();
    let mut max_wait = *DB::CLAIM_WAITS.start();
    let mut limit = request.timeout.unwrap_or(Duration::MAX);
    let mut is_first = true;
    while !context.is_confirmed(&request.token) {
        let permit = context.claim_queues.take(request.token.resource_arc()).await;
        // Another task of the same hold may have claimed during that wait.
        if context.is_confirmed(&request.token) {
            break;
        }
        let connection = request.pool.acquire().await.map_err(FenceError::Store)?;
        let wait = max_wait.min(limit.saturating_sub(started.elapsed()));
        let context = context.clone();
        let request = request.clone();
        // A cancelled attempt runs to its end, so even callers that never wait long get a frozen holder removed.
        let attempt = FinishOnDrop::with_locks::<DB>(async move {
            let _permit = permit;
            attempt(connection, &context, &request, wait, is_first).await
        });
        match attempt.await? {
            Attempt::Claimed(connection) => return Ok(Some(connection)),
            Attempt::Blocked { error, limit } if started.elapsed() >= limit => {
                return Err(FenceError::Store(error));
            }
            Attempt::Blocked { limit: reported, .. } => limit = reported,
        }
        max_wait = max_wait.saturating_mul(2).min(*DB::CLAIM_WAITS.end());
        is_first = false;
    }
    Ok(None)
}

async fn attempt<DB: Dialect>(
    mut connection: PoolConnection<DB>,
    context: &FenceContext,
    request: &Request<DB>,
    max_wait: Duration,
    is_first: bool,
) -> Result<Attempt<DB>, FenceError<Error>> {
    context.check_table::<DB>(&mut connection).await;
    match claim(&mut *connection, request, max_wait).await {
        Ok(()) => {
            context.cache.record(&request.token);
            Ok(Attempt::Claimed(connection))
        }
        Err(FenceError::Store(error)) if DB::is_lock_timeout(&error) => {
            let blockers = DB::handle_blockers(&mut connection, request).await;
            let blockers = blockers.unwrap_or_else(|error| format!("an unknown session ({error})"));
            if is_first {
                tracing::warn!(
                    resource = request.token.resource(),
                    blockers,
                    "a claim is waiting for another transaction that has locked the mark"
                );
            }
            let limit = DB::claim_limit(&mut connection, request).await.map_err(FenceError::Store)?;
            Ok(Attempt::Blocked { error: name_blockers(error, &blockers), limit })
        }
        Err(error) => Err(error),
    }
}

/// At REPEATABLE READ and above, concurrent claims can conflict. Each conflict means that another
/// claim succeeded, so this retries until the token is accepted or rejected.
async fn claim<DB: Dialect>(
    connection: &mut DB::Connection,
    request: &Request<DB>,
    max_wait: Duration,
) -> Result<(), FenceError<Error>> {
    let mut conflicts = 0;
    loop {
        match DB::claim(connection, request, max_wait).await {
            Ok(true) => return Ok(()),
            Ok(false) => {
                let mark = DB::read_mark(connection, request).await.map_err(FenceError::Store)?;
                return FenceError::unless_claimed(&request.token, mark);
            }
            Err(error) if DB::is_conflict(&error) && conflicts + 1 < MAX_CONFLICTS => conflicts += 1,
            Err(error) => return Err(FenceError::Store(error)),
        }
    }
}

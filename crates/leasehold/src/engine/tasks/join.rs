//! The join task, which sends the acquire requests for names that have a crowd, in groups.
//!
//! A caller could not send a group, because its future may be dropped or left unpolled.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;

use crate::backend::api::{BackendError, BackendErrorKind};
use crate::base::{Keys, panic};
use crate::engine::context::Context;
use crate::engine::events::acquire_reply::AcquireCall;

/// Sends groups as they become due, until `stop` is cancelled.
pub(crate) async fn run(context: &Context, stop: &CancellationToken) {
    let mut in_flight = FuturesUnordered::new();
    loop {
        while let Some((keys, calls)) = begin_group(context) {
            in_flight.push(send_group(context, keys, calls));
        }
        let due = context.table().joins.next_due();
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(()) = in_flight.next() => {}
            () = context.wake_join.notified() => {}
            () = context.clock.sleep_until(due) => {}
        }
    }
}

/// Takes a group that is due, and records its requests as in flight. Nothing is sent for a call that has ended, or has
/// got a result in the meantime.
fn begin_group(context: &Context) -> Option<(Keys, Vec<AcquireCall>)> {
    let mut table = context.table();
    let (keys, owners) = table.joins.take_due(context.now())?;
    let begin = |owner| {
        let purpose = table.pending(owner)?.deferred.take()?;
        AcquireCall::begin(context, &mut table, context.owner_id(owner), purpose)
    };
    Some((keys, owners.into_iter().filter_map(begin).collect()))
}

/// Sends a group and applies its replies. It contains panics, because the callers sleep until their requests have ended.
async fn send_group(context: &Context, keys: Keys, calls: Vec<AcquireCall>) {
    let requests: Vec<_> = calls.iter().map(AcquireCall::request).collect();
    let send = async {
        let backend = context.backend.group_ops(&keys)?;
        Some(backend.acquire_group(&requests, context.settings.command_timeout).await)
    };
    let mut results = panic::contain_async("join", send).await.flatten().into_iter().flatten();
    for call in &calls {
        let result = results.next().unwrap_or_else(|| {
            Err(BackendError::maybe_applied(
                BackendErrorKind::Unavailable,
                "the request was interrupted by a panic",
            ))
        });
        panic::contain("join", || call.finish(context, result));
    }
    let round_trip = context.backend.status(&keys).round_trip;
    context.table().joins.finish(&keys, round_trip);
}

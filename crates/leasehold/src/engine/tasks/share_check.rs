//! Detects that the record of a shared hold was deleted, without waiting for the next renewal.
//!
//! The server reports the next change of a tracked record, which is usually another holder's renewal. Answering that
//! with a renewal would notify all other holders in turn, so the client answers with a read, at most once per
//! [`INTERVAL`].

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::join_all;
use tracing::debug;

use super::batches::batches;
use crate::backend::api::Renew;
use crate::engine::context::Context;

const INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(context: &Context) -> Infallible {
    loop {
        let holds = context.table().take_changed_shares();
        if holds.is_empty() {
            context.wake_share_check.notified().await;
            continue;
        }
        let next = context.now() + INTERVAL;
        join_all(batches(context, holds).iter().map(|batch| check(context, batch))).await;
        context.clock.sleep_until(next).await;
    }
}

async fn check(context: &Context, batch: &[Renew]) {
    let Some(backend) = context.backend.extended() else { return };
    let result = backend.check_shares(batch, context.settings.command_timeout).await;
    let (now, mut table) = (context.now(), context.table());
    match result {
        // Only a renewal decides whether a hold is lost.
        Ok(exists) => {
            for (request, _) in batch.iter().zip(exists).filter(|(_, exists)| !exists) {
                table.update_hold(request.owner.count, |hold| hold.schedule.recheck(now));
                context.wake_renewal.notify_one();
            }
        }
        Err(error) => {
            if error.is_temporary() {
                for request in batch {
                    table.tracked.mark_shares_changed(request.keys.name());
                }
            }
            drop(table);
            debug!(fault = %error, holds = batch.len(), "cannot check the shared holds");
        }
    }
}

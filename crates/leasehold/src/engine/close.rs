//! The end of a client: waiters leave first, so that none of them is served by the release of its
//! own client's holds; then the holds are released.

use std::time::Duration;

use tracing::{debug, warn};

use super::context::{Context, Driver};
use super::pending_acquire::ServerResidue;
use super::release::Job;
use super::table::State;
use crate::base::outcome::LostReason;
use crate::base::owner::OwnerId;

pub(crate) async fn close(driver: &Driver, within: Duration) {
    let context = &driver.context;
    context.table().closing = true;
    let orderly = async {
        let asking = context.table().all_asking();
        let waiters = asking.len();
        for count in asking {
            let Some(State::PendingAcquire(mut asking)) = context.table().remove(count) else { continue };
            if asking.trace != ServerResidue::None {
                let owner = OwnerId { client: context.client, count };
                let tombstone = asking.needs_tombstone();
                context.pass_later(Job::of_owner(&asking.spec.keys, owner, tombstone));
            }
            // Its task finds the owner gone, and answers `Closed`.
            if let Some(waker) = asking.waker.take() {
                waker.wake();
            }
        }
        // Half of the time at most: holds matter more.
        let _ = tokio::time::timeout(within / 2, context.janitor.idle()).await;
        let holds = end_holds(context);
        debug!(waiters, holds, "closing");
        context.janitor.idle().await;
        driver.stop();
        driver.stopped().await;
    };
    if tokio::time::timeout(within, orderly).await.is_err() {
        warn!(?within, "not closed in time; leases end what is left");
        end_holds(context);
        driver.cut().await;
    }
}

/// Loses what is held, which passes it in the background. How many there were.
fn end_holds(context: &Context) -> usize {
    let held = context.table().all_held();
    for record in &held {
        context.lose(record, LostReason::Closed);
    }
    held.len()
}

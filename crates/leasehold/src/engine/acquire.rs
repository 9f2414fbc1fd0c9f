//! One try.

use std::sync::Arc;

use tracing::debug;

use super::acquisition::{Acquisition, Won};
use super::context::Context;
use super::pending_acquire::{Spec, Stage};
use super::record::Record;
use crate::backend::api::BackendError;
use crate::types::busy::Busy;
use crate::types::error::Error;

/// Transmissions of one try before its caller is told.
pub(super) const TRIES: u32 = 3;

pub(crate) enum TryOutcome {
    Held(Arc<Record>),
    Busy(Busy),
}

/// Takes the lock or says who has it. Never waits for a turn.
pub(crate) async fn attempt(context: &Arc<Context>, spec: &Arc<Spec>) -> Result<TryOutcome, Error> {
    let mut acquisition = Acquisition::enter(context, spec, false)?;
    context.earlier_releases(&spec.keys).await;
    acquisition.take().await;
    if let Some(record) = acquisition.hold_if_won()? {
        return Ok(TryOutcome::Held(record));
    }
    Box::pin(go_on(acquisition)).await
}

/// Behind a first answer that was no hold. Apart, so that the daily try keeps no room for it.
async fn go_on(mut acquisition: Acquisition) -> Result<TryOutcome, Error> {
    let (context, spec) = (acquisition.context.clone(), acquisition.spec.clone());
    let mut retry = 0;
    loop {
        match acquisition.stage() {
            Stage::Waiting => {
                return match acquisition.seen() {
                    Some(busy) => Ok(TryOutcome::Busy(busy)),
                    None => Err(acquisition.error(BackendError::garbled("take"))),
                };
            }
            Stage::Won { sent, token, remaining, unclaimed } => {
                match acquisition.won(sent, token, remaining, unclaimed).await? {
                    Won::Held(record) => return Ok(TryOutcome::Held(record)),
                    Won::Stale if retry + 1 < TRIES => acquisition.settle(),
                    Won::TooLate if retry + 1 < TRIES => acquisition.start_over_later(retry).await?,
                    Won::TooLate | Won::Stale | Won::NotOurs => return Err(acquisition.too_late()),
                }
            }
            Stage::Failed(fault) if fault.is_temporary() && retry + 1 < TRIES => {
                debug!(lock = spec.keys.name(), owner = %acquisition.owner, %fault, retry, "a try failed");
                tokio::time::sleep(context.settings.backoff.delay(retry, &context.chance)).await;
                acquisition.settle();
            }
            Stage::Failed(fault) => return Err(acquisition.error(fault)),
            Stage::Hopeless(why) => return Err(acquisition.hopeless(why)),
            Stage::Closed => return Err(acquisition.closed()),
            Stage::Void | Stage::Granted(_) | Stage::QueueFull => acquisition.start_over_later(retry).await?,
        }
        retry += 1;
        acquisition.take().await;
    }
}

//! Turns a grant into a hold. The hold starts at once if its deadline is certain, and otherwise after a claim.

use tracing::debug;

use super::acquisition::{Accepted, Acquisition, NewHold, NextRequest};
use crate::backend::api::{BackendError, BackendErrorKind, Ownership, ShardStatus};
use crate::base::{Kind, Moment};
use crate::engine::state::Spec;
use crate::engine::state::waitlist::{FullLease, Win};
use crate::lease::{self, EarlyStart, GrantedLease};
use crate::types::{Error, Phase};

/// Starts the hold for an owner that the server has made the holder.
pub(super) async fn accept_win(acquisition: &mut Acquisition<'_>, win: Win) -> Result<Accepted, Error> {
    match win {
        Win::Acquired(lease) => acquisition.accept(lease),
        // Only a caller that asks for no hold, such as a waiter at a latch, can get this result.
        Win::Passed => Err(acquisition.error(BackendError::unexpected_reply("acquire"))),
        Win::Granted(grant) => match early_start(acquisition, &grant) {
            Some(EarlyStart { deadline, claim_at }) => {
                let hold = NewHold {
                    token: grant.token,
                    number: None,
                    deadline,
                    next: NextRequest::Claim(claim_at),
                };
                acquisition.start_hold(hold).map(Accepted::Held)
            }
            None => claim(acquisition, grant.expires()).await,
        },
    }
}

/// Whether a hold may start before it is claimed. A shared hold may not, because replies do not name a previous
/// holder to use as an anchor. A fixed hold may not, because its end must be known when it starts.
fn may_start_early(spec: &Spec, grant: &GrantedLease, shard: &ShardStatus) -> bool {
    let is_renewed_lock = spec.keys.kind() == Kind::Lock && spec.lease_kind == lease::LeaseKind::Renewed;
    // A failover can come between a grant and its caller. The new primary may lack the grant, and usually has no replica
    // to wait for yet.
    let is_from_current_process = grant.start() >= shard.run_id_since;
    // With `confirm_first`, the caller has asked for the claim to come first. An anchor is valid only for the clock of
    // one server process, which `run_id` identifies. It is `None` if that process is unknown or there are several. It
    // is also `None` if replicas must acknowledge holds, because only a claim waits for them.
    is_renewed_lock && !spec.confirm_first && shard.run_id.is_some() && is_from_current_process
}

/// Returns the deadline of a hold that starts early, and when to send its claim. Returns `None` if the caller must
/// claim the grant first.
fn early_start(
    &Acquisition { context, spec, .. }: &Acquisition<'_>,
    grant: &GrantedLease,
) -> Option<EarlyStart> {
    let shard = context.backend.status(&spec.keys);
    if !may_start_early(spec, grant, &shard) {
        return None;
    }
    let now = context.now();
    // The margin is subtracted from the deadline, to allow for late timers.
    let margin = context.margin(now);
    // `None` if the anchors give no safe deadline, or if less than half of the claim time is left.
    let start = context.table().waitlist.early_start(spec, grant, now, margin)?;
    // The claim's reply must arrive before the deadline, or the work would start only to be stopped. It needs one round
    // trip, and the other two are a margin.
    (start.deadline.since(start.claim_at.max(now)) > shard.round_trip * 3).then_some(start)
}

/// Claims a grant, and retries temporary failures until the grant `expires`.
async fn claim(acquisition: &mut Acquisition<'_>, expires: Moment) -> Result<Accepted, Error> {
    let Acquisition { context, spec, owner, .. } = *acquisition;
    // The phase only labels errors.
    acquisition.phase = Phase::Claim;
    // The deadline counts from the first attempt, because a retry may report the lease that an earlier attempt set.
    let sent = context.now();
    let mut retry = 0;
    loop {
        let result = async {
            acquisition.admission.until_connected().await?;
            context.backend.claim(spec.claim(owner), context.settings.command_timeout.into()).await
        }
        .await;
        let error = match result.map(|reply| reply.body) {
            Ok(Ownership::Held { token, remaining, number }) => {
                // Starts the hold, unless less than half of the lease is left.
                return acquisition.accept(FullLease { sent, token, remaining, number });
            }
            Ok(Ownership::NotHeld(found)) => {
                debug!(lock = spec.keys.name(), %owner, ?found, "the grant ended before it was claimed");
                return Ok(Accepted::Unconfirmed);
            }
            Err(error) => error,
        };
        debug!(lock = spec.keys.name(), %owner, fault = %error, retry, "a claim failed");
        if !error.is_temporary() {
            return Err(acquisition.error(error));
        } else if error.kind == BackendErrorKind::Unacknowledged {
            // The replicas did not acknowledge the claim, so a failover could lose the hold. The caller releases it.
            acquisition.note_error(error)?;
            return Ok(Accepted::Unusable);
        }
        let delay = context.retry_delay(retry);
        if context.now() + delay >= expires {
            acquisition.note_error(error)?;
            // The next acquire request shows whether the claim took effect.
            return Ok(Accepted::Unconfirmed);
        }
        tokio::time::sleep(delay).await;
        retry += 1;
    }
}

//! A shared hold gets another share, or what there is to share changes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tracing::debug;

use super::again::again;
use super::context::Context;
use super::record::Record;
use crate::backend::api::{Change, ChangeOp, ChangeReply, Reply, Share};
use crate::base::clock;
use crate::base::key::Keys;
use crate::base::outcome::LostReason;
use crate::base::owner::OwnerId;
use crate::types::error::{Error, Phase};

/// Gives a hold another share, at once or not at all. False: others have too much of it.
///
/// Dropping the future leaves the hold with either share.
pub(crate) async fn reshare(
    context: &Arc<Context>,
    record: &Arc<Record>,
    share: Share,
) -> Result<bool, Error> {
    context.check_open(record)?;
    let nth = context.fresh_owner().count;
    record.lower_share(share.count, nth);
    match change(context, &record.keys, record.owner, ChangeOp::Share(share, nth)).await? {
        ChangeReply::Yes(_) => {
            record.set_share(share.count, nth);
            Ok(true)
        }
        ChangeReply::Busy => Ok(false),
        ChangeReply::Gone => {
            context.lose(record, LostReason::Gone);
            context.check_open(record)?;
            Ok(false)
        }
    }
}

/// Changes a share, or what there is. Done once, however often it is sent and however late a copy comes.
pub(crate) async fn change(
    context: &Arc<Context>,
    keys: &Keys,
    owner: OwnerId,
    what: ChangeOp,
) -> Result<ChangeReply, Error> {
    let backend = context.backend.require_extended()?;
    let request = Change { keys, owner, what };
    let unread = Unread { context, keys, copies: AtomicU32::new(0) };
    let (sent, Reply { grants, more, body, .. }) = again(context, keys, Phase::Change, || {
        let sent = clock::now();
        unread.copies.fetch_add(1, Ordering::Relaxed);
        let answer = backend.change(request, context.settings.command_timeout);
        Box::pin(async move { answer.await.map(|reply| (sent, reply)) })
    })
    .await?;
    unread.copies.fetch_sub(1, Ordering::Relaxed);
    debug!(lock = keys.name(), ?what, ?body, "changed");
    context.all_granted(&grants, Some(sent));
    if more {
        context.serve_on(keys);
    }
    Ok(body)
}

/// Copies of a request whose answers nobody has read. If one of them let waiters of this client in, nothing else tells
/// them: so they look.
struct Unread<'a> {
    context: &'a Context,
    keys: &'a Keys,
    copies: AtomicU32,
}

impl Drop for Unread<'_> {
    fn drop(&mut self) {
        if *self.copies.get_mut() > 0 {
            self.context.check_now(|keys| keys == self.keys);
        }
    }
}

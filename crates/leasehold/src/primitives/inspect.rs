//! Looking in from outside, and ending by force what was seen.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tracing::warn;

use crate::backend::api;
use crate::backend::api::{
    BackendError, BackendErrorKind, LockSnapshot, Release, ReleaseReply, Share, Target,
};
use crate::base::clock;
use crate::base::key::Keys;
use crate::engine::{Context, again};
use crate::types::busy::{ClientHolder, Holder, Remaining};
use crate::types::error::{Error, Phase};

/// What stood at a lock's name at one moment.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Seen {
    /// Nobody holds it. Waiters can be there: those that cannot be reached are passed over.
    Free {
        /// How many wait.
        waiters: u64,
    },
    /// A client of this library holds it.
    Held(SeenHold),
    /// Nobody holds it, and nobody can yet: it was released before its
    /// [shortest hold](crate::Lock::min_hold) was over. The facts are those of its last holder.
    Resting(SeenHold),
    /// Another library's record, or a value that is no lock.
    Foreign(SeenForeign),
}

impl Seen {
    /// Whether nobody holds it.
    #[must_use]
    pub fn is_free(&self) -> bool {
        matches!(self, Self::Free { .. })
    }

    /// The hold, if a client of this library has one.
    #[must_use]
    pub fn held(&self) -> Option<&SeenHold> {
        match self {
            Self::Held(hold) => Some(hold),
            _ => None,
        }
    }
}

/// A hold, seen from outside.
#[derive(Debug, Clone)]
pub struct SeenHold {
    holder: ClientHolder,
    remaining: Remaining,
    waiters: u64,
    share: u64,
}

impl SeenHold {
    pub(crate) fn new(holder: ClientHolder, remaining: Duration, waiters: u64, share: u64) -> Self {
        Self { holder, remaining: Remaining::For(remaining), waiters, share }
    }

    /// How many permits it has of a semaphore. One for a lock, and for a reader.
    #[must_use]
    pub fn permits(&self) -> u64 {
        self.share
    }

    /// Whether it is the writer of a read-write lock.
    #[must_use]
    pub fn is_writer(&self) -> bool {
        self.share >= Share::ALL
    }

    /// Who, since when, with which token and label.
    #[must_use]
    pub fn holder(&self) -> &ClientHolder {
        &self.holder
    }

    /// How long the present lease lasts.
    #[must_use]
    pub fn remaining(&self) -> Remaining {
        self.remaining
    }

    /// How long ago it was last renewed (or acquired), as far as its lease tells: a hold that was
    /// handed over and not yet claimed, or extended, looks younger or older.
    #[must_use]
    pub fn renewed_ago(&self) -> Option<Duration> {
        match (self.holder.lease(), self.remaining) {
            (Some(lease), Remaining::For(remaining)) => Some(lease.saturating_sub(remaining)),
            _ => None,
        }
    }

    /// How many wait.
    #[must_use]
    pub fn waiters(&self) -> u64 {
        self.waiters
    }
}

/// A record that this library did not write.
///
/// [`Lock::force_release`](crate::Lock::force_release) removes it only if it is unchanged, as far as a check
/// of bounded cost can tell:
///
/// | Value | Compared |
/// |---|---|
/// | A string of up to 32 KiB, or a hash of up to 256 fields and 32 KiB | Every byte |
/// | A longer string | Its length and its first and last 4 KiB |
/// | A larger hash | The number of its fields |
/// | Any other type | Its type |
#[derive(Debug, Clone)]
pub struct SeenForeign {
    kind: String,
    shown: String,
    print: String,
    remaining: Remaining,
    waiters: u64,
}

impl SeenForeign {
    /// The server's name of its type: `hash` for a lock of Redisson's.
    #[must_use]
    pub fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the beginning of the value, for display.
    ///
    /// It is empty for a hash of more than 16 fields or 32 KiB, and for types other than string and hash.
    #[must_use]
    pub fn value(&self) -> &str {
        &self.shown
    }

    /// Until when it lives.
    #[must_use]
    pub fn remaining(&self) -> Remaining {
        self.remaining
    }

    /// How many of this library's waiters wait behind it.
    #[must_use]
    pub fn waiters(&self) -> u64 {
        self.waiters
    }
}

/// What a release by force found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Evicted {
    /// What was seen stood there still, and is gone.
    Freed,
    /// Something else, or nothing, stood there by now (or in what was seen). Nothing was changed.
    Changed,
}

pub(crate) async fn look(context: &Arc<Context>, keys: &Keys) -> Result<Seen, Error> {
    let timeout = context.settings.command_timeout;
    let LockSnapshot { at, holder, remaining, waiters } =
        again(context, keys, Phase::Inspect, || context.backend.inspect(keys, timeout)).await?;
    let remaining = remaining.into();
    Ok(match holder {
        None => Seen::Free { waiters },
        Some(api::Holder::Foreign { kind, shown, print }) => {
            Seen::Foreign(SeenForeign { kind, shown, print, remaining, waiters })
        }
        Some(ours) => match Holder::new(ours, at) {
            Holder::Client(holder) => Seen::Held(SeenHold { holder, remaining, waiters, share: 1 }),
            Holder::Resting(holder) => Seen::Resting(SeenHold { holder, remaining, waiters, share: 1 }),
            Holder::Foreign { .. } | Holder::Several => Seen::Free { waiters },
        },
    })
}

pub(crate) async fn evict(context: &Arc<Context>, keys: &Keys, seen: &Seen) -> Result<Evicted, Error> {
    let target = match seen {
        // A rest is nobody's hold: what it is for would be lost.
        Seen::Free { .. } | Seen::Resting(_) => return Ok(Evicted::Changed),
        Seen::Held(hold) => return evict_hold(context, keys, hold).await,
        Seen::Foreign(record) => Target::Foreign { kind: &record.kind, print: &record.print },
    };
    force(context, keys, target).await
}

/// Ends the hold that was seen, and nothing else.
pub(crate) async fn evict_hold(
    context: &Arc<Context>,
    keys: &Keys,
    seen: &SeenHold,
) -> Result<Evicted, Error> {
    let target = Target::Seen { owner: seen.holder.owner(), token: seen.holder.token() };
    force(context, keys, target).await
}

async fn force(context: &Arc<Context>, keys: &Keys, target: Target<'_>) -> Result<Evicted, Error> {
    let timeout = context.settings.command_timeout;
    let sent = clock::now();
    let pass = Release { keys, target, tombstone: None, min_hold: Duration::ZERO };
    let unheard = AtomicBool::new(false);
    let reply = again(context, keys, Phase::Inspect, || {
        let answer = context.backend.release(pass, timeout);
        Box::pin(async {
            let answer = answer.await;
            unheard.fetch_or(answer.as_ref().is_err_and(|fault| fault.may_have_run), Ordering::Relaxed);
            answer
        })
    })
    .await?;
    context.all_granted(&reply.grants, Some(sent));
    if reply.more {
        context.serve_on(keys);
    }
    match reply.body {
        ReleaseReply::Released { .. } => {
            warn!(lock = keys.name(), ?target, "released by force");
            Ok(Evicted::Freed)
        }
        ReleaseReply::NotHeld { .. } if unheard.into_inner() => {
            let text = "what was seen is gone, and an answer was lost: this may have ended it".to_owned();
            let fault = BackendError { kind: BackendErrorKind::TimedOut, text, may_have_run: true };
            Err(Error::from(fault).with_lock(keys.name()).at(
                Phase::Inspect,
                context.backend.address(),
                clock::now().since(sent),
            ))
        }
        ReleaseReply::NotHeld { .. } => Ok(Evicted::Changed),
    }
}

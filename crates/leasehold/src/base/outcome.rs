//! How a hold stands and how it ends.

use std::fmt;
use std::time::Duration;

use tokio::sync::watch;

/// Why a hold ended before its release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum LostReason {
    /// Its time was over: a fixed lease ran out, or the process slept past a renewed one's end.
    Expired,
    /// Its time was over while renewals failed: the server could not be reached in time.
    Unreachable,
    /// Somebody else holds the lock, or a push said that it was released by force.
    Taken,
    /// The record is gone: deleted by others, evicted, lost by the server; or released by force, where
    /// only the next renewal tells.
    Gone,
    /// The lock's `max_hold` was reached.
    MaxHold,
    /// The client was closed.
    Closed,
    /// Its guard was released, dropped or handed off while a [view](crate::Held) of it was still worked under. Only
    /// [`Held::timeout`](crate::Held::timeout) answers this: to all others such a hold was not lost.
    Released,
}

impl fmt::Display for LostReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Expired => "the lease expired",
            Self::Unreachable => "the lease ended while the server could not be reached",
            Self::Taken => "the lock was taken, or released by force",
            Self::Gone => "the lock's record is gone from the server",
            Self::MaxHold => "the longest time that this lock may be held is over",
            Self::Closed => "the client was closed",
            Self::Released => "the hold was released",
        })
    }
}

impl std::error::Error for LostReason {}

/// How safe a hold is. Loss is a slope that the holder sees coming.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum HoldState {
    /// The last renewal went well, or none was due yet.
    Safe,
    /// A renewal failed and is being retried. Start nothing new.
    AtRisk {
        /// What remains until the hold counts as lost, when this state was entered.
        remaining: Duration,
    },
    /// Over, for ever, even if a late renewal should succeed.
    Lost(LostReason),
    /// Over by its release, or handed off to another process.
    Released,
}

impl HoldState {
    /// Whether a renewal failed and time remains.
    #[must_use]
    pub fn is_at_risk(&self) -> bool {
        matches!(self, Self::AtRisk { .. })
    }

    /// Whether the hold is over.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        matches!(self, Self::Lost(_))
    }
}

/// What becomes of a hold, from [`Held::states`](crate::Held::states).
///
/// It hands out copies. With a reference, as `tokio::sync::watch` has it, whoever held one would keep the client from
/// telling anybody, and from renewing meanwhile.
#[derive(Debug, Clone)]
pub struct States(watch::Receiver<HoldState>);

impl States {
    pub(crate) fn new(states: watch::Receiver<HoldState>) -> Self {
        Self(states)
    }

    /// The state that was published last.
    #[must_use]
    pub fn get(&self) -> HoldState {
        *self.0.borrow()
    }

    /// Whether there was a change that [`changed`](Self::changed) has not told of.
    #[must_use]
    pub fn has_changed(&self) -> bool {
        // Its own `has_changed` fails when the hold is gone, whatever was missed.
        self.0.borrow().has_changed()
    }

    /// Waits for the next change, and tells what the state is now. `None` when the hold is over and that was told, here or
    /// by [`get`](Self::get) when the watch began.
    ///
    /// # Cancel safety
    ///
    /// Safe: the next call tells of what this one has missed.
    pub async fn changed(&mut self) -> Option<HoldState> {
        let over = matches!(self.get(), HoldState::Lost(_) | HoldState::Released);
        if over && !self.has_changed() {
            return None;
        }
        self.0.changed().await.ok()?;
        Some(*self.0.borrow_and_update())
    }
}

/// How a release ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
#[must_use = "`Lost` means that the protected work may have overlapped with somebody else's"]
pub enum Outcome {
    /// The lock was held until now and is free, or somebody else's turn; or it
    /// [rests](crate::Lock::min_hold).
    Released,
    /// The hold was over before: the protected work may have overlapped with another holder's.
    Lost(LostReason),
    /// The server's answer never came. The lock may still be taken; its lease ends it, and the
    /// release goes on being tried in the background.
    Unknown,
    /// This was one of several guards of one hold (re-entry), or the hold was handed off: others keep it.
    StillHeld,
}

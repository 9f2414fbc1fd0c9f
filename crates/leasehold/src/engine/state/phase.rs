//! The phases of a hold, and how its users see them.

use crate::base::{HoldEnd, LostReason};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// No renewal has failed since the hold began or was last renewed.
    Safe,
    /// The latest renewal has failed, so the hold is lost at its deadline unless a retry succeeds.
    AtRisk,
    /// The client is closing while work or a guard relies on the hold. Users see the hold as lost, so that the work stops.
    /// The client keeps renewing it until both are gone.
    Closing,
    Ended(HoldEnd),
}

impl Phase {
    /// Returns `true` if the client still renews the hold.
    pub(super) fn is_live(self) -> bool {
        !matches!(self, Self::Ended(_))
    }

    /// Returns how the hold has ended for its users.
    pub(super) fn end(self) -> Option<HoldEnd> {
        match self {
            Self::Safe | Self::AtRisk => None,
            Self::Closing => Some(HoldEnd::Lost(LostReason::Closed)),
            Self::Ended(end) => Some(end),
        }
    }

    /// Returns the phase that results from a request to move to `next`. An end that users have seen never changes.
    pub(super) fn then(self, next: Self) -> Self {
        match (self, next) {
            (Self::Safe | Self::AtRisk, _) => next,
            // Users have already seen the reason `Closed`, so it replaces any other.
            (Self::Closing, Self::Ended(HoldEnd::Lost(_))) => Self::Ended(HoldEnd::Lost(LostReason::Closed)),
            // A release does not end a closing hold: users have already seen it as lost, and work may still execute
            // under it. The client marks it as lost, and releases it, when nothing relies on it.
            (Self::Closing | Self::Ended(_), _) => self,
        }
    }
}

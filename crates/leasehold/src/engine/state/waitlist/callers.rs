//! Detects that the callers who wait for a lock are not running, as on a blocked runtime.
//!
//! The server takes a recheck as a sign of life, and the background thread sends rechecks whatever the callers do. Each
//! waiter of a blocked runtime would thus get a grant, and block the lock for a claim time. So after a grant that no
//! caller has read, the client sends no recheck until one of the lock's callers runs. The server then skips the client
//! as it skips a frozen one.

use crate::base::Moment;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Callers {
    #[default]
    Running,
    /// No caller has run since a grant arrived. One should have by `due`.
    GrantUnread { due: Moment },
    /// Rechecks are suspended. All callers have been woken, because perhaps only the grant's future is not being polled.
    Stalled,
}

impl Callers {
    pub(super) fn note_grant(&mut self, due: Moment) {
        if *self == Self::Running {
            *self = Self::GrantUnread { due };
        }
    }

    /// Returns `true` if the callers count as stalled from now on, and so must be woken.
    pub(super) fn detect_stall(&mut self, now: Moment) -> bool {
        let is_overdue = matches!(*self, Self::GrantUnread { due } if due <= now);
        if is_overdue {
            *self = Self::Stalled;
        }
        is_overdue
    }

    /// Records that a caller is running. Returns `true` if rechecks were suspended.
    pub(super) fn note_running(&mut self) -> bool {
        std::mem::take(self) == Self::Stalled
    }
}

//! Keeps large requests from starving when all waits have time limits.
//!
//! When the queue is longer than the callers' time limits allow, every waiter reaches the head with almost no time
//! left. That is enough for a request that needs one holder to leave, but not for a large request. If a large request
//! gives up at the head, the client's next call with a time limit and the same share inherits its ticket.
//!
//! The ticket goes to a new call and not to an existing waiter, because a new call has its whole limit for the holders
//! to leave. It therefore does not matter that smaller requests are served before it arrives.
//!
//! Two rules keep these calls from starving the other waiters. A ticket is inherited only once, because large requests
//! that never fit would otherwise block the queue indefinitely. And a ticket is kept only if smaller requests hold the
//! lock, because large requests could otherwise keep the lock among themselves: while one of them held it, the next
//! large request would give up at the head and leave another ticket.

use super::acquisition::Acquisition;
use crate::types::Busy;

/// Gives a new call the ticket of an earlier one, if there is one for it. Returns whether it did.
pub(super) fn take_ticket(acquisition: &Acquisition<'_>) -> bool {
    let Acquisition { context, spec, owner, .. } = *acquisition;
    // A reader and an exclusive lock have a count of one. A writer's count is the whole capacity.
    let is_large = spec.share.count > 1;
    // The server does not apply `max_waiters`, the limit on the queue's length, to a request with a ticket. An
    // inherited ticket would thus bypass it. Zero means no limit.
    if !is_large || spec.max_waiters > 0 {
        return false;
    }
    context.table().waitlist.inherit_ticket(owner.count, context.now()).is_some()
}

/// Keeps the ticket of a call that ends with `busy`, if it was at the head of the queue and smaller holds blocked it.
/// The caller skips this if the ticket was inherited, so that a ticket is inherited only once.
pub(super) fn leave_ticket(acquisition: &Acquisition<'_>, busy: &Busy) {
    let Acquisition { context, owner, .. } = *acquisition;
    // Places count from one. `has_smaller_holders` means that the withdrawal found the holds to be smaller, on average,
    // than this request. Only a large request can have such holders.
    if busy.place() != Some(1) || !busy.has_smaller_holders {
        return;
    }
    context.table().waitlist.vacate_ticket(owner.count, context.now());
}

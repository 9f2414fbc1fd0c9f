//! Wakes the callers that wait until a lock is free, once the server has let them pass.

use std::task::Waker;

use crate::backend::api::Ticket;
use crate::base::Keys;
use crate::engine::context::Context;
use crate::engine::state::{Stage, Win};

/// Wakes the waiters that want no hold and whose ticket is at most `passed`. The server has let them pass.
pub(super) fn handle(context: &Context, keys: &Keys, passed: Ticket) {
    let mut table = context.table();
    // The entry exists only while this client has waiters for the lock.
    let Some(lock) = table.waiters.get_mut(keys) else { return };
    // This message can arrive before the reply that gives a waiter its ticket. The handler of that reply compares the
    // ticket with this value.
    lock.passed = lock.passed.max(Some(passed));
    let owners: Vec<u64> = lock.waiting_up_to(passed).collect();
    let mut wakers = Vec::new();
    for owner in owners {
        // Waiters for a hold share the queue, but must keep waiting for their grants.
        if let Some(pending) = table.pending(owner).filter(|pending| !pending.spec.share.is_hold()) {
            wakers.extend(pending.waker.take());
            table.set_stage(owner, Stage::Won(Win::Passed));
        }
    }
    // The woken tasks lock the table.
    drop(table);
    wakers.into_iter().for_each(Waker::wake);
}

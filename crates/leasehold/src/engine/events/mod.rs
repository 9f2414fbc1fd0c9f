//! Applies replies, push messages and losses to the table. The task that observes an event calls its handler.

pub(super) mod acquire_reply;
pub(super) mod grant;
pub(super) mod loss;
mod passing;
pub(super) mod push;
pub(super) mod renewal_reply;
pub(super) mod timers;
pub(super) mod withdrawal;
pub(super) mod work;

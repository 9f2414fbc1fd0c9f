//! Applies replies, push messages and losses to the table. The task that observes an event calls its handler.

pub(super) mod call;
pub(super) mod loss;
pub(super) mod push;
pub(super) mod renewal_reply;
pub(super) mod waitlist;
pub(super) mod work;

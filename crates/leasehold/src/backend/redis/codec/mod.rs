//! Encodes requests and decodes replies.

pub(super) mod acl;
pub(super) mod args;
pub(super) mod channel;
pub(super) mod error;
pub(super) mod message;
pub(super) mod reply;
pub(super) mod request;

//! One lock on several independent servers.

mod any_client;
mod late_vote;
mod managing;
pub(crate) mod support;
mod votes;

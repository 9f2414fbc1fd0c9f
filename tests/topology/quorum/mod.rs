//! One lock on several independent servers.

mod any_client;
mod force;
mod late_vote;
mod managing;
mod order;
mod outages;
mod repair;
pub(crate) mod support;
mod votes;
mod watch;

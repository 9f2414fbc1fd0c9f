//! One lock on several independent servers.

mod force;
mod late_vote;
mod order;
mod outages;
mod repair;
mod support;
mod votes;

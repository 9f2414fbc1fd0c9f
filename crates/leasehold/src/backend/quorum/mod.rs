//! A backend that holds each lock on a majority of independent servers.
//!
//! This is Redlock (redis.io, *Distributed Locks with Redis*) with a queue and fencing tokens:
//!
//! - **A single attempt** requests votes from all servers at once, and succeeds with a majority. Otherwise it
//!   withdraws its votes.
//! - **A waiter** queues on the *leader*, which is the first reachable server in address order. It requests the other
//!   votes only when it reaches the head of that queue, so waiters do not split the vote.
//! - **A token** is valid once a majority will issue no lower one. Every later majority includes one of those servers.
//! - **A server that was restarted or lost its data** cannot vote until any hold that it forgot has expired.
//!
//! The engine renews, loses and releases a quorum's hold like any other.

mod acquire;
mod backend;
mod cleanup;
mod error;
mod fan_out;
mod inspect;
mod member;
mod owners;
mod release;
mod renew;
mod repair;
mod silence;
mod state;
mod votes;
mod voting;

pub(crate) use backend::Quorum;

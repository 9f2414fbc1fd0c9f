//! The backend for one server.
//!
//! A node has up to two command connections and one push connection. Each command connection has a
//! [supervisor](supervise), a [batching task](batch) and a [monitor](admission::monitor) of its window. The
//! [subscriber] owns the push connection, and one more task enables [tracking] of renewed keys. If replicas must
//! [acknowledge] writes, that has its own connection and task. So do the commands of a [fence]. A client of one
//! address has a task that follows its [host name](host_name). Another task monitors the server [process], and controls
//! the [gate] for new holds. The tasks share a [`NodeState`](state::NodeState), and end when the node is closed or dropped.
//!
//! Calls on one connection run in the order of their first poll. The exception is a call that gets `NOSCRIPT`,
//! which is sent again if its future is still alive. A call that is dropped while it waits for a connection or a
//! batch is never sent. Calls on different connections can overtake each other.

pub(super) mod acknowledge;
mod acquire;
mod admission;
pub(super) mod backend;
mod batch;
pub(super) mod batch_queue;
pub(super) mod connector;
mod destination;
mod downtime;
pub(super) mod fence;
mod fence_calls;
mod fence_link;
mod gate;
mod hash_filter;
mod host_name;
mod inspect;
mod observe;
mod process;
mod push_checks;
mod push_queue;
mod push_state;
mod reachability;
mod route;
mod scan;
mod shard_channels;
mod shard_subscriber;
mod state;
mod subscriber;
mod supervise;
mod tracking;
mod warnings;

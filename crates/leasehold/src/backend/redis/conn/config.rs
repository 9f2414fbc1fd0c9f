//! Timeouts and other settings for the connections to a server.

use std::time::Duration;

use crate::base::Backoff;
use crate::types::failover::HeldBy;
use crate::types::{AckPolicy, Topology};

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct NodeConfig {
    /// The limit for one attempt to connect and log in, unless `slow_connect_timeout` extends it.
    pub(crate) connect_timeout: Duration,
    /// If set, an attempt may take this long, and another may start in parallel once `connect_timeout` has passed.
    pub(crate) slow_connect_timeout: Option<Duration>,
    /// The timeout for internal requests, such as pings. Backend calls pass their own.
    pub(crate) command_timeout: Duration,
    /// Whether command timeouts grow with the measured round trip.
    pub(crate) adaptive: bool,
    /// The interval between pings on a command connection, which keep proxies from dropping it as idle.
    pub(crate) keep_alive: Duration,
    /// The delays between connection attempts.
    pub(crate) backoff: Backoff,
    /// The interval between pings on the push connection.
    pub(crate) push_ping_interval: Duration,
    /// The push connection is closed after this long without a waiter. Waiters recheck at least every 30 s.
    pub(crate) push_idle_timeout: Duration,
    /// Whether to open a push connection at all.
    pub(crate) push: bool,
    /// Whether the server is asked to report changes to held locks.
    pub(crate) track_changes: bool,
    /// The delay before a refused subscription is tried again, in case the permissions have changed.
    pub(crate) resubscribe_delay: Duration,
    /// How long a fencing counter outlives its last token. Zero selects plain tokens, whose counters never expire.
    pub(crate) fence_ttl: Duration,
    /// Whether tokens come from Redisson's counters, and all of its waiters are woken.
    pub(crate) redisson: bool,
    /// Follows `leasehold-` in the connections' name. If it is empty, the start of the client ID is used.
    pub(crate) label: String,
    /// The topology that the user has set.
    pub(crate) topology: Topology,
    /// A router follows this node's redirections, so it may be a cluster node.
    pub(crate) is_routed: bool,
    /// The node is known to be a cluster node before it connects.
    pub(crate) is_cluster: bool,
    /// The node is one server of a quorum, so its waiters can queue on another while it does not reply.
    pub(crate) is_in_quorum: bool,
    pub(crate) ack: AckPolicy,
    /// Decides which lease the warnings about short leases advise.
    pub(crate) held_by: HeldBy,
}

impl NodeConfig {
    /// Returns how long an attempt to connect to a Sentinel, or to a node for its slot map, may take.
    pub(crate) fn discovery_timeout(&self) -> Duration {
        self.slow_connect_timeout.unwrap_or(self.connect_timeout)
    }
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            connect_timeout: Duration::from_secs(2),
            slow_connect_timeout: None,
            command_timeout: Duration::from_secs(2),
            adaptive: false,
            keep_alive: Duration::from_secs(30),
            backoff: Backoff::DEFAULT,
            push_ping_interval: Duration::from_secs(5),
            push_idle_timeout: Duration::from_secs(60),
            push: true,
            track_changes: true,
            resubscribe_delay: Duration::from_secs(300),
            fence_ttl: Duration::from_secs(60),
            redisson: false,
            label: String::new(),
            topology: Topology::Auto,
            is_routed: false,
            is_cluster: false,
            is_in_quorum: false,
            ack: AckPolicy::Off,
            held_by: HeldBy::Library,
        }
    }
}

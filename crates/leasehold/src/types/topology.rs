//! How the servers are deployed.

use std::fmt;

/// The kind of deployment behind a client's URL.
///
/// # Failover
///
/// [`Ack`](crate::Ack) says when a hold survives a failover. Once the client has followed a failover, it renews the
/// affected holds at once and reports those that are gone.
///
/// - The client warns once if a renewed lease is too short for the servers' failure detection. In a cluster it can do
///   so only as the default user, with access to `CONFIG GET`.
/// - A frozen primary keeps its connections open, so a call that was sent to it can wait for the whole
///   [command timeout](crate::ClientBuilder::command_timeout) before the client switches to the new primary.
/// - After a failover or a slot move, a release can skip a waiter that has not resubscribed yet. The waiter keeps its
///   place in the queue.
///
/// # Redis 6
///
/// The same scripts and stored data work on Redis 6.0 and 6.2, with these limits:
///
/// - A deleted lock is noticed only at the next renewal, because the server would report the client's own renewals as
///   changes.
/// - The server does not apply `min-replicas-to-write` to scripts (checked on 6.0.16 and 6.2.6).
/// - A cluster has no shard channels, so its waiters poll.
/// - If an ACL user lacks optional commands, the scripts still try them, which fills the server's ACL log.
///
/// # Examples
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// let client = leasehold::Client::connect("redis://10.0.0.1:7000").await?;
/// assert_eq!(client.topology(), leasehold::Topology::Cluster);
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[non_exhaustive]
pub enum Topology {
    /// The client detects a standalone server, a cluster or a proxy when it connects.
    ///
    /// A client of one server or proxy looks up its host name every 5 s, also if you set the topology. If its address is
    /// gone from the answer, it moves to the new server once that accepts writes, and loses the holds that are missing
    /// there. A failed lookup, or another address of the same server, ends no hold. A server that hides `INFO` cannot be
    /// recognized at another address, so a second move within ten minutes is delayed by a minute.
    #[default]
    Auto,
    /// One server process. Set this only if the server hides `INFO` or `CLIENT ID`: behind a sharding proxy it
    /// can give two holders.
    Standalone,
    /// The primary that a group of Sentinels reports.
    ///
    /// The client subscribes to failover events on every listed Sentinel, and also queries each of them every 5 s and
    /// during an outage. It uses no other Sentinels, and keeps its primary if none replies.
    ///
    /// A failover raises the epoch, whereas `SENTINEL REMOVE` and `SENTINEL MONITOR` reset it to 0. When the client
    /// follows a report of another primary depends on the report's epoch:
    ///
    /// - **Higher:** at once. After a reset, it first checks that the report is not left over from before.
    /// - **The same:** when a majority of the listed Sentinels agrees.
    /// - **Lower:** when a majority agrees, no Sentinel objects with a higher epoch, and its own primary refuses writes
    ///   or is unreachable.
    ///
    /// If its primary is unusable, fewer Sentinels suffice, provided that all that reply agree and one of them has
    /// reported that primary before. The client warns with the reason if it has not followed a report after 3 s, and
    /// when no Sentinel replies.
    Sentinel,
    /// A Redis or Valkey cluster.
    ///
    /// A lock and its side keys share one slot. The client connects to a primary when it first needs it. It reloads the
    /// slot map after `MOVED`, during an outage, and every 10 s. Calls to a failed shard do not delay calls to the
    /// others, unless the client waits for over 1,024 locks on it, which delays rechecks on other shards.
    ///
    /// - While a slot is migrated key by key, its holds are renewed, a `no_wait` call fails with
    ///   [`Unavailable`](crate::ErrorKind::Unavailable), `acquire` keeps waiting, and a release continues in the
    ///   background.
    /// - An atomic slot migration pauses all writes on its source while the target takes over. That is normally
    ///   brief. If the target stalls for longer than 10 s (by default), a lock can get two holders; see
    ///   [`Ack`](crate::Ack).
    /// - Only locks with one hash tag share script calls.
    /// - A multi-lock with several hash tags is acquired in name order, which cannot deadlock.
    /// - A hand-over takes one more round trip than on a standalone server, because the waiter confirms it first.
    /// - A forced release is often reported to the holder as `Gone` instead of `Taken`.
    /// - Every announced node receives the login.
    /// - A node's certificate must list the address that the client connects to, or the first host name in the URL.
    ///   With the TLS settings of a fred client, a node that is announced by IP address must list that host name.
    Cluster,
    /// One address that may lead to several shards. No request mixes hash tags.
    ///
    /// The client treats a server as a proxy unless `INFO server` reports a standalone server with a run ID,
    /// `CLIENT ID` works, and the server has never replied `CROSSSLOT`. Setting this topology skips the detection. Set
    /// it if a proxy poses as one server and shards silently, or can move an open connection to another server.
    ///
    /// The limits on renewals, multi-locks and hand-overs are those of a [cluster](Self::Cluster).
    ///
    /// A name with braces but no hash tag, such as `sync:{}`, gets side keys in the same Cluster slot. A proxy with
    /// another hash function must route a script by its first key. It can send the calls of an `Issuer` for such a name
    /// to a different shard than the lock's.
    Proxy,
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

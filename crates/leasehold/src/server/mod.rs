//! The seam between the life of a hold and the server: eleven calls, and pushes.
//!
//! Above this line nobody knows fred or Redis; behind it another client library, or a server in
//! memory, can stand. Every call is one transmission: it never sends twice on its own (but where the
//! first is certain to have changed nothing: the server's cache lacks the script, or a call that
//! served many left this one alone). Sending again
//! is the caller's business, which alone knows the owner's order and the time of the first try.
//!
//! Cancel safety of every call: once polled, the request may be on the wire and may run, whether or
//! not the future lives on. A client may have more than one connection, so a later call can overtake a request
//! that has not been answered. An owner that ends with such a request outstanding leaves a tombstone.

mod fault;
mod push;
mod quorum;
mod redis;
mod reply;
mod request;

pub(crate) use fault::{Fault, Why};
pub(crate) use push::{Push, Pushes};
pub(crate) use quorum::Quorum;
pub(crate) use redis::endpoint::{BadEndpoint, Endpoint};
pub(crate) use redis::{Connector, tuning::Tuning};
pub(crate) use reply::{
    AllTaken, Changed, Contention, Found, Grant, Holder, Looked, Mine, Passed, Remaining, Reply, ServerTime,
    ShareHold, Shares, Subscribers, Taken, Voted,
};
pub(crate) use request::{
    Adopt, Change, Claim, Mode, Pass, Raise, Renew, Share, Take, TakeAll, Target, Ticket, Vote, What,
};

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use crate::key::Keys;
use crate::lease::Process;
use crate::owner::OwnerId;

/// A reply that is still to come. Boxed: the client library's own future is 5 KB.
pub(crate) type Call<'a, T> = Pin<Box<dyn Future<Output = Result<T, Fault>> + Send + 'a>>;

/// How long a call waits for its reply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeout {
    /// After this time the reply is overdue, and the connection is checked.
    pub(crate) within: Duration,
    /// An overdue reply is still accepted for this much longer.
    pub(crate) grace: Duration,
}

impl From<Duration> for Timeout {
    fn from(within: Duration) -> Self {
        Self { within, grace: Duration::ZERO }
    }
}

pub(crate) trait Server: Send + Sync + 'static {
    /// Acquire, enqueue, enqueue again at the old place, or check: one script.
    fn take<'a>(&'a self, take: Take<'a>, within: Duration) -> Call<'a, Reply<Taken>>;

    /// Acquires several locks, or none. Never enqueues.
    fn take_all<'a>(&'a self, all: TakeAll<'a>, within: Duration) -> Call<'a, Reply<AllTaken>>;

    /// One server's part of a lock on many: acquires, or says why not. Never enqueues.
    fn vote<'a>(&'a self, vote: &'a Vote, within: Duration) -> Call<'a, Reply<Voted>>;

    /// Takes a vote back where nobody waits: the short way of a [`Server::pass`] of the owner. False: nothing was
    /// done, and a pass has more to say.
    fn unvote<'a>(&'a self, _: &'a Keys, _: OwnerId, _: Duration) -> Call<'a, bool> {
        Box::pin(std::future::ready(Ok(false)))
    }

    /// Turns a grant into a hold with its full lease. Never acquires.
    fn claim<'a>(&'a self, claim: Claim<'a>, limit: Timeout) -> Call<'a, Reply<Mine>>;

    /// Lengthens holds, never shortens them; one answer for each, in their order. The outer error
    /// is that of the whole request. Locks go together, and shared holds.
    fn renew<'a>(&'a self, batch: &'a [Renew], limit: Timeout) -> Call<'a, Vec<Result<Mine, Fault>>>;

    /// Release, give back, leave the queue, or evict by force; then hand over.
    fn pass<'a>(&'a self, pass: Pass<'a>, within: Duration) -> Call<'a, Reply<Passed>>;

    /// Takes over a hold that its owner handed off, and lengthens it to the lease.
    fn adopt<'a>(&'a self, adopt: Adopt<'a>, within: Duration) -> Call<'a, Reply<Mine>>;

    /// Puts the fence counter past a number that a store has seen, and gives the holder a new token in
    /// place. Lengthens nothing; changes nothing for who does not hold.
    fn raise<'a>(&'a self, raise: Raise<'a>, within: Duration) -> Call<'a, Reply<Mine>>;

    /// Gives a shared hold another share, or changes how much there is; then serves whoever fits.
    fn change<'a>(&'a self, change: Change<'a>, within: Duration) -> Call<'a, Reply<Changed>>;

    /// Reads who holds and who waits. Changes nothing.
    fn look<'a>(&'a self, keys: &'a Keys, within: Duration) -> Call<'a, Looked>;

    /// The same of a kind whose holds stand beside each other.
    fn look_at_shares<'a>(&'a self, keys: &'a Keys, within: Duration) -> Call<'a, Shares>;

    /// During an outage: ends when requests can be sent again, or with the fault that they would have.
    fn back(&self, _within: Duration) -> Option<Call<'_, ()>> {
        None
    }

    /// Whether whoever is about to wait can do so: the push channel is open, and stays so for a while then, or
    /// there is none to be had.
    fn listens(&self) -> bool;

    /// Whether nothing can be pushed to this client, now and for a while, so that it has to look by itself.
    fn polls(&self) -> bool {
        false
    }

    /// Whether the client polls only until the push channel, which is being opened, is ready.
    fn is_subscribing(&self) -> bool {
        false
    }

    /// The measured round trip to the server.
    fn round_trip(&self) -> Duration {
        Duration::ZERO
    }

    /// Whether one script call may name keys with different hash tags. A sharding proxy sends the whole call to
    /// the shard of its first key and reports no error, so this is true only for a known single process.
    fn can_mix_hash_tags(&self) -> bool {
        true
    }

    /// Whether [`Push::Changed`] tells of changes to locks that were renewed.
    fn watches(&self) -> bool {
        false
    }

    /// Opens the push channel if it is not open. Returns when the server has confirmed it, or the client has
    /// fallen back to polling. Idempotent and cheap once open; concurrent callers share one attempt.
    fn listen(&self, within: Duration) -> Call<'_, ()>;

    /// The server sees no subscriber of ours, or messages went missing: rebuild the push channel in
    /// the background; [`Push::Missed`] follows when it stands again. Many calls make one repair.
    fn repair(&self);

    /// Ends all connections and their tasks. Later calls return [`Why::Closed`].
    fn close(&self, within: Duration) -> Pin<Box<dyn Future<Output = ()> + Send + '_>>;

    /// The process that answers now, or one before it. `None`: it is not known, or they are many, and whatever is
    /// handed over is claimed before it counts.
    fn process(&self) -> Option<Process> {
        None
    }

    /// Host and port, or the socket's path; never a password. Of many servers: all of them.
    fn address(&self) -> &str;

    /// How many servers stand behind it.
    fn servers(&self) -> usize {
        1
    }
}

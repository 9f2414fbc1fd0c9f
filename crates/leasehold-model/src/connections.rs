//! The clients of a server: their subscriptions, their tracked keys and their output.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use leasehold_testkit::Reply;

use crate::Bytes;
use crate::commands::{bulk, count};

/// The reply to `CLIENT ID`.
pub type ClientId = i64;

/// What a server sends to a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// A reply or a push message.
    Frame(Reply),
    /// The server has closed the connection.
    Closed,
}

/// The two separate sets of pub/sub channels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Channels {
    Global,
    Shard,
}

impl Channels {
    /// Returns the name of a message, such as `smessage` for a shard channel.
    fn word(self, word: &str) -> Reply {
        bulk(if self == Self::Shard { format!("s{word}") } else { word.to_owned() })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Connection {
    /// The requests that wait behind a `WAIT`.
    pub(crate) input: VecDeque<Vec<Bytes>>,
    pub(crate) waiting: Option<Waiting>,
    /// The replication offset after this client's last write, which includes the writes of other clients.
    pub(crate) written_offset: u64,
    /// The client that receives this client's invalidations. Tracking always has the options `OPTIN` and `NOLOOP`.
    pub(crate) redirect: Option<ClientId>,
    /// The previous command was `CLIENT CACHING YES`.
    pub(crate) is_caching: bool,
    /// The previous command was `ASKING`.
    pub(crate) is_asking: bool,
    channels: [BTreeSet<Bytes>; 2],
}

impl Connection {
    pub(crate) fn is_subscribed(&self) -> bool {
        self.channels.iter().any(|channels| !channels.is_empty())
    }
}

/// A `WAIT` that blocks its client.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Waiting {
    pub(crate) replicas: usize,
    /// In milliseconds since the Unix epoch.
    pub(crate) until: i64,
}

#[derive(Debug, Default)]
pub(crate) struct Connections {
    pub(crate) open: BTreeMap<ClientId, Connection>,
    /// For each key, the clients that have read it with tracking since its last change.
    pub(crate) tracked: BTreeMap<Bytes, BTreeSet<ClientId>>,
    pub(crate) output: Vec<(ClientId, Output)>,
}

impl Connections {
    pub(crate) fn send(&mut self, client: ClientId, frame: Reply) {
        self.output.push((client, Output::Frame(frame)));
    }

    /// Closes a connection, and returns whether it was open.
    pub(crate) fn close(&mut self, client: ClientId) -> bool {
        let was_open = self.open.remove(&client).is_some();
        self.output.extend(was_open.then_some((client, Output::Closed)));
        was_open
    }

    /// Adds or removes a subscription, and confirms that to the client.
    pub(crate) fn set_subscribed(
        &mut self,
        client: ClientId,
        set: Channels,
        channel: &Bytes,
        is_subscribed: bool,
    ) {
        let Some(connection) = self.open.get_mut(&client) else { return };
        let channels = &mut connection.channels[set as usize];
        if is_subscribed {
            channels.insert(channel.clone());
        } else {
            channels.remove(channel);
        }
        let word = set.word(if is_subscribed { "subscribe" } else { "unsubscribe" });
        let confirmation = Reply::Array(vec![word, bulk(channel), count(channels.len())]);
        self.send(client, confirmation);
    }

    pub(crate) fn subscribers(&self, set: Channels, channel: &[u8]) -> Vec<ClientId> {
        let subscribed =
            self.open.iter().filter(|(_, connection)| connection.channels[set as usize].contains(channel));
        subscribed.map(|(client, _)| *client).collect()
    }

    /// Returns the number of receivers.
    pub(crate) fn publish(&mut self, set: Channels, channel: &[u8], message: &[u8]) -> usize {
        let receivers = self.subscribers(set, channel);
        for client in &receivers {
            self.send(*client, Reply::Array(vec![set.word("message"), bulk(channel), bulk(message)]));
        }
        receivers.len()
    }

    pub(crate) fn end_shard_subscriptions(&mut self, matches: impl Fn(&[u8]) -> bool) {
        let mut ended = Vec::new();
        for (client, connection) in &self.open {
            let channels = connection.channels[Channels::Shard as usize].iter();
            ended.extend(
                channels.filter(|channel| matches(channel)).map(|channel| (*client, channel.clone())),
            );
        }
        for (client, channel) in ended {
            self.set_subscribed(client, Channels::Shard, &channel, false);
        }
    }

    /// Ends the tracking of a key, and reports its change to every client that tracked it except `writer`.
    pub(crate) fn invalidate(&mut self, key: &[u8], writer: Option<ClientId>) {
        for client in self.tracked.remove(key).unwrap_or_default() {
            if Some(client) != writer {
                self.send_invalidation(client, Reply::Array(vec![bulk(key)]));
            }
        }
    }

    /// Reports a flush to every client that uses tracking.
    pub(crate) fn invalidate_all(&mut self) {
        self.tracked.clear();
        for client in self.open.keys().copied().collect::<Vec<_>>() {
            self.send_invalidation(client, Reply::Nil);
        }
    }

    fn send_invalidation(&mut self, tracker: ClientId, keys: Reply) {
        let target = self.open.get(&tracker).and_then(|connection| connection.redirect);
        if let Some(target) =
            target.filter(|target| self.open.get(target).is_some_and(Connection::is_subscribed))
        {
            self.send(target, Reply::Array(vec![bulk("message"), bulk("__redis__:invalidate"), keys]));
        }
    }
}

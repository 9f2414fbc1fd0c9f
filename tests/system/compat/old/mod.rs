//! A minimal client of a release: the frozen scripts, with the keys and arguments that the release sent.
//!
//! `calls` has the requests of 0.1.0, `v0_2` those that 0.2.0 changed, and `slots` those that it added for slots.
//! The later modules have those that their release added or changed. The client has a UUID of version 4 with every
//! release, so it is never asked to stop. [`OldClient::acquire_stoppable`] makes an exception for one hold.
//!
//! This module shares no code with the library, so that it cannot follow a change by accident. Do not adapt it to
//! make a test pass. A release that changes arguments or replies needs a module of its own, like `v0_2`.

mod calls;
mod reply;
mod slots;
mod v0_13;
mod v0_2;
mod v0_3;
mod v0_4;
mod v0_5;
mod v0_6;
mod v0_7;
mod v0_8;

use leasehold_testkit::{Admin, Reply, Server};

pub(crate) use self::reply::{AcquireResult, Message};
pub(crate) use self::slots::{FixedSlot, SlotReply};
pub(crate) use self::v0_4::{JobSlot, Retry, StartReply, Withdrawal};
pub(crate) use self::v0_5::UntilFree;
pub(crate) use self::v0_8::Place;
use crate::compat::snapshot::Snapshot;
use crate::compat::timeout::finish;

const CLIENT: &str = "00000000-0000-4000-8000-00000000000a";
/// The process ID, host and label of every hold.
const HOLDER_INFO: &str = "p7@old-host/old-label";
/// The lease in milliseconds. It outlasts any test, since this client renews only on request.
pub(crate) const LEASE: &str = "600000";
/// The lifetime of an unclaimed grant in milliseconds. 0.1.0 sent at most 5 s, which a slow test could miss.
pub(crate) const CLAIM: &str = "300000";
/// The longest time between two checks by a waiter, in milliseconds.
const CHECK_MAX: &str = "30000";
/// The default counter retention of 0.1.0 in milliseconds.
const RETENTION: &str = "86400000";
const TOMBSTONE: &str = "60000";
/// The capacity of a read-write lock. A reader takes 1 and a writer takes all of it.
pub(crate) const WRITER: u64 = 1 << 32;

/// A named primitive and the share of it that an owner requests.
#[derive(Clone, Debug)]
pub(crate) struct Resource {
    pub(crate) name: String,
    kind: &'static str,
    share: u64,
    capacity: u64,
}

impl Resource {
    fn new(name: &str, kind: &'static str, share: u64, capacity: u64) -> Self {
        Self { name: name.to_owned(), kind, share, capacity }
    }

    pub(crate) fn lock(name: &str) -> Self {
        Self::new(name, "x", 1, 1)
    }

    pub(crate) fn reader(name: &str) -> Self {
        Self::new(name, "r", 1, WRITER)
    }

    pub(crate) fn writer(name: &str) -> Self {
        Self::new(name, "r", WRITER, WRITER)
    }

    pub(crate) fn permits(name: &str, count: u64, size: u64) -> Self {
        Self::new(name, "s", count, size)
    }

    pub(crate) fn latch(name: &str) -> Self {
        Self::new(name, "l", 0, 0)
    }

    pub(crate) fn barrier(name: &str, parties: u64) -> Self {
        Self::new(name, "b", 0, parties)
    }

    fn is_lock(&self) -> bool {
        self.kind == "x"
    }

    /// Returns the name of this primitive's variant of a script.
    fn script(&self, name: &str) -> String {
        if self.is_lock() { name.to_owned() } else { format!("shares/{name}") }
    }
}

/// One acquisition of a resource.
#[derive(Clone, Debug)]
pub(crate) struct Owner {
    pub(crate) id: String,
    number: u64,
    resource: Resource,
}

struct Keys {
    name: String,
    fence: String,
    queue: String,
    waiters: String,
    permits: String,
}

pub(crate) struct OldClient {
    connection: Admin,
    /// `None` if the client polls.
    subscriber: Option<Admin>,
    snapshot: Snapshot,
    prefix: String,
    /// The first 16 digits of the server's run ID.
    run_id: String,
    last_owner: u64,
    /// See [`Self::set_nested`].
    is_nested: bool,
}

impl OldClient {
    pub(crate) async fn connect(server: &Server, snapshot: Snapshot) -> Self {
        let mut connection = server.admin().await;
        let info = connection.call(&["INFO", "server"]).await.text();
        let run_id = info.lines().find_map(|line| line.strip_prefix("run_id:")).unwrap()[..16].to_owned();
        let prefix = server.prefix().to_owned();
        let mut client =
            Self { connection, subscriber: None, snapshot, prefix, run_id, last_owner: 0, is_nested: false };
        let mut subscriber = server.admin().await;
        subscriber.call(&["SUBSCRIBE", &client.channel(CLIENT)]).await;
        client.subscriber = Some(subscriber);
        client
    }

    /// Closes the subscription. The client polls from now on.
    pub(crate) fn disable_push(&mut self) {
        self.subscriber = None;
    }

    /// Waits for the next message on this client's channel.
    pub(crate) async fn message(&mut self) -> Message {
        let frame = finish("a message to the old client", self.subscriber.as_mut().unwrap().next()).await;
        Message::parse(&frame.texts()[2])
    }

    pub(crate) fn owner(&mut self, resource: &Resource) -> Owner {
        self.last_owner += 1;
        let number = self.last_owner;
        Owner { id: format!("{CLIENT}:{number}"), number, resource: resource.clone() }
    }

    /// Returns the main key of a resource.
    pub(crate) fn key(&self, resource: &Resource) -> String {
        format!("{}{}", self.prefix, resource.name)
    }

    /// Returns the hand-off string for a hold: `<key>@<token>:<holder>+<owner>+<remaining ms>`. The key must
    /// need no percent-encoding.
    pub(crate) fn hand_off(&self, owner: &Owner, token: u64) -> String {
        let (key, holder) = (self.key(&owner.resource), holder_id(&owner.id));
        format!("{key}@{token}:{holder}+{}+{LEASE}", owner.id)
    }

    /// Deletes the token counter, as the server does when its retention ends. Fails if there is none.
    pub(crate) async fn expire_counter(&mut self, resource: &Resource) {
        let fence = self.keys(resource).fence;
        assert_eq!(self.connection.call(&["DEL", &fence]).await.int(), 1, "no counter at {fence}");
    }

    /// Returns the server's time in microseconds.
    pub(crate) async fn time(&mut self) -> u64 {
        let time = self.connection.call(&["TIME"]).await.array();
        reply::number(&time[0]) * 1_000_000 + reply::number(&time[1])
    }

    fn channel(&self, client: &str) -> String {
        format!("{}push:{client}:{}", self.prefix, self.run_id)
    }

    fn keys(&self, resource: &Resource) -> Keys {
        let name = self.key(resource);
        let [fence, queue, waiters, permits] =
            ["fence", "queue", "waiters", "permits"].map(|suffix| format!("{{{name}}}:{suffix}"));
        Keys { name, fence, queue, waiters, permits }
    }

    /// Returns the keys that `take`, `take_all`, `pass`, `adopt` and `change` receive.
    fn all_keys(&self, resource: &Resource) -> Vec<String> {
        let Keys { name, fence, queue, waiters, permits } = self.keys(resource);
        [name, fence, queue, waiters].into_iter().chain((!resource.is_lock()).then_some(permits)).collect()
    }

    async fn eval(&mut self, script: &str, keys: &[String], args: &[&str]) -> Reply {
        let count = keys.len().to_string();
        let mut command = vec!["EVAL", &self.snapshot.0[script], &count];
        command.extend(keys.iter().map(String::as_str));
        command.extend(args);
        let reply = self.connection.call(&command).await;
        assert_eq!(reply.error(), None, "{script} failed");
        reply
    }
}

/// Returns the holder part of an owner's tokens: the client's UUID with the owner's number added to its low half.
fn holder_id(owner: &str) -> String {
    let (client, number) = owner.split_once(':').unwrap();
    let digits = client.replace('-', "");
    let low = u64::from_str_radix(&digits[16..], 16).unwrap().wrapping_add(number.parse().unwrap());
    format!("{}{low:016x}", &digits[..16])
}

//! Large values, and a monitor that detects reads of them.
//!
//! The tests do not measure time. They record what the server executes with `MONITOR`, repeat each read
//! against the same data, and check the size of its reply.

use leasehold::Client;
use leasehold_testkit::{Admin, Reply, Server};
use leasehold_tests::topology::is_cluster;
use leasehold_tests::{client, ms};

/// An ACL rule without the optional commands that measure a value.
const OLD_RULE: &str = "~<prefix>* ~{<prefix>* &<prefix>push:* \
    +evalsha +eval +ping +subscribe +client|setname +client|id +info +select \
    +client|tracking +client|caching \
    +time +exists +type +pttl +pexpire +del +incr +set +get \
    +hset +hget +hmget +hgetall +hexists +hlen +hdel \
    +zadd +zrem +zrange +zrank +zscore +zcard +publish +pubsub|numsub";

/// Returns [`OLD_RULE`], and on a cluster also the commands that a client needs there.
pub(crate) fn old_rule() -> String {
    let cluster = "+cluster|slots +asking +ssubscribe +sunsubscribe +spublish +pubsub|shardnumsub";
    format!("{OLD_RULE} {}", if is_cluster() { cluster } else { "" })
}

/// The size of a large string in bytes.
pub(crate) const LARGE: usize = 1 << 20;

/// A read that returns more bytes than this counts as a read of the large value.
pub(crate) const READ_LIMIT: usize = LARGE / 8;

/// A large foreign value.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Value {
    String,
    ManyFields,
    LongFieldName,
    /// A small hash with a large value in this field.
    Field(&'static str),
    /// The same, in a hash that otherwise looks like a lock record.
    RecordField(&'static str),
}

pub(crate) const VALUES: [Value; 12] = [
    Value::String,
    Value::ManyFields,
    Value::LongFieldName,
    Value::Field("body"),
    Value::Field("owner"),
    Value::Field("f"),
    Value::Field("who"),
    Value::Field("kind"),
    Value::Field("used"),
    Value::Field("resting"),
    Value::RecordField("f"),
    Value::RecordField("who"),
];

impl Value {
    /// Replaces whatever is at `key`.
    pub(crate) async fn write(self, admin: &mut Admin, key: &str) {
        let large = "x".repeat(LARGE);
        let fill = "for i = 1, 20000 do redis.call('HSET', KEYS[1], 'field-' .. i, 'value') end";
        let command = match self {
            Self::String => vec!["SET", key, &large],
            Self::ManyFields => vec!["EVAL", fill, "1", key],
            Self::LongFieldName => vec!["HSET", key, &large, "1"],
            Self::Field(field) => vec!["HSET", key, "id", "7", field, &large],
            Self::RecordField(field) => vec!["HSET", key, "a", "1", "owner", "oa", "f", "t1", field, &large],
        };
        admin.call(&["DEL", key]).await;
        assert_eq!(admin.call(&command).await.error(), None);
    }
}

/// Records the commands that a server executes, including those of scripts.
pub(crate) struct Monitor(Vec<Admin>);

impl Monitor {
    pub(crate) async fn start(server: &Server) -> Self {
        let mut nodes = server.admin().await.into_nodes();
        for node in &mut nodes {
            assert_eq!(node.call(&["MONITOR"]).await.error(), None);
        }
        Self(nodes)
    }

    /// Returns the recorded commands that name `key` as their first argument.
    pub(crate) async fn commands(mut self, admin: &mut Admin, key: &str) -> Vec<Vec<String>> {
        admin.call(&["ECHO", "end of recording"]).await;
        let mut commands = Vec::new();
        while let Some(node) = self.0.last_mut() {
            let line = node.next().await.text();
            let (_, quoted) = line.split_once("] \"").unwrap();
            let command: Vec<_> = quoted.strip_suffix('"').unwrap().split("\" \"").map(Into::into).collect();
            if command[0] == "ECHO" {
                self.0.pop();
            } else if command.get(1).is_some_and(|first| first == key) {
                commands.push(command);
            }
        }
        commands
    }

    /// Returns the recorded commands that copied much of `value` out of `key`. Writes `value` again.
    pub(crate) async fn large_reads(self, admin: &mut Admin, key: &str, value: Value) -> Vec<Vec<String>> {
        let commands = self.commands(admin, key).await;
        assert!(!commands.is_empty(), "{key} was never used");
        value.write(admin, key).await;
        let mut large = Vec::new();
        for command in commands {
            let reply = match command[0].as_str() {
                "SET" if command.last().is_some_and(|last| last == "GET") => admin.call(&["GET", key]).await,
                "GET" | "GETRANGE" | "HGET" | "HMGET" | "HGETALL" | "HKEYS" | "HVALS" | "HSCAN"
                | "HRANDFIELD" => admin.call(&command).await,
                _ => continue,
            };
            if size(&reply) > READ_LIMIT {
                large.push(command);
            }
        }
        large
    }

    pub(crate) async fn assert_bounded(self, admin: &mut Admin, key: &str, value: Value) {
        let reads = self.large_reads(admin, key, value).await;
        assert!(reads.is_empty(), "{value:?} was read by {reads:?}");
    }
}

pub(crate) fn size(reply: &Reply) -> usize {
    match reply {
        Reply::Bulk(bytes) => bytes.len(),
        Reply::Array(items) => items.iter().map(size).sum(),
        _ => 0,
    }
}

pub(crate) async fn setup() -> (Server, Admin, Client) {
    connect(Server::dedicated().await).await
}

pub(crate) async fn setup_with_old_acl() -> (Server, Admin, Client) {
    connect(Server::builder().acl(&old_rule()).dedicated().start().await).await
}

pub(crate) async fn connect(server: Server) -> (Server, Admin, Client) {
    let admin = server.admin().await;
    let client = client(&server).await;
    (server, admin, client)
}

/// Tries to acquire `name` in every way that a single server offers. All of them must fail.
pub(crate) async fn try_every_kind(client: &Client, name: &str) {
    let lock = client.lock(name).unwrap();
    assert!(lock.no_wait().acquire().await.is_err());
    assert!(lock.max_wait(ms(50)).acquire().await.is_err());
    let both = client.all([name, "other"]).unwrap();
    assert!(both.no_wait().acquire().await.is_err());
    let semaphore = client.semaphore(name, 2).unwrap();
    semaphore.no_wait().acquire().await.unwrap_err();
    semaphore.inspect().await.unwrap_err();
    client.latch(name).unwrap().try_close(1).await.unwrap_err();
}

//! Large foreign values at a lock's name or side keys do not make the server's work grow.
//!
//! The tests do not measure time. They record what the server executes with `MONITOR`, repeat each
//! read against the same data, and check the size of its reply.

use leasehold::{Client, ErrorKind, Evicted, Outcome, QuorumClient, Seen};
use leasehold_fencing::Reissue;
use leasehold_testkit::{Admin, Reply, Server, stats};
use leasehold_tests::{client, give_up, take};

use crate::lock::support::{SOON, exists, key, ms, pttl, until_waiting};

/// The rule documented for version 0.1.0, which has no command that measures a value.
const OLD_RULE: &str = "~<prefix>* ~{<prefix>* &<prefix>push:* \
    +evalsha +eval +ping +subscribe +client|setname +client|id +info +select \
    +client|tracking +client|caching \
    +time +exists +type +pttl +pexpire +del +incr +set +get \
    +hset +hget +hmget +hgetall +hexists +hlen +hdel \
    +zadd +zrem +zrange +zrank +zscore +zcard +publish +pubsub|numsub";

/// The size of a large string in bytes.
const LARGE: usize = 1 << 20;

/// A read that returns more bytes than this counts as a read of the large value.
const READ_LIMIT: usize = LARGE / 8;

/// A large foreign value.
#[derive(Debug, Clone, Copy)]
enum Value {
    String,
    ManyFields,
    LongFieldName,
    /// A small hash with a large value in this field.
    Field(&'static str),
    /// The same, in a hash that otherwise looks like a lock record.
    RecordField(&'static str),
}

const VALUES: [Value; 12] = [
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
    async fn write(self, admin: &mut Admin, key: &str) {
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
struct Monitor(Admin);

impl Monitor {
    async fn start(server: &Server) -> Self {
        let mut connection = server.admin().await;
        assert_eq!(connection.call(&["MONITOR"]).await.error(), None);
        Self(connection)
    }

    /// Returns the recorded commands that name `key` as their first argument.
    async fn commands(mut self, admin: &mut Admin, key: &str) -> Vec<Vec<String>> {
        admin.call(&["ECHO", "end of recording"]).await;
        let mut commands = Vec::new();
        loop {
            let line = self.0.next().await.text();
            let (_, quoted) = line.split_once("] \"").unwrap();
            let command: Vec<_> = quoted.strip_suffix('"').unwrap().split("\" \"").map(Into::into).collect();
            if command[0] == "ECHO" {
                return commands;
            } else if command.get(1).is_some_and(|first| first == key) {
                commands.push(command);
            }
        }
    }

    /// Returns the recorded commands that copied much of `value` out of `key`. Writes `value` again.
    async fn large_reads(self, admin: &mut Admin, key: &str, value: Value) -> Vec<Vec<String>> {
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

    async fn assert_bounded(self, admin: &mut Admin, key: &str, value: Value) {
        let reads = self.large_reads(admin, key, value).await;
        assert!(reads.is_empty(), "{value:?} was read by {reads:?}");
    }
}

fn size(reply: &Reply) -> usize {
    match reply {
        Reply::Bulk(bytes) => bytes.len(),
        Reply::Array(items) => items.iter().map(size).sum(),
        _ => 0,
    }
}

async fn setup() -> (Server, Admin, Client) {
    connect(Server::own().await).await
}

async fn setup_with_old_acl() -> (Server, Admin, Client) {
    connect(Server::builder().acl(OLD_RULE).own().start().await).await
}

async fn connect(server: Server) -> (Server, Admin, Client) {
    let (admin, client) = (server.admin().await, client(&server).await);
    (server, admin, client)
}

fn side_key(server: &Server, name: &str, suffix: &str) -> String {
    format!("{{{}}}:{suffix}", key(server, name))
}

async fn quorum_client(servers: &[Server]) -> QuorumClient {
    let builder = QuorumClient::builder(servers.iter().map(Server::url)).prefix(servers[0].prefix());
    builder.settle(ms(0)).command_timeout(SOON).connect().await.unwrap()
}

/// Tries to acquire `name` in every way that a single server offers. All of them must fail.
async fn try_every_kind(client: &Client, name: &str) {
    let lock = client.lock(name).unwrap();
    assert!(!lock.try_acquire().await.is_ok_and(|attempt| attempt.acquired().is_some()));
    assert!(!lock.acquire_within(ms(50)).await.is_ok_and(|attempt| attempt.acquired().is_some()));
    let both = client.all([name, "other"]).unwrap();
    assert!(!both.try_acquire().await.is_ok_and(|attempt| attempt.acquired().is_some()));
    let semaphore = client.semaphore(name, 2).unwrap();
    semaphore.try_acquire().await.unwrap_err();
    semaphore.inspect().await.unwrap_err();
    client.latch(name).unwrap().close(1).await.unwrap_err();
}

#[tokio::test]
async fn inspect_reads_a_bounded_part_of_a_large_value() {
    let (server, mut admin, client) = setup().await;
    let (lock, key) = (client.lock("a").unwrap(), key(&server, "a"));
    for value in VALUES {
        value.write(&mut admin, &key).await;
        let monitor = Monitor::start(&server).await;
        let seen = lock.inspect().await.unwrap();
        monitor.assert_bounded(&mut admin, &key, value).await;
        let Seen::Foreign(seen) = seen else { panic!("{value:?} is foreign") };
        let preview = if matches!(value, Value::String) { "x".repeat(64) } else { String::new() };
        assert_eq!(seen.value(), preview, "{value:?}");
    }
}

#[tokio::test]
async fn force_release_unlinks_a_large_value_without_reading_it() {
    let (server, mut admin, client) = setup().await;
    let (lock, key) = (client.lock("a").unwrap(), key(&server, "a"));
    for value in VALUES {
        value.write(&mut admin, &key).await;
        let seen = lock.inspect().await.unwrap();
        let (monitor, before) = (Monitor::start(&server).await, stats(&mut admin).await);
        assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed, "{value:?}");
        let ran = stats(&mut admin).await - before;
        assert!(!exists(&mut admin, &key).await, "{value:?}");
        monitor.assert_bounded(&mut admin, &key, value).await;
        assert_eq!((ran.of("unlink"), ran.of("del")), (1, 0), "{value:?}");
    }
}

#[tokio::test]
async fn force_release_keeps_a_large_value_whose_size_or_ends_changed() {
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let (lock, key) = (client.lock("a").unwrap(), key(&server, "a"));
        let last = (LARGE - 1).to_string();
        for (value, change) in [
            (Value::String, &["APPEND", &key, "x"][..]),
            (Value::String, &["SETRANGE", &key, "100", "y"]),
            (Value::String, &["SETRANGE", &key, &last, "y"]),
            (Value::String, &["SET", &key, "small"]),
            (Value::ManyFields, &["HDEL", &key, "field-7"]),
            (Value::Field("body"), &["HSET", &key, "another", "1"]),
            (Value::Field("body"), &["HSET", &key, "body", "small"]),
        ] {
            value.write(&mut admin, &key).await;
            let seen = lock.inspect().await.unwrap();
            assert_eq!(admin.call(change).await.error(), None);
            assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Changed, "{change:?}");
            assert!(exists(&mut admin, &key).await, "{change:?}");
        }
    }
}

#[tokio::test]
async fn force_release_compares_every_byte_of_a_value_within_the_limit() {
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let (lock, key) = (client.lock("a").unwrap(), key(&server, "a"));
        let half = "x".repeat(16 * 1024 - 1);
        let (before, after) = (format!("{half}aa{half}"), format!("{half}ab{half}"));
        for (command, length) in [(&["SET", &key][..], before.len()), (&["HSET", &key, "body"], 20_000)] {
            admin.call(&[command, &[&before[..length]]].concat()).await;
            let seen = lock.inspect().await.unwrap();
            admin.call(&[command, &[&after[..length]]].concat()).await;
            assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Changed, "{command:?}");
            assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
        }
    }
}

#[tokio::test]
async fn acquire_does_not_read_a_large_value_at_the_name() {
    let (server, mut admin, client) = setup().await;
    let key = key(&server, "a");
    for value in VALUES {
        value.write(&mut admin, &key).await;
        let monitor = Monitor::start(&server).await;
        try_every_kind(&client, "a").await;
        monitor.assert_bounded(&mut admin, &key, value).await;
    }
}

#[tokio::test]
async fn a_holder_does_not_read_a_large_value_that_replaced_its_record() {
    let (server, mut admin, client) = setup().await;
    for (n, value) in VALUES.into_iter().enumerate() {
        for operation in ["renew", "release", "raise", "adopt", "renew a permit", "release a permit"] {
            let name = format!("{n}-{operation}");
            let (lock, key) = (client.lock(&name).unwrap(), key(&server, &name));
            let guard = if operation.ends_with("permit") {
                client.semaphore(&name, 2).unwrap().acquire().await.unwrap()
            } else {
                take(&lock).await
            };
            value.write(&mut admin, &key).await;
            let monitor = Monitor::start(&server).await;
            match operation {
                "renew" | "renew a permit" => assert!(guard.confirm().await.is_err()),
                "raise" => {
                    let token = guard.token();
                    assert!(guard.reissue(&token, token.mark()).await.is_err());
                }
                "adopt" => assert!(client.adopt(&guard.hand_off().unwrap()).await.is_err()),
                _ => assert!(matches!(guard.release().await.unwrap(), Outcome::Lost(_))),
            }
            monitor.assert_bounded(&mut admin, &key, value).await;
        }
    }
}

#[tokio::test]
async fn a_large_string_at_the_counter_is_neither_read_nor_changed() {
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let fence = side_key(&server, "a", "fence");
        Value::String.write(&mut admin, &fence).await;
        let monitor = Monitor::start(&server).await;
        let error = client.lock("a").unwrap().try_acquire().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WrongKind, "{error}");
        try_counter_users(&client).await;
        let left = pttl(&mut admin, &fence).await;
        monitor.assert_bounded(&mut admin, &fence, Value::String).await;
        assert_eq!(left, -1, "the value was given an expiry");
    }
}

async fn try_counter_users(client: &Client) {
    client.semaphore("a", 2).unwrap().try_acquire().await.unwrap_err();
    client.all(["a", "b"]).unwrap().try_acquire().await.unwrap_err();
    // Enough concurrent calls to be sent as a batch.
    let mut tries = tokio::task::JoinSet::new();
    for _ in 0..32 {
        let lock = client.lock("a").unwrap();
        tries.spawn(async move { lock.try_acquire().await.unwrap_err() });
    }
    tries.join_all().await;
}

#[tokio::test]
async fn raise_and_hand_over_do_not_read_a_large_string_at_the_counter() {
    let (server, mut admin, client) = setup().await;
    let (lock, fence) = (client.lock("a").unwrap(), side_key(&server, "a", "fence"));
    let guard = take(&lock).await;
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await }
    });
    until_waiting(&lock, 1).await;
    Value::String.write(&mut admin, &fence).await;
    let monitor = Monitor::start(&server).await;
    let token = guard.token();
    assert_eq!(guard.reissue(&token, token.mark()).await.unwrap_err().kind(), ErrorKind::WrongKind);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    waiter.abort();
    monitor.assert_bounded(&mut admin, &fence, Value::String).await;
}

#[tokio::test]
async fn a_large_hash_at_the_waiters_key_is_not_read() {
    let (server, mut admin, client) = setup().await;
    let fields = ["g", "prev", "z", "party", "body"].map(Value::Field);
    // Kept to the end, because a release overwrites some of these fields.
    let mut guards = Vec::new();
    for (n, value) in fields.into_iter().chain([Value::ManyFields]).enumerate() {
        for kind in ["lock", "semaphore", "barrier"] {
            let name = format!("{kind}-{n}");
            let waiters = side_key(&server, &name, "waiters");
            value.write(&mut admin, &waiters).await;
            // Enough fields to trigger a sweep.
            for field in 0..100 {
                admin.call(&["HSET", &waiters, &format!("extra-{field}"), "1"]).await;
            }
            let monitor = Monitor::start(&server).await;
            match kind {
                "lock" => {
                    let lock = client.lock(&name).unwrap();
                    guards.push(take(&lock).await);
                    give_up(&lock).await;
                }
                "semaphore" => {
                    let permits = client.semaphore(&name, 1).unwrap();
                    guards.push(permits.acquire().await.unwrap());
                    assert!(permits.acquire_within(ms(50)).await.unwrap().is_busy());
                }
                _ => tokio::time::timeout(SOON, client.barrier(&name, 1).unwrap().wait())
                    .await
                    .unwrap()
                    .unwrap(),
            }
            monitor.assert_bounded(&mut admin, &waiters, value).await;
        }
    }
}

/// The check for foreign hashes must not stop the cleanup after a long queue has drained.
#[tokio::test]
async fn a_waiters_hash_that_grew_with_its_queue_is_still_swept() {
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let lock = client.lock("a").unwrap();
        let (queue, waiters) = (side_key(&server, "a", "queue"), side_key(&server, "a", "waiters"));
        let _guard = take(&lock).await;
        let fill = "for i = 1, 10000 do
            redis.call('ZADD', KEYS[1], i, i .. ':1')
            redis.call('HSET', KEYS[2], 'c:' .. i, '1 c channel')
        end";
        assert_eq!(admin.call(&["EVAL", fill, "2", &queue, &waiters]).await.error(), None);
        give_up(&lock).await;
        admin.call(&["DEL", &queue]).await;
        give_up(&lock).await;
        assert!(admin.call(&["HLEN", &waiters]).await.int() < 10);
    }
}

#[tokio::test]
async fn a_barrier_walks_a_bounded_part_of_a_large_sorted_set_at_the_queue_key() {
    let (server, mut admin, client) = setup().await;
    let queue = side_key(&server, "a", "queue");
    let fill = "for i = 1, 20000 do redis.call('ZADD', KEYS[1], i, 'member-' .. i) end";
    assert_eq!(admin.call(&["EVAL", fill, "1", &queue]).await.error(), None);
    let monitor = Monitor::start(&server).await;
    tokio::time::timeout(SOON * 4, client.barrier("a", 1).unwrap().wait()).await.unwrap().unwrap();
    let commands = monitor.commands(&mut admin, &queue).await;
    let ranges = commands.iter().filter(|command| command[0] == "ZRANGE");
    let furthest = ranges.map(|command| command[3].parse::<i64>().unwrap()).max().unwrap();
    assert!(furthest < 5_000, "one script walked to member {furthest}");
}

#[tokio::test]
async fn a_large_value_at_the_permits_key_is_not_read_and_is_unlinked_by_resize() {
    let (server, mut admin, client) = setup().await;
    let (semaphore, permits) = (client.semaphore("a", 2).unwrap(), side_key(&server, "a", "permits"));
    for value in [Value::String, Value::ManyFields] {
        value.write(&mut admin, &permits).await;
        let monitor = Monitor::start(&server).await;
        let permit = semaphore.acquire().await.unwrap();
        assert_eq!(semaphore.inspect().await.unwrap().size(), None);
        assert_eq!(permit.release().await.unwrap(), Outcome::Released);
        monitor.assert_bounded(&mut admin, &permits, value).await;

        let before = stats(&mut admin).await;
        semaphore.resize(3).await.unwrap();
        // A string is one allocation, which SET frees as fast as UNLINK does.
        let unlinked = (stats(&mut admin).await - before).of("unlink") == 1;
        assert!(unlinked || matches!(value, Value::String), "{value:?}");
        assert_eq!(semaphore.inspect().await.unwrap().size(), Some(3));
    }
}

#[tokio::test]
async fn a_quorum_vote_does_not_read_a_large_value() {
    let servers = [Server::own().await, Server::own().await, Server::own().await];
    let (server, client) = (&servers[0], quorum_client(&servers).await);
    let mut admin = server.admin().await;
    let side_keys = [key(server, "leasehold:born"), side_key(server, "1", "fence")];
    let cases = side_keys.into_iter().map(|key| (key, Value::String));
    let names = VALUES.into_iter().enumerate().map(|(n, value)| (key(server, &(n + 2).to_string()), value));
    for (n, (key, value)) in cases.chain(names).enumerate() {
        value.write(&mut admin, &key).await;
        let monitor = Monitor::start(server).await;
        // The result depends on the case. An attempt always waits for the first server's vote.
        drop(client.lock(&n.to_string()).unwrap().try_acquire().await);
        monitor.assert_bounded(&mut admin, &key, value).await;
    }
}

/// Without a command that measures a value, only a hash with many fields can be recognised unread.
#[tokio::test]
async fn the_old_acl_inspects_and_force_releases_with_at_most_one_read_each() {
    let (server, mut admin, client) = setup_with_old_acl().await;
    let (lock, key) = (client.lock("a").unwrap(), key(&server, "a"));
    for value in VALUES {
        let allowed = match value {
            Value::ManyFields => 0,
            // Once as a lock record and once as a foreign hash.
            Value::RecordField(_) => 2,
            _ => 1,
        };
        value.write(&mut admin, &key).await;
        let monitor = Monitor::start(&server).await;
        let seen = lock.inspect().await.unwrap();
        let reads = monitor.large_reads(&mut admin, &key, value).await;
        assert!(reads.len() <= allowed, "{value:?} was read by {reads:?}");
        assert!(matches!(seen, Seen::Foreign(_)), "{value:?}");

        let monitor = Monitor::start(&server).await;
        assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed, "{value:?}");
        assert!(!exists(&mut admin, &key).await, "{value:?}");
        let reads = monitor.large_reads(&mut admin, &key, value).await;
        assert!(reads.len() <= allowed, "{value:?} was read by {reads:?}");
    }
    assert_eq!(admin.call(&["ACL", "LOG"]).await.array().len(), 0, "a command was denied");
}

#[tokio::test]
async fn the_old_acl_does_not_read_a_large_value_to_acquire() {
    let (server, mut admin, client) = setup_with_old_acl().await;
    let (name, waiters) = (key(&server, "a"), side_key(&server, "b", "waiters"));
    for value in VALUES.into_iter().filter(|value| !matches!(value, Value::RecordField(_))) {
        value.write(&mut admin, &name).await;
        let monitor = Monitor::start(&server).await;
        try_every_kind(&client, "a").await;
        monitor.assert_bounded(&mut admin, &name, value).await;
    }

    Value::ManyFields.write(&mut admin, &waiters).await;
    let monitor = Monitor::start(&server).await;
    let lock = client.lock("b").unwrap();
    let _guard = take(&lock).await;
    give_up(&lock).await;
    monitor.assert_bounded(&mut admin, &waiters, Value::ManyFields).await;
}

#[tokio::test]
async fn the_old_acl_runs_every_kind_without_a_denied_command() {
    let (server, mut admin, client) = setup_with_old_acl().await;
    let lock = client.lock("lock").unwrap().label("first").unwrap();
    let guard = take(&lock).await;
    let seen = lock.inspect().await.unwrap();
    assert_eq!(seen.held().unwrap().holder().label(), Some("first"));
    let token = guard.token();
    assert!(guard.reissue(&token, token.mark()).await.unwrap() > token);
    let _adopted = client.adopt(&guard.hand_off().unwrap()).await.unwrap();
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_waiting(&lock, 1).await;
    assert_eq!(
        client.semaphore("lock", 1).unwrap().inspect().await.unwrap_err().kind(),
        ErrorKind::WrongKind
    );
    assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
    waiter.await.unwrap().confirm().await.unwrap();

    let semaphore = client.semaphore("pool", 1).unwrap();
    semaphore.resize(2).await.unwrap();
    let _permits = [semaphore.acquire().await.unwrap(), semaphore.acquire().await.unwrap()];
    let seen = semaphore.inspect().await.unwrap();
    assert_eq!((seen.used(), seen.size()), (2, Some(2)));
    assert_eq!(client.lock("pool").unwrap().try_acquire().await.unwrap_err().kind(), ErrorKind::WrongKind);

    admin.call(&["SET", &key(&server, "theirs"), "me"]).await;
    let Seen::Foreign(seen) = client.lock("theirs").unwrap().inspect().await.unwrap() else { panic!() };
    assert_eq!(seen.value(), "me");
    assert_eq!(admin.call(&["ACL", "LOG"]).await.array().len(), 0, "a command was denied");
}

#[tokio::test]
async fn inspect_works_on_a_server_without_the_memory_command() {
    let server = Server::builder().acl(OLD_RULE).arg("rename-command", "MEMORY \"\"").start().await;
    let (server, mut admin, client) = connect(server).await;
    admin.call(&["HSET", &key(&server, "a"), "field", "value"]).await;
    let Seen::Foreign(seen) = client.lock("a").unwrap().inspect().await.unwrap() else { panic!() };
    assert_eq!(seen.value(), "field=value");
}

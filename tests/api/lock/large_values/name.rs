//! Large values at the lock's own key.

use leasehold::{Evicted, Outcome, Seen};
use leasehold_fencing::Reissue;
use leasehold_testkit::{Server, stats};
use leasehold_tests::topology::{NOT_STANDALONE, skip_on};
use leasehold_tests::{acquire_free, client_without_push, redis_only};

use crate::lock::large_values::support::{
    LARGE, Monitor, VALUES, Value, setup, setup_with_old_acl, try_every_kind,
};
use crate::lock::support::quorum_client;
use crate::support::{exists, key, side_key};

#[tokio::test]
async fn inspect_reads_a_bounded_part_of_a_large_value() {
    redis_only!("reads or writes raw keys");
    let (server, mut admin, client) = setup().await;
    let lock = client.lock("a").unwrap();
    let key = key(&server, "a");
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
    redis_only!("reads or writes raw keys");
    let (server, mut admin, client) = setup().await;
    let lock = client.lock("a").unwrap();
    let key = key(&server, "a");
    for value in VALUES {
        value.write(&mut admin, &key).await;
        let seen = lock.inspect().await.unwrap();
        let monitor = Monitor::start(&server).await;
        let before = stats(&mut admin).await;
        assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed, "{value:?}");
        let calls = stats(&mut admin).await - before;
        assert!(!exists(&mut admin, &key).await, "{value:?}");
        monitor.assert_bounded(&mut admin, &key, value).await;
        assert_eq!((calls.of("unlink"), calls.of("del")), (1, 0), "{value:?}");
    }
}

#[tokio::test]
async fn force_release_keeps_a_large_value_whose_size_or_ends_changed() {
    redis_only!("configures the server");
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let lock = client.lock("a").unwrap();
        let key = key(&server, "a");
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
    redis_only!("configures the server");
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let lock = client.lock("a").unwrap();
        let key = key(&server, "a");
        let half = "x".repeat(16 * 1024 - 1);
        let before = format!("{half}aa{half}");
        let after = format!("{half}ab{half}");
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
    redis_only!("reads or writes raw keys");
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
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    // With push, the holder could learn of its loss before the monitor starts, and would then send nothing.
    let mut admin = server.admin().await;
    let client = client_without_push(&server).await;
    for (n, value) in VALUES.into_iter().enumerate() {
        for operation in ["renew", "release", "raise", "adopt", "renew a permit", "release a permit"] {
            let name = format!("{n}-{operation}");
            let lock = client.lock(&name).unwrap();
            let key = key(&server, &name);
            let guard = if operation.ends_with("permit") {
                client.semaphore(&name, 2).unwrap().acquire().await.unwrap()
            } else {
                acquire_free(&lock).await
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
async fn a_quorum_vote_does_not_read_a_large_value() {
    redis_only!("needs a quorum");
    if skip_on(NOT_STANDALONE, "the members of a quorum are standalone servers") {
        return;
    }
    let mut servers = [Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    servers.sort_by(|a, b| a.address().cmp(b.address()));
    let server = &servers[0];
    let client = quorum_client(&servers).await;
    let mut admin = server.admin().await;
    // `connect` returns once a majority is connected, which may not include this server.
    leasehold_testkit::eventually("the first server votes", crate::lock::support::TIMEOUT, async || {
        drop(client.lock("first").unwrap().no_wait().acquire().await);
        admin.call(&["EXISTS", &key(server, "leasehold:born")]).await.int() == 1
    })
    .await;
    let side_keys = [key(server, "leasehold:born"), side_key(server, "1", "fence")];
    let cases = side_keys.into_iter().map(|key| (key, Value::String));
    let names = VALUES.into_iter().enumerate().map(|(n, value)| (key(server, &(n + 2).to_string()), value));
    for (n, (key, value)) in cases.chain(names).enumerate() {
        value.write(&mut admin, &key).await;
        let monitor = Monitor::start(server).await;
        // The result depends on the case. An attempt always waits for the first server's vote.
        drop(client.lock(&n.to_string()).unwrap().no_wait().acquire().await);
        monitor.assert_bounded(&mut admin, &key, value).await;
    }
}

//! Servers that do not allow the commands that measure a value.

use leasehold::{ErrorKind, Evicted, Seen};
use leasehold_fencing::Reissue;
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, redis_only, time_out_in_queue};

use crate::lock::large_values::support::{
    Monitor, VALUES, Value, connect, old_rule, setup_with_old_acl, try_every_kind,
};
use crate::support::{exists, key, side_key, until_queued};

/// Without a command that measures a value, only a hash with many fields is recognised as large without being
/// read.
#[tokio::test]
async fn the_old_acl_inspects_and_force_releases_with_at_most_one_read_each() {
    redis_only!("configures the server");
    let (server, mut admin, client) = setup_with_old_acl().await;
    let lock = client.lock("a").unwrap();
    let key = key(&server, "a");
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
    if !server.lacks("ACL checks in scripts", (7, 0)) {
        assert_eq!(admin.call(&["ACL", "LOG"]).await.array().len(), 0, "a command was denied");
    }
}

#[tokio::test]
async fn the_old_acl_does_not_read_a_large_value_to_acquire() {
    redis_only!("configures the server");
    let (server, mut admin, client) = setup_with_old_acl().await;
    let name = key(&server, "a");
    let waiters = side_key(&server, "b", "waiters");
    for value in VALUES.into_iter().filter(|value| !matches!(value, Value::RecordField(_))) {
        value.write(&mut admin, &name).await;
        let monitor = Monitor::start(&server).await;
        try_every_kind(&client, "a").await;
        monitor.assert_bounded(&mut admin, &name, value).await;
    }

    Value::ManyFields.write(&mut admin, &waiters).await;
    let monitor = Monitor::start(&server).await;
    let lock = client.lock("b").unwrap();
    let _guard = acquire_free(&lock).await;
    time_out_in_queue(&lock).await;
    monitor.assert_bounded(&mut admin, &waiters, Value::ManyFields).await;
}

#[tokio::test]
async fn the_old_acl_runs_every_kind_without_a_denied_command() {
    redis_only!("configures the server");
    let (server, mut admin, client) = setup_with_old_acl().await;
    let lock = client.lock("lock").unwrap().label("first").unwrap();
    let guard = acquire_free(&lock).await;
    let seen = lock.inspect().await.unwrap();
    assert_eq!(seen.held().unwrap().holder().label(), Some("first"));
    let token = guard.token();
    assert!(guard.reissue(&token, token.mark()).await.unwrap() > token);
    let _adopted = client.adopt(&guard.hand_off().unwrap()).await.unwrap();
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 1).await;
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
    assert_eq!(
        client.lock("pool").unwrap().no_wait().acquire().await.unwrap_err().kind(),
        ErrorKind::WrongKind
    );

    admin.call(&["SET", &key(&server, "foreign"), "me"]).await;
    let Seen::Foreign(seen) = client.lock("foreign").unwrap().inspect().await.unwrap() else { panic!() };
    assert_eq!(seen.value(), "me");
    if !server.lacks("ACL checks in scripts", (7, 0)) {
        assert_eq!(admin.call(&["ACL", "LOG"]).await.array().len(), 0, "a command was denied");
    }
}

#[tokio::test]
async fn inspect_works_on_a_server_without_the_memory_command() {
    redis_only!("configures the server");
    let server = Server::builder().acl(&old_rule()).arg("rename-command", "MEMORY \"\"").start().await;
    let (server, mut admin, client) = connect(server).await;
    admin.call(&["HSET", &key(&server, "a"), "field", "value"]).await;
    let Seen::Foreign(seen) = client.lock("a").unwrap().inspect().await.unwrap() else { panic!() };
    assert_eq!(seen.value(), "field=value");
}

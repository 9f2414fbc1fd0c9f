//! Server faults that depend on fred, on threads or on a reply of Redis. The simulation has each kind of fault under load.

use std::net::TcpListener;

use leasehold::ErrorKind::{Denied, ServerFull, Unavailable};
use leasehold::{Client, ErrorKind, Outcome};
use leasehold_testkit::{Admin, Builder, Server, eventually, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Kind;
use leasehold_tests::{acquire_free, client, client_builder, ms, wait_for_waiters};
use tokio::time::{sleep, timeout};

use crate::TIMEOUT;

struct Setup {
    server: Server,
    admin: Admin,
    client: Client,
}

impl Setup {
    async fn command(&mut self, command: &str) {
        let words: Vec<_> = command.split(' ').collect();
        assert_eq!(self.admin.call(&words).await.error(), None, "{command}");
    }

    /// Waits until acquiring a free lock fails with `kind` and an error that contains `message`.
    async fn expect_error(&self, kind: ErrorKind, message: &str) {
        let lock = self.client.lock("probe").unwrap().fixed(ms(1_000)).unwrap().no_wait();
        eventually(&format!("a call fails with {kind:?} and {message:?}"), TIMEOUT, async || {
            lock.acquire()
                .await
                .is_err_and(|error| error.kind() == kind && error.to_string().contains(message))
        })
        .await;
    }
}

/// Checks that holders and waiters outlast a fault, that an idle client still works, and that nothing is left.
async fn check(server: Builder, fault: impl AsyncFnOnce(&mut Setup)) {
    let server = server.dedicated().start().await;
    let builder = client_builder(&server).lease(TIMEOUT * 10);
    let idle = client(&server).await;
    let client = builder.connect().await.unwrap();
    let mut pairs = Vec::new();
    for (name, kind) in [("a", Kind::Lock), ("b", Kind::Reader), ("c", Kind::Permit)] {
        let hold = kind.handle(&client, name).acquire().await.unwrap();
        let rival = kind.rival(&client, name);
        pairs.push((hold, tokio::spawn(async move { rival.acquire().await })));
        Inspector::on(&server).await.wait_for_queue_len(name, 1).await;
    }
    let mut setup = Setup { admin: server.admin().await, server, client };
    fault(&mut setup).await;
    for client in [&setup.client, &idle] {
        eventually("the client is ready", TIMEOUT, async || client.health().await.is_ready()).await;
    }
    for (hold, waiter) in pairs {
        assert!(hold.is_held() && !waiter.is_finished());
        drop(hold);
        drop(timeout(scale_timeout(TIMEOUT), waiter).await.unwrap().unwrap().unwrap());
    }
    drop(acquire_free(&idle.lock("after").unwrap()).await);
    Inspector::on(&setup.server).await.wait_until_clean(TIMEOUT).await;
}

async fn check_refusal(server: Builder, begin: &str, (kind, message): (ErrorKind, &str), end: &str) {
    check(server, async |setup| {
        setup.command(begin).await;
        setup.expect_error(kind, message).await;
        setup.command(end).await;
    })
    .await;
}

#[tokio::test]
async fn fault_f2_fault_f4_server_is_loading() {
    // Loading takes 1 ms per key until the delay is reset, and the server replies to clients meanwhile.
    let slow = Server::builder().arg("key-load-delay", "1000");
    check(
        slow.arg("appendonly", "yes").arg("loading-process-events-interval-bytes", "1024"),
        async |setup| {
            setup
                .admin
                .call(&[
                    "EVAL",
                    "redis.call('SELECT', 1) for n = 1, 60000 do redis.call('SET', n, n) end",
                    "0",
                ])
                .await;
            // While it replays the AOF, the server replies only every 1,024 commands.
            setup.command("BGREWRITEAOF").await;
            eventually("the AOF has been rewritten as a snapshot", TIMEOUT, async || {
                let info = setup.admin.call(&["INFO", "persistence"]).await.text();
                info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0")
            })
            .await;
            let finish_loading = async {
                setup.expect_error(Unavailable, "LOADING").await;
                setup.server.admin().await.call(&["CONFIG", "SET", "key-load-delay", "0"]).await;
            };
            tokio::join!(setup.server.restart(), finish_loading);
        },
    )
    .await;
}

#[tokio::test]
async fn fault_f7_fault_f8_server_is_a_replica() {
    let silent_primary = TcpListener::bind("127.0.0.1:0").unwrap();
    let demote = format!("REPLICAOF 127.0.0.1 {}", silent_primary.local_addr().unwrap().port());
    for (serves, message) in [("yes", "READONLY"), ("no", "MASTERDOWN")] {
        let server = Server::builder().arg("replica-serve-stale-data", serves);
        check_refusal(server, &demote, (Unavailable, message), "REPLICAOF NO ONE").await;
    }
}

#[tokio::test]
async fn fault_f9_fault_f11_too_few_replicas_or_too_little_memory() {
    for (setting, error) in
        [("min-replicas-to-write", (Unavailable, "NOREPLICAS")), ("maxmemory", (ServerFull, "OOM"))]
    {
        let [begin, end] = [1, 0].map(|value| format!("CONFIG SET {setting} {value}"));
        check_refusal(Server::builder(), &begin, error, &end).await;
    }
}

#[tokio::test]
async fn fault_f10_snapshot_cannot_be_written() {
    // Enables snapshots with a schedule that never triggers during the test.
    check(Server::builder().arg("save", "3600 1000000"), async |setup| {
        if setup.server.skip_in_container() {
            return;
        }
        // The snapshot cannot replace a directory.
        let path = setup.admin.call(&["CONFIG", "GET", "dir"]).await.texts().remove(1) + "/dump.rdb";
        std::fs::create_dir(&path).unwrap();
        setup.command("BGSAVE").await;
        setup.expect_error(Unavailable, "MISCONF").await;
        std::fs::remove_dir(&path).unwrap();
        setup.command("SAVE").await;
    })
    .await;
}

#[tokio::test]
async fn fault_f13_server_is_busy_with_a_script() {
    check(Server::builder().arg("busy-reply-threshold", "100"), async |setup| {
        let mut other = setup.server.admin().await;
        let endless = tokio::spawn(async move { other.try_call(&["EVAL", "while true do end", "0"]).await });
        setup.expect_error(Unavailable, "BUSY").await;
        setup.command("SCRIPT KILL").await;
        endless.await.unwrap().unwrap();
    })
    .await;
}

#[tokio::test]
async fn fault_f18_writes_are_paused() {
    check_refusal(
        Server::builder(),
        "CLIENT PAUSE 600000 WRITE",
        (ErrorKind::TimedOut, ""),
        "CLIENT UNPAUSE",
    )
    .await;
}

#[tokio::test]
async fn fault_f35_connection_limit_is_reached() {
    check(Server::builder(), async |setup| {
        setup.command("CONFIG SET maxclients 1").await;
        setup.command(&format!("CLIENT KILL USER {}", setup.server.user())).await;
        setup.expect_error(Unavailable, "").await;
        setup.command("CONFIG SET maxclients 1000").await;
    })
    .await;
}

#[tokio::test]
async fn closing_waits_for_a_server_at_its_connection_limit() {
    let server = Server::dedicated().await;
    let mut setup = Setup { admin: server.admin().await, client: client(&server).await, server };
    let client = setup.client.clone();
    let guard = client.lock("a").unwrap().acquire().await.unwrap();
    setup.command("CONFIG SET maxclients 1").await;
    setup.command(&format!("CLIENT KILL USER {}", setup.server.user())).await;
    drop(guard);
    let raise_limit = async {
        // A closing client gives up on a server that is down after 2 s.
        sleep(ms(3_000)).await;
        setup.command("CONFIG SET maxclients 1000").await;
    };
    tokio::join!(client.close_within(ms(30_000)), raise_limit);
    let lock = leasehold_tests::client(&setup.server).await.lock("a").unwrap();
    assert!(lock.inspect().await.unwrap().is_free());
}

#[tokio::test]
async fn fault_f34_permission_is_revoked() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap().renewed(ms(4_000)).unwrap();
    let guard = acquire_free(&lock).await;
    let mut admin = server.admin().await;
    let revoke = async {
        wait_for_waiters(&lock, 1, TIMEOUT).await;
        admin.call(&["ACL", "SETUSER", server.user(), "-evalsha"]).await;
    };
    let error = tokio::join!(lock.acquire(), revoke).0.unwrap_err();
    assert!(error.kind() == Denied && error.to_string().contains("evalsha"), "{error}");
    admin.call(&["ACL", "SETUSER", server.user(), "+evalsha"]).await;
    drop(guard);
    drop(lock.max_wait(TIMEOUT).acquire().await.unwrap());
    Inspector::on(&server).await.wait_until_clean(TIMEOUT).await;
}

/// Expired keys are removed only on access. The library must not depend on expiry events.
#[tokio::test]
async fn fault_f22_active_expiry_is_disabled() {
    check(Server::builder().arg("enable-debug-command", "yes"), async |setup| {
        setup.command("DEBUG SET-ACTIVE-EXPIRE 0").await;
        let lock = setup.client.lock("expiring").unwrap();
        let holder =
            client_builder(&setup.server).without_push().lease(TIMEOUT * 10).connect().await.unwrap();
        let _unaware = acquire_free(&holder.lock("expiring").unwrap()).await;
        setup.command(&format!("PEXPIRE {} 300", lock.name())).await;
        drop(lock.max_wait(TIMEOUT).acquire().await.unwrap());
    })
    .await;
}

/// The waiter misses its turn, and queues again.
#[tokio::test]
async fn fault_f39_the_runtime_is_blocked_for_several_leases() {
    check(Server::builder(), async |setup| {
        let lease = ms(3_000);
        let [kept, passed] =
            ["kept", "passed"].map(|name| setup.client.lock(name).unwrap().renewed(lease).unwrap());
        let guard = acquire_free(&kept).await;
        let released = acquire_free(&passed).await;
        let block = async {
            wait_for_waiters(&passed, 1, TIMEOUT).await;
            drop(released);
            std::thread::sleep(lease * 2);
        };
        for guard in [tokio::join!(passed.acquire(), block).0.unwrap(), guard] {
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
    })
    .await;
}

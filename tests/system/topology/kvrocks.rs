//! Apache Kvrocks, which reports Redis 4.0.0. `LEASEHOLD_TEST_KVROCKS` is the path of its program.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::join_all;
use leasehold::{Ack, Client, ClientBuilder, ErrorKind, Outcome};
use leasehold_testkit::{Admin, Fault, Proxy, eventually, skip_optional};
use leasehold_tests::{Limited, acquire_free, ms, until_push_works, wait_for_waiters};
use tokio::time::{sleep, timeout};

use crate::support::{SEVERAL_RENEWALS, SHORT};

const TIMEOUT: Duration = Duration::from_secs(30);
const PASSWORD: &str = "s3cret";

struct Kvrocks {
    process: Child,
    directory: PathBuf,
    address: String,
}

impl Kvrocks {
    /// Returns `None` if the variable is not set.
    async fn start() -> Option<Self> {
        let Some(program) = std::env::var_os("LEASEHOLD_TEST_KVROCKS") else {
            skip_optional(
                "Kvrocks is missing; install it with `.ci/servers`, and set LEASEHOLD_TEST_KVROCKS",
            );
            return None;
        };
        let address = SocketAddr::from(([127, 0, 0, 1], leasehold_testkit::free_port()));
        let directory = std::env::temp_dir().join(format!("leasehold-kvrocks-{}", address.port()));
        std::fs::create_dir_all(&directory).unwrap();
        let config =
            format!("bind 127.0.0.1\nport {}\ndir .\nworkers 4\nrequirepass {PASSWORD}\n", address.port());
        std::fs::write(directory.join("kvrocks.conf"), config).unwrap();
        let mut command = Command::new(program);
        command.args(["-c", "kvrocks.conf"]).current_dir(&directory).stdout(Stdio::null());
        let server = Self { process: command.spawn().unwrap(), directory, address: address.to_string() };
        eventually("Kvrocks replies", TIMEOUT, async || {
            Admin::connect(&server.address, "", PASSWORD).await.is_ok()
        })
        .await;
        Some(server)
    }

    /// Returns a primary and its replica, which may have yet to connect.
    async fn start_with_replica() -> Option<(Self, Self)> {
        let primary = Self::start().await?;
        let replica = Self::start().await?;
        let (host, port) = primary.address.split_once(':').unwrap();
        replica.call(&["CONFIG", "SET", "masterauth", PASSWORD]).await;
        replica.call(&["SLAVEOF", host, port]).await;
        Some((primary, replica))
    }

    fn builder(&self) -> ClientBuilder {
        builder_at(&self.address)
    }

    async fn client(&self) -> Client {
        self.builder().connect().await.unwrap()
    }

    async fn call(&self, command: &[&str]) {
        let reply = Admin::connect(&self.address, "", PASSWORD).await.unwrap().call(command).await;
        assert_eq!(reply.error(), None);
    }
}

fn builder_at(address: &str) -> ClientBuilder {
    Client::builder(&format!("redis://:{PASSWORD}@{address}")).lease(Duration::from_secs(600))
}

impl Drop for Kvrocks {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait(), std::fs::remove_dir_all(&self.directory));
    }
}

#[tokio::test]
async fn contenders_hold_the_lock_in_turn_with_rising_tokens() {
    let Some(server) = Kvrocks::start().await else { return };
    let holder = tokio::sync::Mutex::new(());
    let last_token = Mutex::new(None);
    let contenders = join_all((0..6).map(async |_| {
        let lock = server.client().await.lock("a").unwrap();
        for _ in 0..25 {
            let guard = lock.acquire().await.unwrap();
            let inside = holder.try_lock().expect("two holders");
            assert!(last_token.lock().unwrap().replace(guard.token()) < Some(guard.token()));
            sleep(ms(1)).await;
            drop(inside);
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
    }));
    timeout(TIMEOUT * 2, contenders).await.unwrap();
}

#[tokio::test]
async fn waiter_is_served_by_push() {
    let Some(server) = Kvrocks::start().await else { return };
    let holder = server.client().await;
    let waiter = server.client().await;
    until_push_works(&waiter).await;
    let guard = acquire_free(&holder.lock("a").unwrap()).await;
    let lock = waiter.lock("a").unwrap();
    let (acquired, ()) = tokio::join!(timeout(ms(8_000), lock.acquire()), async {
        wait_for_waiters(&lock, 1, TIMEOUT).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    });
    assert!(acquired.unwrap().unwrap().is_held());
    assert!(waiter.health().await.is_push_working());
}

#[tokio::test]
async fn holds_are_renewed_and_their_loss_is_reported() {
    let Some(server) = Kvrocks::start().await else { return };
    let client = server.client().await;
    let other = server.client().await;
    let _fixed = acquire_free(&client.lock("fixed").unwrap().fixed(ms(1_500)).unwrap()).await;
    let renewed = acquire_free(&client.lock("renewed").unwrap().renewed(SHORT).unwrap()).await;
    sleep(SEVERAL_RENEWALS).await;
    drop(acquire_free(&other.lock("fixed").unwrap()).await);
    assert!(renewed.is_held() && other.lock("renewed").unwrap().no_wait().acquire().await.is_busy());
    server.call(&["DEL", "renewed"]).await;
    timeout(TIMEOUT, renewed.lost()).await.unwrap();
}

#[tokio::test]
async fn semaphore_admits_only_its_size() {
    let Some(server) = Kvrocks::start().await else { return };
    let semaphore = server.client().await.semaphore("s", 2).unwrap();
    let attempts = join_all((0..6).map(async |_| semaphore.no_wait().acquire().await.unless_busy())).await;
    assert_eq!(attempts.iter().flatten().count(), 2);
}

#[tokio::test]
async fn value_of_another_library_is_respected() {
    let Some(server) = Kvrocks::start().await else { return };
    server.call(&["SET", "a", "theirs", "PX", "600000"]).await;
    let attempt = server.client().await.lock("a").unwrap().no_wait().acquire().await;
    assert!(attempt.is_busy());
}

/// Kvrocks refuses `WAIT` with a count of 0, lists its replicas without a state, and skips writes that change nothing.
#[tokio::test]
async fn a_replica_acknowledges_holds() {
    let Some((primary, replica)) = Kvrocks::start_with_replica().await else { return };
    let strict = primary.builder().acknowledge(Ack::replicas(1)).connect().await.unwrap();
    let _first = timeout(TIMEOUT, strict.lock("a").unwrap().acquire()).await.unwrap().unwrap();
    // Kvrocks occasionally requests no acknowledgement, as in the next test. The replica then takes about 2 s to send one.
    let mut failures = Vec::new();
    for number in 0..20 {
        failures.extend(strict.lock(&number.to_string()).unwrap().no_wait().acquire().await.err());
    }
    assert!(failures.len() <= 4, "{failures:?}");
    let default = primary.client().await;
    let _second = acquire_free(&default.lock("b").unwrap()).await;
    eventually("the replica counts", TIMEOUT, async || default.health().await.replicas() == 1).await;

    drop(replica);
    let error = strict.lock("c").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    let _third = acquire_free(&default.lock("d").unwrap()).await;
    assert_eq!(default.health().await.replicas(), 0);
}

/// Kvrocks asks its replicas for an acknowledgement only if `WAIT` arrives before it has sent them the write.
#[tokio::test]
async fn a_late_wait_does_not_end_the_waiting_for_a_replica() {
    let Some((primary, _replica)) = Kvrocks::start_with_replica().await else { return };
    let proxy = Proxy::to_address(&primary.address, PASSWORD);
    let client = builder_at(&proxy.address()).connect().await.unwrap();
    // A release would be a further write, so the test keeps its guards.
    let mut guards = vec![acquire_free(&client.lock("first").unwrap()).await];
    eventually("the replica counts", TIMEOUT, async || client.health().await.replicas() == 1).await;
    for number in 0..3 {
        let mut delay = Some(Fault::Delayed(ms(20)));
        proxy.on_request(move |request| delay.take_if(|_| request.args[0] == b"WAIT"));
        guards.push(acquire_free(&client.lock(&number.to_string()).unwrap()).await);
        assert_eq!(client.health().await.replicas(), 1);
    }
    assert_eq!(proxy.counts().faults, 3);
}

/// The listing reads such a name through a script, in which the errors of Kvrocks have no code.
#[tokio::test]
async fn name_that_is_not_ascii_is_listed() {
    let Some(server) = Kvrocks::start().await else { return };
    let client = server.client().await;
    let _guard = acquire_free(&client.lock("größe").unwrap()).await;
    for pattern in [None, Some("*")] {
        let mut listing = client.list(pattern);
        assert_eq!(listing.next().await.unwrap().unwrap().name(), "größe");
        assert!(listing.next().await.is_none());
    }
}

//! A deployment, and a process whose clients have the default settings and both command connections.

use std::ops::Range;

use leasehold_model::{ClientId, Server};
use parking_lot::MutexGuard;

use super::*;
use crate::simulation::world::{BoxedTest, Deployment, Process, Tap, World};
use crate::{ClientBuilder, Error, QuorumClient};

pub(super) struct Fixture {
    pub(super) world: World,
    pub(super) deployment: Deployment,
    pub(super) process: Process,
}

impl Fixture {
    pub(super) fn run(layout: Layout, test: impl AsyncFn(Self)) {
        Self::run_within(LONG / 2, layout, test);
    }

    pub(super) fn run_within(limit: Duration, layout: Layout, test: impl AsyncFn(Self)) {
        Self::run_boxed(limit, layout, &|fixture| Box::pin(test(fixture)));
    }

    fn run_boxed(limit: Duration, layout: Layout, test: &BoxedTest<'_, Self>) {
        World::run(0, async |world| {
            let deployment = Deployment::start(&world, layout);
            let mut process = Process::start(&world, "client", 1.0);
            process.tap.get_or_insert_default();
            within(limit, test(Self { world, deployment, process })).await;
        });
    }

    pub(super) fn builder(&self) -> ClientBuilder {
        self.deployment.builder()
    }

    pub(super) async fn connect(&self, builder: ClientBuilder) -> Client {
        builder.connect_in(self.process.environment(true)).await.unwrap()
    }

    /// Returns the lock `a` of a new client.
    pub(super) async fn lock(&self, lease: Duration) -> Lock {
        self.connect(self.builder().lease(lease)).await.lock("a").unwrap()
    }

    /// Returns the lock `a` of a client in another process, which opens no further connection.
    pub(super) async fn rival(&self) -> Lock {
        let environment = Process::start(&self.world, "rival", 1.0).environment(false);
        self.builder().lease(LONG).without_push().connect_in(environment).await.unwrap().lock("a").unwrap()
    }

    pub(super) async fn quorum(&self, lease: Duration, settle: Duration) -> QuorumClient {
        let builder = self.deployment.quorum_builder().lease(lease).settle(settle).command_timeout(ms(300));
        builder.connect_in(self.process.environment(true)).await.unwrap()
    }

    /// Returns the lock `a` of a new quorum client, for which new servers vote at once.
    pub(super) async fn quorum_lock(&self, lease: Duration) -> Lock {
        self.quorum(lease, Duration::ZERO).await.lock("a").unwrap()
    }

    /// Starts to wait for a lock, and lets a moment pass.
    pub(super) async fn queue(&self, lock: &Lock) -> Waiter {
        let (sender, waiter) = tokio::sync::oneshot::channel();
        let lock = lock.clone();
        self.process.spawn(async move { drop(sender.send(lock.acquire().await)) });
        sleep(MOMENT).await;
        waiter
    }

    pub(super) fn tap(&self) -> MutexGuard<'_, Tap> {
        self.process.tap.as_ref().unwrap().lock()
    }

    /// Returns the process's connections, the oldest first.
    pub(super) fn connections(&self) -> Vec<ClientId> {
        self.world.network().connections_of(self.process.host)
    }

    pub(super) fn reset(&self, connections: &[ClientId]) {
        for connection in connections {
            self.world.network().reset(*connection);
        }
    }

    /// Returns the number of connection attempts since the last call.
    pub(super) fn take_attempts(&self) -> usize {
        std::mem::take(&mut self.world.network().attempts)
    }

    pub(super) fn server<T>(&self, server: usize, access: impl FnOnce(&mut Server) -> T) -> T {
        self.world.network().with_server(server, access).unwrap()
    }

    pub(super) fn admin(&self, servers: Range<usize>, command: &[&str]) {
        servers.for_each(|server| self.world.network().admin(server, command));
    }

    pub(super) fn freeze(&self, servers: Range<usize>, is_frozen: bool) {
        servers.for_each(|server| self.world.network().machines[server].is_frozen = is_frozen);
    }

    pub(super) fn refuse_logins(&self, server: usize, refuses: bool) {
        self.world.network().machines[server].refuses_logins = refuses;
    }

    pub(super) fn kill(&self, server: usize) {
        self.world.network().kill(server);
    }

    pub(super) fn has(&self, server: usize, key: &str) -> bool {
        self.server(server, |server| server.entries().contains_key(key.as_bytes()))
    }

    /// Returns `true` if `owner` holds `a` on this server.
    pub(super) fn has_vote(&self, server: usize, owner: &str) -> bool {
        let record = self.server(server, |server| server.entries().get(&b"a"[..]).cloned());
        record.is_some_and(|record| record.fields().any(|field| field == owner.as_bytes()))
    }

    /// Panics if `a` still has a holder or a waiter after `duration`.
    pub(super) async fn assert_clean_after(&self, duration: Duration) {
        sleep(duration).await;
        assert_eq!(self.deployment.leftovers(&["a"]), [""; 0]);
    }
}

pub(super) async fn within<T>(limit: Duration, work: impl Future<Output = T>) -> T {
    timeout(limit, work).await.unwrap_or_else(|_| panic!("not finished after {limit:?}"))
}

pub(super) async fn assert_pending(duration: Duration, work: impl Future) {
    assert!(timeout(duration, work).await.is_err(), "finished within {duration:?}");
}

#[track_caller]
pub(super) fn assert_fails<T>(result: Result<T, Error>, kind: ErrorKind, message: &str) -> Error {
    let error = result.map(drop).unwrap_err();
    assert!(error.kind() == kind && error.to_string().contains(message), "{error:?}");
    error
}

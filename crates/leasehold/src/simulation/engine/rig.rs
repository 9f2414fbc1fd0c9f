//! A client whose requests a test observes and disturbs, and the servers and other clients around it.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::*;
use crate::backend::api::Share;
use crate::base::Kind;
use crate::simulation::world::{BoxedTest, Deployment, Process, Tap, World};
use crate::{Client, ClientBuilder, Error, Lock};

pub(in crate::simulation) const COMMAND_TIMEOUT: Duration = ms(2_000);

/// The result of a call that runs in its own task. Dropping this cancels the call.
pub(in crate::simulation) type Waiter = oneshot::Receiver<Result<Guard, Error>>;

pub(in crate::simulation) struct Rig {
    pub(in crate::simulation) world: World,
    pub(in crate::simulation) deployment: Deployment,
    pub(in crate::simulation) process: Process,
    pub(in crate::simulation) client: Client,
    /// The client's lock `a`.
    pub(in crate::simulation) lock: Lock,
    pub(in crate::simulation) tap: Arc<Mutex<Tap>>,
}

impl Rig {
    pub(in crate::simulation) fn run(test: impl AsyncFn(Self)) {
        Self::run_with(Layout::Standalone, identity, test);
    }

    pub(in crate::simulation) fn run_with(
        layout: Layout,
        configure: fn(ClientBuilder) -> ClientBuilder,
        test: impl AsyncFn(Self),
    ) {
        Self::run_boxed(layout, configure, &|rig| Box::pin(test(rig)));
    }

    fn run_boxed(layout: Layout, configure: fn(ClientBuilder) -> ClientBuilder, test: &BoxedTest<'_, Self>) {
        World::run(0, async |world| {
            let deployment = Deployment::start(&world, layout);
            let mut process = Process::start(&world, "client", 1.0);
            let tap = process.tap.insert(Arc::default()).clone();
            let builder = deployment.builder().lease(LEASE);
            let builder = builder.command_timeout(COMMAND_TIMEOUT).retry(ms(10), ms(50), Duration::ZERO);
            let client = configure(builder).connect_in(process.environment(false)).await.unwrap();
            let rig = Self { lock: client.lock("a").unwrap(), world, deployment, process, client, tap };
            timeout(LEASE * 4, test(rig)).await.expect("the test hangs");
        });
    }

    /// Returns the lock `a` of a quorum client, whose requests are recorded too.
    pub(in crate::simulation) async fn quorum_lock(&self) -> Lock {
        self.quorum_lock_in(&self.process).await
    }

    pub(in crate::simulation) async fn quorum_lock_in(&self, process: &Process) -> Lock {
        let builder = self.deployment.quorum_builder().lease(SECOND * 3).settle(SECOND * 3);
        let lock = builder.connect_in(process.environment(false)).await.unwrap().lock("a").unwrap();
        // New servers cannot vote at once.
        release(lock.acquire().await.unwrap()).await;
        lock
    }

    /// Starts a client in another process.
    pub(in crate::simulation) async fn other(&self) -> (Process, Client) {
        let process = Process::start(&self.world, "other", 1.0);
        let client = self.deployment.builder().connect_in(process.environment(false)).await.unwrap();
        (process, client)
    }

    /// Acquires `a` with another client. A waiter rechecks after about one `lease`.
    pub(in crate::simulation) async fn holder(&self, lease: Duration) -> Guard {
        hold(&self.other().await.1.lock("a").unwrap().renewed(lease).unwrap()).await
    }

    /// Acquires `a` with another client, and kills that client.
    pub(in crate::simulation) async fn dead_holder(&self, lease: Duration) {
        let (process, client) = self.other().await;
        let _guard = hold(&client.lock("a").unwrap().renewed(lease).unwrap()).await;
        process.kill();
    }

    /// Acquires a free lock, and clears the log.
    pub(in crate::simulation) async fn hold(&self, name: &str, lease: Duration) -> Guard {
        let guard = hold(&self.client.lock(name).unwrap().renewed(lease).unwrap()).await;
        self.sent();
        guard
    }

    /// Starts to wait for a lock.
    pub(in crate::simulation) fn spawn(&self, lock: &Lock) -> Waiter {
        let (mut sender, waiter) = oneshot::channel();
        let lock = lock.clone();
        self.process.spawn(async move {
            tokio::select! {
                biased;
                () = sender.closed() => {}
                result = lock.acquire() => drop(sender.send(result)),
            }
        });
        waiter
    }

    /// Joins the queue of a lock, and clears the log.
    pub(in crate::simulation) async fn queue(&self, lock: &Lock) -> Waiter {
        let waiter = self.spawn(lock);
        assert!(self.sent_within(ms(30)).await.last().unwrap().starts_with("wait"));
        waiter
    }

    /// Applies `faults` to the next requests that have all the words of `pattern`, after any earlier plan.
    pub(in crate::simulation) fn plan(
        &self,
        pattern: &'static str,
        faults: impl IntoIterator<Item = Fault, IntoIter: Send + 'static>,
    ) {
        self.tap.lock().plans.push((pattern, Box::new(faults.into_iter())));
    }

    /// Returns the logged requests, except renewals and subscriptions, and clears the log.
    pub(in crate::simulation) fn sent(&self) -> Vec<String> {
        let log = std::mem::take(&mut self.tap.lock().log);
        log.into_iter()
            .filter(|request| !request.starts_with("renew") && !request.ends_with("subscribe"))
            .collect()
    }

    /// Returns what has been [sent](Self::sent) when `duration` has passed.
    pub(in crate::simulation) async fn sent_within(&self, duration: Duration) -> Vec<String> {
        sleep(duration).await;
        self.sent()
    }

    pub(in crate::simulation) fn count(&self, pattern: &str) -> usize {
        self.tap.lock().count(pattern)
    }

    /// Waits until the log has a matching request.
    pub(in crate::simulation) async fn until(&self, pattern: &str) {
        while self.count(pattern) == 0 {
            sleep(ms(1)).await;
        }
    }

    pub(in crate::simulation) fn owner(&self, number: u64) -> String {
        format!("{}:{number}", self.lock.driver.context.client_id)
    }

    /// Publishes a push message of this type, as `codec/message.rs` describes it, with token 7.
    pub(in crate::simulation) fn push(&self, kind: &str, lock: &str, owner: u64, remaining: Duration) {
        let message =
            format!("{kind} {} 7 1 {} {} {lock}", self.owner(owner), remaining.as_millis(), lock.len());
        let channel = self.tap.lock().channel.clone();
        let primary = self.deployment.primaries()[self.deployment.shard_of(lock)];
        self.world.network().with_server(primary, |server| server.publish(&channel, &message));
    }

    /// Resets the push connection, which the client has opened last.
    pub(in crate::simulation) fn reset_push_connection(&self) {
        let mut network = self.world.network();
        let connection = network.connections_of(self.process.host).pop().unwrap();
        network.reset(connection);
    }

    /// Runs a command on the server that stores `a`.
    pub(in crate::simulation) fn admin(&self, command: &[&str]) {
        let primary = self.deployment.primaries()[self.deployment.shard_of("a")];
        self.world.network().admin(primary, command);
    }

    /// Returns the key of the queue of `a`.
    pub(in crate::simulation) fn queue_key(&self) -> String {
        self.lock.spec.keys.queue().into_iter().collect()
    }

    /// Returns `true` if the first server has this key.
    pub(in crate::simulation) fn exists(&self, key: &str) -> bool {
        self.world.network().with_server(0, |server| server.entries().contains_key(key.as_bytes())).unwrap()
    }
}

/// Turns off the wait for replicas, whose requests would mix with those that a test follows.
pub(in crate::simulation) fn unacknowledged(builder: ClientBuilder) -> ClientBuilder {
    builder.acknowledge(crate::Ack::none())
}

/// Acquires a free lock.
pub(in crate::simulation) async fn hold(lock: &Lock) -> Guard {
    lock.no_wait().acquire().await.unwrap()
}

pub(in crate::simulation) async fn release(guard: Guard) {
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// Returns the result of a wait that must end within `limit`.
pub(in crate::simulation) async fn ends_within(limit: Duration, waiter: Waiter) -> Result<Guard, Error> {
    timeout(limit, waiter).await.expect("the wait should have ended").unwrap()
}

/// Returns one side of the read-write lock with the same name.
pub(in crate::simulation) fn shared(lock: &Lock, share: Share) -> Lock {
    lock.for_share(share).with(|spec| spec.keys = spec.keys.clone().of_kind(Kind::RwLock))
}

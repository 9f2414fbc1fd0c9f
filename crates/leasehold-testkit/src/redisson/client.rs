//! Redisson's clients and locks.

use super::jvm::Jvm;
use crate::server::Server;

/// A kind of Redisson lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JavaKind {
    /// `getLock`.
    Plain,
    /// `getFairLock`.
    Fair,
    /// `getFencedLock`.
    Fenced,
    /// `getSpinLock`.
    Spin,
    /// The read side of `getReadWriteLock`.
    Read,
    /// The write side of `getReadWriteLock`.
    Write,
}

impl JavaKind {
    /// Every kind.
    pub const ALL: [Self; 6] = [Self::Plain, Self::Fair, Self::Fenced, Self::Spin, Self::Read, Self::Write];
}

/// A `RedissonClient` with all permissions and a lease of ten minutes. It shuts down when dropped.
#[derive(Debug)]
pub struct JavaClient {
    jvm: &'static Jvm,
    id: u64,
}

impl JavaClient {
    /// Connects to a standalone server, or to the cluster of which `server` is a node.
    ///
    /// # Panics
    /// If Redisson cannot connect.
    pub async fn connect(jvm: &'static Jvm, server: &Server) -> Self {
        let is_cluster = server.admin().await.call(&["INFO", "cluster"]).await.text().contains("enabled:1");
        let id = jvm.next_id();
        let topology = if is_cluster { "cluster" } else { "single" };
        let version = jvm.call(id, id, &["connect", topology, &server.admin_url()]).await;
        assert_eq!(version.as_deref(), Ok(jvm.jar.version()));
        Self { jvm, id }
    }

    /// Returns the lock with this key, for use by a new Java thread.
    #[must_use]
    pub fn lock(&self, kind: JavaKind, key: &str) -> JavaLock {
        let kind = format!("{kind:?}");
        let key = key.to_owned();
        JavaLock { jvm: self.jvm, client: self.id, thread: self.jvm.next_id(), kind, key }
    }

    /// Runs a loaded script that returns a string. `arguments` starts with the number of keys.
    pub async fn evalsha(&self, sha: &str, arguments: &[&str]) -> String {
        returned(self.jvm.call(self.id, self.id, &[&["evalsha", sha], arguments].concat()).await)
    }
}

impl Drop for JavaClient {
    fn drop(&mut self) {
        drop(self.jvm.call(self.id, self.id, &["close"]));
    }
}

/// An `RLock` and the Java thread that uses it. A method without a `Result` panics if Java throws an exception.
#[derive(Debug)]
pub struct JavaLock {
    jvm: &'static Jvm,
    client: u64,
    thread: u64,
    kind: String,
    key: String,
}

impl JavaLock {
    /// Starts to wait at once, without being polled. Returns the token of a fenced lock, and otherwise 0.
    pub fn lock(&self) -> impl Future<Output = u64> + use<> {
        let reply = self.call("lock");
        async { token(reply.await) }
    }

    /// Unlocks and locks again with no pause, as a loop in Java does.
    pub async fn relock(&self) -> u64 {
        token(self.call("relock").await)
    }

    /// Returns whether the lock was acquired without waiting.
    pub async fn try_lock(&self) -> bool {
        returned(self.call("tryLock").await) == "true"
    }

    /// Releases one hold.
    ///
    /// # Errors
    /// Returns the exception, for example if this thread is not the holder.
    pub async fn unlock(&self) -> Result<(), String> {
        self.call("unlock").await.map(drop)
    }

    /// Returns whether the lock was deleted.
    pub async fn force_unlock(&self) -> bool {
        returned(self.call("forceUnlock").await) == "true"
    }

    /// Returns the thread's owner ID.
    pub async fn owner(&self) -> String {
        returned(self.call("owner").await)
    }

    fn call(&self, operation: &str) -> impl Future<Output = Result<String, String>> + use<> {
        self.jvm.call(self.thread, self.client, &[operation, &self.kind, &self.key])
    }
}

fn returned(reply: Result<String, String>) -> String {
    reply.unwrap_or_else(|exception| panic!("Java threw {exception}"))
}

fn token(reply: Result<String, String>) -> u64 {
    returned(reply).parse().unwrap_or_else(|error| panic!("invalid token: {error}"))
}

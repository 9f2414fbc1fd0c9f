//! A child process that waits for a lock, for tests that kill it.
//!
//! The child is the test binary itself, restarted with a role in its environment. A binary that uses this
//! module needs a test named `child_process` that calls `run_if_requested`. That test does nothing in a
//! normal run.

use std::env;
use std::process::Stdio;
use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::Server;
use tokio::task::JoinSet;

const ROLE_VAR: &str = "LEASEHOLD_TEST_CHILD";

/// A running child process. It is killed on drop.
pub struct Child(std::process::Child);

impl Child {
    /// Starts a process in which `count` clients wait for the lock. It reports nothing, so inspect the server.
    ///
    /// # Panics
    ///
    /// If the test binary cannot be started.
    #[must_use]
    pub fn start(count: usize, server: &Server, lock: &str, lease: Duration) -> Self {
        let lease = lease.as_millis();
        let child = crate::own_process::test_binary()
            .args(["child_process", "--exact", "--nocapture"])
            .env(ROLE_VAR, format!("{count} {lease} {} {} {lock}", server.url(), server.prefix()))
            .stdout(Stdio::null())
            .spawn();
        Self(child.expect("cannot start the test binary"))
    }

    /// Sends SIGKILL and reaps the process. The operating system closes its connections.
    pub fn kill(&mut self) {
        // These calls fail if the process has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Runs the role given in the environment. Returns immediately if there is none.
///
/// # Panics
///
/// If the role is malformed or a lock operation fails.
pub fn run_if_requested() {
    let Ok(role) = env::var(ROLE_VAR) else { return };
    let fields: Vec<&str> = role.split(' ').collect();
    let [count, lease, url, prefix, lock] = fields[..] else { panic!("malformed role: {fields:?}") };
    let (count, lease): (usize, u64) =
        (count.parse().expect("invalid count"), lease.parse().expect("invalid lease"));
    let url = url.to_owned();
    let prefix = prefix.to_owned();
    let lock = lock.to_owned();
    tokio::runtime::Runtime::new().expect("cannot create a runtime").block_on(async move {
        let mut clients = JoinSet::new();
        for _ in 0..count {
            let url = url.clone();
            let prefix = prefix.clone();
            let lock = lock.clone();
            clients.spawn(async move {
                let client = Client::builder(&url).prefix(&prefix).connect().await.expect("cannot connect");
                let lock = client.lock(&lock).expect("invalid name").renewed(Duration::from_millis(lease));
                let guard = lock.expect("invalid lease").acquire().await.expect("acquire failed");
                guard.release().await.expect("release failed")
            });
        }
        clients.join_all().await;
    });
}

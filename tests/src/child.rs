//! A child process that holds or waits for a lock, for tests that suspend or kill it.
//!
//! The child is the test binary itself, restarted with a role in its environment. A binary that uses this
//! module needs a test named `child_process` that calls `run_if_requested`. That test does nothing in a
//! normal run.

use std::env;
use std::future::pending;
use std::process::{Command, Stdio};
use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::Server;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tokio::task::JoinSet;

const ROLE_VAR: &str = "LEASEHOLD_TEST_CHILD";

/// What the child process does.
#[derive(Clone, Copy, Debug)]
pub enum Role {
    /// Acquires the lock and holds it until the process ends.
    Holder,
    /// Starts this many clients. Each waits for the lock and releases it as soon as it is granted.
    Waiters(usize),
}

/// A running child process. It is killed on drop.
pub struct Child(std::process::Child);

impl Child {
    /// Starts the process. It reports nothing, so inspect the server to follow its progress.
    ///
    /// # Panics
    ///
    /// If the test binary cannot be started.
    #[must_use]
    pub fn start(role: Role, server: &Server, lock: &str, lease: Duration) -> Self {
        let (name, count) = match role {
            Role::Holder => ("holder", 1),
            Role::Waiters(count) => ("waiters", count),
        };
        let lease = lease.as_millis();
        let child = Command::new(env::current_exe().expect("cannot find the test binary"))
            .args(["child_process", "--exact", "--nocapture"])
            .env(ROLE_VAR, format!("{name} {count} {lease} {} {} {lock}", server.url(), server.prefix()))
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

    /// Sends SIGSTOP and waits until the process is suspended. Its connections stay open.
    ///
    /// # Panics
    ///
    /// If the process has exited.
    pub fn stop(&self) {
        kill_process(self.pid(), Signal::STOP).expect("cannot send SIGSTOP");
        // On a busy machine, the threads keep running until one of them handles the signal.
        waitid(WaitId::Pid(self.pid()), WaitIdOptions::STOPPED).expect("the process did not stop");
    }

    /// Resumes the process with SIGCONT.
    ///
    /// # Panics
    ///
    /// If the process has exited.
    pub fn resume(&self) {
        kill_process(self.pid(), Signal::CONT).expect("cannot send SIGCONT");
    }

    fn pid(&self) -> Pid {
        Pid::from_child(&self.0)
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
    let [role, count, lease, url, prefix, lock] = fields[..] else { panic!("malformed role: {fields:?}") };
    let (count, lease): (usize, u64) =
        (count.parse().expect("invalid count"), lease.parse().expect("invalid lease"));
    let (url, prefix, lock) = (url.to_owned(), prefix.to_owned(), lock.to_owned());
    let is_holder = role == "holder";
    tokio::runtime::Runtime::new().expect("cannot create a runtime").block_on(async move {
        let mut clients = JoinSet::new();
        for _ in 0..count {
            let (url, prefix, lock) = (url.clone(), prefix.clone(), lock.clone());
            clients.spawn(async move {
                let client = Client::builder(&url).prefix(&prefix).connect().await.expect("cannot connect");
                let lock = client.lock(&lock).expect("invalid name").renewed(Duration::from_millis(lease));
                let guard = lock.expect("invalid lease").acquire().await.expect("acquire failed");
                if is_holder {
                    pending::<()>().await;
                }
                guard.release().await.expect("release failed")
            });
        }
        clients.join_all().await;
    });
}

//! A second thread for the process, which does urgent work while the background thread is blocked.
//!
//! The background thread logs, so a subscriber whose writer blocks stops it. This thread never logs.

use std::io;
use std::sync::{Arc, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::Mutex;

use super::clock::{self, Moment};

/// The longest sleep while a check is planned. The thread's timer stops during a suspend, but the clock does not.
const MAX_SLEEP: Duration = Duration::from_secs(1);

pub(crate) trait Check: Send + Sync {
    /// Does the work that is overdue, and returns when to check again. Must not log.
    fn check(&self, now: Moment) -> Moment;
}

type Checks = Mutex<Vec<Weak<dyn Check>>>;

/// Dropping this value ends the thread.
pub(crate) struct Backstop {
    /// `None` only while this value is dropped.
    checks: Option<Arc<Checks>>,
    thread: Thread,
}

impl Backstop {
    pub(super) fn spawn() -> io::Result<Self> {
        let checks = Arc::default();
        let weak = Arc::downgrade(&checks);
        let handle = thread::Builder::new().name("leasehold-timer".to_owned()).spawn(move || run(&weak))?;
        Ok(Self { checks: Some(checks), thread: handle.thread().clone() })
    }

    /// Adds a check, which first runs after [`wake`](Self::wake).
    pub(crate) fn register(&self, check: Weak<dyn Check>) {
        if let Some(checks) = &self.checks {
            let mut checks = checks.lock();
            checks.retain(|check| check.strong_count() > 0);
            checks.push(check);
        }
    }

    /// Runs all checks now, because one is due earlier than it has said.
    pub(crate) fn wake(&self) {
        self.thread.unpark();
    }
}

impl Drop for Backstop {
    fn drop(&mut self) {
        self.checks = None;
        self.wake();
    }
}

fn run(checks: &Weak<Checks>) {
    while let Some(checks) = checks.upgrade().map(|checks| checks.lock().clone()) {
        let now = clock::now();
        // A check runs wakers and the metrics recorder. Their panics must not end the checks of other clients.
        let run_check = |check: Arc<dyn Check>| {
            let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| check.check(now)));
            result.unwrap_or(now + MAX_SLEEP)
        };
        match checks.iter().filter_map(Weak::upgrade).map(run_check).min() {
            None | Some(Moment::NEVER) => thread::park(),
            Some(next) => thread::park_timeout(next.since(clock::now()).min(MAX_SLEEP)),
        }
    }
}

//! The tasks of `run_spawned`, for which a closing client waits, and which can use it meanwhile.

use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

tokio::task_local! {
    /// One token for each client that waits for the current task.
    static CLIENTS: Vec<TaskTrackerToken>;
}

/// How far a client has got with closing.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lifecycle {
    #[default]
    Open,
    /// `close` has been called, and waits for the spawned work.
    Draining,
    /// The spawned work has ended, or most of the time for closing has passed.
    Closed,
}

impl Lifecycle {
    /// Returns whether a call may use the client. `is_spawned_work` says whether spawned work has made the call.
    pub(crate) fn admits(self, is_spawned_work: bool) -> bool {
        match self {
            Self::Open => true,
            Self::Draining => is_spawned_work,
            Self::Closed => false,
        }
    }
}

/// The running tasks of `run_spawned` that use one client.
#[derive(Default)]
pub(crate) struct SpawnedTasks(TaskTracker);

impl SpawnedTasks {
    /// Counts `task` as a task of each of `clients`, from this call until the result is dropped.
    pub(crate) fn track<'a, F: Future>(
        clients: impl Iterator<Item = &'a Self>,
        task: F,
    ) -> tokio::task::futures::TaskLocalFuture<Vec<TaskTrackerToken>, F> {
        let mut tokens = Vec::new();
        for client in clients {
            if !client.is_among(&tokens) {
                tokens.push(client.0.token());
            }
        }
        CLIENTS.scope(tokens, task)
    }

    pub(crate) fn has_current_task(&self) -> bool {
        CLIENTS.try_with(|tokens| self.is_among(tokens)).unwrap_or(false)
    }

    fn is_among(&self, tokens: &[TaskTrackerToken]) -> bool {
        tokens.iter().any(|token| TaskTracker::ptr_eq(token.task_tracker(), &self.0))
    }

    /// Waits until no task is left.
    pub(crate) async fn finished(&self) {
        // This only allows `wait` to complete. Further tasks can still start.
        self.0.close();
        self.0.wait().await;
    }
}

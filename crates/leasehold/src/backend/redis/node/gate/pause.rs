//! Whether acquisitions are paused because the server has restarted.

use crate::backend::api::BackendError;
use crate::backend::redis::conn::connection::info_field;
use crate::base::Observable;

/// A process with at least this uptime, in seconds, has not just restarted. It is usually a promoted replica.
const SETTLED_UPTIME: i64 = 60;

#[derive(Default)]
pub(crate) struct RestartPause(Observable<State>);

#[derive(Default)]
struct State {
    /// The run ID of the process that the latest command connection has reached.
    process: Option<String>,
    is_paused: bool,
    /// Why that process cannot serve requests yet.
    obstacle: Option<BackendError>,
}

impl RestartPause {
    /// Takes the reply to `INFO server` on a new command connection, which must not have carried a request yet.
    pub(crate) fn note_connection(&self, info: &str) {
        let Some(process) = info_field(info, "run_id:") else { return };
        let uptime = info_field(info, "uptime_in_seconds:").and_then(|uptime| uptime.parse::<i64>().ok());
        let is_young = uptime.is_some_and(|uptime| uptime < SETTLED_UPTIME);
        self.0.update(|state| {
            if state.process.replace(process.to_owned()).is_some_and(|previous| previous != process) {
                state.is_paused = is_young;
                state.obstacle = None;
            }
        });
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.0.borrow().is_paused
    }

    /// Returns the error for an acquisition on the server at `address`, if those are paused.
    pub(crate) fn refusal(&self, address: &str) -> Option<BackendError> {
        let state = self.0.borrow();
        state.is_paused.then(|| state.obstacle.clone().unwrap_or_else(|| BackendError::restarted(address)))
    }

    pub(crate) async fn until_ended(&self) {
        self.0.wait_for(|state| !state.is_paused).await;
    }

    /// Records why the new process cannot serve requests, or that it can.
    pub(super) fn set_obstacle(&self, obstacle: Option<BackendError>) {
        self.0.update(|state| state.obstacle = obstacle);
    }

    /// Waits for a pause, and ends it once `during` has completed. Drops `during` if the client finds yet another process.
    pub(super) async fn end_after(&self, during: impl Future<Output = ()>) {
        self.0.wait_for(|state| state.is_paused).await;
        let process = self.0.borrow().process.clone();
        tokio::select! {
            biased;
            () = self.0.wait_for(|state| state.process != process) => {}
            () = during => {}
        }
        // If the server has restarted again, the new process gets a whole pause.
        self.0.update(|state| state.is_paused &= state.process != process);
    }
}

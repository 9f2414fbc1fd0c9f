//! The name of a client's push channel.

use uuid::Uuid;

use crate::lease::RunId;

/// A push channel: `<prefix>push:<client>:<run ID>`, without the run ID if the server does not report one.
///
/// A script counts subscribers on its own server only, and skips a waiter that has none there. A message on this
/// channel was therefore written by the server process in its name, and its timestamp is from that process's
/// clock. If the script could not count subscribers, the message says so.
pub(crate) struct Channel(String);

impl Channel {
    pub(crate) fn new(prefix: &str, client: Uuid) -> Self {
        Self(format!("{prefix}push:{client}"))
    }

    pub(crate) fn name(&self, run_id: Option<RunId>) -> String {
        run_id.map_or_else(|| self.0.clone(), |RunId(id)| format!("{}:{id:016x}", self.0))
    }
}

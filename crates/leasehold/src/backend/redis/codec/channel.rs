//! The name of a client's push channel.
//!
//! The name identifies the server process. Putting its run ID in each message instead would add a slow `INFO` call to
//! every hand-over.

use uuid::Uuid;

use crate::lease::RunId;

/// The number of hexadecimal digits to which a run ID is padded.
const RUN_ID_DIGITS: usize = 16;

/// Returns `<prefix>push:<client>:<run ID>`, without the run ID if the server does not report one.
///
/// A script counts subscribers on its own server only, and skips a waiter that has none there. A message on this
/// channel was therefore written by the server process in its name, and its timestamp is from that process's
/// clock. If the script could not count subscribers, the message says so.
pub(crate) fn name(prefix: &str, client: Uuid, run_id: Option<RunId>) -> String {
    match run_id {
        Some(RunId(id)) => format!("{prefix}push:{client}:{id:0RUN_ID_DIGITS$x}"),
        None => format!("{prefix}push:{client}"),
    }
}

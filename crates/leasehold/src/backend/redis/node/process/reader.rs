//! Reads the sections of `INFO` that the monitor uses.
//!
//! From Redis 6.2 on, a plain `INFO` has a line for each kind of error that a script has returned, so it can take megabytes.

use fred::bytes::Bytes;
use futures_util::future::try_join_all;

use super::Process;
use crate::backend::api::Result;
use crate::backend::redis::codec::error::{ends_connection, is_reply};
use crate::backend::redis::conn::connection::{to_bytes, to_text};
use crate::backend::redis::conn::{Link, Session};
use crate::backend::redis::node::state::NodeState;

const SECTIONS: [&str; 5] = ["server", "memory", "stats", "replication", "keyspace"];

/// A reply without one of these shows that the server has ignored a part of the selection.
const HEADINGS: [&str; 2] = ["# Memory", "# Replication"];

pub(super) struct Reader<'a> {
    state: &'a NodeState,
    process: &'a Process,
    has_selection_failed: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(state: &'a NodeState, process: &'a Process) -> Self {
        Self { state, process, has_selection_failed: false }
    }

    /// Returns the text of the sections, which is empty if the server refuses `INFO`.
    pub(super) async fn read(&mut self) -> Result<String> {
        let session = self.state.session(Link::Background, self.state.config.command_timeout).await?;
        // Each denied `INFO` would enter the server's ACL log.
        if !self.process.allows_info {
            return Ok(String::new());
        }
        if !self.has_selection_failed {
            if let Some(info) = self.select(&session).await? {
                return Ok(info);
            }
            self.has_selection_failed = true;
        }
        Ok(self.send(&session, Vec::new()).await?.unwrap_or_default())
    }

    /// Reads the sections in one round trip. Returns `None` if the server cannot select them.
    async fn select(&self, session: &Session) -> Result<Option<String>> {
        let sections_per_request = match self.state.errors.version() {
            Some((7.., _)) => SECTIONS.len(),
            Some((6, 2..)) => 1,
            // Redis 6.0 has no statistics of errors, and a server without a version may know no sections.
            _ => return Ok(None),
        };
        let requests = SECTIONS.chunks(sections_per_request).map(|names| self.send(session, to_bytes(names)));
        let replies: Option<Vec<_>> = try_join_all(requests).await?.into_iter().collect();
        let info = replies.map(|replies| replies.join("\r\n"));
        Ok(info.filter(|info| HEADINGS.iter().all(|heading| info.contains(heading))))
    }

    /// Sends one `INFO`. Returns `None` if the server refuses it.
    async fn send(&self, session: &Session, sections: Vec<Bytes>) -> Result<Option<String>> {
        let state = self.state;
        // This bypasses the link's timing, so that an idle client does not replace connections to a slow server.
        let reply = session.client.send("INFO", sections, Some(state.command_timeout())).await;
        if let Err(error) = &reply {
            // A proxy can refuse the command with any text.
            let is_temporary = state.errors.reply(error.details()).is_some_and(|error| error.is_temporary());
            if !is_reply(&reply) || ends_connection(error) || is_temporary {
                return Err(state.errors.command(error));
            }
        }
        Ok(reply.as_ref().map(to_text).ok())
    }
}

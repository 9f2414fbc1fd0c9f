//! What the client knows about one owner's state on each server.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime;

pub(super) type Ballots = Arc<Mutex<HashMap<u64, Ballot>>>;

/// Sets of servers, a bit each.
#[derive(Debug, Clone, Default)]
pub(super) struct Ballot {
    /// Where it queued.
    pub(super) leader: usize,
    /// Where something of it may be. What was asked and not waited for is ended by a pass behind it.
    pub(super) asked: u64,
    /// A vote failed there that may run still. It gets a tombstone while the owner lives, and is not asked again.
    pub(super) unsure: u64,
    /// A pass that ends the owner there is on its way, and would end what it wins meanwhile.
    pub(super) parting: u64,
    /// Another request did: the owner goes on there, and ends with a tombstone.
    pub(super) unheard: u64,
    /// They answered a renewal that they have no hold of it.
    pub(super) missing: u64,
    /// The server of each vote that has had no reply.
    unanswered: Vec<usize>,
    /// The runtime that sent the votes. Requests from any other runtime use another connection.
    runtime: Option<runtime::Id>,
    /// What others are shown of it.
    pub(super) who: Option<Arc<str>>,
    /// What it asked for: so long its votes may stand.
    pub(super) lease: Duration,
}

impl Ballot {
    pub(super) fn note_votes_sent(&mut self, servers: &[usize]) {
        self.unanswered.extend(servers);
        self.runtime = current_runtime();
    }

    pub(super) fn note_vote_answered(&mut self, server: usize) {
        if let Some(position) = self.unanswered.iter().position(|unanswered| *unanswered == server) {
            self.unanswered.swap_remove(position);
        }
    }

    /// The servers where a request from the current task could arrive before a vote.
    pub(super) fn may_overtake(&self) -> u64 {
        if self.runtime == current_runtime() {
            return 0;
        }
        self.unanswered.iter().fold(0, |bits, server| bits | 1 << server)
    }
}

fn current_runtime() -> Option<runtime::Id> {
    runtime::Handle::try_current().ok().map(|runtime| runtime.id())
}

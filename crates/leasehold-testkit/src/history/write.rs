//! Reconstructs writes to a fenced store from the events of a history.

use std::collections::BTreeMap;

use super::line::Event;
use super::log::History;

/// One write to a fenced store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// The unique ID of the write.
    pub id: String,
    /// The ID of the acquisition whose hold made the write.
    pub op: String,
    /// When the write was sent.
    pub sent: u64,
    /// The store's reply, or `None` if there was no reply and the outcome is unknown.
    pub accepted: Option<bool>,
}

impl History {
    /// Returns all writes in the order in which they were sent.
    #[must_use]
    pub fn writes(&self) -> Vec<Write> {
        let mut writes: Vec<Write> = Vec::new();
        let mut indexes = BTreeMap::new();
        for line in self.lines() {
            match &line.event {
                Event::Write { id } => {
                    indexes.insert(id, writes.len());
                    let id = id.clone();
                    let op = line.op.clone();
                    writes.push(Write { id, op, sent: line.at, accepted: None });
                }
                Event::Wrote { id, accepted } => {
                    if let Some(index) = indexes.get(id) {
                        writes[*index].accepted = *accepted;
                    }
                }
                _ => {}
            }
        }
        writes
    }
}

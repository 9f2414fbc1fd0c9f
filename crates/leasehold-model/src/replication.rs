//! The stream of changes from a primary to its replicas.

use std::collections::BTreeMap;

use crate::Bytes;
use crate::keyspace::Entry;

/// The effects of one command or script, which a replica applies together.
#[derive(Debug, Clone)]
pub struct Change {
    /// The position in the stream, which the replica acknowledges.
    pub offset: u64,
    /// The replica first deletes all of its keys.
    pub(crate) is_snapshot: bool,
    /// `None` deletes the key.
    pub(crate) entries: Vec<(Bytes, Option<Entry>)>,
}

#[derive(Debug, Default)]
pub(crate) struct Replication {
    pub(crate) is_replica: bool,
    /// Starts at 1, because the offset of a real primary also grows with its pings.
    pub(crate) offset: u64,
    pub(crate) unsent: Vec<Change>,
    /// The offset that each connected replica has acknowledged, by its `host:port`.
    pub(crate) acknowledged: BTreeMap<String, u64>,
    /// Replaces the text of `INFO replication`.
    pub(crate) fixed_info: Option<String>,
}

impl Replication {
    pub(crate) fn append(&mut self, entries: Vec<(Bytes, Option<Entry>)>) {
        self.offset += 1;
        self.unsent.push(Change { offset: self.offset, is_snapshot: false, entries });
    }

    pub(crate) fn replicas_at(&self, offset: u64) -> usize {
        self.acknowledged.values().filter(|acknowledged| **acknowledged >= offset).count()
    }

    /// Returns the text of `INFO replication`. A replica is online until it disconnects, however far it is behind.
    pub(crate) fn info(&self) -> String {
        if let Some(text) = &self.fixed_info {
            return text.clone();
        }
        let role = if self.is_replica { "slave" } else { "master" };
        let mut lines = vec![
            "# Replication".to_owned(),
            format!("role:{role}"),
            format!("connected_slaves:{}", self.acknowledged.len()),
        ];
        for (index, (address, offset)) in self.acknowledged.iter().enumerate() {
            let (host, port) = address.rsplit_once(':').unwrap_or_default();
            lines.push(format!("slave{index}:ip={host},port={port},state=online,offset={offset},lag=0"));
        }
        lines.push(format!("master_repl_offset:{}\r\n", self.offset));
        lines.join("\r\n")
    }
}

//! Counts how often the servers run a write, even if they lose their data afterwards.
//!
//! A counted write sets a field of a hash that no other write sets. The network deletes that field after each request,
//! so a second execution sets it again.

use std::collections::BTreeMap;

use leasehold_fencing::FencedCommand;
use leasehold_model::{Bytes, ClientId, Server};

use super::machine::ADMIN;

/// The value of a counted write's field, and the last word of its request.
const COUNTED: &[u8] = b"counted write";

#[derive(Default)]
pub(in crate::simulation) struct Executions(BTreeMap<Bytes, u32>);

impl Executions {
    /// Returns a write to the hash `key`, whose executions are counted under `id`.
    pub(in crate::simulation) fn write(key: &str, id: &str) -> FencedCommand {
        FencedCommand::new("HSET").key(key).arg(format!("kept:{id}")).arg(id).arg(id).arg(COUNTED)
    }

    /// Returns `true` if `server` has the effect of the write `id` to the hash `key`.
    pub(in crate::simulation) fn is_kept(server: &Server, key: &str, id: &str) -> bool {
        let hash = server.entries().get(key.as_bytes());
        hash.is_some_and(|hash| hash.field(format!("kept:{id}").as_bytes()).is_some())
    }

    pub(in crate::simulation) fn of(&self, id: &str) -> u32 {
        self.0.get(id.as_bytes()).copied().unwrap_or(0)
    }

    pub(super) fn is_counted(command: &[Bytes]) -> bool {
        key_and_id(command).is_some()
    }

    /// Sends any request to `server`. Returns the ID of a counted write that has run.
    pub(super) fn run(server: &mut Server, client: ClientId, command: Vec<Bytes>) -> Option<Bytes> {
        let counted = key_and_id(&command);
        server.request(client, command);
        let (key, id) = counted?;
        server.entries().get(&key)?.field(&id)?;
        server.request(ADMIN, vec![b"HDEL".to_vec(), key, id.clone()]);
        Some(id)
    }

    pub(super) fn record(&mut self, id: Bytes) {
        *self.0.entry(id).or_default() += 1;
    }
}

fn key_and_id(command: &[Bytes]) -> Option<(Bytes, Bytes)> {
    let [.., key, _, _, id, value] = command else { return None };
    (value == COUNTED).then(|| (key.clone(), id.clone()))
}

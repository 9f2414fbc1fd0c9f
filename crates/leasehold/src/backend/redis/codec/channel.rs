//! The channel on which a client is told.

use std::sync::atomic::{AtomicU64, Ordering};

use uuid::Uuid;

use crate::lease::RunId;

/// `<prefix>push:<client>:<server process>`, for the push connection that stands or is opened now.
///
/// A script counts the subscribers of its own server only, and passes over whoever has none there (`judge.lua`). So what
/// arrives was written by the process in the name, and a grant need not say by whose clock. Where the script may not
/// count, the message says so.
pub(crate) struct Channel {
    /// What comes before the client.
    prefix: String,
    /// All but the process.
    stem: String,
    /// 0: the server does not say.
    process: AtomicU64,
}

impl Channel {
    pub(crate) fn new(prefix: &str, client: Uuid) -> Self {
        let stem = format!("{prefix}push:{client}");
        Self { prefix: prefix.to_owned(), stem, process: AtomicU64::new(0) }
    }

    pub(crate) fn lead_to(&self, process: Option<RunId>) {
        self.process.store(process.map_or(0, |process| process.0), Ordering::Release);
    }

    pub(crate) fn process(&self) -> Option<RunId> {
        Some(self.process.load(Ordering::Acquire)).filter(|id| *id != 0).map(RunId)
    }

    /// That of another client.
    pub(crate) fn of(&self, client: Uuid) -> Self {
        Self::new(&self.prefix, client)
    }

    /// What it is called at this process.
    pub(crate) fn name(&self, process: Option<RunId>) -> String {
        process.map_or_else(|| self.stem.clone(), |RunId(id)| format!("{}:{id:016x}", self.stem))
    }
}

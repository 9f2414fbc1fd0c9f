//! Reconstructs holds from the events of a history.

use std::collections::BTreeMap;

use super::line::Event;
use super::log::History;

/// One hold, and the interval during which its holder considered it valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The ID of the acquisition.
    pub op: String,
    /// The name of the lock.
    pub lock: String,
    /// The hold's share of `capacity`, such as its number of permits.
    pub share: u64,
    /// The lock's total capacity, which is 1 for an exclusive lock.
    pub capacity: u64,
    /// The owner ID.
    pub holder: String,
    /// The fencing token.
    pub token: u64,
    /// When the acquisition started.
    pub started: u64,
    /// When the acquisition returned.
    pub acquired: u64,
    /// The end of the interval: the last lease deadline that the holder saw, the start of the release, or the time the
    /// loss was reported, whichever is earliest. A hold without work also ends when its client starts to close.
    pub until: u64,
    /// Whether the holder has released the hold or learned that it is lost.
    pub ended: bool,
    /// Whether work has executed under the hold.
    pub has_work: bool,
    /// The ID of the acquisition in whose scope the work ran.
    pub within: Option<String>,
}

impl History {
    /// Returns all holds in the order in which they were acquired.
    #[must_use]
    pub fn holds(&self) -> Vec<Hold> {
        let mut starts = BTreeMap::new();
        let mut holds: Vec<Hold> = Vec::new();
        let mut indexes = BTreeMap::new();
        let mut closing_times = BTreeMap::new();
        for line in self.lines() {
            let op = line.op.as_str();
            match &line.event {
                Event::Acquire { lock, share, of } => {
                    starts.insert(op, (line.at, lock, *share, *of));
                }
                Event::Acquired { holder, token, until } => {
                    // Without a matching `Acquire` line, use the latest possible start time.
                    let (started, lock, share, of) = starts
                        .get(op)
                        .map_or((line.at, "", 1, 1), |(at, lock, share, of)| (*at, lock, *share, *of));
                    indexes.insert(op, holds.len());
                    holds.push(Hold {
                        op: op.to_owned(),
                        lock: lock.to_owned(),
                        share,
                        capacity: of,
                        holder: holder.clone(),
                        token: *token,
                        started,
                        acquired: line.at,
                        until: *until,
                        ended: false,
                        has_work: false,
                        within: None,
                    });
                }
                Event::Work { within } => {
                    if let Some(hold) = indexes.get(op).map(|index| &mut holds[*index]) {
                        hold.has_work = true;
                        hold.within.clone_from(within);
                    }
                }
                Event::Closing { process } => {
                    closing_times.entry(process.as_str()).or_insert(line.at);
                }
                Event::Held { until } => {
                    if let Some(hold) = indexes.get(op).map(|index| &mut holds[*index])
                        && !hold.ended
                    {
                        hold.until = *until;
                    }
                }
                Event::Lost { .. } | Event::Release => {
                    if let Some(hold) = indexes.get(op).map(|index| &mut holds[*index]) {
                        hold.until = hold.until.min(line.at);
                        hold.ended = true;
                    }
                }
                _ => {}
            }
        }
        for hold in holds.iter_mut().filter(|hold| !hold.has_work) {
            if let Some(at) = hold.op.rsplit_once('.').and_then(|(process, _)| closing_times.get(process)) {
                hold.until = hold.until.min(*at);
            }
        }
        holds
    }
}

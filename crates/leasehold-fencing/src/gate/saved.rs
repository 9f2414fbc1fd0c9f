//! The list in which a gate is saved. `docs/internals/protocol.md` describes its entries.
//!
//! Times are saved as *notes*: entries with reserved names, whose sequence is the time. Each name is unique, because
//! programs save the list in maps and tables. Most marks are used only in the day after their token's time, and need no note.
//!
//! Version 0.15.0 takes a note for the mark of an unused resource, and saves it again without updating it. Trusting such
//! a note would forget a mark that is in use. So notes count only with a [`Header`], which is the holder of the floor's
//! entry. Version 0.15.0 replaces that holder with zeros, whereas it would keep a header that had an entry of its own.

use std::collections::HashMap;
use std::sync::Arc;

use super::state::{DAY, Entry, FIRST_CLOCK_BASED, State};
use crate::verdict::Mark;

/// The name under which the floor is saved. No token has it.
const FLOOR_NAME: &str = "";

const NOTE_PREFIX: &str = "leasehold:gate:";

/// Tells a note from the mark of a resource that has the same prefix.
const NOTE_HOLDER: [u8; 16] = *b"leasehold:gate:1";

const KNOWN_SINCE: &str = "leasehold:gate:known-since";
const RESUMED_AT: &str = "leasehold:gate:resumed-at";

/// The resource's name follows.
const USED_AT: &str = "leasehold:gate:used-at:";

struct Header {
    /// The gate's time.
    time: u64,
    /// The length of the list. A list of another length may lack notes, or have the marks of another gate.
    length: u64,
}

impl Header {
    fn to_holder(&self) -> [u8; 16] {
        (u128::from(self.time) << 64 | u128::from(self.length)).to_be_bytes()
    }

    fn from_holder(holder: [u8; 16]) -> Self {
        Self {
            time: u64::from_be_bytes(std::array::from_fn(|index| holder[index])),
            length: u64::from_be_bytes(std::array::from_fn(|index| holder[8 + index])),
        }
    }
}

pub(super) fn save(state: &State) -> Vec<(Arc<str>, Mark)> {
    let mut list: Vec<_> =
        state.entries.iter().map(|(resource, entry)| (Arc::clone(resource), entry.mark)).collect();
    if state.entries.values().any(can_be_forgotten) {
        list.extend(notes(state).map(|(name, time)| (name.into(), Mark::new(time, NOTE_HOLDER))));
        let header = Header { time: state.time, length: list.len() as u64 + 1 };
        // Version 0.15.0 does not save a floor of 0, which would leave this header in a table that is updated by name.
        let floor = state.floor.max(1);
        list.push((FLOOR_NAME.into(), Mark::new(floor, header.to_holder())));
    } else if state.floor > 0 {
        list.push((FLOOR_NAME.into(), Mark::new(state.floor, [0; 16])));
    }
    list
}

fn notes(state: &State) -> impl Iterator<Item = (String, u64)> {
    let of_gate = [(KNOWN_SINCE, state.known_since), (RESUMED_AT, state.resumed_at)]
        .into_iter()
        .filter(|(_, time)| *time > 0)
        .map(|(name, time)| (name.to_owned(), time));
    let of_marks = state.entries.iter().filter_map(|(resource, entry)| {
        let used_at = if entry.is_idle() { entry.used_at } else { state.time };
        let needs_note = can_be_forgotten(entry) && used_at > assumed_use(entry.mark, state.known_since);
        needs_note.then(|| (format!("{USED_AT}{resource}"), used_at))
    });
    of_gate.chain(of_marks)
}

pub(super) fn restore(mut list: Vec<(Arc<str>, Mark)>) -> State {
    let length = list.len() as u64;
    // Of the entries with one name, the newest is inserted last.
    list.sort_by_key(|(_, mark)| mark.sequence());
    let mut marks: HashMap<_, _> = list.into_iter().collect();
    let notes: HashMap<_, _> = marks.extract_if(|name, mark| is_note(name, *mark)).collect();
    let noted = |name: &str| notes.get(name).map_or(0, |note| note.sequence());
    let floor = marks.remove(FLOOR_NAME);
    let header = floor.map(|floor| Header::from_holder(floor.holder()));

    let mut state = State { floor: floor.map_or(0, Mark::sequence), ..State::default() };
    if let Some(header) = header.filter(|header| header.length == length) {
        state.advance_time(header.time);
        state.known_since = noted(KNOWN_SINCE).min(state.time);
        state.resumed_at = noted(RESUMED_AT).min(state.time);
    } else {
        let newest = marks.values().map(|mark| mark.sequence()).max();
        state.advance_time(newest.unwrap_or(0));
        state.known_since = state.time;
    }
    state.is_restored = true;

    let uses: HashMap<_, _> = notes
        .iter()
        .filter_map(|(name, note)| Some((name.strip_prefix(USED_AT)?, note.sequence())))
        .collect();
    let entries = marks.into_iter().map(|(resource, mark)| {
        let noted_use = uses.get(&*resource).copied().unwrap_or(0);
        let used_at = noted_use.max(assumed_use(mark, state.known_since));
        (resource, Entry::new(mark, used_at.min(state.time)))
    });
    state.entries = entries.collect();
    state
}

fn is_note(name: &str, mark: Mark) -> bool {
    name.starts_with(NOTE_PREFIX) && mark.holder() == NOTE_HOLDER
}

fn can_be_forgotten(entry: &Entry) -> bool {
    entry.mark.sequence() >= FIRST_CLOCK_BASED
}

/// Returns the time at which a mark without a note counts as used.
fn assumed_use(mark: Mark, known_since: u64) -> u64 {
    mark.sequence().saturating_add(DAY).max(known_since)
}

#[cfg(test)]
mod tests;

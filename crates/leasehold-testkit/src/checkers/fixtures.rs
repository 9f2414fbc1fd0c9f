//! Builds histories for the checkers' unit tests. Unless a test names another lock, all events concern the lock `a`.

use crate::history::{Event, History, Line};

pub(super) fn history_of<const N: usize>(lines: [(u64, &str, Event); N]) -> History {
    let line = |(at, op, event): (u64, &str, Event)| Line { at, op: op.to_owned(), event };
    History::new(lines.into_iter().map(line).collect())
}

pub(super) fn acquire() -> Event {
    Event::acquire("a")
}

/// The owner ID is derived from the token.
pub(super) fn acquired(token: u64, until: u64) -> Event {
    Event::Acquired { holder: format!("owner {token}"), token, until }
}

pub(super) fn write(id: &str) -> Event {
    Event::Write { id: id.to_owned() }
}

pub(super) fn wrote(id: &str, accepted: Option<bool>) -> Event {
    Event::Wrote { id: id.to_owned(), accepted }
}

pub(super) fn stored<const N: usize>(writes: [&str; N]) -> Event {
    Event::Stored { lock: "a".to_owned(), writes: writes.map(str::to_owned).into() }
}
